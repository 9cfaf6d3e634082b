package main

import (
	"fmt"
	"os"
	"syscall"
)

// restart replaces this process by a new one with the same arguments and process id. It returns if that fails, and under systemd,
// which has been told that the service stops, and starts it again after the exit.
func restart() {
	if os.Getenv("NOTIFY_SOCKET") != "" {
		return
	}
	program, err := os.Executable()
	if err == nil {
		err = syscall.Exec(program, os.Args, os.Environ())
	}
	fmt.Fprintf(os.Stderr, "millrace: the restart has failed: %v; start the node again as usual\n", err)
}
