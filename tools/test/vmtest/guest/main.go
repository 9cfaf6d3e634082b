// Guest is the program that vmtest starts in a virtual machine. It serves package agent on the machine's only
// virtio-serial port, and writes what it does to its standard output, which is the console.
package main

import (
	"log"
	"os"
	"path/filepath"
	"time"

	"millrace/tools/test/vmtest/agent"
)

func main() {
	var ports []string
	for ; len(ports) == 0; time.Sleep(20 * time.Millisecond) { // the driver adds the port some time after it is loaded
		ports, _ = filepath.Glob("/dev/vport*")
	}
	port, err := os.OpenFile(ports[0], os.O_RDWR, 0)
	if err != nil {
		log.Fatal(err)
	}
	if err := agent.Serve(port, os.Stdout); err != nil {
		log.Fatal(err)
	}
}
