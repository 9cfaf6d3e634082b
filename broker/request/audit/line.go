package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"millrace/internal/printable"
)

// Actor is the client that has caused a line.
type Actor struct {
	Principal string `json:"principal"` // as in ACLs, such as User:alice
	// Login is the account with which the user of a local process has logged in, before sudo or su.
	Login    string `json:"login,omitempty"`
	Address  string `json:"address"`
	Listener string `json:"listener"`
	Client   string `json:"client"` // Kafka's client id, or HTTP's User-Agent
}

// Self is the actor of what the broker's process does by itself.
var Self = Actor{Principal: "Local:broker", Client: "millrace"}

type actorKey struct{}

// WithActor returns a context for a request that has no connection to a listener.
func WithActor(ctx context.Context, who Actor) context.Context {
	return context.WithValue(ctx, actorKey{}, who)
}

// ActorOf returns the actor of WithActor, or Self.
func ActorOf(ctx context.Context) Actor {
	if who, ok := ctx.Value(actorKey{}).(Actor); ok {
		return who
	}
	return Self
}

func (a Actor) clipped() Actor {
	return Actor{clip(a.Principal), clip(a.Login), a.Address, a.Listener, clip(a.Client)}
}

// Result is the outcome of an action.
type Result string

// The results.
const (
	OK     Result = "ok"
	Failed Result = "failed"
	Denied Result = "denied"
	// Unknown is the result of a change that may have taken effect: it timed out, or the process ended meanwhile.
	Unknown Result = "unknown"
)

// Item is what an action does to one resource.
type Item struct {
	Resource string          `json:"resource"`
	Result   Result          `json:"result"`
	Error    string          `json:"error,omitempty"`
	Detail   json.RawMessage `json:"detail,omitempty"`

	key    any    // identifies the item in the response to its request
	within string // a further resource on which the item needs a permission, if there is one
}

// Fields are the details of an Item.
type Fields map[string]any

// NewItem returns an item whose result is not known yet. The values of detail must be encodable as JSON.
func NewItem(resource string, detail Fields) Item {
	return Item{Resource: clip(resource), Result: Unknown, Detail: detail.encoded()}
}

// encoded returns the fields as JSON, or nil if there are none. It clips the values that are strings.
func (f Fields) encoded() json.RawMessage {
	if len(f) == 0 {
		return nil
	}
	for name, value := range f {
		if text, ok := value.(string); ok {
			f[name] = clip(text)
		}
	}
	return marshal(f)
}

// addDetail adds a field to the details of an item.
func (item *Item) addDetail(name string, value any) {
	if len(item.Detail) == 0 {
		item.Detail = Fields{name: value}.encoded()
		return
	}
	item.Detail = slices.Concat(item.Detail[:len(item.Detail)-1], []byte(","), Fields{name: value}.encoded()[1:])
}

// Line is one line of the trail.
type Line struct {
	Time string `json:"time"`
	Node int32  `json:"node"`
	Actor
	Action string `json:"action"`
	Item
	// Request is the same in all lines of one request for changes.
	Request string `json:"request,omitempty"`
	// Count is set in a line that stands for that many events since the time Since, none of which has its own line.
	Count int64  `json:"count,omitempty"`
	Since string `json:"since,omitempty"`
	// Distinct is set if the counted events have lost their names to Any. It is how many of them differ from each other.
	Distinct int64 `json:"distinct,omitempty"`
	// Seq numbers the lines of a node, from 1 on. The writer adds it.
	Seq int64 `json:"seq,omitempty"`
}

func stamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// appendTo appends the line. Characters that a terminal would not show as themselves are escaped. In compact JSON they
// occur only inside strings.
func (l *Line) appendTo(out []byte) []byte {
	for _, r := range string(marshal(l)) {
		if unicode.IsGraphic(r) {
			out = utf8.AppendRune(out, r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			out = fmt.Appendf(out, `\u%04x`, unit)
		}
	}
	return append(out, '\n')
}

// marshal is json.Marshal without the escapes for HTML, which would hide names from grep.
func marshal(v any) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		panic("BUG: a line of the audit trail cannot be encoded: " + err.Error())
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}

// textBytesMax limits a name or value in a line. The longest user name fits.
const textBytesMax = 2048

// clip returns a client's text as valid UTF-8 of a bounded length.
func clip(text string) string {
	if !utf8.ValidString(text) {
		text = printable.Escape(text)
	}
	if len(text) <= textBytesMax {
		return text
	}
	return strings.ToValidUTF8(text[:textBytesMax-len("…")], "") + "…"
}
