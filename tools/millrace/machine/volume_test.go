package machine

import "testing"

func TestOnlyAnotherMountIsAVolume(t *testing.T) {
	for dir, want := range map[string]bool{"/": false, "/missing/data": false, "/proc/missing": true} {
		if got := OnVolume(dir); got != want {
			t.Errorf("%s: %t", dir, got)
		}
	}
}
