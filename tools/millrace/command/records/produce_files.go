package records

import (
	"io"
	"os"
	"strings"

	"millrace/tools/millrace/cli"
)

// noteFileName prints a notice for the first record argument that is the name of a file, which kcat would read.
func noteFileName(notices io.Writer, records []string) {
	for _, record := range records {
		if info, err := os.Stat(record); err == nil && info.Mode().IsRegular() && strings.ContainsAny(record, "./") {
			cli.Notef(notices, "the text %s is written, and not the file of that name: --file %[1]s writes the file", cli.Quoted(record))
			return
		}
	}
}

// beginsDocument reports whether the first line of an input looks like the beginning of indented JSON or of binary data.
func beginsDocument(line string) bool {
	text := strings.TrimSpace(line)
	return text == "{" || text == "[" || strings.Contains(line, "\x00")
}
