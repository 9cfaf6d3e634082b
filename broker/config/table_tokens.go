package config

import "time"

// tokenSettings has the settings of delegation tokens, with Kafka's names and meanings.
var tokenSettings = []Setting{
	{
		Name: "delegation.token.expiry.check.interval.ms", Type: Long, Default: "3600000", Valid: atLeast(1),
		Doc: "How often expired delegation tokens are removed from the metadata. Clients cannot authenticate with a token from the moment it expires.",
	},
	{
		Name: "delegation.token.expiry.time.ms", Type: Long, Default: "86400000", Valid: atLeast(1),
		Doc: "How long a delegation token is valid after it was created or renewed.",
	},
	{
		Name: "delegation.token.max.lifetime.ms", Type: Long, Default: "604800000", Valid: atLeast(1),
		Doc: "How long renewals can keep a delegation token valid.",
	},
	{
		Name: "delegation.token.secret.key", Type: Password, Unset: true,
		Doc: "The secret from which the HMACs of delegation tokens are computed. Without it tokens are disabled. It must be long, random and the same on all nodes. A new secret gives all tokens new HMACs, so the old ones stop working.",
	},
}

// DelegationTokens has the settings of delegation tokens.
type DelegationTokens struct {
	Secret Secret // tokens are disabled if it is not set
	// RenewMillis and LifetimeMillis are not durations, because they may be the largest int64.
	RenewMillis, LifetimeMillis int64
	SweepInterval               time.Duration
}

// DelegationTokens returns the settings of delegation tokens. A word such as "none" is not taken for a secret: in the
// files of older releases it means that tokens are disabled.
func (b *Broker) DelegationTokens() DelegationTokens {
	d := DelegationTokens{
		RenewMillis: b.long("delegation.token.expiry.time.ms"), LifetimeMillis: b.long("delegation.token.max.lifetime.ms"),
		SweepInterval: b.millis("delegation.token.expiry.check.interval.ms"),
	}
	if text := b.get("delegation.token.secret.key").text; !turnsOff(text) {
		d.Secret = Secret{text}
	}
	return d
}
