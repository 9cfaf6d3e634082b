package deletionlog

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"millrace/engine"
	"millrace/internal/logging"
)

const (
	// gather is the wait for the other deletions of a pass, and pause the least time between two rounds.
	gather, pause = time.Second, 10 * time.Second
	// A round has up to linesMax lines for single topics. Each of them is earned again in lineCost.
	linesMax, lineCost = 100, 3 * time.Second
	// causesMax bounds the causes in one line.
	causesMax = 3
)

// Log writes one kind of deletions.
type Log struct {
	logger  *slog.Logger
	message string

	mu      sync.Mutex
	pending map[string]*topic
	timer   *time.Timer // set while pending is not empty
	last    time.Time   // of the last round
	paid    time.Time   // when all lines so far are earned again
}

// topic has the deletions in one topic since the last round.
type topic struct {
	name    string
	records int64
	offsets map[int32][2]int64 // the first and the last, by partition
	causes  []string
}

// New returns a Log whose lines have this message.
func New(logger *slog.Logger, message string) *Log {
	return &Log{logger: logger, message: message, pending: map[string]*topic{}}
}

// Add notes a deletion for the next round.
func (l *Log) Add(d engine.Deletion) {
	if d.To <= d.From {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.pending[d.Topic]
	if t == nil {
		t = &topic{name: d.Topic, offsets: map[int32][2]int64{}}
		l.pending[d.Topic] = t
	}
	t.add(d)
	if l.timer == nil {
		l.timer = time.AfterFunc(max(gather, pause-time.Since(l.last)), l.Flush)
	}
}

func (t *topic) add(d engine.Deletion) {
	t.records += d.To - d.From
	span := [2]int64{d.From, d.To - 1}
	if before, ok := t.offsets[d.Partition]; ok {
		span = [2]int64{min(before[0], span[0]), max(before[1], span[1])}
	}
	t.offsets[d.Partition] = span
	if len(t.causes) < causesMax && !slices.Contains(t.causes, d.Cause) {
		t.causes = append(t.causes, d.Cause)
	}
}

// Flush writes a round now. A broker calls it after its last deletion.
func (l *Log) Flush() {
	topics, lines := l.take()
	slices.SortFunc(topics, func(a, b *topic) int { return cmp.Or(cmp.Compare(b.records, a.records), cmp.Compare(a.name, b.name)) })
	for _, t := range topics[:lines] {
		var offsets logging.Names
		for _, p := range slices.Sorted(maps.Keys(t.offsets)) {
			offsets.Add(func() string { return fmt.Sprintf("%d:%d-%d", p, t.offsets[p][0], t.offsets[p][1]) })
		}
		l.logger.Info(l.message, "topic", t.name, "records", t.records, "offsets", offsets.String(), "cause", logging.List(t.causes))
	}
	var others logging.Names
	var records int64
	for _, t := range topics[lines:] {
		others.Add(func() string { return t.name })
		records += t.records
	}
	if others.Len() > 0 {
		l.logger.Info(l.message, "topics", others.String(), "records", records)
	}
}

// take begins a round. It returns the pending topics, and how many of them get a line of their own.
func (l *Log) take() (topics []*topic, lines int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer != nil {
		l.timer.Stop()
	}
	now := time.Now()
	topics = slices.Collect(maps.Values(l.pending))
	owed := max(l.paid.Sub(now), 0)
	lines = min(len(topics), int((linesMax*lineCost-owed)/lineCost))
	l.pending, l.timer, l.last, l.paid = map[string]*topic{}, nil, now, now.Add(owed+time.Duration(lines)*lineCost)
	return topics, lines
}
