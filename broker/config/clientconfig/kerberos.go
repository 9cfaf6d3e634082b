package clientconfig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"

	"millrace/broker/security/auth"
	"millrace/broker/security/auth/kerberos"
)

const (
	serviceSetting    = "sasl.kerberos.service.name"
	krb5ConfigSetting = "millrace.kerberos.config.file"
	// ticketTimeout limits all requests for one ticket. A KDC that is down takes ten seconds of it.
	ticketTimeout = 45 * time.Second
)

// useKerberos makes the client authenticate with GSSAPI. Without a login module it uses the tickets of kinit. Only the
// broker knows the user's name.
func (s *Settings) useKerberos(values map[string]string, module auth.LoginModule) error {
	if text := values[kerberosContent]; text != "" {
		client, err := kerberos.ImportClient([]byte(text))
		s.SASL = kerberosMechanism{client}
		return err
	}
	options := module.Options
	switch {
	case module.Class == "":
		options = map[string]string{"useTicketCache": "true"}
	case !module.Serves(auth.GSSAPI):
		return errors.New("sasl.jaas.config: GSSAPI needs com.sun.security.auth.module.Krb5LoginModule")
	}
	service, inModule := values[serviceSetting], options["serviceName"]
	if service != "" && inModule != "" && service != inModule {
		return fmt.Errorf("%s and the option serviceName of sasl.jaas.config differ: leave one out", serviceSetting)
	}
	client, err := kerberos.NewClient(options, cmp.Or(service, inModule, "kafka"), values[krb5ConfigSetting])
	if err != nil {
		return fmt.Errorf("GSSAPI: %w", err)
	}
	s.SASL = kerberosMechanism{client}
	return nil
}

// kerberosMechanism marks the failures to get a ticket, so that Explain does not blame the broker.
type kerberosMechanism struct{ *kerberos.Client }

// Authenticate implements sasl.Mechanism.
func (m kerberosMechanism) Authenticate(ctx context.Context, address string) (sasl.Session, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, ticketTimeout)
	defer cancel()
	session, token, err := m.Client.Authenticate(ctx, address)
	if err != nil {
		return nil, nil, &CredentialsError{err}
	}
	return session, token, nil
}
