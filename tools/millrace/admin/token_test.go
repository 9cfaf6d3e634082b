package admin

import (
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"millrace/internal/testkit/must"
)

const oldToken, newToken = "0123456789abcdef", "c2Vjb25kIHRva2VuIG9mIHR3bw=="

func TestATokenOpensTheMetricsOfAProtectedAddressAndNothingElse(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	must.OK(t, os.WriteFile(file, []byte(oldToken+"\n"), 0o600))
	s := New()
	s.Attach(fakeNode{})
	s.AllowTokens(file)
	must.OK(t, s.Listen("127.0.0.1:0", true))
	t.Cleanup(func() { _ = s.Close(t.Context()) })
	get := func(path, header string) (int, string) {
		req := must.Get(http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+s.Addr().String()+path, nil))
		req.Header.Set("Authorization", header)
		resp := must.Get(http.DefaultClient.Do(req))
		defer func() { _ = resp.Body.Close() }()
		return resp.StatusCode, string(must.Get(io.ReadAll(resp.Body)))
	}
	want := func(header string, opens bool) {
		t.Helper()
		if code, _ := get("/metrics/partitions", header); opens && code != http.StatusOK || !opens && code != http.StatusForbidden {
			t.Errorf("%q: /metrics/partitions responds with %d", header, code)
		}
		if code, page := get("/metrics", header); code != http.StatusOK || strings.Contains(page, "alice") != opens {
			t.Errorf("%q: /metrics responds with %d, and names a user: %t", header, code, !opens)
		}
		for _, path := range []string{"/cluster", "/page/clients", "/debug/pprof/"} {
			if code, _ := get(path, header); code != http.StatusForbidden {
				t.Errorf("%q: %s responds with %d", header, path, code)
			}
		}
	}
	for _, wrong := range []string{"", "Bearer", "Bearer " + oldToken[1:], "Bearer " + oldToken + "0", "Basic " + oldToken, "Bearer " + newToken} {
		want(wrong, false)
	}
	want("Bearer "+oldToken, true)

	must.OK(t, os.WriteFile(file, []byte(newToken), 0o600))
	want("bearer "+newToken, true)
	want("Bearer "+oldToken, false)
	must.OK(t, os.WriteFile(file+".previous", []byte(oldToken), 0o600))
	want("Bearer "+newToken, true)
	want("Bearer "+oldToken, true)
	must.OK(t, os.Remove(file+".previous"))
	want("Bearer "+oldToken, false)
	must.OK(t, os.WriteFile(file, nil, 0o600))
	want("Bearer ", false)
	want("Bearer "+newToken, false)
}

func TestTokenFilesAsPeopleSaveThem(t *testing.T) {
	for text, want := range map[string][]string{
		"\ufeff" + oldToken + " \r\n\r\n" + newToken:                            {oldToken, newToken},
		"\xff\xfe" + strings.Join(strings.Split(oldToken, ""), "\x00") + "\x00": {oldToken},

		"\n": nil, "secret": nil, `"` + oldToken + `"`: nil, oldToken + " # mine": nil, strings.Repeat("a", 5000): nil,
	} {
		file := filepath.Join(t.TempDir(), "token")
		must.OK(t, os.WriteFile(file, []byte(text), 0o600))
		got, err := ReadTokens(file)
		if !slices.Equal(got, want) || (err == nil) != (want != nil) || err != nil && strings.Contains(err.Error(), oldToken) {
			t.Errorf("%.40q: %q, %v", text, got, err)
		}
	}
}

func TestEveryMetricOfTheProcessHasAHelpText(t *testing.T) {
	var page strings.Builder
	writeProcessMetrics(&page, 1, 0)
	for line := range strings.Lines(page.String()) {
		if name := line[:strings.IndexAny(line, "{ ")]; name != "#" && strings.Count(page.String(), "# HELP "+name+" ") != 1 {
			t.Errorf("%s has not one help text", name)
		}
	}
}

// The Prometheus Operator puts a secret into the header byte for byte.
func TestTheManualsTokenIsValidInAHeader(t *testing.T) {
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("SKIPPED: openssl is not installed")
	}
	command := regexp.MustCompile(`(?m)^.*> metrics-token$`).Find(must.Get(os.ReadFile("../../../docs/operations.md")))
	shell := exec.Command("sh", "-c", string(command))
	shell.Dir = t.TempDir()
	must.OK(t, shell.Run())
	file := filepath.Join(shell.Dir, "metrics-token")
	if text, tokens := string(must.Get(os.ReadFile(file))), must.Get(ReadTokens(file)); text != tokens[0] {
		t.Errorf("%s writes %q", command, text)
	}
}
