package config

import (
	"slices"
	"strings"
)

// ChooseDataDir chooses the data directory if the file names several: the one for which hasData is true, or else the
// first. The order means nothing to Kafka, so a change of it must not start an empty broker.
func (f *File) ChooseDataDir(hasData func(dir string) bool) error {
	key := "log.dirs"
	if f.Values[key] == "" {
		key = "log.dir"
	}
	text := f.dirs[key]
	if key == "log.dir" && strings.Contains(text, ",") && hasData(text) {
		f.Values[key] = text // release 0.1.0 took the whole text for one path
		return nil
	}
	dirs := splitList(withoutRepeats(text))
	if len(dirs) < 2 {
		return nil
	}
	used := slices.DeleteFunc(slices.Clone(dirs), func(dir string) bool { return !hasData(dir) })
	if len(used) > 1 {
		return f.at(f.lines[key], invalid(key, "%s: data is kept in one directory, but both %s and %s contain data or cannot be read: list only this broker's directory",
			key, shown(used[0]), shown(used[1])))
	}
	if len(used) == 1 {
		f.Values[key] = used[0]
	}
	f.warn(property{number: f.lines[key]}, "%s: data is kept in one directory: of these %d only %s is used. To use all disks, join them in one file system",
		key, len(dirs), shown(f.Values[key]))
	return nil
}
