package s3

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// withoutKeys removes the keys from the environment, and returns the path of the credentials file, which does not exist yet.
func withoutKeys(t *testing.T) string {
	file := filepath.Join(t.TempDir(), "credentials")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	return file
}

func profile(name, key string) string {
	return fmt.Sprintf("[%s]\naws_access_key_id = %s\naws_secret_access_key = hunter2\n", name, key)
}

func signedBy(r *http.Request, key any) bool {
	return strings.Contains(r.Header.Get("Authorization"), fmt.Sprintf("Credential=%s/", key))
}

var accepting = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})

func TestTheCredentialsFileIsReadWhenItAppearsAndAfterEveryDenial(t *testing.T) {
	statuses := map[string]int{"AccessDenied": 403, "Unauthorized": 401, "SignatureDoesNotMatch": 403, "InvalidAccessKeyId": 403, "InvalidToken": 400}
	var valid atomic.Value // the key has the name of the code with which the others are refused
	s := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if code := valid.Load().(string); !signedBy(r, code) {
			refuse(w, statuses[code], code)
		}
	}))
	file := withoutKeys(t)
	if err := s.Delete(t.Context(), "k"); err == nil || !strings.Contains(err.Error(), file) {
		t.Errorf("without the file: %v", err)
	}
	for range 2 {
		for _, code := range []string{"AccessDenied", "Unauthorized", "SignatureDoesNotMatch", "InvalidAccessKeyId", "InvalidToken"} {
			valid.Store(code)
			writeFile(t, file, profile("default", code))
			if err := s.Delete(t.Context(), "k"); err != nil {
				t.Errorf("after %s: %v", code, err)
			}
		}
	}
}

