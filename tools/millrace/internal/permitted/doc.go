// Package permitted finds out what a client may do, without trying it.
//
// Commands ask here before a request that only adds to their output, because a broker logs and audits every request that it denies. The
// brokers grant nothing for that: they report a client's own permissions to any client (KIP-430). If a broker does not report them,
// everything counts as permitted.
package permitted
