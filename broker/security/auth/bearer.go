package auth

import (
	"context"
	"errors"
	"strings"
	"time"
)

// TokenVerifier checks the token of an OAUTHBEARER login. It returns the client's name and when the token expires. It may
// block.
type TokenVerifier func(ctx context.Context, token string) (name string, expires time.Time, err error)

// bearerExchange is the server's side of OAUTHBEARER (RFC 7628): the client sends one message with a token. An invalid
// token is answered with a JSON text, which the client must confirm before it gets the error.
type bearerExchange struct {
	verify  TokenVerifier
	refused error // why the token is invalid; nil while there was none
}

// NewBearer returns the exchange of OAUTHBEARER.
func NewBearer(v TokenVerifier) Exchange { return &bearerExchange{verify: v} }

// tokenRefused is the answer to an invalid token.
const tokenRefused = `{"status":"invalid_token"}`

func (x *bearerExchange) Next(message []byte) Step {
	if x.refused != nil {
		return Step{Err: x.refused, Refused: x.refused, Refusal: tokenRefused}
	}
	authorize, token, err := parseBearer(string(message))
	if err != nil {
		return failed(err)
	}
	return Step{Waits: true, Later: func(ctx context.Context) Step { return x.check(ctx, authorize, token) }}
}

func (x *bearerExchange) check(ctx context.Context, authorize, token string) Step {
	name, expires, err := x.verify(ctx, token)
	switch {
	case errors.Is(err, ErrNoKeys):
		return Step{Err: err, Retry: true}
	case err != nil:
		x.refused = err
		return Step{Message: []byte(tokenRefused), Refused: err}
	case authorize != "" && authorize != name:
		return failed(&LoginError{name, errOtherName})
	default:
		return Step{Message: []byte{}, Client: &Client{Name: name, Expires: expires}}
	}
}

var errBearerForm = errors.New("malformed OAUTHBEARER message")

// parseBearer parses "n,[a=NAME],^Aauth=Bearer TOKEN^A[KEY=VALUE^A]...^A". It ignores extensions, which only plugins of
// Kafka use.
func parseBearer(message string) (authorize, token string, err error) {
	head, rest, ok := strings.Cut(message, "\x01")
	rest, ended := strings.CutSuffix(rest, "\x01\x01")
	flag, id, isHead := strings.Cut(head, ",")
	id, closed := strings.CutSuffix(id, ",")
	if !ok || !ended || !isHead || !closed || flag != "n" && flag != "y" {
		return "", "", errBearerForm
	}
	if id != "" {
		if authorize, ok = attribute(id, "a="); !ok {
			return "", "", errBearerForm
		}
		if authorize, ok = unescapeName(authorize); !ok {
			return "", "", errBearerForm
		}
	}
	for pair := range strings.SplitSeq(rest, "\x01") {
		key, value, ok := strings.Cut(pair, "=")
		if !ok || key == "" {
			return "", "", errBearerForm
		}
		if key != "auth" {
			continue
		}
		scheme, credentials, ok := strings.Cut(value, " ")
		if credentials = strings.TrimLeft(credentials, " "); !ok || !strings.EqualFold(scheme, "bearer") || credentials == "" {
			return "", "", errBearerForm
		}
		token = credentials
	}
	if token == "" {
		return "", "", errBearerForm
	}
	return authorize, token, nil
}
