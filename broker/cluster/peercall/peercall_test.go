package peercall

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
)

// network calls Serve as another broker would.
func network(handle func(question []byte, done func([]byte))) (c *Caller, wait func()) {
	var running sync.WaitGroup
	c = New(Options{
		Call: func(ctx context.Context, _ int32, body []byte) ([]byte, error) { return Serve(ctx, body, handle) },
		Go:   func(f func(context.Context)) { running.Go(func() { f(context.Background()) }) },
	})
	return c, running.Wait
}

func TestEachQuestionGetsItsAnswer(t *testing.T) {
	c, wait := network(func(q []byte, done func([]byte)) { go done(bytes.ToUpper(q)) })
	var mu sync.Mutex
	got := map[string]string{}
	const n = 3000
	for i := range n {
		q := fmt.Sprint("question ", i)
		c.Ask(int32(i%3), []byte(q), func(answer []byte, err error) {
			mu.Lock()
			defer mu.Unlock()
			if _, twice := got[q]; twice || err != nil {
				t.Errorf("%s: error %v, answered twice: %v", q, err, twice)
			}
			got[q] = string(answer)
		})
	}
	wait()
	for q, answer := range got {
		if answer != strings.ToUpper(q) {
			t.Errorf("%s: %s", q, answer)
		}
	}
	if len(got) != n {
		t.Errorf("%d answers, want %d", len(got), n)
	}
}

// One partition may take long to answer: others must not wait for it.
func TestASlowAnswerDoesNotHoldUpTheOthersOfItsCall(t *testing.T) {
	var late func([]byte)
	c, wait := network(func(q []byte, done func([]byte)) {
		if string(q) == "slow" {
			late = done
			return
		}
		done(nil)
	})
	outcomes := map[string]error{}
	l := &lane{calls: 1}
	c.lanes[1] = l
	for _, q := range []string{"first", "slow", "last"} {
		l.waiting = append(l.waiting, question{[]byte(q), func(_ []byte, err error) { outcomes[q] = err }})
	}
	c.run(t.Context(), 1, l)
	wait()
	late([]byte("too late"))
	if outcomes["first"] != nil || outcomes["last"] != nil || !errors.Is(outcomes["slow"], ErrNoAnswer) || len(outcomes) != 3 {
		t.Errorf("outcomes: %v", outcomes)
	}
}

func TestABrokerThatCannotBeReached(t *testing.T) {
	down := errors.New("connection refused")
	var running sync.WaitGroup
	c := New(Options{
		Call: func(context.Context, int32, []byte) ([]byte, error) { return nil, down },
		Go:   func(f func(context.Context)) { running.Go(func() { f(context.Background()) }) },
	})
	errs := make(chan error, 2)
	for range 2 {
		c.Ask(1, nil, func(_ []byte, err error) { errs <- err })
	}
	running.Wait()
	for range 2 {
		if err := <-errs; !errors.Is(err, down) {
			t.Error(err)
		}
	}
}

func FuzzMalformed(f *testing.F) {
	f.Add([]byte{1, 'a', 2, 'b'})
	f.Fuzz(func(t *testing.T, b []byte) {
		if answer, err := Serve(t.Context(), b, func(_ []byte, done func([]byte)) { done([]byte{1}) }); err == nil {
			for len(answer) > 0 {
				if _, answer, err = cutAnswer(answer); err != nil {
					t.Fatal(err)
				}
			}
		}
		for rest := b; len(rest) > 0; {
			var err error
			if _, rest, err = cutAnswer(rest); errors.Is(err, errMalformed) {
				break
			}
		}
	})
}
