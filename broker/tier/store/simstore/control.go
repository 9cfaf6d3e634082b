package simstore

import (
	"maps"
	"slices"
)

// SetFaults replaces the faults.
func (s *Store) SetFaults(f Faults) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults = f
}

// Late returns the number of failed Puts that have yet to take effect.
func (s *Store) Late() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.late)
}

// LandOne lets a random one of them take effect, if there is one.
func (s *Store) LandOne() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.late) > 0 {
		i := s.random.IntN(len(s.late))
		s.change(s.late[i])
		s.late = slices.Delete(s.late, i, i+1)
	}
}

// Settle lets all of them take effect. No later listing misses a change that was made before.
func (s *Store) Settle() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.late {
		c.applyTo(s.objects)
	}
	s.late, s.before = nil, nil
}

// Keys returns all keys, sorted.
func (s *Store) Keys() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.objects))
}

// Peek returns an object without faults, or nil. The caller must not change it.
func (s *Store) Peek(key string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.objects[key]
}

// Damage flips a bit of a stored object. A second call repairs it.
func (s *Store) Damage(key string, pos int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	data := slices.Clone(s.objects[key])
	data[pos] ^= 1
	s.objects[key] = data
}

// Remove loses an object.
func (s *Store) Remove(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.objects, key)
}

// Clone returns a store with the same objects and without faults.
func (s *Store) Clone() *Store {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := New(0)
	c.objects = maps.Clone(s.objects)
	return c
}

// Calls returns the numbers of calls so far.
func (s *Store) Calls() Calls {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.calls
}
