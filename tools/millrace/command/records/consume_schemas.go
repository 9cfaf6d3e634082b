package records

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/internal/schemas"
)

// schemaNotesMax limits the notices on schemas, because each record could have another id. After unknownNotesMax notices on
// values with an unknown id, each topic gets only one more.
const schemaNotesMax, unknownNotesMax = 100, 5

// recordDecoder decodes keys and values for consume, and names each schema and each reason for a failure once. A nil
// recordDecoder decodes nothing. It is for one goroutine.
type recordDecoder struct {
	ctx      context.Context
	registry *schemas.Registry
	notices  io.Writer
	noted    map[schemaNote]bool
	failures int
	unknown  int    // notices on values with an unknown id
	decoded  bool   // any key or value
	refusal  string // the last reason why the registry has denied access
}

type schemaNote struct {
	topic          string
	part           schemas.Part
	schema, reason string
	marked         bool
}

// newRecordDecoder returns nil without a registry. The records of the last poll are still decoded after ctx has ended.
func newRecordDecoder(ctx context.Context, registry *schemas.Registry, notices io.Writer) *recordDecoder {
	if registry == nil {
		return nil
	}
	return &recordDecoder{ctx: context.WithoutCancel(ctx), registry: registry, notices: notices, noted: map[schemaNote]bool{}}
}

func forSchemas(r *kgo.Record) schemas.Record {
	return schemas.Record{Topic: r.Topic, Key: r.Key, Value: r.Value, Header: func(name string) []byte {
		for _, h := range slices.Backward(r.Headers) {
			if h.Key == name {
				return h.Value
			}
		}
		return nil
	}}
}

// decode returns nil for a key or a value that has no schema.
func (d *recordDecoder) decode(r *kgo.Record, part schemas.Part) *schemas.Result {
	if d == nil {
		return nil
	}
	result := d.registry.Decode(d.ctx, part, forSchemas(r))
	if result == nil {
		return nil
	}
	if d.decoded = d.decoded || result.JSON != nil; result.JSON == nil {
		d.failures++
	}
	if result.Refused {
		d.refusal = result.Reason
	}
	if len(d.noted) < schemaNotesMax {
		d.note(r, part, result)
	}
	return result
}

// note prints the notice for a result, unless one like it has had a notice.
func (d *recordDecoder) note(r *kgo.Record, part schemas.Part, result *schemas.Result) {
	kind := schemaNote{topic: r.Topic, part: part, reason: result.Reason, marked: result.Warning != ""}
	// Binary data can look like a new id in each record, and each of those can fail in its own way.
	byChance := result.Unknown && (part == schemas.Key || d.unknown >= unknownNotesMax) || part == schemas.Key && result.JSON == nil && result.Type != ""
	if byChance {
		kind.reason = strconv.FormatBool(result.Unknown)
	} else if result.Type != "" || part == schemas.Value {
		kind.schema = result.Schema()
	}
	if d.noted[kind] {
		return
	}
	if d.noted[kind] = true; result.Unknown && part == schemas.Value {
		d.unknown++
	}
	place := fmt.Sprintf("the %s at offset %d of %s:%d (%s)", part, r.Offset, r.Topic, r.Partition, result.Schema())
	switch {
	case byChance && part == schemas.Key:
		cli.Notef(d.notices, "%s is printed raw: %s; further such keys are not named, and --decode-values-only leaves all keys raw", place, result.Reason)
	case result.JSON == nil:
		cli.Notef(d.notices, "%s is printed raw: %s", place, result.Reason)
	case kind.marked:
		cli.Notef(d.notices, "%s is printed with a caveat: %s", place, result.Warning)
	default:
		cli.Notef(d.notices, "%s has %ss in %s", r.Topic, part, result.Schema())
	}
	if len(d.noted) == schemaNotesMax {
		cli.Notef(d.notices, "further schemas and failures are not named; --json has them for each record")
	}
}

// field returns the field of --format that prints a key or a value as JSON, or raw if it cannot be decoded.
func (d *recordDecoder) field(part schemas.Part) formatField {
	return func(r *kgo.Record) []byte {
		if result := d.decode(r, part); result != nil && result.JSON != nil {
			return result.Standalone()
		} else if part == schemas.Key {
			return r.Key
		}
		return r.Value
	}
}

// addTo adds the decoded key and value to a record of --json, which keeps their bytes for produce.
func (d *recordDecoder) addTo(j *jsonRecord, r *kgo.Record) {
	if j.KeySchema = d.decode(r, schemas.Key); j.KeySchema != nil {
		j.KeyJSON = j.KeySchema.JSON
	}
	if j.ValueSchema = d.decode(r, schemas.Value); j.ValueSchema != nil {
		j.ValueJSON = j.ValueSchema.JSON
	}
}

// sumUp counts the failures, most of which have had no notice of their own.
func (d *recordDecoder) sumUp() {
	if d != nil && d.failures > 1 {
		cli.Notef(d.notices, "%d keys or values could not be decoded, and were printed raw", d.failures)
	}
}

// failure returns an error if the registry has denied access, and nothing was decoded.
func (d *recordDecoder) failure() error {
	if d == nil || d.decoded || d.refusal == "" {
		return nil
	}
	return errors.New("nothing could be decoded: " + d.refusal)
}
