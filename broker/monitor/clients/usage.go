package clients

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Limits of what is kept of one client.
const (
	topicsMax     = 16
	topicBytesMax = 249 // the longest name of a topic
	countsMax     = 128 // APIs, and error codes; Kafka has about as many
)

// requestBytes is the number of bytes that cost a broker about as much as handling one request.
const requestBytes = 8 << 10

// traffic has bytes from a client, to it, and the part of the latter that was not in the broker's memory.
type traffic struct{ In, Out, Disk int64 }

func (t *traffic) add(more traffic) {
	t.In, t.Out, t.Disk = t.In+more.In, t.Out+more.Out, t.Disk+more.Disk
}

// load counts the bytes from the disk twice, because they are read and sent.
func (t traffic) load() int64 { return t.In + t.Out + t.Disk }

// counts has a number for each API or error code that has occurred.
type counts []count

type count struct {
	Key int16
	N   int64
}

func (c *counts) add(key int16, n int64) {
	for i := range *c {
		if (*c)[i].Key == key {
			(*c)[i].N += n
			return
		}
	}
	if len(*c) < countsMax {
		*c = append(*c, count{key, n})
	}
}

func (c counts) sum() (n int64) {
	for _, one := range c {
		n += one.N
	}
	return n
}

// usage is what a client has done in a window.
type usage struct {
	Client           Client
	Connections      int
	Bytes            traffic // of whole requests and responses
	Requests, Errors counts
	Delays           [delays]time.Duration // summed over the connections
	Topics           []topicUsage
	OtherTopics      traffic

	inherited int64 // see table.floor
}

// topicUsage has the bytes of records.
type topicUsage struct {
	Name  string
	Bytes traffic

	inherited int64 // the rank of the topic whose place it took, so that it is not replaced before it can grow
}

func (t *topicUsage) rank() int64 { return t.inherited + t.Bytes.load() }

// load is the figure by which clients are compared.
func (u *usage) load() int64 { return u.Bytes.load() + requestBytes*u.Requests.sum() }

// addTopic adds the bytes of a topic. If there is no room for it, it replaces the lightest one.
func (u *usage) addTopic(name string, bytes traffic) {
	name = name[:min(len(name), topicBytesMax)]
	lightest := 0
	for i := range u.Topics {
		if u.Topics[i].Name == name {
			u.Topics[i].Bytes.add(bytes)
			return
		}
		if u.Topics[i].rank() < u.Topics[lightest].rank() {
			lightest = i
		}
	}
	t := topicUsage{Name: strings.Clone(name), Bytes: bytes}
	if len(u.Topics) < topicsMax {
		u.Topics = append(u.Topics, t)
		return
	}
	t.inherited = u.Topics[lightest].rank()
	u.OtherTopics.add(u.Topics[lightest].Bytes)
	u.Topics[lightest] = t
}

// addTotals adds everything of another usage but its topics.
func (u *usage) addTotals(more *usage) {
	u.Connections += more.Connections
	u.Bytes.add(more.Bytes)
	for _, c := range more.Requests {
		u.Requests.add(c.Key, c.N)
	}
	for _, c := range more.Errors {
		u.Errors.add(c.Key, c.N)
	}
	for why, d := range more.Delays {
		u.Delays[why] += d
	}
}

// combine returns one usage for each client, the heaviest first. It returns at most listedMax, and adds the rest to others.
func combine(all []*usage, others *usage) []*usage {
	sums := map[Client]*usage{}
	var list []*usage
	for _, u := range all {
		sum := sums[u.Client]
		if sum == nil {
			sum = &usage{Client: u.Client}
			sums[u.Client], list = sum, append(list, sum)
		}
		sum.addTotals(u)
		sum.OtherTopics.add(u.OtherTopics)
		for _, t := range u.Topics {
			sum.addTopic(t.Name, t.Bytes)
		}
	}
	slices.SortFunc(list, func(a, b *usage) int {
		return cmp.Or(cmp.Compare(b.load(), a.load()), cmp.Compare(a.Client.ClientID, b.Client.ClientID),
			cmp.Compare(a.Client.User, b.Client.User), cmp.Compare(a.Client.Host, b.Client.Host))
	})
	listed := min(len(list), listedMax)
	for _, u := range list[listed:] {
		others.addTotals(u)
	}
	return list[:listed]
}
