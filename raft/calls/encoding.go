package calls

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
)

// Encoding is the form of a request or a response on the wire.
type Encoding string

// The encodings. JSON and Gob match fields by name and ignore unknown ones, so a later release may add fields.
const (
	Empty  Encoding = "empty"  // the Go type is None; a receiver ignores any bytes
	Binary Encoding = "binary" // the Go type is []byte, in a layout of the call's owner
	JSON   Encoding = "JSON"
	Gob    Encoding = "gob"
)

// None is the Go type of an Empty message.
type None struct{}

// Encode returns the bytes of a message.
func (e Encoding) Encode(message any) ([]byte, error) {
	switch e {
	case Binary:
		return message.([]byte), nil
	case JSON:
		return json.Marshal(message)
	case Gob:
		var b bytes.Buffer
		err := gob.NewEncoder(&b).Encode(message)
		return b.Bytes(), err
	}
	return nil, nil
}

// Decode returns the message in body. A Binary message is body itself.
func Decode[T any](e Encoding, body []byte) (message T, err error) {
	switch e {
	case Binary:
		message = any(body).(T)
	case JSON:
		err = json.Unmarshal(body, &message)
	case Gob:
		err = gob.NewDecoder(bytes.NewReader(body)).Decode(&message)
	}
	return message, err
}
