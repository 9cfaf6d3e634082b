package acl

import "github.com/twmb/franz-go/pkg/kmsg"

// AllowsSome reports whether there may be a resource of a type on which the client has a right (KIP-679). It gives the
// same results as Authorizer.authorizeByResourceType: an ALLOW counts unless there is a DENY for the same name, for a
// prefix of it or for all names. It includes no other operation.
func (r *Rules) AllowsSome(c Client, op kmsg.ACLOperation, kind kmsg.ACLResourceType) bool {
	const anyName = "hardcode" // the name that Kafka uses for this check, which finds super users and AllowIfNone
	if r.Allows(c, op, kind, anyName) {
		return true
	}
	var allowed []place
	denied := map[place]bool{}
	for _, who := range [...]string{c.Principal, everyone} {
		for _, rule := range r.byPrincipal.get(principal(who)) {
			if rule.ResourceType != int8(kind) || !rule.from(c.Addr) || rule.Operation != int8(op) && rule.Operation != int8(kmsg.ACLOperationAll) {
				continue
			}
			if rule.denies() {
				denied[rule.place()] = true
			} else {
				allowed = append(allowed, rule.place())
			}
		}
	}
	literal, prefixed := int8(kmsg.ACLResourcePatternTypeLiteral), int8(kmsg.ACLResourcePatternTypePrefixed)
	if denied[place{int8(kind), literal, wildcard}] {
		return false
	}
	for _, p := range allowed {
		if p.pattern == literal && p.name == wildcard {
			return true
		}
		dominated := p.pattern == literal && denied[p]
		for n := 1; n <= len(p.name) && !dominated; n++ {
			dominated = denied[place{p.kind, prefixed, p.name[:n]}]
		}
		if !dominated {
			return true
		}
	}
	return false
}
