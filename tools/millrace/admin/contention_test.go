package admin

import (
	"context"
	"net/http"
	"net/http/httptest"
	"runtime"
	"testing"
)

func TestMutexesAreSampledOnlyWhileTheirProfileIsTaken(t *testing.T) {
	mux := http.NewServeMux()
	New().routeDetails(mux)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		mux.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, "/debug/pprof/mutex", nil))
	}()
	for runtime.SetMutexProfileFraction(-1) != mutexFraction {
		select {
		case <-done:
			t.Fatal("the profile ended, and mutexes were not sampled")
		default:
			runtime.Gosched()
		}
	}
	cancel()
	<-done
	if n := runtime.SetMutexProfileFraction(-1); n != 0 {
		t.Errorf("one in %d contentions is still sampled after the profile", n)
	}
}
