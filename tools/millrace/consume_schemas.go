package main

import (
	"context"
	"io"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/millrace/internal/schemas"
)

// schemaNotesMax limits the notices on schemas, because each record could have another id.
const schemaNotesMax = 100

// recordDecoder decodes keys and values for consume, and names each schema and each reason for a failure once. A nil
// recordDecoder decodes nothing. It is for one goroutine.
type recordDecoder struct {
	ctx      context.Context
	registry *schemas.Registry
	notices  io.Writer
	noted    map[schemaNote]bool
	failures int
}

type schemaNote struct {
	topic        string
	part         schemas.Part
	id           int32
	name, reason string
}

// newRecordDecoder returns nil without a registry. The records of the last poll are still decoded after ctx has ended.
func newRecordDecoder(ctx context.Context, registry *schemas.Registry, notices io.Writer) *recordDecoder {
	if registry == nil {
		return nil
	}
	return &recordDecoder{ctx: context.WithoutCancel(ctx), registry: registry, notices: notices, noted: map[schemaNote]bool{}}
}

func partOf(r *kgo.Record, part schemas.Part) []byte {
	if part == schemas.Key {
		return r.Key
	}
	return r.Value
}

// decode returns nil for a key or a value that has no schema.
func (d *recordDecoder) decode(r *kgo.Record, part schemas.Part) *schemas.Result {
	if d == nil {
		return nil
	}
	result := d.registry.Decode(d.ctx, part, partOf(r, part))
	if result == nil {
		return nil
	}
	if result.JSON == nil {
		d.failures++
	}
	note := schemaNote{r.Topic, part, result.ID, result.Name, result.Reason}
	if d.noted[note] || len(d.noted) == schemaNotesMax {
		return result
	}
	if d.noted[note] = true; result.JSON != nil {
		notef(d.notices, "%s has %ss in %s", r.Topic, part, result.Schema())
	} else {
		notef(d.notices, "the %s at offset %d of %s:%d (%s) is printed raw: %s", part, r.Offset, r.Topic, r.Partition, result.Schema(), result.Reason)
	}
	if len(d.noted) == schemaNotesMax {
		notef(d.notices, "further schemas and failures are not named; --json has them for each record")
	}
	return result
}

// field returns the field of --format that prints a key or a value as JSON, or raw if it cannot be decoded.
func (d *recordDecoder) field(part schemas.Part) formatField {
	return func(r *kgo.Record) string {
		if result := d.decode(r, part); result != nil && result.JSON != nil {
			return string(result.JSON)
		}
		return string(partOf(r, part))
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
		notef(d.notices, "%d keys or values could not be decoded, and were printed raw", d.failures)
	}
}
