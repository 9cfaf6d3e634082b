package records

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/millrace/units"
)

// The errors of this file complete the sentence "the line has".

var (
	// jsonHeaderFields are the fields of a jsonHeader, jsonRecordFields those of a jsonRecord and the remaining ones of kcat -J.
	jsonHeaderFields = []string{"key", "key_encoding", "value", "value_encoding"}
	jsonRecordFields = slices.Concat(jsonHeaderFields, []string{"headers", "timestamp", "partition", "topic", "offset", "tstype", "broker"},
		[]string{"key_json", "key_schema", "value_json", "value_schema"})
	// kcatFields are kcat's names for fields of a jsonRecord.
	kcatFields = map[string]string{"payload": "value", "ts": "timestamp"}
)

// parseJSONRecord reads a record as consume --format json, kcat -J or rpk prints it. Only the value is required. Unknown
// fields are errors, so that a document that was meant as a value does not become an empty record.
func parseJSONRecord(line []byte) (*kgo.Record, error) {
	if !utf8.Valid(line) {
		return nil, errors.New("bytes that are not UTF-8 (save the file as UTF-8; binary data is written in base64)")
	}
	if err := json.Unmarshal(line, new(json.RawMessage)); err != nil {
		return nil, fmt.Errorf("no complete JSON object (%w; jq -c puts each object on one line)", err)
	}
	fields, err := jsonFields(line, jsonRecordFields)
	if err != nil {
		return nil, err
	}
	if fields["value"] == nil {
		return nil, errors.New(`no field "value" (a tombstone has "value": null)`)
	}
	r := &kgo.Record{Partition: anyPartition}
	if r.Key, r.Value, err = jsonKeyAndValue(fields); err != nil {
		return nil, err
	}
	if r.Headers, err = jsonHeaders(fields["headers"]); err != nil {
		return nil, err
	}
	if r.Timestamp, err = jsonTimestamp(fields["timestamp"]); err != nil {
		return nil, err
	}
	// A line with an offset is the copy of a stored record, which keeps even a timestamp that its producer got wrong.
	if n, err := jsonInteger(fields["timestamp"]); err == nil && units.LikeSeconds(n) && fields["offset"] == nil {
		return nil, fmt.Errorf(`the timestamp %d, which looks like seconds instead of milliseconds since 1970 (%s is %d; a time in 1970 is written as "%s")`,
			n, units.FormatTime(time.Unix(n, 0)), n*1000, r.Timestamp.UTC().Format(time.RFC3339Nano))
	}
	if raw := fields["partition"]; !isJSONNull(raw) {
		n, err := jsonInteger(raw)
		if r.Partition = int32(n); err != nil || n < anyPartition || n > math.MaxInt32 {
			return nil, fmt.Errorf("the partition %.40s, which is not a number from 0", raw)
		}
	}
	return r, nil
}

// jsonInteger reads a whole number, also as exporting programs write it: 7.0 or "7".
func jsonInteger(raw json.RawMessage) (int64, error) {
	return strconv.ParseInt(strings.TrimSuffix(strings.Trim(string(raw), `"`), ".0"), 10, 64)
}

