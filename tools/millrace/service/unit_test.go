package service

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestUnitIsReadAsSystemdAppliesIt(t *testing.T) {
	file := filepath.Join(t.TempDir(), "environment")
	if err := os.WriteFile(file, []byte("# a comment\r\nMILLRACE_CONFIG = \"/etc/a b\"\r\n\r\nMILLRACE_CERTS=/other\n;MILLRACE_SECURE=true\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	u, err := parse("millrace", `Environment=MILLRACE_DATA_DIR=/var/lib/millrace MILLRACE_CERTS=/etc/millrace/certs "A=b c"
EnvironmentFiles=`+file+` (ignore_errors=no)
EnvironmentFiles=/no/such/file (ignore_errors=yes)
User=millrace
ReadWritePaths=-/mnt/a/millrace /mnt/disk-b
ProtectSystem=strict
StateDirectory=millrace
After=mnt-a.mount "mnt-disk\\x2db.mount" basic.target
LoadState=loaded
`)
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{
		"MILLRACE_DATA_DIR": "/var/lib/millrace", "STATE_DIRECTORY": "/var/lib/millrace", "MILLRACE_CERTS": "/other", "MILLRACE_CONFIG": "/etc/a b", "A": "b c",
	}
	if u.User != "millrace" || !maps.Equal(u.Variables, want) {
		t.Errorf("the user is %q, and the variables are %q", u.User, u.Variables)
	}
	for path, want := range map[string]bool{"/mnt/a/millrace": true, "/mnt/disk-b/x": true, "/var/lib/millrace": true, "/mnt/a": false, "/mnt/a/millrace2": false} {
		if u.MayWrite(path) != want {
			t.Errorf("may write %s: %v", path, !want)
		}
	}
	if !u.WaitsFor("/mnt/a") || !u.WaitsFor("/mnt/disk-b/") || u.WaitsFor("/mnt/c") {
		t.Errorf("the unit starts after %q", u.after)
	}
}

func TestUnknownUnitIsRefused(t *testing.T) {
	if _, err := parse("milrace", "LoadState=not-found\n"); err == nil || !strings.Contains(err.Error(), "milrace is not found") {
		t.Errorf("the error is %v", err)
	}
}

func TestFilterAllowsOrDeniesItsCalls(t *testing.T) {
	for filter, want := range map[string]bool{
		"": true, "~": true, "mincore read": true, "~mount": true, "read write": false, "~mincore mount": false, "~mincore:EPERM": false, "mincore:EPERM read": false,
	} {
		if u, err := parse("millrace", "LoadState=loaded\nSystemCallFilter="+filter+"\n"); err != nil || u.MayCall("mincore") != want {
			t.Errorf("with the filter %q, mincore is allowed: %v (%v)", filter, !want, err)
		}
	}
}
