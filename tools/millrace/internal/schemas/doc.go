// Package schemas decodes keys and values that were written with a schema registry, for the admin page and millrace consume.
// framing.go finds the schema's id in their first bytes or in a header. Avro, Protobuf and JSON Schema all become JSON.
//
// # Leniency
//
// The package shows whatever can be read, and marks the rest with members whose names begin with @. A tally decides when a record
// is mostly unreadable, and so stays raw. Schemas are not validated, because a registry has accepted them: only what decides the
// bytes is read, and a type that is missing fails only its own values.
//
// The libraries of both formats refuse a whole schema or record for one fault, and none bounds the work for a record. So the package
// uses only Protobuf's parser and wire functions, and tests compare it with the libraries.
//
// # Trust
//
// A Registry sends GET requests to the operator's servers only. A record chooses an id, and a schema the subjects of its
// references. Both become a segment of the path. Redirects are not followed, no import is read from a file or a URL, and no error
// contains credentials or the body of a response. Any producer chooses the bytes, so limits.go bounds the work for a record.
//
// # Waiting
//
// The first record of a schema waits for the registry. After a failure of the registry no record waits, until a request in the
// background has succeeded. The same holds for the records of a schema that has timed out while the registry responded to other
// requests. A Registry is safe for concurrent use, and holds its mutexes during no I/O.
package schemas
