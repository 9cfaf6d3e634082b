package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"millrace/tools/millrace/authority"
)

// lookupTimeout bounds the name lookups of Review together.
const lookupTimeout = 5 * time.Second

// Review returns what the user should know before the archives that Write will make are unpacked. It fails if a host would get another
// node id than in the last run, or is new and has a name that Java's clients refuse. lookup resolves a name.
func Review(ctx context.Context, dir string, hosts []string, lookup func(context.Context, string) ([]string, error)) (notes []string, err error) {
	if notes, err = authority.CheckForJava(filepath.Join(dir, "certs"), hosts); err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(dir, "certs", authority.CAFile)); errors.Is(err, fs.ErrNotExist) {
		notes = append(notes, fmt.Sprintf("%s has new CAs, for a new cluster. A running cluster does not trust them: renew its certificates with the directory of its first setup", dir))
	}
	text, _ := os.ReadFile(filepath.Join(dir, hostsName)) // Write reports a directory that cannot be used
	before := strings.Fields(string(text))
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	for i, host := range hosts {
		switch was := slices.Index(before, host); {
		case was >= 0 && was != i:
			return nil, fmt.Errorf("%s is node %d in %s, and would become node %d: name the hosts in the order %s", host, was+1, dir, i+1, strings.Join(before, " "))
		case was < 0 && i < len(before):
			notes = append(notes, fmt.Sprintf("node %d was %s and is now %s. Unpack all archives again, and restart each node that has been started", i+1, before[i], host))
		}
		if _, err := lookup(ctx, host); err != nil {
			notes = append(notes, fmt.Sprintf("this machine cannot resolve %s. If the name is mistyped, repeat the command", host))
		}
	}
	return notes, nil
}
