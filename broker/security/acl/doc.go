// Package acl decides whether clients have rights, like Kafka's StandardAuthorizer (StandardAuthorizerData.java).
//
// Rules is the compiled form of the ACLs in one image of the metadata. It is immutable. An ACL applies to a client if it
// has the client's principal or User:*, and the client's address or *. It applies to a resource if it has the resource's
// name, * or a prefix of the name. Then:
//
//   - A DENY overrides every ALLOW.
//   - ALLOW of READ, WRITE, DELETE or ALTER includes DESCRIBE, and that of ALTER_CONFIGS includes DESCRIBE_CONFIGS. A DENY
//     includes no other operation.
//   - Without an ALLOW the client has no right, unless Options.AllowIfNone is set and the resource has no ACLs at all.
//
// Names are compared as tools list them, with U+FFFD for each byte that is not UTF-8. That holds for the names in ACLs too.
//
// There is one difference to Kafka: addresses are compared as addresses, not as text, so that an ACL for ::1 works.
package acl
