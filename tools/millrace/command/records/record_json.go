package records

import (
	"encoding/base64"
	"encoding/json"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/millrace/internal/schemas"
)

// jsonRecord is a record as consume --format json prints it. It keeps every byte of the key, the value and the headers:
// null is no bytes at all, a string is UTF-8 text, and a string with an encoding is base64. Scripts rely on the
// alphabetical order of the fields. Those for JSON and schemas are only present with a schema registry.
type jsonRecord struct {
	Headers       []jsonHeader    `json:"headers"` // a list, because a key may come more than once
	Key           *string         `json:"key"`
	KeyEncoding   string          `json:"key_encoding,omitempty"`
	KeyJSON       json.RawMessage `json:"key_json,omitempty"`
	KeySchema     *schemas.Result `json:"key_schema,omitempty"`
	Offset        int64           `json:"offset"`
	Partition     int32           `json:"partition"`
	Timestamp     int64           `json:"timestamp"`
	Topic         string          `json:"topic"`
	Value         *string         `json:"value"`
	ValueEncoding string          `json:"value_encoding,omitempty"`
	ValueJSON     json.RawMessage `json:"value_json,omitempty"`
	ValueSchema   *schemas.Result `json:"value_schema,omitempty"`
}

// jsonHeader is a header of a jsonRecord. Its key is never null.
type jsonHeader struct {
	Key           *string `json:"key"`
	KeyEncoding   string  `json:"key_encoding,omitempty"`
	Value         *string `json:"value"`
	ValueEncoding string  `json:"value_encoding,omitempty"`
}

func newJSONRecord(r *kgo.Record) jsonRecord {
	j := jsonRecord{Headers: make([]jsonHeader, len(r.Headers)), Offset: r.Offset, Partition: r.Partition, Timestamp: r.Timestamp.UnixMilli(), Topic: r.Topic}
	j.Key, j.KeyEncoding = jsonBytes(r.Key)
	j.Value, j.ValueEncoding = jsonBytes(r.Value)
	for i, h := range r.Headers {
		to := &j.Headers[i]
		to.Key, to.KeyEncoding = jsonBytes([]byte(h.Key))
		to.Value, to.ValueEncoding = jsonBytes(h.Value)
	}
	return j
}

// jsonBytes returns bytes as a JSON string can hold them, and the name of their encoding if they are not UTF-8.
func jsonBytes(b []byte) (text *string, encoding string) {
	switch {
	case b == nil:
		return nil, ""
	case utf8.Valid(b):
		return new(string(b)), ""
	default:
		return new(base64.StdEncoding.EncodeToString(b)), "base64"
	}
}
