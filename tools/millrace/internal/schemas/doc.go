// Package schemas decodes keys and values that were written with a schema registry, for the admin page and millrace consume.
// They begin with a zero byte and the schema's id in four bytes, which is Confluent's wire format. Avro, Protobuf and JSON Schema
// all become JSON.
//
// # Trust
//
// A Registry sends GET requests to the operator's address only. A record chooses an id, and a schema the subjects of its
// references. Both become a segment of the path. Redirects are not followed, no import is read from a file or a URL, and no error
// contains credentials or the body of a response.
//
// Any producer chooses the bytes, so limits.go bounds the work for a record. The Avro library only parses schemas: its decoder has
// no limit for a whole record, and a few bytes can stand for billions of values.
//
// # Waiting
//
// The first record of a schema waits for the registry. After a failure of the registry no record waits, until a request in the
// background has succeeded. A Registry is safe for concurrent use, and holds its mutex during no I/O.
package schemas
