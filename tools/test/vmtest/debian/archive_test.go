package debian

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestTheMirrorIsTheSourceOfADebianRelease(t *testing.T) {
	others := "https://browser.example/deb/ stable main\n" +
		"http://mirror.example/debian-security/ bookworm-security main\n" +
		"https://containers.example/linux/debian/ bookworm stable\n"
	if got, err := findMirror(others + "http://mirror.example/debian/ bookworm main\n"); got != "http://mirror.example/debian/" {
		t.Errorf("the mirror is %q (%v)", got, err)
	}
	if got, err := findMirror(others); !errors.Is(err, ErrUnavailable) {
		t.Errorf("without a mirror: %q, %v", got, err)
	}
}

func TestTheCacheKeepsOnlyCompleteDirectories(t *testing.T) {
	a, fills := Archive{Cache: t.TempDir()}, 0
	get := func(recipe string, result error) (string, error) {
		return a.cached("kernel", []string{recipe}, func(dir string) error {
			fills++
			return errors.Join(os.WriteFile(filepath.Join(dir, "file"), nil, 0o644), result)
		})
	}
	if _, err := get("old", ErrUnavailable); !errors.Is(err, ErrUnavailable) {
		t.Fatalf("a failed download gives %v", err)
	}
	if left, _ := os.ReadDir(a.Cache); len(left) > 0 {
		t.Errorf("a failed download leaves %v", left)
	}
	for _, recipe := range []string{"old", "old", "new"} {
		dir, err := get(recipe, nil)
		if _, missing := os.Stat(filepath.Join(dir, "file")); err != nil || missing != nil {
			t.Fatal(err, missing)
		}
	}
	if fills != 3 {
		t.Errorf("%d downloads, want the failed one and one for each recipe", fills)
	}
}
