package s3

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
)

// patience has the time limits around credentials. Only tests use others than defaultPatience.
type patience struct {
	request time.Duration // for one HTTP request of a provider, which tries three times
	call    time.Duration // for which a call to the store waits for the provider
	// provider is how long a provider may stay silent before another takes its place. The SDK lets all calls wait for one
	// attempt, and cannot end a credential_process whose child lives on. It gives such a process a minute.
	provider time.Duration
	renewal  time.Duration // between two requests for other credentials because of a denial
}

var defaultPatience = patience{request: 15 * time.Second, call: 25 * time.Second, provider: 70 * time.Second, renewal: 10 * time.Second}

// credentials is the provider that one reading of the AWS configuration has chosen.
type credentials struct {
	provider  aws.CredentialsProvider
	ofMachine bool // it asks for the role of an EC2 instance, which is the end of the SDK's chain

	mu          sync.Mutex
	silentSince time.Time // zero unless the last call has waited in vain
	renewedAt   time.Time
}

func newCredentials(p aws.CredentialsProvider) *credentials {
	return &credentials{provider: p, ofMachine: aws.IsCredentialsProvider(p, (*ec2rolecreds.Provider)(nil)), renewedAt: time.Now()}
}

// retrieve returns the keys. With an error it reports whether the provider has failed, rather than being slow.
func (c *credentials) retrieve(ctx context.Context, p patience) (keys aws.Credentials, failed bool, err error) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, p.call)
	defer cancel()
	keys, err = c.provider.Retrieve(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil || ctx.Err() == nil {
		c.silentSince = time.Time{}
		return keys, err != nil, err
	}
	if c.silentSince.IsZero() {
		c.silentSince = began
	}
	return keys, time.Since(c.silentSince) >= p.provider, fmt.Errorf("it does not answer: %w", ctx.Err())
}

// mayRenew reports whether a pause has passed since it has last returned true.
func (c *credentials) mayRenew(pause time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.renewedAt) < pause {
		return false
	}
	c.renewedAt = time.Now()
	return true
}

// keys returns the credentials of a session. If its provider has failed, the next call chooses one anew, because a file may
// have appeared since.
func (b *bucket) keys(ctx context.Context, s *session) (aws.Credentials, error) {
	keys, failed, err := s.credentials.retrieve(ctx, b.patience)
	if failed {
		b.discard(s)
	}
	switch {
	case err == nil:
		return keys, nil
	case !s.credentials.ofMachine:
		return keys, fmt.Errorf("no credentials from the configured provider (%w)", err)
	}
	if problem := b.explain(ctx); problem != "" {
		return keys, fmt.Errorf("no credentials: %s", problem)
	}
	return keys, fmt.Errorf("no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, write %s, or give the broker a role (%w)", credentialsFile(), err)
}

// explain returns what is wrong with the variables or files that should have given credentials, or "".
func (b *bucket) explain(ctx context.Context) string {
	problem, _ := exclusively(ctx, b.loading, func() (string, error) { return sourcesProblem(), nil })
	return problem
}

// renew looks for other credentials than those that the server has refused, and reports whether the session has some now.
// The SDK reads a file only once, and keeps a role's keys until they expire. The old provider stays if the new one fails.
// Unless the refusal is sure to be about the credentials, a provider other than a file is asked only now and then.
func (b *bucket) renew(ctx context.Context, s *session, refused aws.Credentials, sure bool) bool {
	if now := b.loadedSession(); now == nil || now.credentials != s.credentials {
		return true
	}
	if !sure && !strings.HasPrefix(refused.Source, "SharedConfigCredentials") && !s.credentials.mayRenew(b.patience.renewal) {
		return false
	}
	next, err := exclusively(ctx, b.loading, func() (*session, error) { return b.load(ctx) })
	if err != nil {
		return false
	}
	keys, _, err := next.credentials.retrieve(ctx, b.patience)
	if err != nil || keys.AccessKeyID == refused.AccessKeyID && keys.SecretAccessKey == refused.SecretAccessKey && keys.SessionToken == refused.SessionToken {
		return false
	}
	next.region, next.guessed = s.region, s.guessed
	b.replaceSession(s, next)
	s.transport.CloseIdleConnections()
	return true
}
