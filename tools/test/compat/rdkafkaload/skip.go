//go:build !cgo

// Command rdkafkaload needs cgo.
package main

import (
	"fmt"
	"os"
)

func main() {
	fmt.Fprintln(os.Stderr, "rdkafkaload: SKIPPED: built without cgo")
	os.Exit(1)
}
