package group

import "github.com/twmb/franz-go/pkg/kmsg"

// Described is the response to ConsumerGroupDescribe, ShareGroupDescribe or StreamsGroupDescribe. The Machine has only taken snapshots of
// the groups. Complete must be called before the response is sent.
type Described struct {
	kmsg.Response
	rest []func() // each replaces a group in the response by the description of its snapshot
}

// Complete returns the whole response. It takes long for large groups, and may be called on any goroutine.
func (d *Described) Complete() kmsg.Response {
	for _, describe := range d.rest {
		describe()
	}
	d.rest = nil
	return d.Response
}
