package wire

import (
	"math"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// stringBytesMax is the length of the longest string in Kafka's protocol.
const stringBytesMax = math.MaxInt16

// AppendResponse appends the body of a response that kmsg encodes. kmsg refuses a string that is too long for the protocol, such as
// an error message that quotes a long name. Such strings are cut, so that the client still learns the error code.
// The response does not change, because it may share its strings and lists with the broker's state.
func AppendResponse(b []byte, r kmsg.Response) []byte {
	if encoded := r.AppendTo(b); encoded != nil {
		return encoded
	}
	return withShortStrings(reflect.ValueOf(r)).Interface().(kmsg.Response).AppendTo(b)
}

// withShortStrings returns a copy of a message, or of a part of it, in which no string is longer than stringBytesMax.
func withShortStrings(v reflect.Value) reflect.Value {
	short := reflect.New(v.Type()).Elem()
	short.Set(v)
	switch kind := v.Kind(); {
	case kind == reflect.String && v.Len() > stringBytesMax:
		short.SetString(strings.ToValidUTF8(v.String()[:stringBytesMax], ""))
	case kind == reflect.Pointer && !v.IsNil():
		short.Set(withShortStrings(v.Elem()).Addr())
	case kind == reflect.Slice && v.Len() > 0 && v.Type().Elem().Kind() != reflect.Uint8:
		short.Set(reflect.MakeSlice(v.Type(), v.Len(), v.Len()))
		for i, element := range v.Seq2() {
			short.Index(int(i.Int())).Set(withShortStrings(element))
		}
	case kind == reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				short.FieldByIndex(field.Index).Set(withShortStrings(value))
			}
		}
	}
	return short
}
