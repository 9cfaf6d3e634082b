package records

import (
	"context"
	"fmt"

	"millrace/engine/batch"
	"millrace/tools/millrace/internal/schemas"
)

var errSearchLimit = fmt.Errorf("a search would have to decode more than %d MiB of JSON", batchDecodedMax>>20)

// Decoded describes a key or a value that begins with the id of a schema. JSON is nil if it could not be decoded.
type Decoded struct {
	*schemas.Result
	JSON *Field `json:"json,omitempty"`
}

// decodeField decodes a key or a value, and charges the work to the scan.
func (s *scan) decodeField(ctx context.Context, part schemas.Part, data []byte) *schemas.Result {
	result := s.registry.Decode(ctx, part, data)
	if result != nil {
		s.budget -= result.Work
	}
	return result
}

// field returns the beginning of a key or a value, and that of its JSON.
func (s *scan) field(ctx context.Context, part schemas.Part, data []byte, most int) *Field {
	f := fieldOf(data, most)
	if result := s.decodeField(ctx, part, data); result != nil {
		f.Schema = &Decoded{result, fieldOf(result.JSON, most)}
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
		switch result := s.decodeField(ctx, part, fields[part]); {
		case result == nil:
		case result.JSON != nil:
			fields[part], decoded = result.JSON, true
		case result.Reason != "":
			s.undecoded = result.Reason
		}
	}
	return decoded && s.Keep(fields[schemas.Key], fields[schemas.Value], headers)
}
