// Package link has the interfaces between the parts of a mirror: the connection to its source, and the companions that copy
// what is not records. Every package below broker/mirror can import it.
package link
