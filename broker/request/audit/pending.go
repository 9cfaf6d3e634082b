package audit

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// PendingName is the directory, in the data directory, of the changes that the trail's file does not have yet.
const PendingName = "audit-pending"

// unfinished ends the name of a pending file while it is written.
const unfinished = ".new"

// record is the content of a pending file: a request for changes. The file has the name of Request.
type record struct {
	Time    string `json:"time"`
	Actor   Actor  `json:"actor"`
	Action  string `json:"action"`
	Request string `json:"request"`
	Items   []Item `json:"items"`
}

func (r *record) lines(node int32) (text []byte) {
	for _, item := range r.Items {
		l := Line{Time: r.Time, Node: node, Actor: r.Actor, Action: r.Action, Item: item, Request: r.Request}
		text = l.appendTo(text)
	}
	return text
}

// pending is the path of the directory PendingName.
type pending string

func (p pending) create() error {
	if err := os.Mkdir(string(p), 0o700); errors.Is(err, fs.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	return syncDir(filepath.Dir(string(p)))
}

// store creates or replaces the file of a record, in one step, and flushes it.
func (p pending) store(r *record) error {
	if err := p.create(); err != nil {
		return err
	}
	path := filepath.Join(string(p), r.Request)
	f, err := os.OpenFile(path+unfinished, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(marshal(r))
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		p.remove(r.Request + unfinished)
		return err
	}
	return syncDir(string(p))
}

// remove removes a file. If that fails, or a power failure undoes it, the next start repeats the file's lines.
func (p pending) remove(name string) { _ = os.Remove(filepath.Join(string(p), name)) }

// load returns the records that an earlier process has left, oldest first. It also returns an error for each file that
// it cannot read, and leaves these in place.
func (p pending) load() (records []record, damage []error) {
	entries, err := os.ReadDir(string(p))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, []error{err}
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), unfinished) { // its change has not begun, or has an earlier file
			p.remove(e.Name())
			continue
		}
		var r record
		path := filepath.Join(string(p), e.Name())
		text, err := os.ReadFile(path)
		if err == nil {
			err = json.Unmarshal(text, &r)
		}
		if err != nil {
			damage = append(damage, &fs.PathError{Op: "load", Path: path, Err: err})
			continue
		}
		r.Request = e.Name()
		records = append(records, r)
	}
	return records, damage
}
