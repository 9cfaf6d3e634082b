package simstore

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"millrace/broker/tier/store"
)

// ErrInjected is the error of a call that a fault has hit.
var ErrInjected = errors.New("simstore: injected failure")

// staleMax is the greatest number of changes that a stale listing misses.
const staleMax = 8

// Faults says how the store misbehaves. The numbers are probabilities for each call.
type Faults struct {
	Down       bool    // every call fails
	Fail       float64 // the call fails without effect
	LoseAnswer float64 // a Put or Delete takes effect and fails
	LatePut    float64 // a Put fails, and takes effect with LandOne or Settle
	StaleList  float64 // a page misses the newest changes
	FlipBit    float64 // one bit of the bytes that a read returns is wrong
	PageKeys   int     // the greatest number of keys in a page; 0 means 1000
}

// Calls counts the calls, including those that failed. Get includes Tail.
type Calls struct{ Put, Get, List, Delete int }

// content is an object, or its absence if data is nil.
type content struct {
	key  string
	data []byte
}

// Store implements store.Store. Stored bytes are never changed in place.
type Store struct {
	// OnDelete is called, without a lock, before Delete removes an existing object. Set it before the first call.
	OnDelete func(key string)

	mu      sync.Mutex
	random  *rand.Rand
	faults  Faults
	objects map[string][]byte
	late    []content
	before  []content // what the newest changes have replaced, oldest first
	calls   Calls
}

// New returns an empty store without faults.
func New(seed uint64) *Store {
	return &Store{random: rand.New(rand.NewPCG(seed, 0x73746f7265)), objects: map[string][]byte{}}
}

// String implements store.Store.
func (s *Store) String() string { return "sim://" }

// NeedsMD5 implements store.Store.
func (s *Store) NeedsMD5() bool { return true }

func (s *Store) hit(probability float64) bool {
	return probability > 0 && s.random.Float64() < probability
}

// begin counts a call and decides whether it fails. mu must be held.
func (s *Store) begin(ctx context.Context, count *int) error {
	*count++
	if s.faults.Down || s.hit(s.faults.Fail) {
		return ErrInjected
	}
	return ctx.Err()
}

func (s *Store) change(c content) {
	s.before = append(s.before[max(0, len(s.before)+1-staleMax):], content{c.key, s.objects[c.key]})
	c.applyTo(s.objects)
}

func (c content) applyTo(objects map[string][]byte) {
	if c.data == nil {
		delete(objects, c.key)
	} else {
		objects[c.key] = c.data
	}
}

// Put implements store.Store.
func (s *Store) Put(ctx context.Context, key string, body store.Body) error {
	data, readErr := io.ReadAll(body.Open())
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := errors.Join(s.begin(ctx, &s.calls.Put), readErr); err != nil {
		return err
	}
	if sum := md5.Sum(data); int64(len(data)) != body.Size || body.MD5 != nil && !bytes.Equal(sum[:], body.MD5) {
		return fmt.Errorf("simstore: %s does not match its size or MD5", key)
	}
	if s.hit(s.faults.LatePut) {
		s.late = append(s.late, content{key, data})
		return ErrInjected
	}
	s.change(content{key, data})
	if s.hit(s.faults.LoseAnswer) {
		return ErrInjected
	}
	return nil
}

// read begins a Get or Tail. mu must be held.
func (s *Store) read(ctx context.Context, key string) ([]byte, error) {
	if err := s.begin(ctx, &s.calls.Get); err != nil {
		return nil, err
	}
	data, ok := s.objects[key]
	if !ok {
		return nil, fmt.Errorf("%s: %w", key, store.ErrNotFound)
	}
	return data, nil
}

func (s *Store) garble(p []byte) {
	if len(p) > 0 && s.hit(s.faults.FlipBit) {
		p[s.random.IntN(len(p))] ^= 1 << s.random.IntN(8)
	}
}

// Get implements store.Store.
func (s *Store) Get(ctx context.Context, key string, pos int64, p []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	data, err := s.read(ctx, key)
	if err != nil {
		return err
	}
	if pos+int64(len(p)) > int64(len(data)) {
		return fmt.Errorf("%s: %w", key, store.ErrShort)
	}
	copy(p, data[pos:])
	s.garble(p)
	return nil
}

// Tail implements store.Store.
func (s *Store) Tail(ctx context.Context, key string, n int) ([]byte, int64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	data, err := s.read(ctx, key)
	if err != nil {
		return nil, 0, err
	}
	b := slices.Clone(data[max(0, len(data)-n):])
	s.garble(b)
	return b, int64(len(data)), nil
}

// List implements store.Store.
func (s *Store) List(ctx context.Context, prefix, token string) (store.Page, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.begin(ctx, &s.calls.List); err != nil {
		return store.Page{}, err
	}
	seen := s.objects
	if len(s.before) > 0 && s.hit(s.faults.StaleList) {
		seen = maps.Clone(seen)
		for _, c := range slices.Backward(s.before[s.random.IntN(len(s.before)):]) {
			c.applyTo(seen)
		}
	}
	var page store.Page
	for key, data := range seen {
		if key > token && strings.HasPrefix(key, prefix) {
			page.Objects = append(page.Objects, store.Info{Key: key, Size: int64(len(data))})
		}
	}
	slices.SortFunc(page.Objects, func(a, b store.Info) int { return strings.Compare(a.Key, b.Key) })
	most := s.faults.PageKeys
	if most == 0 {
		most = 1000
	}
	if len(page.Objects) > most {
		page.Objects, page.Next = page.Objects[:most], page.Objects[most-1].Key
	}
	return page, nil
}

// Delete implements store.Store.
func (s *Store) Delete(ctx context.Context, key string) error {
	s.mu.Lock()
	err := s.begin(ctx, &s.calls.Delete)
	_, exists := s.objects[key]
	s.mu.Unlock()
	if err != nil || !exists {
		return err
	}
	if s.OnDelete != nil {
		s.OnDelete(key)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.change(content{key: key})
	if s.hit(s.faults.LoseAnswer) {
		return ErrInjected
	}
	return nil
}
