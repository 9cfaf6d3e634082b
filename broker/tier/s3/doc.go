// Package s3 is the store in a bucket of Amazon S3 or of a compatible server. It is the only package that imports the AWS
// SDK, whose default chain provides and renews the credentials, and whose client for S3 makes the requests.
//
// It uses the four requests that all such servers agree on: PutObject with Content-MD5, GetObject with a range, ListObjectsV2
// and DeleteObject. Wherever the client's own behaviour is overridden, a comment says what would go wrong otherwise.
//
// A call is one attempt: the broker repeats every failed call with back-off, whatever the error, and store.Retrying does so
// for an operator's commands. Only a refusal that says what to correct is answered at once: another region, a temporary
// redirect on the same host, a clock that is off, or credentials that have been replaced.
//
// Open does no I/O. The AWS configuration is loaded by the first call that succeeds in doing so, so that a mistake in it
// does not prevent a broker's start. It is loaded again whenever it may be the cause of a failure (credentials.go), so that no
// repair needs a restart. Every call ends with its context.
package s3
