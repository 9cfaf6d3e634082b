package machine

import "testing"

func TestOnlyAnotherMountIsAVolume(t *testing.T) {
	for dir, want := range map[string]bool{"/": false, "/missing/data": false, "/proc/missing": true} {
		if got := OnVolume(dir); got != want {
			t.Errorf("%s: %t", dir, got)
		}
	}
}

func TestMountOfADirectoryThatDoesNotExistYet(t *testing.T) {
	for dir, want := range map[string]string{"/missing/data": "/", "/proc/self/missing": "/proc"} {
		if got, err := MountAt(dir); err != nil || got.Point != want {
			t.Errorf("%s: %+v, %v", dir, got, err)
		}
	}
}
