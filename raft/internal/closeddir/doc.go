// Package closeddir lets the program start in a working directory that its user may not enter.
//
// While dragonboat's package internal/settings is initialized, it looks for two optional files in the working directory, and
// panics on every error that os.IsNotExist does not accept. The program cannot leave the directory for that time, because it
// could not return, and relative paths would then name other files. This package therefore sets os.ErrNotExist to the error
// that the directory gives, and package raft restores it before main begins. In a usable directory nothing is changed.
//
// Go initializes the first package, in the order of import paths, whose imports are initialized. This one needs only os and
// what os imports, so it precedes path/filepath, which dragonboat's package imports. It must import nothing else.
package closeddir