// startAgent starts the agent that gives a container its credentials. key returns the key for the nth request.
func startAgent(t *testing.T, key func(r *http.Request, n int64) string) *atomic.Int64 {
	var requests atomic.Int64
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"AccessKeyId": %q, "SecretAccessKey": "s", "Token": "t", "Expiration": "2999-01-01T00:00:00Z"}`, key(r, requests.Add(1)))
	}))
	t.Cleanup(agent.Close)
	withoutKeys(t)
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", agent.URL)
	return &requests
}

// awaitSuccess repeats a call as a broker does, and returns its errors.
func awaitSuccess(t *testing.T, b *bucket) (errs []error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for {
		err := b.Delete(ctx, "k")
		if err == nil {
			return errs
		}
		if errs = append(errs, err); ctx.Err() != nil {
			t.Fatalf("the store stays out of use: %v", errs[0])
		}
	}
}

func TestAnAgentThatDoesNotAnswerIsAskedAgain(t *testing.T) {
	b := serve(t, accepting).(*bucket)
	b.patience.request, b.patience.provider = 300*time.Millisecond, time.Hour
	startAgent(t, func(r *http.Request, n int64) string {
		if n == 1 {
			<-r.Context().Done()
		}
		return "key"
	})
	awaitSuccess(t, b)
}

func TestAProcessThatDoesNotAnswerIsReplaced(t *testing.T) {
	b := serve(t, accepting).(*bucket)
	b.patience.call, b.patience.provider = 50*time.Millisecond, 500*time.Millisecond
	dir := filepath.Dir(withoutKeys(t))
	if err := syscall.Mkfifo(dir+"/gate", 0o600); err != nil {
		t.Fatal(err)
	}
	gate, err := os.OpenFile(dir+"/gate", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer gate.Close() // ends the first process
	writeFile(t, dir+"/keys", fmt.Sprintf("cd %s\nif mkdir first 2>/dev/null; then read line < gate; fi\n", dir)+`echo '{"Version": 1, "AccessKeyId": "k", "SecretAccessKey": "s"}'`)
	writeFile(t, dir+"/credentials", "[default]\ncredential_process = sh "+dir+"/keys\n")
	errs := awaitSuccess(t, b)
	if len(errs) == 0 || !strings.Contains(errs[0].Error(), "does not answer") || strings.Contains(errs[0].Error(), "AWS_ACCESS_KEY_ID") {
		t.Errorf("the errors were %v", errs)
	}
}

func TestAConfigurationThatCannotBeReadInTimeEndsTheCall(t *testing.T) {
	s := serve(t, accepting)
	file := withoutKeys(t)
	if err := syscall.Mkfifo(file, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := s.Delete(ctx, "k"); err == nil || !strings.Contains(err.Error(), "read the AWS configuration") {
		t.Error(err)
	}
	go func() { _ = os.WriteFile(file, []byte(profile("default", "key")), 0o600) }()
	if err := s.Delete(t.Context(), "k"); err != nil {
		t.Error(err)
	}
}

func TestDenialsRenewTheKeysOfARoleOnlyNowAndThen(t *testing.T) {
	b := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if signedBy(r, "key1") {
			refuse(w, http.StatusForbidden, "AccessDenied")
		}
	})).(*bucket)
	b.patience.renewal = time.Hour
	requests := startAgent(t, func(_ *http.Request, n int64) string { return fmt.Sprint("key", n) })
	for range 3 {
		if err := b.Delete(t.Context(), "k"); err == nil || requests.Load() != 1 {
			t.Errorf("%v after %d requests to the agent", err, requests.Load())
		}
	}
	b.patience.renewal = 0
	if err := b.Delete(t.Context(), "k"); err != nil {
		t.Error(err)
	}
}

func TestACredentialsFileThatTheSDKPassesOverIsExplained(t *testing.T) {
	good := profile("default", "key")
	for _, c := range []struct{ text, profile, want string }{
		{"\ufeff" + good, "", "byte order mark"},
		{"\ufeff" + profile("prod", "key"), "prod", "byte order mark"},
		{"\xff\xfe" + strings.Join(strings.Split(good, ""), "\x00") + "\x00", "", "UTF-16"},
		{strings.ReplaceAll(good, "\n", "\r"), "", "CR alone"},
		{strings.TrimPrefix(good, "[default]\n"), "", "write the line [default]"},
		{profile("prod", "key"), "", `only ["prod"]: set AWS_PROFILE`},
		{profile("prod", "key"), "test", `no profile [test]`},
		{profile("profile prod", "key"), "prod", "write [prod]"},
		{"[default]\naccess_key = key\nsecret_key = hunter2\n", "", "lacks aws_access_key_id"},
	} {
		s := serve(t, accepting)
		file := withoutKeys(t)
		t.Setenv("AWS_PROFILE", c.profile)
		writeFile(t, file, c.text)
		err := s.Delete(t.Context(), "k")
		if text := fmt.Sprint(err); !strings.Contains(text, c.want) || !strings.Contains(text, file) || strings.Contains(text, "hunter2") {
			t.Errorf("%q: %v", c.text, err)
		}
	}
}

func TestARegionIsNotLostToTheEncodingOfItsFile(t *testing.T) {
	const text = "[default]\nregion = eu-west-1\n"
	for saved, want := range map[string]string{
		"\ufeff" + text: "byte order mark", strings.ReplaceAll(text, "\n", "\r"): "CR alone",
		"\ufeff# mine\n" + text: "eu-west-1", strings.ReplaceAll(text, "\n", "\r\n"): "eu-west-1",
	} {
		setAWS(t)
		file := filepath.Join(t.TempDir(), "config")
		writeFile(t, file, saved)
		t.Setenv("AWS_CONFIG_FILE", file)
		t.Setenv("AWS_REGION", "")
		u, _ := url.Parse("s3://bucket?endpoint=http://127.0.0.1:1")
		s, err := openURL(t, u).(*bucket).currentSession(t.Context())
		if err == nil && s.region != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %+v, %v", saved, s, err)
		}
	}
}

// TestTheMachinesRegionIsUsedIfNothingNamesOne only loads the configuration; it sends nothing.
func TestTheMachinesRegionIsUsedIfNothingNamesOne(t *testing.T) {
	for _, c := range []struct{ url, variable, machine, want string }{
		{"s3://bucket", "", "cn-north-1", "cn-north-1"},
		{"s3://bucket", "", "", "us-east-1"},
		{"s3://bucket", "us-east-1", "eu-west-1", "us-east-1"},
		{"s3://bucket?region=us-west-2", "", "eu-west-1", "us-west-2"},
		{"s3://bucket?endpoint=http://127.0.0.1:1", "", "eu-west-1", "us-east-1"},
	} {
		setAWS(t)
		withoutKeys(t)
		t.Setenv("AWS_REGION", c.variable)
		u, _ := url.Parse(c.url)
		b := openURL(t, u).(*bucket)
		b.machineRegion = func(context.Context) string { return c.machine }
		s, err := b.currentSession(t.Context())
		if err != nil || s.region != c.want {
			t.Fatalf("%+v: %+v, %v", c, s, err)
		}
		advised := strings.Contains(b.unanswered(s, os.ErrDeadlineExceeded).Error(), "?region=")
		if advised != (c.url == "s3://bucket" && c.variable == "") {
			t.Errorf("%+v: the error advises a region: %t", c, advised)
		}
	}
}
