package history

import (
	"time"

	"millrace/internal/testkit/testrecords"
)

// partition is the state of one partition.
type partition struct {
	places  []place // by offset
	leader  map[int32]int64
	end     int64                         // end offset for the last reader; -1 if it is unknown
	ones    map[testrecords.ID]loneRecord // records acknowledged with acks=1
	implied []testrecords.ID              // records acknowledged with the offset Implied
	sent    map[int32]lastSent            // by producer
	seen    map[consumer]position         // by consumer
	known   map[int32]int64               // by client: the lowest possible end offset, after all that the client has seen
	groups  map[string]int64              // by group: the offset after the last one that a member has read
	commit  map[string]int64              // by group: the last acknowledged commit
}

// place is the state of one offset.
type place struct {
	must  testrecords.ID // value that was acknowledged with acks=all or read; 0 if there is none
	final testrecords.ID // value that the last reader has read
	epoch int32          // leader epoch; -1 if it is unknown
	flags uint8
}

const (
	ackedAll uint8 = 1 << iota
	shown
	hasFinal
)

// loneRecord is a record that was acknowledged with acks=1.
type loneRecord struct {
	offset int64
	at     time.Duration
}

// lastSent is the last acknowledged record of one producer.
type lastSent struct {
	number uint64
	offset int64
	op     int64
}

// consumer is the number of a client that reads, with or without a group.
type consumer int32

// position is the position of a consumer.
type position struct {
	next  int64 // the next expected offset
	op    int64
	free  bool   // the partition was assigned again, so the next offset depends on the group's committed one
	group string // "" for a consumer without a group
}

func newPartition() *partition {
	return &partition{
		leader: map[int32]int64{}, end: -1, ones: map[testrecords.ID]loneRecord{}, sent: map[int32]lastSent{}, seen: map[consumer]position{},
		known: map[int32]int64{}, groups: map[string]int64{}, commit: map[string]int64{},
	}
}

// place returns the state of an offset, and creates it if necessary.
func (p *partition) place(offset int64) *place {
	for int64(len(p.places)) <= offset {
		p.places = append(p.places, place{epoch: -1})
	}
	return &p.places[offset]
}

// knows raises the lowest possible end offset for a client.
func (p *partition) knows(client int32, next int64) {
	p.known[client] = max(p.known[client], next)
}
