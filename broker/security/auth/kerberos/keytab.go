package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jcmturner/gokrb5/v8/keytab"
)

const (
	// fileBytesMax limits keytabs, ticket caches and krb5.conf.
	fileBytesMax = 16 << 20
	// rereadInterval is the age at which a keytab is read again although it seems unchanged.
	rereadInterval = time.Minute
)

var errNoKeytab = errors.New("the file is no keytab, or is damaged: klist -k lists a keytab")

// readFile returns the content of a regular file. It refuses others, because opening a pipe would block.
func readFile(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	content, err := io.ReadAll(io.LimitReader(f, fileBytesMax+1))
	if len(content) > fileBytesMax {
		return nil, fmt.Errorf("%s is larger than 16 MiB", path)
	}
	return content, err
}

// versionedKey is an entry of a keytab.
type versionedKey struct {
	key
	version uint32
}

// keyring has the keys of one principal, with the newest version first. It is never changed.
type keyring struct {
	usable  []versionedKey
	skipped []versionedKey // of other types than AES, without their bytes
}

// readKeyring reads the keys of a principal, which has a realm, from a keytab.
func readKeyring(path, principal string) (*keyring, error) {
	content, err := readFile(path)
	if err != nil {
		return nil, fmt.Errorf("keytab: %w", err)
	}
	ring, err := parseKeyring(content, principal)
	if err != nil {
		return nil, fmt.Errorf("keytab %s: %w", path, err)
	}
	return ring, nil
}

func parseKeyring(content []byte, principal string) (_ *keyring, err error) {
	defer survive(&err, errNoKeytab)
	var table keytab.Keytab
	if table.Unmarshal(content) != nil { // the error contains the keys
		return nil, errNoKeytab
	}
	ring, spelling := &keyring{}, spellingOf(&table, principal)
	var others []string
	for _, e := range slices.Backward(table.Entries) { // of equal versions, the last one was added last
		switch name := e.Principal.String(); {
		case !spelling(name):
			others = append(others, name)
		case checkKey("", e.Key) != nil:
			ring.skipped = append(ring.skipped, versionedKey{key{KeyType: e.Key.KeyType}, e.KVNO})
		default:
			ring.usable = append(ring.usable, versionedKey{e.Key, e.KVNO})
		}
	}
	for _, keys := range [][]versionedKey{ring.usable, ring.skipped} {
		slices.SortStableFunc(keys, func(a, b versionedKey) int { return cmp.Compare(b.version, a.version) })
	}
	switch {
	case len(ring.usable) > 0:
		return ring, nil
	case len(ring.skipped) > 0:
		return nil, fmt.Errorf("%s has no AES key, only %s: write the keytab with AES keys", principal, describe(ring.skipped))
	}
	slices.Sort(others)
	others = slices.Compact(others)
	return nil, fmt.Errorf("there is no key for %s; the file has keys for %.100q", principal, others[:min(len(others), 5)])
}

// spellingOf returns which names of a keytab count as a principal. Like Java and Active Directory it ignores case, unless the
// keytab has an AES key under the exact name: for MIT's KDC another spelling is another principal.
func spellingOf(table *keytab.Keytab, principal string) func(name string) bool {
	for _, e := range table.Entries {
		if e.Principal.String() == principal && checkKey("", e.Key) == nil {
			return func(name string) bool { return name == principal }
		}
	}
	return func(name string) bool { return strings.EqualFold(name, principal) }
}

// describe lists the newest versions of keys and their types, as in "version 3 (aes256-cts-hmac-sha1-96)".
func describe(keys []versionedKey) string {
	const most = 8
	var parts []string
	for len(keys) > 0 && len(parts) < most {
		var names []string
		version := keys[0].version
		for ; len(keys) > 0 && keys[0].version == version; keys = keys[1:] {
			names = append(names, typeName(keys[0].KeyType))
		}
		slices.Sort(names)
		parts = append(parts, fmt.Sprintf("version %d (%s)", version, strings.Join(slices.Compact(names), ", ")))
	}
	if len(keys) > 0 {
		parts = append(parts, "older versions")
	}
	return strings.Join(parts, ", ")
}

// candidates returns the keys of a type, those with the given version first. The others may fit too, because tools store
// whichever version the operator has typed.
func (r *keyring) candidates(keyType int32, version uint32) []key {
	var first, rest []key
	for _, k := range r.usable {
		switch {
		case k.KeyType != keyType:
		case k.version == version:
			first = append(first, k.key)
		default:
			rest = append(rest, k.key)
		}
	}
	return append(first, rest...)
}

// keytabFile follows the changes of a keytab. Any goroutine may use it.
type keytabFile struct {
	path, principal string
	log             *slog.Logger

	mu      sync.Mutex
	ring    *keyring    // the last keys that could be read
	seen    os.FileInfo // of the file before it was last read; nil if there was none
	readAt  time.Time
	problem string // the last error that was logged
}

// current returns the keys. It reads the file again if that has changed, so that the first ticket for a new key is
// accepted: clients give up after one refusal. If the file cannot be used, the earlier keys remain.
func (f *keytabFile) current(now time.Time) *keyring {
	f.mu.Lock()
	defer f.mu.Unlock()
	info, _ := os.Stat(f.path) // readKeyring reports the error
	if sameState(info, f.seen) && now.Sub(f.readAt).Abs() < rereadInterval {
		return f.ring
	}
	f.seen, f.readAt = info, now
	ring, err := readKeyring(f.path, f.principal)
	if err != nil {
		if err.Error() != f.problem {
			f.log.Warn("the keytab cannot be read again: the earlier keys remain in use", "reason", err)
		}
		f.problem = err.Error()
		return f.ring
	}
	if keys := describe(ring.usable); keys != describe(f.ring.usable) || f.problem != "" {
		f.log.Info("keytab read again", "principal", f.principal, "keys", keys)
	}
	f.ring, f.problem = ring, ""
	return ring
}

func sameState(a, b os.FileInfo) bool {
	if a == nil || b == nil {
		return a == nil && b == nil
	}
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}
