package config

import (
	"slices"
	"strings"
)

// A file that started a release starts every later version, unless it asks for a protection that the broker cannot give. Release 0.1.0 ignored many settings that are supported now,
// and did not check their names or values, so some mistakes in a file are warnings.

// uncheckedAtFirst has the supported settings, and their prefixes, that a release ignored with any value.
var uncheckedAtFirst = []string{
	"connection.failed.authentication.delay.ms", "controller.quota.", "delegation.token.", "group.consumer.", "group.share.", "group.streams.", "quota.",
	"remote.", "telemetry.", "transaction.", "transactional.id.expiration.ms",
}

// protective has the settings, and their prefixes, that protect a broker. Release 0.1.0 accepted them only with a value
// that turns them off.
var protective = []string{
	"allow.everyone.if.no.acl.found", "authorizer.", "connections.max.reauth.ms", listenerPrefix, "max.connection.creation.rate",
	perIPOverrides, "sasl.", "ssl.", "super.users",
}

// among reports whether a list has a name, or a prefix of it that ends in a dot.
func among(list []string, name string) bool {
	return slices.ContainsFunc(list, func(e string) bool {
		return e == name || strings.HasSuffix(e, ".") && strings.HasPrefix(name, e)
	})
}

// tolerated reports whether a line with a mistake is ignored with a warning. In a file that protects its broker, every
// mistake in a protective setting is an error: an empty ssl.client.auth may be a variable that was not set.
func (f *File) tolerated(l property) bool {
	switch {
	case f.ignoresKerberos(l.key):
		return true
	case among(protective, l.key):
		return turnsOff(l.value) && !Secured(f.Values)
	case l.key == "log.dir":
		return f.Values["log.dirs"] != "" // which takes precedence
	case brokerByName[l.key] == nil:
		u := entryFor(l.key)
		return u != nil && u.verdict != refuse // a typing error in a family of unsupported settings
	default:
		return among(uncheckedAtFirst, l.key)
	}
}

// turnsOff reports whether a value means that a setting is not in use.
func turnsOff(value string) bool {
	return slices.Contains([]string{"", "false", "none", "null"}, strings.ToLower(value))
}

// takesLiterally reports whether a variable remains in a value as text, as it does in Kafka if the file has no providers.
// Racks and directories of release 0.1.0 may have such names.
func (f *File) takesLiterally(s *Setting, value string) bool {
	_, err := s.parse(value)
	return err == nil && !f.providers && (s.Name == "log.dirs" || s.Name == cordonedDirs || s.Type == String && !among(protective, s.Name))
}
