// Package s3 is the store in a bucket of Amazon S3 or of a compatible server. It is the only package that imports the AWS
// SDK, whose default chain provides and renews the credentials, and which signs each request. It does not use the SDK's
// client for S3, which would add many megabytes to the binary for four requests.
//
// These four are what all such servers agree on: PutObject with Content-MD5, GetObject with a range, ListObjectsV2 and
// DeleteObject.
//
// Open does no I/O. The AWS configuration is loaded by the first call that succeeds in doing so, so that a mistake in it
// does not prevent a broker's start.
package s3
