package admin

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"

	"millrace/internal/textfile"
)

// Limits of a file with tokens.
const (
	tokenBytesMin     = 16
	tokenFileBytesMax = 4 << 10
)

// previousSuffix makes the name of the file whose tokens stay valid during a replacement. Prometheus takes a whole file, or a whole key of a
// Kubernetes secret, as one token, so the file that it shares with the nodes has no room for a second one.
const previousSuffix = ".previous"

// tokenForm is that of RFC 6750.
var tokenForm = regexp.MustCompile(`^[A-Za-z0-9._~+/-]+=*$`)

// ReadTokens returns the bearer tokens of a file, which has one on each line. No error contains a part of the file.
func ReadTokens(path string) ([]string, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	data, err := io.ReadAll(io.LimitReader(f, tokenFileBytesMax+1))
	if err != nil {
		return nil, err
	}
	if len(data) > tokenFileBytesMax {
		return nil, fmt.Errorf("%s is larger than %d bytes", path, tokenFileBytesMax)
	}
	var tokens []string
	for i, line := range strings.Split(textfile.Decode(data), "\n") {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		if err := textfile.Check(line); err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, i+1, err)
		}
		if len(line) < tokenBytesMin || !tokenForm.MatchString(line) {
			return nil, fmt.Errorf("%s: each line must be a token of at least %d letters, digits or -._~+/, without quotes or a comment; openssl rand -hex 32 makes one", path, tokenBytesMin)
		}
		tokens = append(tokens, line)
	}
	if len(tokens) == 0 {
		return nil, fmt.Errorf("%s has no token; openssl rand -hex 32 makes one", path)
	}
	return tokens, nil
}

// AllowTokens makes a protected address serve all metrics to requests with a bearer token from a file. The file is read for each
// such request, so a token can be replaced without a restart. AllowTokens must be called before Listen.
func (s *Server) AllowTokens(path string) { s.tokenFile = path }

// checkToken returns why a request may not see the names in the metrics, or nil.
func (s *Server) checkToken(r *http.Request) error {
	if s.tokenFile == "" {
		return errors.New("this broker has TLS, SASL or an authorizer, so these metrics need a bearer token: start it with --metrics-token-file. They are also at " + SocketName + " in its data directory")
	}
	scheme, shown, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return errors.New("these metrics need the header Authorization: Bearer TOKEN, with a token from the broker's --metrics-token-file")
	}
	tokens, err := ReadTokens(s.tokenFile)
	if err != nil { // the client is unknown, so it gets no path
		return errors.New("the broker's --metrics-token-file has become unreadable or invalid")
	}
	if previous, err := ReadTokens(s.tokenFile + previousSuffix); err == nil { // that file exists only during a replacement
		tokens = append(tokens, previous...)
	}
	sum := sha256.Sum256([]byte(strings.TrimSpace(shown))) // the time of a comparison must not depend on the lengths
	for _, token := range tokens {
		if want := sha256.Sum256([]byte(token)); subtle.ConstantTimeCompare(sum[:], want[:]) == 1 {
			return nil
		}
	}
	return errors.New("the token is not in the broker's --metrics-token-file")
}

// partitionMetricsByToken is partitionMetrics on a protected address.
func (s *Server) partitionMetricsByToken(w http.ResponseWriter, r *http.Request) {
	if err := s.checkToken(r); err != nil {
		answerError(w, http.StatusForbidden, err)
		return
	}
	s.partitionMetrics(w, r)
}
