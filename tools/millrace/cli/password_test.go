package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"millrace/tools/millrace/userfile"
)

func TestPasswordFilesAsEditorsSaveThem(t *testing.T) {
	for _, text := range []string{"\ufeffpä\r\n", "\xff\xfep\x00\xe4\x00\r\x00\n\x00", "\xfe\xff\x00p\x00\xe4"} {
		if got, err := ReadPassword(strings.NewReader(text), "-"); err != nil || got != "pä" {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
	for text, want := range map[string]string{"\ufeff\n": "is empty", "p\xe4ss": "save the file as UTF-8", "p\x00w\x00": "save the file as UTF-8"} {
		if _, err := ReadPassword(strings.NewReader(text), "-"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
	for password, want := range map[string]string{"secret ": "white space", "two wörds": ""} {
		if got := userfile.OddPassword(password); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q: %q", password, got)
		}
	}
}

func TestPasswordsAreOneLine(t *testing.T) {
	for text, good := range map[string]bool{"secret": true, "with space \r\n": true, "": false, "\n": false, "a\nb": false, strings.Repeat("x", passwordBytesMax+1): false} {
		name := filepath.Join(t.TempDir(), "password")
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadPassword(nil, name); (err == nil) != good || good && got != strings.TrimRight(text, "\r\n") {
			t.Errorf("%.20q: %q, %v", text, got, err)
		}
	}
}
