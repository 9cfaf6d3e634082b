package admin

import (
	"net/http"
	"net/http/pprof"
	"runtime"
	"sync"
)

// mutexSampling has the runtime sample contended mutexes while a profile of them is taken. It is off otherwise, because
// each sample walks a stack on the thread that unlocks.
var mutexSampling struct {
	sync.Mutex
	profiles int // under way
}

// mutexFraction is the number of contentions for one sample. The profile scales its figures by it.
const mutexFraction = 5

// mutexProfile serves Go's profile of contended mutexes over the next seconds, 10 unless the request names others.
func mutexProfile(w http.ResponseWriter, r *http.Request) {
	if query := r.URL.Query(); query.Get("seconds") == "" && query.Get("debug") == "" {
		query.Set("seconds", "10")
		r.URL.RawQuery = query.Encode()
	}
	sampleMutexes(1)
	defer sampleMutexes(-1)
	pprof.Handler("mutex").ServeHTTP(w, r)
}

// sampleMutexes counts a profile that begins (1) or ends (-1).
func sampleMutexes(change int) {
	mutexSampling.Lock()
	defer mutexSampling.Unlock()
	mutexSampling.profiles += change
	runtime.SetMutexProfileFraction(min(mutexSampling.profiles, 1) * mutexFraction)
}
