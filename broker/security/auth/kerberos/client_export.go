package kerberos

import (
	"encoding/json"
	"errors"
	"slices"
)

// exported is a Client without its files. The metadata stores it in the login of a mirror, so its JSON must stay readable.
type exported struct {
	Service   string         `json:"service"`
	Principal string         `json:"principal"`
	Keys      []exportedKey  `json:"keys"` // newest first
	Profile   []exportedLine `json:"profile"`
}

type exportedKey struct {
	Version uint32 `json:"version"`
	Type    int32  `json:"type"`
	Value   []byte `json:"value"`
}

type exportedLine struct {
	Path  []string `json:"path"`
	Value string   `json:"value"`
}

// exportedSections are the sections of krb5.conf that lead to the KDCs.
var exportedSections = []string{"libdefaults", "realms", "domain_realm", "capaths"}

// Export returns what another machine needs to authenticate as this client: the keys of its principal, and no others of the
// keytab, and where the KDCs are. It fails for a client that has only a ticket cache.
func (c *Client) Export() ([]byte, error) {
	s := c.source
	if s.keytab == "" {
		return nil, errors.New(`the tickets of kinit expire, and brokers cannot renew them: write useKeyTab=true keyTab="FILE" principal="NAME@REALM" in sasl.jaas.config`)
	}
	ring, err := s.keys()
	if err != nil {
		return nil, err
	}
	e := exported{Service: c.service, Principal: s.principal}
	for _, k := range ring.usable {
		e.Keys = append(e.Keys, exportedKey{k.version, k.KeyType, k.KeyValue})
	}
	for _, r := range s.conf {
		if len(r.path) > 1 && slices.Contains(exportedSections, r.path[0]) {
			e.Profile = append(e.Profile, exportedLine{r.path, r.value})
		}
	}
	return json.Marshal(e)
}

// ImportClient returns the client whose Export is text. It never opens a file.
func ImportClient(text []byte) (*Client, error) {
	var e exported
	if json.Unmarshal(text, &e) != nil || e.Service == "" || e.Principal == "" || len(e.Keys) == 0 { // the error may quote a key
		return nil, errors.New("the Kerberos credentials are malformed")
	}
	s := &ticketSource{principal: e.Principal, imported: new(keyring)}
	for _, k := range e.Keys {
		usable := versionedKey{key{KeyType: k.Type, KeyValue: k.Value}, k.Version}
		if err := checkKey("a Kerberos key", usable.key); err != nil {
			return nil, err
		}
		s.imported.usable = append(s.imported.usable, usable)
	}
	for _, line := range e.Profile {
		s.conf = append(s.conf, relation{line.Path, line.Value})
	}
	s.findKDCs()
	return &Client{service: e.Service, source: s, tickets: map[string]*heldTicket{}}, nil
}

// keys returns the keys of the principal.
func (s *ticketSource) keys() (*keyring, error) {
	if s.imported != nil {
		return s.imported, nil
	}
	return readKeyring(s.keytab, s.principal)
}
