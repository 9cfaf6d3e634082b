package auth

import (
	"context"
	"time"
)

// The names of the mechanisms other than SCRAM.
const (
	Plain       = "PLAIN"
	OAuthBearer = "OAUTHBEARER"
	GSSAPI      = "GSSAPI"
)

// Mechanisms has all supported mechanisms.
var Mechanisms = []string{Plain, SHA256.String(), SHA512.String(), OAuthBearer, GSSAPI}

// Exchange is the server's side of one SASL exchange. It must be used for one login only.
type Exchange interface {
	// Next handles a message of the client. It must not keep the message, which may be overwritten later.
	Next(message []byte) Step
}

// Step is the server's reaction to a message of the client.
type Step struct {
	Message []byte  // answer to the client, which must send another message unless Client is set; nil if there is none
	Client  *Client // set by the last step of a login that has succeeded

	Err     error  // why the login has failed; for the log only, because it may reveal which users exist
	Refusal string // error message for the client; empty means Kafka's default one
	// Retry is set with Err if the broker could not check the credentials. It closes the connection without an answer, so
	// that the client tries again.
	Retry bool

	// Refused is why Message rejects the client. The client acknowledges Message and gets the error of the last step, which has Refused
	// set too. Some clients close the connection instead.
	Refused error

	// Later computes the step. It may run on any goroutine. If it is set, all other fields but Waits are zero.
	Later func(context.Context) Step
	// Waits is set if Later mostly waits and uses little processor time.
	Waits bool
}

func failed(err error) Step { return Step{Err: err} }

// Client is an authenticated client.
type Client struct {
	Name    string
	Session uint64    // session number of the user at the login; 0 for users that are not in the metadata
	Token   string    // id of the delegation token with which the client has authenticated; empty if it used none
	Expires time.Time // when the client's token expires; zero if there is none
}
