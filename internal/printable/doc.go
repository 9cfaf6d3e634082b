// Package printable escapes text that clients, other clusters or files have chosen, so that it cannot control a terminal
// or pass for another line of the output. Such text is the names of groups, users and clients, and messages that quote them.
package printable
