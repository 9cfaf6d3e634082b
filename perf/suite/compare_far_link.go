package main

import (
	"io"
	"net"
	"sync"
	"time"
)

// sectionFarLink has the loads of three nodes between which a round trip takes twice farLinkDelay.
const sectionFarLink = "Three replicas, 70 ms apart"

const farLinkDelay = 35 * time.Millisecond

// farLinkRows returns the rows of the setup farLink. waiting is the row of 128 waiting tasks.
func farLinkRows(waiting *workload) (rows []*workload) {
	for _, load := range []*workload{waiting, requestRow("lz4", fullBatch)} {
		r := *load
		r.id, r.section, r.setup, r.kafka, r.diskBound = "L-"+r.id+"x3", sectionFarLink, farLink, kafkaNever, false
		rows = append(rows, &r)
	}
	return rows
}

// A relay holds up to relayChunks reads of relayChunkBytes for each direction of a connection. That is enough for 900 MB/s.
const relayChunks, relayChunkBytes = 128, 256 << 10

// relay forwards connections to an address, and delays their bytes. It needs neither root nor the kernel's netem.
type relay struct {
	net.Listener
	to    string
	delay time.Duration
}

// startRelay listens on an address until Close. A connection lasts until one of its ends closes it.
func startRelay(from, to string, delay time.Duration) (*relay, error) {
	l, err := net.Listen("tcp", from)
	if err != nil {
		return nil, err
	}
	r := &relay{l, to, delay}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go r.serve(c)
		}
	}()
	return r, nil
}

func (r *relay) serve(client net.Conn) {
	server, err := net.Dial("tcp", r.to)
	if err != nil {
		_ = client.Close() // the client dials again
		return
	}
	go delayedCopy(client, server, r.delay)
	delayedCopy(server, client, r.delay)
}

var relayBuffers = sync.Pool{New: func() any { return new([relayChunkBytes]byte) }}

// delayedCopy writes what it has read a delay later, and closes dst at the end of src.
func delayedCopy(dst io.WriteCloser, src io.Reader, delay time.Duration) {
	type chunk struct {
		due    time.Time
		buffer *[relayChunkBytes]byte
		n      int
	}
	held := make(chan chunk, relayChunks)
	go func() {
		defer close(held)
		for err := error(nil); err == nil; {
			c := chunk{buffer: relayBuffers.Get().(*[relayChunkBytes]byte)}
			c.n, err = src.Read(c.buffer[:])
			c.due = time.Now().Add(delay)
			held <- c
		}
	}()
	for c := range held {
		time.Sleep(time.Until(c.due))
		_, _ = dst.Write(c.buffer[:c.n]) // the copy in the other direction notices a broken connection, and closes src
		relayBuffers.Put(c.buffer)
	}
	_ = dst.Close() // its peer may have closed it already
}

// placeApart puts a relay before each of the cluster ports, and returns the addresses of the relays.
func placeApart(s *suite, srv *server, ports []string) ([]string, error) {
	relays, err := s.addresses(len(ports))
	for i := 0; err == nil && i < len(ports); i++ {
		var r *relay
		if r, err = startRelay(relays[i], ports[i], farLinkDelay); err == nil {
			srv.relays = append(srv.relays, r)
		}
	}
	return relays, err
}
