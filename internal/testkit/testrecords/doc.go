// Package testrecords makes records that can be recognised: each value names its producer and the producer's number
// for it, and shows whether its bytes have changed.
package testrecords
