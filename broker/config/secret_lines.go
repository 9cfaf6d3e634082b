package config

import (
	"regexp"
	"strings"
)

// Secrets can be outside the values of their settings: a missing backslash turns the lines of a private key into names,
// and one too many appends the line of a password to another value. This file keeps them out of messages.

// secretTail follows the lines of a file, and finds those that may be the rest of a secret value.
type secretTail struct {
	of       property // the last setting, if its type is Password
	reported bool
}

// take reports whether a line is no setting and follows a secret, so that messages must not quote it. The error is for
// the first line of such a run.
func (t *secretTail) take(l property) (stray bool, err error) {
	if l.variable != "" {
		return false, nil
	}
	if s := find(l.key); s != nil && s.Type == Password {
		*t = secretTail{of: l}
		return false, nil
	}
	if t.of.key == "" || resemblesSetting(l.key) {
		*t = secretTail{}
		return false, nil
	}
	if t.reported {
		return true, nil
	}
	t.reported = true
	return true, invalid(t.of.key, "this line is no setting, and is not shown because it may belong to the value of %s in line %d: "+
		"if a value has several lines, each but the last must end with a backslash", t.of.key, t.of.number)
}

// resemblesSetting reports whether a name is that of a setting, supported or not, or a misspelling of one.
func resemblesSetting(name string) bool {
	return find(name) != nil || knownUnsupported(name) != nil || topicByName[name] != nil ||
		strings.HasPrefix(name, listenerPrefix) || strings.Contains(name, ".") && meant(name) != ""
}

var (
	// secretLine matches the beginning of a secret inside another value, and all after it.
	secretLine = regexp.MustCompile(`(?is)((?:password|secret|jaas\.config|keystore\.key)\s*=|PRIVATE KEY-----).+`)
	// userInfo matches the user and password of a URL. A password may contain any character by mistake.
	userInfo = regexp.MustCompile(`://[^/@,]*:[^,]*@`)
)

// WithoutSecrets returns a text for a message, with passwords, private keys and the credentials of URLs replaced by
// [hidden]. It cuts off long texts, because they may come from clients.
func WithoutSecrets(text string) string {
	const most = 1024
	text = text[:min(len(text), most)]
	return userInfo.ReplaceAllString(secretLine.ReplaceAllString(text, "${1}"+hidden), "://"+hidden+"@")
}
