package coordinator

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Machine is a state that can be built from records. It decides at once and changes its state at once; a Runner makes the
// records durable. A Machine has no clock, does no I/O, and need not be safe for concurrent use.
type Machine interface {
	// Replay applies a record of the log, in log order and before Loaded. If it fails, the state is unchanged and the load
	// goes on with the next record. ErrUnknownRecord is for kinds of records that a newer version has written. Records of
	// transactions come whether they were committed or not, and so do the markers.
	Replay(r Record, now time.Time) error
	// Loaded ends the replay. The machine takes requests from then on.
	Loaded(now time.Time) Effects
	// NextDeadline returns the time at which Tick has something to do, if there is any.
	NextDeadline() (time.Time, bool)
	// Tick does what is due.
	Tick(now time.Time) Effects
	// Reject takes back the last call, whose effects are e, because the log refused its records. The replies of e are part of
	// what it returns, as errors. No other call may come between the refused call and Reject.
	Reject(now time.Time, e Effects, code int16) Effects
	// Unload ends the machine's life. It returns replies to all requests that it still holds.
	Unload(now time.Time) Effects
}

// ErrUnknownRecord is wrapped by the errors of Machine.Replay for records that are skipped without a message.
var ErrUnknownRecord = errors.New("unknown kind of record")

// Record is one record of the log. A nil Value is a tombstone.
type Record struct {
	Key, Value []byte
	// Producer is the producer in whose transaction the record is written; nil: none.
	Producer *Producer
	// End, if set, makes this the marker that ends the transaction of Producer. Key and Value are nil.
	End *End
	// LeaderEpoch is that of the record's batch. Only Log.Read sets it.
	LeaderEpoch int32
}

// Producer is a transactional producer.
type Producer struct {
	ID    int64
	Epoch int16
}

// End says how a transaction ended.
type End struct {
	Commit           bool
	CoordinatorEpoch int32
}

// Reply is the answer to a request.
type Reply struct {
	Token    any // identifies the request; must be a Caller for a Runner
	Response kmsg.Response
	// Fail turns the response into its error form, in place. An error that the response has already stays.
	Fail func(r kmsg.Response, code int16)
}

// Caller is a request's sender.
type Caller interface {
	// Reply takes the answer. It must not block.
	Reply(kmsg.Response)
}

func send(replies []Reply) {
	for _, r := range replies {
		r.Token.(Caller).Reply(r.Response)
	}
}

// refuse sends the error form of replies whose step did not become durable, or not in time.
func refuse(replies []Reply, code int16) {
	for _, r := range replies {
		r.Fail(r.Response, code)
	}
	send(replies)
}

// Effects are the results of a call of a Machine. The caller owns the slices. The bytes in them must not change any
// more.
type Effects struct {
	Records []Record
	Replies []Reply
	// Calls are handed to Options.Call once this step and everything before it are committed. They never expire: a Runner drops
	// them only when it stops or reads its log again.
	Calls []any
}
