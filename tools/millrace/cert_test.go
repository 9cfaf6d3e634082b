package main

import (
	"strings"
	"testing"
)

func TestCertCreateSaysWhereAServiceNeedsTheFiles(t *testing.T) {
	out := runCommand(t, "cert", "create", "--host", "a.example", "--certs", t.TempDir())
	if !strings.Contains(out, "chown -R millrace: /etc/millrace/certs\n") || strings.Contains(out, "./certs") || strings.Contains(out, "%!") {
		t.Error(out)
	}
}
