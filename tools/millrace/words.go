package main

import (
	"fmt"
	"strings"

	"millrace/internal/printable"
)

// withoutControls escapes what a terminal would obey. Any client of the source can name a group.
func withoutControls(text string) string { return printable.Escape(text) }

// numberOf returns "1 topic" or "2 topics".
func numberOf[N int | int64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

// someOf lists the first few names.
func someOf(names []string) string {
	const most = 5
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}
