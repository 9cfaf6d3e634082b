package must

// T is the part of a test that OK uses. The tests of packages testing and rapid have it.
type T interface {
	Helper()
	Fatal(args ...any)
}

// OK ends the test if err is not nil.
func OK(t T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Get returns v, and panics if err is not nil. It wraps a call that builds a fixture: must.Get(url.Parse(text)).
func Get[V any](v V, err error) V {
	if err != nil {
		panic(err)
	}
	return v
}
