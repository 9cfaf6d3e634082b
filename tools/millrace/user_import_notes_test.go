package main

import (
	"strings"
	"testing"

	"millrace/tools/millrace/cli"
)

func TestImportNamesTheLinesThatMayBeMeantOtherwise(t *testing.T) {
	try := authorizing(t)
	out, said, err := try("alice=\"horse\"\rbob=plain\r", "user", "import", "-")
	if err != nil || out != "imported alice\nimported bob\n" || said != "note: -: line 1: the password is in quotes, which are part of it\n" {
		t.Errorf("%q, %q, %v", out, said, err)
	}
	if _, said, err := try("horse # ops\n", "user", "add", "carol", "--password-file", "-"); err != nil || !strings.Contains(said, "followed by a comment") {
		t.Errorf("a password file with a comment: %q, %v", said, err)
	}
	if _, _, err := try("h\x00o\x00", "user", "add", "dave", "--password-file", "-"); !cli.IsUsage(err) {
		t.Errorf("a password file in UTF-16 without a byte order mark: %v", err)
	}
	if _, _, err := try("", "user", "add", "j\xfcrgen"); !cli.IsUsage(err) {
		t.Errorf("a name in Latin-1: %v", err)
	}
}
