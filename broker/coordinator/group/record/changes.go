package record

import (
	"slices"
	"time"

	"millrace/broker/coordinator"
)

// RetryPause is the time before a group repeats an action that the log has refused.
const RetryPause = time.Second

// Changes has the records of one step of a group, and what is needed to undo the step. The state of a group is a value for each key, and
// its apply function sets the value of a key and returns the previous one.
type Changes struct {
	Records []coordinator.Record

	before []change // previous values of the written records, oldest first
	undo   []func() // functions that undo changes without a record, oldest first
}

type change struct {
	key Key
	was Value
}

// Write changes the state and adds the record. A nil value is a tombstone.
func (c *Changes) Write(apply func(Key, Value) Value, k Key, v Value) {
	c.WriteEncoded(apply, k, v, Encode(k, v))
}

// WriteEncoded is like Write, for a record that a job has encoded.
func (c *Changes) WriteEncoded(apply func(Key, Value) Value, k Key, v Value, encoded coordinator.Record) {
	c.before = append(c.before, change{k, apply(k, v)})
	c.Records = append(c.Records, encoded)
}

// Encode returns the record for a key and its value. A nil value is a tombstone.
func Encode(k Key, v Value) coordinator.Record {
	r := coordinator.Record{Key: k.Append(nil)}
	if v != nil {
		r.Value = v.Append(nil)
	}
	return r
}

// PutFirst moves the newest record before the records from index at on.
func (c *Changes) PutFirst(at int) {
	last := len(c.Records) - 1
	r := c.Records[last]
	c.Records = slices.Insert(c.Records[:last], at, r)
}

// OnUndo adds a function that undoes a change without a record. Undo calls it after it has restored the values of all records.
func (c *Changes) OnUndo(f func()) { c.undo = append(c.undo, f) }

// Undo restores the state before the step.
func (c *Changes) Undo(apply func(Key, Value) Value) {
	for _, x := range slices.Backward(c.before) {
		apply(x.key, x.was)
	}
	for _, f := range slices.Backward(c.undo) {
		f()
	}
}

// OrNil returns p as a Value that is nil if p is.
func OrNil[P interface {
	*T
	Value
}, T any](p P) Value {
	if p == nil {
		return nil
	}
	return p
}
