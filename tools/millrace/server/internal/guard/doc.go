// Package guard keeps a broker from starting on other data than it has served before.
//
// An empty mount point looks like the directory of a first start, and so do those of all nodes after a common outage. Only a note on
// another disk tells them apart. A note has the id of a home directory, which a move or a restore keeps. It is stored under each
// name that leads to the directory: the path as it was given, the path without symbolic links, and the broker's systemd service.
//
// Several brokers may share a directory of notes. A Guard is for one goroutine.
package guard
