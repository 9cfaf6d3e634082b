package main

import (
	"fmt"
	"os"
	"strings"
)

// The manual's commands that set up a server are the first code block below this heading.
const (
	manualPage   = "docs/hardware.md"
	setupHeading = "## Set up a server with several disks"
)

// setupCommands returns these commands from the page's file.
func setupCommands(page string) (string, error) {
	text, err := os.ReadFile(page)
	if err != nil {
		return "", err
	}
	_, section, _ := strings.Cut(string(text), "\n"+setupHeading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	parts := strings.Split(section, "\n```\n")
	if len(parts) < 3 {
		return "", fmt.Errorf("%s has no code block below %q", page, setupHeading)
	}
	return parts[1], nil
}
