package kafkaenv

import (
	"os"
	"slices"
)

// MountedFile returns the configuration file that is mounted where Apache's or Bitnami's image looks for one, or "".
func MountedFile() string {
	return firstExisting("/mnt/shared/config/server.properties", "/bitnami/kafka/config/server.properties", "/opt/bitnami/kafka/config/server.properties")
}

// firstExisting also returns a path that it may not examine, so that its reader reports that.
func firstExisting(paths ...string) string {
	for _, path := range paths {
		if _, err := os.Stat(root + path); err == nil || os.IsPermission(err) {
			return root + path
		}
	}
	return ""
}

// dataDirs are the default data directories of Confluent's and Bitnami's images. Read-only.
var dataDirs = []string{"/var/lib/kafka/data", "/bitnami/kafka/data"}

// volume puts the records on a volume that is mounted for another image, unless the user names a directory. It offers
// log.dir, because log.dirs takes precedence over that.
func (r *reader) volume(onVolume func(dir string) bool) {
	if i := slices.IndexFunc(dataDirs, onVolume); i >= 0 {
		r.offer("the volume at "+dataDirs[i], "log.dir", dataDirs[i])
	}
}