// eachJSONField calls f with the fields of an object in their order, including repeated ones. object is valid JSON.
func eachJSONField(object []byte, f func(name string, value json.RawMessage) error) error {
	d := json.NewDecoder(bytes.NewReader(object))
	if first, _ := d.Token(); first != json.Delim('{') {
		return fmt.Errorf(`%.40q instead of an object with "key" and "value" (jq -c '.[]' turns a list into lines)`, object)
	}
	for d.More() {
		name, err := d.Token()
		var value json.RawMessage
		if err == nil {
			err = d.Decode(&value)
		}
		if err == nil {
			err = f(name.(string), value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// jsonFields returns the fields of an object, each of which must be known and occur once.
func jsonFields(object []byte, known []string) (map[string]json.RawMessage, error) {
	fields := map[string]json.RawMessage{}
	return fields, eachJSONField(object, func(name string, value json.RawMessage) error {
		if ours, ok := kcatFields[name]; ok {
			name = ours
		}
		switch {
		case !slices.Contains(known, name):
			return fmt.Errorf("the unknown field %.40q (the fields are %s; without --format json a whole line is the value)", name, strings.Join(known, ", "))
		case fields[name] != nil:
			return fmt.Errorf("the field %q twice", name)
		}
		fields[name] = value
		return nil
	})
}

func jsonKeyAndValue(fields map[string]json.RawMessage) (key, value []byte, err error) {
	if key, err = jsonData(fields["key"], fields["key_encoding"]); err == nil {
		value, err = jsonData(fields["value"], fields["value_encoding"])
	}
	return key, value, err
}

// jsonData is the reverse of jsonBytes. JSON other than a string or null stands for its own text.
func jsonData(raw, encoding json.RawMessage) ([]byte, error) {
	encoded := !isJSONNull(encoding)
	switch {
	case encoded && string(encoding) != `"base64"`:
		return nil, fmt.Errorf(`the encoding %.40s instead of "base64"`, encoding)
	case isJSONNull(raw):
		return nil, nil
	case raw[0] != '"' && !encoded:
		return raw, nil
	}
	var text string
	if err := json.Unmarshal(raw, &text); err != nil {
		return nil, fmt.Errorf("%.40s instead of a string in base64", raw)
	}
	if encoded {
		data, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return nil, fmt.Errorf("%.40s, which is not base64", raw)
		}
		return data, nil
	}
	// The decoder replaces half of a surrogate pair by U+FFFD.
	if n := strings.Count(text, "\ufffd"); n > 0 && n > bytes.Count(raw, []byte("\ufffd"))+bytes.Count(bytes.ToLower(raw), []byte(`\ufffd`)) {
		return nil, errors.New(`half of a surrogate pair in a \u escape (binary data is written in base64)`)
	}
	return []byte(text), nil
}

func isJSONNull(raw json.RawMessage) bool { return raw == nil || string(raw) == "null" }

// jsonHeaders reads a list of jsonHeader, an object, or kcat's list in which keys and values alternate.
func jsonHeaders(raw json.RawMessage) (headers []kgo.RecordHeader, err error) {
	add := func(key string, raw json.RawMessage) error {
		value, err := jsonData(raw, nil)
		headers = append(headers, kgo.RecordHeader{Key: key, Value: value})
		return err
	}
	if isJSONNull(raw) {
		return nil, nil
	}
	if raw[0] == '{' {
		err := eachJSONField(raw, add)
		return headers, err
	}
	malformed := errors.New(`headers that are neither {"NAME": "VALUE"} nor [{"key": "NAME", "value": "VALUE"}]`)
	var list []json.RawMessage
	if json.Unmarshal(raw, &list) != nil {
		return nil, malformed
	}
	for len(list) > 0 && err == nil {
		var key string
		switch {
		case list[0][0] == '{':
			var header kgo.RecordHeader
			header, err = parseJSONHeader(list[0])
			headers, list = append(headers, header), list[1:]
		case len(list) > 1 && list[0][0] == '"' && json.Unmarshal(list[0], &key) == nil:
			err, list = add(key, list[1]), list[2:]
		default:
			err = malformed
		}
	}
	return headers, err
}

func parseJSONHeader(object []byte) (kgo.RecordHeader, error) {
	fields, err := jsonFields(object, jsonHeaderFields)
	if err != nil {
		return kgo.RecordHeader{}, err
	}
	key, value, err := jsonKeyAndValue(fields)
	if err == nil && key == nil {
		err = errors.New("a header without a key")
	}
	return kgo.RecordHeader{Key: string(key), Value: value}, err
}

// timestampMax is the latest timestamp in milliseconds that the client can send, which counts in nanoseconds.
const timestampMax = math.MaxInt64 / int64(time.Millisecond)

// jsonTimestamp reads milliseconds since 1970, where -1 is Kafka's "no timestamp", or a string with a time. Without either it
// returns zero, which makes the client take the current time.
func jsonTimestamp(raw json.RawMessage) (time.Time, error) {
	if isJSONNull(raw) {
		return time.Time{}, nil
	}
	millis, err := jsonInteger(raw)
	if text := ""; err != nil && json.Unmarshal(raw, &text) == nil {
		var t time.Time
		if t, _, err = units.Time(text, time.Now()); err != nil {
			return t, fmt.Errorf("a timestamp that cannot be read (%w)", err)
		}
		millis = t.UnixMilli()
	}
	if err != nil || millis < -timestampMax || millis > timestampMax {
		return time.Time{}, fmt.Errorf("the timestamp %.40s instead of milliseconds since 1970", raw)
	}
	return time.UnixMilli(millis), nil
}
