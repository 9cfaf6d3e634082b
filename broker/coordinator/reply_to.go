package coordinator

import "github.com/twmb/franz-go/pkg/kmsg"

// ReplyTo is a Caller that passes the response to a function.
type ReplyTo func(kmsg.Response)

// Reply implements Caller.
func (f ReplyTo) Reply(r kmsg.Response) { f(r) }
