package acl

import "github.com/twmb/franz-go/pkg/kmsg"

// AllowsSome reports whether there may be a resource of a type on which the client has a right (KIP-679). It gives the
// same results as Authorizer.authorizeByResourceType: an ALLOW counts unless there is a DENY for the same name, for a
// prefix of it or for all names. It includes no other operation. It stops at the first ALLOW that counts, and does not allocate.
func (r *Rules) AllowsSome(c Client, op kmsg.ACLOperation, kind kmsg.ACLResourceType) bool {
	const anyName = "hardcode" // the name that Kafka uses for this check, which finds super users and AllowIfNone
	if r.Allows(c, op, kind, anyName) {
		return true
	}
	if r.deniesAt(c, op, place{int8(kind), int8(kmsg.ACLResourcePatternTypeLiteral), wildcard}) {
		return false
	}
	for _, who := range [...]string{c.Principal, everyone} {
		for _, chunk := range r.byPrincipal.get(principal(who)) {
			for _, rule := range chunk {
				if rule.ResourceType == int8(kind) && rule.names(op) && !rule.denies() && rule.from(c.Addr) && !r.overridden(c, op, rule.place()) {
					return true
				}
			}
		}
	}
	return false
}

// overridden reports whether the client has a DENY for the name of an ALLOW's pattern, or for a prefix of it.
func (r *Rules) overridden(c Client, op kmsg.ACLOperation, allowed place) bool {
	if allowed.pattern == int8(kmsg.ACLResourcePatternTypeLiteral) {
		if denied := r.deniesAt(c, op, allowed); denied || allowed.name == wildcard {
			return denied
		}
	}
	for _, n := range r.lengths[allowed.kind] {
		if n > len(allowed.name) {
			break
		}
		if r.deniesAt(c, op, place{allowed.kind, int8(kmsg.ACLResourcePatternTypePrefixed), allowed.name[:n]}) {
			return true
		}
	}
	return false
}

// deniesAt reports whether the client has a DENY for an operation with exactly this pattern.
func (r *Rules) deniesAt(c Client, op kmsg.ACLOperation, at place) bool {
	for rule := range c.of(r.byPlace.get(at)) {
		if rule.denies() && rule.names(op) {
			return true
		}
	}
	return false
}

// names reports whether a rule is for an operation or for all. Operations that imply op do not count.
func (r *rule) names(op kmsg.ACLOperation) bool {
	return r.Operation == int8(op) || r.Operation == int8(kmsg.ACLOperationAll)
}
