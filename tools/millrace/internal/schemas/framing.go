package schemas

import (
	"encoding/binary"
	"fmt"
)

// schemaID is how a record names its schema. The zero value names none.
type schemaID struct {
	number int64
	global bool // number is one of Apicurio's global ids, which Confluent's API does not know
	guid   string
}

// payload is a key or a value without the id, and what its record says about it.
type payload struct {
	bytes    []byte
	indexes  []byte // of a Protobuf message, from Confluent's header
	message  string // its name, from Apicurio's header
	apicurio bool   // its serializer has written the record
	json     bool   // it has written Avro as JSON
	// doubtful reports a key with the length of a long or a UUID, which may begin like an id by chance. It must fit without a mark.
	doubtful bool
}

// The lengths of a byte for the version and an id: Confluent's number, Apicurio 2's number, and Confluent's GUID.
const prefixBytes, longPrefixBytes, guidBytes = 5, 9, 17

// headerNames are those that the serializers of Confluent and Apicurio write for each Part. Read-only.
var headerNames = [...]struct{ confluent, contentID, globalID, encoding, message string }{
	Key:   {"__key_schema_id", "apicurio.key.contentId", "apicurio.key.globalId", "apicurio.key.encoding", "apicurio.protobuf.type.key"},
	Value: {"__value_schema_id", "apicurio.value.contentId", "apicurio.value.globalId", "apicurio.value.encoding", "apicurio.protobuf.type"},
}

// inHeader finds an id in the headers of a record.
func inHeader(part Part, r *Record) (id schemaID, p payload) {
	if p.bytes = r.Bytes(part); p.bytes == nil || r.Header == nil {
		return id, p
	}
	names := &headerNames[part]
	switch h := r.Header(names.confluent); {
	case len(h) >= guidBytes && h[0] == 1:
		id.guid, p.indexes = fmt.Sprintf("%x-%x-%x-%x-%x", h[1:5], h[5:7], h[7:9], h[9:11], h[11:guidBytes]), h[guidBytes:]
		return id, p
	case shortID(h) > 0:
		id.number, p.indexes = shortID(h), h[prefixBytes:]
		return id, p
	}
	if id.number = longID(r.Header(names.contentID)); id.number == 0 {
		id.number = longID(r.Header(names.globalID))
		id.global = id.number > 0
	}
	if id.number > 0 {
		p.apicurio, p.json, p.message = true, string(r.Header(names.encoding)) == "JSON", string(r.Header(names.message))
	}
	return id, p
}

// inPrefix finds an id at the beginning of a key or a value. r may be nil.
func (r *Registry) inPrefix(part Part, record *Record) (schemaID, payload) {
	b := record.Bytes(part)
	doubtful := part == Key && (len(b) == 8 || len(b) == 16)
	if id := shortID(b); id > 0 {
		return schemaID{number: id}, payload{bytes: b[prefixBytes:], doubtful: doubtful}
	}
	// Much binary data begins with five zeros, so only the registry of the serializers that write them is asked.
	if r != nil && r.api.isApicurio() && len(b) >= longPrefixBytes && [prefixBytes]byte(b) == [prefixBytes]byte{} {
		if id := longID(b[1:longPrefixBytes]); id > 0 {
			return schemaID{number: id, global: true}, payload{bytes: b[longPrefixBytes:], apicurio: true, doubtful: doubtful}
		}
	}
	return schemaID{}, payload{}
}

// shortID reads a zero byte and an id in four bytes. It returns 0 for other data, since registries count from 1.
func shortID(b []byte) int64 {
	if len(b) < prefixBytes || b[0] != 0 {
		return 0
	}
	return int64(max(int32(binary.BigEndian.Uint32(b[1:])), 0))
}

// longID does the same for exactly eight bytes.
func longID(b []byte) int64 {
	if len(b) != 8 {
		return 0
	}
	return max(int64(binary.BigEndian.Uint64(b)), 0)
}
