// Package s3 is the store in a bucket of Amazon S3 or of a compatible server. It is the only package that imports the AWS
// SDK, whose default chain provides and renews the credentials.
//
// It uses only what all such servers agree on: PutObject with Content-MD5, GetObject with a range, ListObjectsV2 and
// DeleteObject. The SDK's retries and its additional checksums are off. Each call is signed anew.
//
// Open does no I/O. The SDK's configuration is loaded by the first call that succeeds in doing so, so that a mistake in it
// does not prevent a broker's start.
package s3
