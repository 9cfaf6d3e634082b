package server

import (
	"fmt"

	"millrace/tools/millrace/admin"
	"millrace/tools/millrace/cli"
)

// useTokenFile checks --metrics-token-file. The plan must have its configuration.
func (p *plan) useTokenFile(path string) error {
	if path == "" {
		return nil
	}
	if _, err := admin.ReadTokens(path); err != nil {
		return cli.Usage(fmt.Errorf("--metrics-token-file: %w", err))
	}
	if p.tokenFile = path; !p.secured {
		p.warnings = append(p.warnings, "--metrics-token-file changes nothing without TLS, SASL or an authorizer (--secure): the admin address serves everything without a token")
	}
	return nil
}
