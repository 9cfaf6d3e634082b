package userfile

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"millrace/broker/auth"
)

const (
	lineBytesMax     = 16 << 20
	passwordBytesMax = 1024
)

// User has either a password, or credentials as Kafka stores them.
type User struct {
	Name        string
	Password    string
	Credentials []auth.Credential
}

// Read returns the users of a file, by name.
func Read(in io.Reader) ([]User, error) {
	r := reader{users: map[string]*User{}}
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, lineBytesMax)
	number := 0
	for lines.Scan() {
		number++
		line := strings.TrimPrefix(lines.Text(), "\ufeff")
		if number == 1 && (strings.HasPrefix(line, "\xff\xfe") || strings.HasPrefix(line, "\xfe\xff")) {
			return nil, errors.New("it is text in UTF-16: save it as UTF-8")
		}
		if err := r.add(line); err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("line %d: %w", number+1, err)
	}
	var users []User
	for _, name := range slices.Sorted(maps.Keys(r.users)) {
		if u := r.users[name]; u.Password != "" || len(u.Credentials) > 0 {
			users = append(users, *u)
		}
	}
	switch {
	case len(users) > 0:
		return users, nil
	case r.isDump:
		return nil, errors.New("it has no SCRAM user: dump the newest .checkpoint file and the .log files of __cluster_metadata-0, with --cluster-metadata-decoder")
	}
	return nil, errors.New("it has no user")
}

type reader struct {
	users  map[string]*User
	isDump bool
}

// dumpLines are the beginnings of the lines of a dump. The first line of a dump may be any of them, if it was filtered.
var dumpLines = []string{"Dumping ", "| offset: ", "baseOffset: "}

func (r *reader) add(line string) error {
	if !r.isDump && slices.ContainsFunc(dumpLines, func(start string) bool { return strings.HasPrefix(line, start) }) {
		r.isDump = true
		clear(r.users) // warnings of Kafka's logger may come first
	}
	if r.isDump {
		return r.addRecord(line)
	}
	if text := strings.TrimSpace(line); text == "" || text[0] == '#' || isLogLine(text) {
		return nil
	}
	return r.addPassword(line)
}

// isLogLine reports whether a line is from the logger of Kafka's tools, or of the JVM.
func isLogLine(line string) bool {
	return line[0] == '[' || strings.HasPrefix(line, "SLF4J") || strings.HasPrefix(line, "Picked up ")
}

func (r *reader) addPassword(line string) error {
	name, password, found := strings.Cut(line, "\t")
	if !found {
		name, password, _ = strings.Cut(line, "=")
	}
	switch {
	case name == "" || password == "" || strings.ContainsRune(line, 0):
		return errors.New("write NAME=PASSWORD, or pass the output of kafka-dump-log.sh --cluster-metadata-decoder")
	case strings.TrimSpace(name) != name || strings.TrimSpace(password) != password:
		return errors.New("the name or the password begins or ends with white space: remove it, or use millrace user add --password-file")
	case len(password) > passwordBytesMax:
		return fmt.Errorf("a password has at most %d bytes", passwordBytesMax)
	case r.users[name] != nil:
		return errors.New("an earlier line has the same name")
	}
	r.users[name] = &User{Name: name, Password: password}
	return nil
}

// record is UserScramCredentialRecord or RemoveUserScramCredentialRecord of Kafka's metadata.
type record struct {
	Type string
	Data struct {
		Name                       string
		Mechanism                  auth.Scram
		Salt, StoredKey, ServerKey []byte
		Iterations                 int32
	}
}

func (r *reader) addRecord(line string) error {
	_, payload, _ := strings.Cut(line, " payload: ")
	removes := strings.HasPrefix(payload, `{"type":"REMOVE_USER_SCRAM_CREDENTIAL_RECORD"`)
	if !removes && !strings.HasPrefix(payload, `{"type":"USER_SCRAM_CREDENTIAL_RECORD"`) {
		return nil
	}
	var rec record
	d := &rec.Data
	if json.Unmarshal([]byte(payload), &rec) != nil || d.Name == "" || !d.Mechanism.Known() ||
		!removes && (len(d.Salt) == 0 || len(d.StoredKey) == 0 || len(d.ServerKey) == 0) {
		return errors.New("the SCRAM record is cut off or malformed")
	}
	u := r.users[d.Name]
	if u == nil {
		u = &User{Name: d.Name}
		r.users[d.Name] = u
	}
	u.Credentials = slices.DeleteFunc(u.Credentials, func(c auth.Credential) bool { return c.Mechanism == d.Mechanism })
	if !removes {
		u.Credentials = append(u.Credentials, auth.Credential{Mechanism: d.Mechanism, Iterations: d.Iterations, Salt: d.Salt, StoredKey: d.StoredKey, ServerKey: d.ServerKey})
	}
	return nil
}
