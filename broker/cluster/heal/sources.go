package heal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"millrace/broker/replica"
	"millrace/engine"
	"millrace/engine/dirs"
	"millrace/raft/transport"
)

const (
	// fetchBytes of batches are asked for at a time.
	fetchBytes = 1 << 20
	// pieceBytes bounds a response, which shares its connection with heartbeats. A larger batch takes several calls.
	pieceBytes = 2 << 20
	// storePatience limits the wait for a download, which is looked for every storeLook.
	storePatience = 20 * time.Second
	storeLook     = 5 * time.Millisecond
)

// sources returns the other copies of a partition. It fails unless one of them has the start of a range, so that no segment is
// written anew in vain.
func (h *Healer) sources(ctx context.Context, p *replica.Partition, from, to int64) (all []engine.Source, _ error) {
	var refusals []string
	found, silent := false, false
	add := func(name string, s engine.Source) {
		if all = append(all, s); !found {
			_, err := s(from, to)
			found, refusals = err == nil, append(refusals, fmt.Sprintf("%s: %v", name, err))
			silent = silent || !errors.As(err, new(*transport.CallError)) && !errors.As(err, new(*engine.CorruptionError))
		}
	}
	img := h.o.Image()
	if rp := img.TopicByID(p.TopicID).Partition(p.Index); rp != nil {
		for _, id := range rp.Replicas {
			switch {
			case id == h.o.NodeID:
			case img.Serves(rp, id):
				add(fmt.Sprint("node ", id), h.replicaSource(ctx, id, dirs.KeyOf(p.Log())))
			default:
				refusals = append(refusals, fmt.Sprintf("node %d is away", id))
			}
		}
	}
	if at := p.Stored(); at.Run != 0 && from < at.End {
		add("the object store", h.storeSource(ctx, p))
	}
	switch {
	case found:
		return all, nil
	case len(refusals) == 0:
		return nil, errOnlyCopy
	}
	err := fmt.Errorf("no intact copy of offset %d is in reach (%s)", from, strings.Join(refusals, "; "))
	if silent {
		err = silentCopy{err}
	}
	return all, err
}

// replicaSource returns another node's replica as a source. A node that fails to respond is not asked again.
func (h *Healer) replicaSource(ctx context.Context, node int32, k dirs.Key) engine.Source {
	var silent error
	return func(from, to int64) (batches []byte, _ error) {
		for silent == nil {
			r, err := h.call(ctx, node, Request{Op: opRead, Key: k, From: from, To: to, Skip: len(batches)})
			if _, refused := errors.AsType[*transport.CallError](err); refused {
				return nil, err
			}
			if silent, batches = err, append(batches, r.Batches...); err == nil && !r.More {
				return batches, nil
			}
		}
		return nil, silent
	}
}

// storeSource returns the object store as a source.
func (h *Healer) storeSource(ctx context.Context, p *replica.Partition) engine.Source {
	return func(from, to int64) (batches []byte, _ error) {
		q := engine.ReadRequest{Offset: max(from, p.Stored().Start), UpTo: to, MaxBytes: fetchBytes, MinOne: true, MayBlock: true, Background: true}
		spans, err := p.ReadStored(q, nil)
		for waited := time.Duration(0); errors.Is(err, replica.ErrDownloading) && waited < storePatience; waited += storeLook {
			if err = h.o.Pause(ctx, storeLook); err == nil {
				spans, err = p.ReadStored(q, nil)
			}
		}
		defer engine.ReleaseSpans(spans)
		for i := 0; i < len(spans) && err == nil; i++ {
			batches, err = spans[i].AppendTo(batches)
		}
		return batches, err
	}
}

// largeBatch is the result of a read that takes several responses.
type largeBatch struct {
	span
	batches []byte
	read    time.Time
}

// serveBatches responds to opRead. The caller checks the batches, so pieces of two different reads do no harm.
func (h *Healer) serveBatches(l *engine.Log, q Request) (Response, error) {
	at, b := span{q.Key, q.From, q.To}, h.large.Load()
	if q.Skip == 0 || b == nil || b.span != at {
		batches, err := h.readIntact(l, q.From, q.To)
		if err != nil {
			return Response{}, err
		}
		b = &largeBatch{at, batches, h.o.Now()}
	}
	if q.Skip < 0 || q.Skip > len(b.batches) {
		return Response{}, errors.New("the batches have changed")
	}
	rest := b.batches[q.Skip:]
	if len(rest) <= pieceBytes {
		h.large.CompareAndSwap(b, nil)
		return Response{Batches: rest}, nil
	}
	h.large.Store(b)
	return Response{Batches: slices.Clip(rest[:pieceBytes]), More: true}, nil
}

// readIntact is engine.Log.ReadIntact, and reports the damage that it meets.
func (h *Healer) readIntact(l *engine.Log, from, to int64) ([]byte, error) {
	if end := l.AppendedEnd(); from >= end {
		return nil, fmt.Errorf("its log ends at %d", end)
	}
	batches, err := dirs.Call(h.o.Dirs.DirOf(l), func() ([]byte, error) { return l.ReadIntact(nil, from, to, fetchBytes) })
	if _, damaged := errors.AsType[*engine.CorruptionError](err); damaged {
		h.Suspect(l, from, to, err)
	}
	return batches, err
}
