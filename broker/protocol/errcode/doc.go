// Package errcode has the error codes of Kafka's protocol that the broker uses.
package errcode
