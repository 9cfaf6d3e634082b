package promtext

import (
	"fmt"
	"io"
	"strings"
)

// Head writes the HELP and TYPE lines of a metric. name is complete, with its prefix.
func Head(w io.Writer, name, kind, help string) {
	writeStrings(w, "# HELP ", name, " ", help, "\n# TYPE ", name, " ", kind, "\n")
}

// Declare writes the HELP and TYPE lines of a gauge, or of a counter if the name ends with _total. name lacks the prefix millrace_.
func Declare(w io.Writer, name, help string) {
	kind := "gauge"
	if strings.HasSuffix(name, "_total") {
		kind = "counter"
	}
	Head(w, "millrace_"+name, kind, help)
}

// Integer is the type of a sample's value.
type Integer interface {
	int | uint32 | int64 | uint64
}

// Sample writes the line of a series, whose complete name and labels are given in parts.
func Sample[N Integer](w io.Writer, n N, series ...string) {
	writeStrings(w, series...)
	fmt.Fprintf(w, " %d\n", n)
}

// Metric declares a metric without labels, and writes its value. name lacks the prefix millrace_.
func Metric[N Integer](w io.Writer, name string, n N, help string) {
	Declare(w, name, help)
	Sample(w, n, "millrace_", name)
}

var labelEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// Escape returns the value of a label that the operator has chosen, such as a path. Names from clients need printable.Label.
func Escape(value string) string { return labelEscapes.Replace(value) }

// writeStrings writes texts one after the other. Unlike fmt, it does not allocate for each of them.
func writeStrings(w io.Writer, texts ...string) {
	for _, text := range texts {
		_, _ = io.WriteString(w, text) // an error means that the client has disconnected
	}
}
