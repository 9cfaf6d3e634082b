package testseed

import (
	"errors"
	"flag"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// choice says which seeds a test binary uses.
type choice struct {
	first  uint64
	replay bool // only first is run
}

// variables are consulted in this order if the flag is absent. The last three are older names.
var variables = []string{"TEST_SEED", "CHURN_SEED", "HOSTILE_SEED", "MILLRACE_CHAOS_SEED"}

var (
	flagValue string
	from      uint64
)

func init() {
	if testing.Testing() { // a program that links test helpers may have a -seed of its own
		flag.StringVar(&flagValue, "seed", "", `run only this seed, start at it with "17+", or start at a random one with "new"`)
	}
}

// Alias declares an older name of the -seed flag. A package calls it from init.
func Alias(name string) { flag.StringVar(&flagValue, name, "", "the same as -seed") }

// FromFlag declares a flag that sets the first of the fixed seeds. A package calls it from init.
func FromFlag(name string) { flag.Uint64Var(&from, name, 0, "start at this seed instead of 1") }

// chosen must not be called before the flags are parsed.
var chosen = sync.OnceValue(func() choice {
	text := flagValue
	for _, name := range variables {
		if text == "" {
			text = os.Getenv(name)
		}
	}
	c, err := parse(text)
	if err != nil {
		panic(err)
	}
	if text == "" && from != 0 {
		c.first = from
	}
	return c
})

func parse(text string) (choice, error) {
	switch text {
	case "", "0":
		return choice{first: 1}, nil
	case "new":
		return choice{first: 1 + rand.Uint64N(1<<48)}, nil
	}
	number, onwards := strings.CutSuffix(text, "+")
	seed, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return choice{}, fmt.Errorf(`the seed must be a number, a number with "+", or "new", not %q`, text)
	}
	return choice{first: seed, replay: !onwards}, nil
}

// Replaying reports whether one seed was asked for.
func Replaying() bool { return chosen().replay }

// AreFixed reports whether the seeds start at 1, as they do by default. Only then does a test check what all its seeds together have
// covered, because other seeds may miss something by chance.
func AreFixed() bool { return chosen() == choice{first: 1} }

// IsFixed reports whether a seed is one of those that a test with n seeds has by default. Only these judge timing and balance.
func IsFixed(seed uint64, n int) bool { return seed <= uint64(n) }

// WithFixed is List for a test that judges timing or balance. Unless one seed is replayed, it adds the fixed seeds that List lacks.
func WithFixed(n int) []uint64 { return chosen().withFixed(n, List(n)) }

func (c choice) withFixed(n int, seeds []uint64) []uint64 {
	if c.replay {
		return seeds
	}
	return append(choice{first: 1}.list(int(min(uint64(n), c.first-1))), seeds...)
}

// Get returns the seed of a test that needs one, and prints it if the test fails.
func Get(t testing.TB) uint64 {
	seed := chosen().first
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(Hint(t, seed))
		}
	})
	return seed
}

// Rand returns a generator that is seeded by Get. Every call returns the same sequence.
func Rand(t testing.TB) *rand.Rand { return rand.New(rand.NewPCG(Get(t), 1)) }

// Range yields the seeds of List, and stops after the first seed in which the test fails or panics. It prints that seed.
func Range(t testing.TB, n int) iter.Seq[uint64] { return Each(t, List(n)) }

// Each is Range for given seeds.
func Each(t testing.TB, seeds []uint64) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for _, seed := range seeds {
			if !try(t, seed, yield) {
				return
			}
		}
	}
}

// try runs the body of a loop with one seed, and reports whether the loop goes on.
func try(t testing.TB, seed uint64, body func(uint64) bool) (more bool) {
	failedBefore, returned := t.Failed(), false
	defer func() {
		if !returned && !t.Skipped() || t.Failed() && !failedBefore {
			t.Log(Hint(t, seed))
			more = false
		}
	}()
	more = body(seed)
	returned = true
	return more
}

// List returns n consecutive seeds, or the one that is replayed. It serves tests that run their seeds in parallel, which
// print Hint themselves.
func List(n int) []uint64 {
	if times, err := strconv.Atoi(os.Getenv("TEST_SEED_TIMES")); err == nil && times > 0 {
		n *= times
	}
	return chosen().list(n)
}

// AfterShort is like List, but leaves out the first short seeds if TEST_AFTER_SHORT says that a run with -short has had them.
func AfterShort(n, short int) []uint64 {
	if Replaying() || os.Getenv("TEST_AFTER_SHORT") == "" {
		return List(n)
	}
	return List(n)[short:]
}

func (c choice) list(n int) []uint64 {
	if c.replay {
		n = 1
	}
	seeds := make([]uint64, n)
	for i := range seeds {
		seeds[i] = c.first + uint64(i)
	}
	return seeds
}

// Hint returns the line that tells how to run a test again with one seed.
func Hint(t testing.TB, seed uint64) string {
	levels := strings.Split(t.Name(), "/")
	for i, name := range levels {
		levels[i] = "^" + strings.ReplaceAll(regexp.QuoteMeta(name), "'", ".") + "$"
	}
	short := ""
	if f := flag.Lookup("test.short"); f != nil && f.Value.String() == "true" {
		short = " -short" // a shortened test may do something else with the same seed
	}
	return fmt.Sprintf("replay with: -run '%s'%s -seed %d", strings.Join(levels, "/"), short, seed)
}

// seedRapid passes the first seed to pgregory.net/rapid, which otherwise takes a random one. A -rapid.seed is left as it is.
var seedRapid = sync.OnceValue(func() error {
	f := flag.Lookup("rapid.seed")
	if f == nil {
		return errors.New("the flag -rapid.seed does not exist")
	}
	if f.Value.String() != "0" {
		return nil
	}
	return f.Value.Set(strconv.FormatUint(chosen().first, 10))
})

// Rapid seeds the property checks of pgregory.net/rapid, and returns t: rapid.Check(testseed.Rapid(t), property).
func Rapid[T testing.TB](t T) T {
	if err := seedRapid(); err != nil {
		t.Fatal(err)
	}
	Get(t)
	return t
}
