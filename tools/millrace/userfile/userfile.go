package userfile

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"millrace/broker/security/auth"
	"millrace/internal/textfile"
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

// Read returns the users of a file, by name. notes name the lines that were read as they stand, but may be meant otherwise.
func Read(in io.Reader) (users []User, notes []string, err error) {
	r := reader{users: map[string]*User{}}
	lines := bufio.NewScanner(textfile.NewReader(in))
	lines.Buffer(nil, lineBytesMax)
	lines.Split(scanLines)
	for lines.Scan() {
		r.number++
		line := strings.TrimPrefix(lines.Text(), "\ufeff") // several files may have been joined
		if err := r.add(line); err != nil {
			return nil, nil, fmt.Errorf("line %d: %w", r.number, err)
		}
	}
	if err := lines.Err(); err != nil {
		return nil, nil, fmt.Errorf("line %d: %w", r.number+1, err)
	}
	for _, name := range slices.Sorted(maps.Keys(r.users)) {
		if u := r.users[name]; u.Password != "" || len(u.Credentials) > 0 {
			users = append(users, *u)
		}
	}
	switch {
	case len(users) > 0:
		return users, r.notes, nil
	case r.isDump:
		return nil, nil, errors.New("it has no SCRAM user: dump the newest .checkpoint file and the .log files of __cluster_metadata-0, with --cluster-metadata-decoder")
	}
	return nil, nil, errors.New("it has no user")
}

// scanLines is bufio.ScanLines for lines that end with LF, CR LF or CR.
func scanLines(data []byte, atEOF bool) (advance int, line []byte, err error) {
	if i := bytes.IndexAny(data, "\r\n"); i >= 0 && i+1 < len(data) && data[i] == '\r' && data[i+1] != '\n' {
		return i + 1, data[:i], nil
	}
	return bufio.ScanLines(data, atEOF)
}

type reader struct {
	number int // of the current line, from 1
	users  map[string]*User
	notes  []string
	isDump bool
}

// note records something about the current line, unless text is empty.
func (r *reader) note(subject, text string) {
	if text != "" {
		r.notes = append(r.notes, fmt.Sprintf("line %d: %s %s", r.number, subject, text))
	}
}

// dumpLines are the beginnings of the lines of a dump. The first line of a dump may be any of them, if it was filtered.
var dumpLines = []string{"Dumping ", "| offset: ", "baseOffset: "}

func isDumpLine(line string) bool {
	return slices.ContainsFunc(dumpLines, func(start string) bool { return strings.HasPrefix(line, start) })
}

func (r *reader) add(line string) error {
	if !r.isDump && isDumpLine(line) {
		r.isDump = true
		if r.notes = nil; len(r.users) > 0 { // warnings of Kafka's logger may come first
			r.note("a dump begins,", fmt.Sprintf("so %d earlier line(s) of the form NAME=PASSWORD are skipped", len(r.users)))
		}
		clear(r.users)
	}
	if r.isDump {
		return r.addRecord(line)
	}
	switch text := strings.TrimSpace(line); {
	case text == "" || text[0] == '#':
	case !isLogLine(text):
		return r.addPassword(line)
	case strings.ContainsAny(text, "=\t"):
		r.note("the line", "is skipped, because it begins like a message of Kafka's tools")
	}
	return nil
}

// isLogLine reports whether a line is from the logger of Kafka's tools, or of the JVM.
func isLogLine(line string) bool {
	return line[0] == '[' || strings.HasPrefix(line, "SLF4J") || strings.HasPrefix(line, "Picked up ")
}

func (r *reader) addPassword(line string) error {
	if err := textfile.Check(line); err != nil {
		return err
	}
	name, password, hasTab := strings.Cut(line, "\t")
	if !hasTab {
		name, password, _ = strings.Cut(line, "=")
	}
	switch {
	case name == "" || password == "":
		return errors.New("write NAME=PASSWORD, or pass the output of kafka-dump-log.sh --cluster-metadata-decoder")
	case strings.TrimSpace(name) != name || strings.TrimSpace(password) != password:
		return errors.New("the name or the password begins or ends with white space: remove it, or use millrace user add --password-file")
	case len(password) > passwordBytesMax:
		return fmt.Errorf("a password has at most %d bytes", passwordBytesMax)
	case r.users[name] != nil:
		return errors.New("an earlier line has the same name")
	case shellPrefix.MatchString(name):
		return errors.New(`the line begins with a word of the shell, such as "export": write NAME=PASSWORD`)
	case len(r.users) == 0 && isTitleRow(name, password, hasTab):
		return errors.New("the line looks like the titles of the columns: remove it, or use millrace user add for a user of that name")
	}
	r.note("the name", oddName(name, password, hasTab))
	r.note("the password", OddPassword(password))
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
		switch text := strings.TrimSpace(line); {
		case strings.Contains(text, `USER_SCRAM_CREDENTIAL_RECORD",`):
			r.note("the line", "is skipped, because its SCRAM record is not in the form of the dump")
		case strings.Contains(text, "=") && !isDumpLine(text) && !isLogLine(text) && text[0] != '#':
			r.note("the line", "is skipped, because a dump has no lines of NAME=PASSWORD")
		}
		return nil
	}
	if err := textfile.Check(payload); err != nil {
		return err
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
