package records

import (
	"context"
	"fmt"
	"slices"

	"millrace/engine/batch"
	"millrace/tools/millrace/internal/schemas"
)

var errSearchLimit = fmt.Errorf("a search would have to decode more than %d MiB of JSON", batchDecodedMax>>20)

// Decoded describes a key or a value that names a schema. JSON is nil if it could not be decoded.
type Decoded struct {
	*schemas.Result
	JSON *Field `json:"json,omitempty"`
}

// forSchemas returns what a registry needs of a record.
func (s *scan) forSchemas(r *batch.Record, headers []batch.RecordHeader) schemas.Record {
	record := schemas.Record{Topic: s.Topic, Key: r.Key, Value: r.Value}
	if len(headers) == 0 {
		return record
	}
	record.Header = func(name string) []byte {
		for _, h := range slices.Backward(headers) {
			if h.Key == name {
				return h.Value
			}
		}
		return nil
	}
	return record
}

// decodeField decodes a key or a value, and charges the work to the scan. It returns nil if the bytes name no schema, or only
// seem to: any binary data that begins with a zero byte reads as an id.
func (s *scan) decodeField(ctx context.Context, part schemas.Part, record schemas.Record) *schemas.Result {
	result := s.registry.Decode(ctx, part, record)
	if result == nil {
		return nil
	}
	s.budget -= result.Work
	if result.ID > schemaIDMax && result.JSON == nil && (s.registry == nil || result.Unknown) {
		return nil
	}
	return result
}

// field returns the beginning of a key or a value, and that of its JSON.
func (s *scan) field(ctx context.Context, part schemas.Part, record schemas.Record, most int) *Field {
	f := s.fieldOf(record.Bytes(part), most)
	if result := s.decodeField(ctx, part, record); result != nil {
		f.Schema = &Decoded{result, s.fieldOf(result.Standalone(), most)}
		result.JSON = nil
	}
	return f
}

// keeps reports whether Query.Keep selects a record as it is stored, or as it is decoded.
func (s *scan) keeps(ctx context.Context, r *batch.Record, headers []batch.RecordHeader) bool {
	if s.Keep(r.Key, r.Value, headers) {
		return true
	}
	fields, decoded := [...][]byte{schemas.Key: r.Key, schemas.Value: r.Value}, false
	for _, part := range s.KeepDecoded {
		switch result := s.decodeField(ctx, part, s.forSchemas(r, headers)); {
		case result == nil:
		case result.JSON != nil:
			fields[part], decoded = result.Standalone(), true
		case result.Reason != "":
			s.undecoded = result.Reason
		}
	}
	return decoded && s.Keep(fields[schemas.Key], fields[schemas.Value], headers)
}
