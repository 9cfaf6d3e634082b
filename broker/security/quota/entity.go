package quota

import (
	"fmt"
	"strings"
)

// Name is one part of an Entity. The zero Name means that the quota does not depend on this part.
type Name struct {
	text string
	kind nameKind
}

type nameKind uint8

const (
	unsaid nameKind = iota
	anyOther
	named
)

// Default stands for each user, client id or ip without a quota of its own.
var Default = Name{kind: anyOther}

// Named returns the name of one user, client id or ip.
func Named(text string) Name { return Name{text, named} }

// Said reports whether the quota depends on this part.
func (n Name) Said() bool { return n.kind != unsaid }

// Text returns the name. It returns false for Default, which has none.
func (n Name) Text() (text string, ok bool) { return n.text, n.kind == named }

// Entity is what a quota applies to: a user, a client id, one client id of one user, or an ip.
type Entity struct{ User, ClientID, IP Name }

// Kafka's names for the parts of an Entity.
const (
	TypeUser     = "user"
	TypeClientID = "client-id"
	TypeIP       = "ip"
)

// Part is one part of an Entity on which the quota depends.
type Part struct {
	Type string
	Name Name
}

// Parts lists the parts on which the quota depends, in a fixed order.
func (e Entity) Parts() []Part {
	var all []Part
	for _, p := range [...]Part{{TypeUser, e.User}, {TypeClientID, e.ClientID}, {TypeIP, e.IP}} {
		if p.Name.Said() {
			all = append(all, p)
		}
	}
	return all
}

// With returns the entity with one more part. It returns false for a type that Kafka does not have.
func (e Entity) With(kind string, n Name) (Entity, bool) {
	switch kind {
	case TypeUser:
		e.User = n
	case TypeClientID:
		e.ClientID = n
	case TypeIP:
		e.IP = n
	default:
		return e, false
	}
	return e, true
}

var (
	escapeName   = strings.NewReplacer("%", "%25", ",", "%2C")
	unescapeName = strings.NewReplacer("%25", "%", "%2C", ",")
)

// Resource returns the name under which the metadata keeps the quotas of an entity, such as
// "user=alice,client-id=app". Default has no equals sign: "user,client-id=app".
func (e Entity) Resource() string {
	var parts []string
	for _, p := range e.Parts() {
		text, ok := p.Name.Text()
		if !ok {
			parts = append(parts, p.Type)
			continue
		}
		parts = append(parts, p.Type+"="+escapeName.Replace(text))
	}
	return strings.Join(parts, ",")
}

// ParseResource is the inverse of Entity.Resource.
func ParseResource(resource string) (Entity, error) {
	var e Entity
	for part := range strings.SplitSeq(resource, ",") {
		kind, text, ok := strings.Cut(part, "=")
		n := Default
		if ok {
			n = Named(unescapeName.Replace(text))
		}
		if e, ok = e.With(kind, n); !ok {
			return Entity{}, fmt.Errorf("quota: resource %q: %q is no type of entity", resource, kind)
		}
	}
	return e, nil
}
