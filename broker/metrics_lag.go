package broker

import (
	"bufio"
	"context"
	"fmt"
	"iter"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"millrace/broker/coordinatorapi"
	"millrace/broker/group"
	"millrace/broker/membership"
	"millrace/raft"
)

const (
	// lagTimeout is how long a scrape waits for the log ends of partitions on other brokers.
	lagTimeout = 2 * time.Second
	// pageGroups is how many groups the admin page shows, and pageTopics how many topics of each.
	pageGroups, pageTopics = 20, 3
)

// topicPlace is a partition as a committed offset names it.
type topicPlace struct {
	topic     string
	partition int32
}

// groupOffset is a committed offset of a group.
type groupOffset struct {
	group string
	topicPlace
	offset int64
}

// committedOffsets yields the committed offsets of each group that this broker coordinates. A slice is valid until the next one is
// yielded. Only one coordinator's offsets are copied at a time, and no lock is held while the caller works.
func committedOffsets(ctx context.Context, coordinators *coordinatorapi.Handlers) iter.Seq[[]groupOffset] {
	var copied []groupOffset
	return func(yield func([]groupOffset) bool) {
		for _, s := range coordinators.GroupCoordinators() {
			copied = copied[:0]
			s.View(func(st *group.Machine) {
				st.Committed(func(group, topic string, partition int32, offset int64) { // group by group
					copied = append(copied, groupOffset{group, topicPlace{topic, partition}, offset})
				})
			})
			for rest := copied; len(rest) > 0; {
				n := 1
				for n < len(rest) && rest[n].group == rest[0].group {
					n++
				}
				if ctx.Err() != nil || !yield(rest[:n]) {
					return
				}
				rest = rest[n:]
			}
		}
	}
}

// writeGroups writes each committed offset and its lag. It allocates nothing for an offset.
func (b *Broker) writeGroups(ctx context.Context, w *bufio.Writer) {
	const committed, lag = "millrace_group_committed_offset", "millrace_group_lag"
	groups := committedOffsets(ctx, b.coordinators)
	ends := b.leadersLogEnds(ctx, groups)
	var line []byte
	write := func(name string, value func(groupOffset) (int64, bool)) {
		for offsets := range groups {
			label := labelValue(offsets[0].group)
			for _, o := range offsets {
				if v, ok := value(o); ok {
					line = appendGroupSample(line[:0], name, label, o.topicPlace, v)
					_, _ = w.Write(line) // an error means that the client has disconnected, which ends ctx
				}
			}
		}
	}
	writeHead(w, committed, "gauge", "Offset that a consumer group has committed.")
	write(committed, func(o groupOffset) (int64, bool) { return o.offset, true })
	writeHead(w, lag, "gauge", "Records after the offset that a consumer group has committed; missing while the partition's leader does not respond.")
	write(lag, ends.lag)
}

func appendGroupSample(line []byte, name, group string, at topicPlace, value int64) []byte {
	for _, text := range [...]string{name, `{group="`, group, `",topic="`, at.topic, `",partition="`} {
		line = append(line, text...)
	}
	line = append(strconv.AppendInt(line, int64(at.partition), 10), `"} `...)
	return append(strconv.AppendInt(line, value, 10), '\n')
}

// groupSum is a row of the admin page.
type groupSum struct {
	group, topics string
	lag           int64
}

// writeGroupSums writes the number of groups with committed offsets, and the pageGroups of them with the highest lag.
func (b *Broker) writeGroupSums(ctx context.Context, w *bufio.Writer) {
	groups := committedOffsets(ctx, b.coordinators)
	ends := b.leadersLogEnds(ctx, groups)
	var top []groupSum // by falling lag, then by name
	count := 0
	for offsets := range groups {
		count++
		sum := groupSum{group: offsets[0].group}
		for _, o := range offsets {
			lag, _ := ends.lag(o)
			sum.lag += lag
		}
		rank := sort.Search(len(top), func(i int) bool { return top[i].lag < sum.lag || top[i].lag == sum.lag && top[i].group > sum.group })
		if rank < pageGroups {
			sum.topics = firstTopics(offsets)
			top = slices.Insert(top[:min(len(top), pageGroups-1)], rank, sum)
		}
	}
	fmt.Fprintf(w, "millrace_page_groups %d\n", count)
	for _, sum := range top {
		fmt.Fprintf(w, "millrace_page_group_lag{group=\"%s\",topics=\"%s\"} %d\n", labelValue(sum.group), sum.topics, sum.lag)
	}
}

// firstTopics names the first pageTopics topics of a group's offsets.
func firstTopics(offsets []groupOffset) string {
	topics := make([]string, len(offsets))
	for i, o := range offsets {
		topics[i] = o.topic
	}
	slices.Sort(topics)
	if topics = slices.Compact(topics); len(topics) > pageTopics {
		topics = append(topics[:pageTopics], "…")
	}
	return strings.Join(topics, ", ")
}

// logEnds has the log ends of the partitions whose leaders have answered.
type logEnds map[topicPlace]int64

// lag returns the number of records after a committed offset, if the log end is known.
func (e logEnds) lag(o groupOffset) (int64, bool) {
	end, known := e[o.topicPlace]
	if !known {
		return 0, false
	}
	return max(end-o.offset, 0), true
}

// leadersLogEnds asks the leaders for the log ends of the partitions in which groups have committed offsets.
func (b *Broker) leadersLogEnds(ctx context.Context, groups iter.Seq[[]groupOffset]) logEnds {
	wanted := map[topicPlace]struct{}{}
	for offsets := range groups {
		for _, o := range offsets {
			wanted[o.topicPlace] = struct{}{}
		}
	}
	img := b.meta.Image()
	ask, names := map[int32][]membership.LogPlace{}, make(map[membership.LogPlace]topicPlace, len(wanted))
	for at := range wanted {
		t := img.Topic(at.topic)
		if p := t.Partition(at.partition); p != nil && p.Leader != raft.NoLeader {
			place := membership.LogPlace{Topic: t.ID, Partition: at.partition}
			ask[p.Leader], names[place] = append(ask[p.Leader], place), at
		}
	}
	ctx, cancel := context.WithTimeout(ctx, lagTimeout)
	defer cancel()
	ends := make(logEnds, len(names))
	answers, _ := b.member.LogEnds(ctx, ask)
	for _, found := range answers {
		for place, e := range found {
			ends[names[place]] = e.End
		}
	}
	return ends
}
