package auth

// Principal is an authenticated client, as in ACLs and quotas.
type Principal struct {
	Type string // "User"
	Name string
}

// Anonymous is the principal of clients without a login and without a certificate.
var Anonymous = Principal{"User", "ANONYMOUS"}

// User returns the principal of a name.
func User(name string) Principal { return Principal{"User", name} }

// Root is the principal of requests from the broker's own machine and user. No client can get it, because its type is not
// "User".
var Root = Principal{"Local", "root"}

// String returns the form of Kafka's ACLs, such as "User:alice".
func (p Principal) String() string { return p.Type + ":" + p.Name }
