package main

import (
	"os"
	"strings"
	"testing"

	"millrace/tools/millrace/cli"
)

func TestCertCreateSaysWhereAServiceNeedsTheFiles(t *testing.T) {
	out := runCommand(t, "cert", "create", "--host", "a.example", "--certs", t.TempDir())
	if !strings.Contains(out, "chown -R millrace: /etc/millrace/certs\n") || strings.Contains(out, "./certs") || strings.Contains(out, "%!") {
		t.Error(out)
	}
}

func TestCertCreateRefusesANewNameThatJavaCannotUse(t *testing.T) {
	dir := t.TempDir()
	_, _, err := tryCommand(t, "cert", "create", "--host", "kafka_1", "--certs", dir)
	if files, _ := os.ReadDir(dir); !cli.IsUsage(err) || !strings.Contains(err.Error(), "underscore") || len(files) > 0 {
		t.Errorf("%v, after %d files", err, len(files))
	}
}
