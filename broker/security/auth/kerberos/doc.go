// Package kerberos implements SASL/GSSAPI with Kerberos 5 (RFC 4752, RFC 4121): Acceptor for the broker, and Client for
// the commands.
//
//	client                                broker
//	  AP-REQ: ticket, authenticator  ──>    decrypts both, maps the name, checks for a replay
//	                                 <──    AP-REP, only if the client asks for mutual authentication
//	  no bytes, only after an AP-REP ──>
//	                                 <──    wrap token: no security layer
//	  wrap token: no security layer  ──>    verifies it; the client is authenticated
//
// The Acceptor needs only its keytab and never contacts the KDC. It accepts AES only. It ignores the PAC and the addresses
// in a ticket, and a connection outlives its ticket, as in Kafka. All steps that compute run in auth.Step.Later.
//
// The module gokrb5 supplies messages, keytabs and ciphers. Its own acceptor is not safe, and tools/test/lint forbids it. Its
// client refuses keytabs, ticket caches and paths of trust that kinit and Java take, so the files client_*.go talk to the
// KDC. Its parsers can panic, so each caller here recovers. Its errors about keytabs contain the keys, so they are dropped.
package kerberos
