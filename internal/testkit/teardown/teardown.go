package teardown

// Add is t.Cleanup, but forgets f once it has run.
func Add(t interface{ Cleanup(func()) }, f func()) {
	t.Cleanup(func() {
		run := f
		f = nil
		run()
	})
}
