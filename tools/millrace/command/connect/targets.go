package connect

import (
	"fmt"
	"io"
	"slices"

	"github.com/spf13/pflag"

	"millrace/tools/millrace/cli"
)

// A command can be told its broker in two ways: by a data directory, or by an address.

const (
	// annotationRivals lists the flags that name the broker in the other way than the annotated flag.
	annotationRivals = "millrace_rivals"
	// annotationTyped marks the flags that the command line has set, unlike those that a variable has set.
	annotationTyped = "millrace_typed"
)

// MarkRivals declares that --data-dir and some address flags are different ways to name the broker.
func MarkRivals(fs *pflag.FlagSet, addressFlags ...string) {
	// SetAnnotation fails only if there is no such flag.
	_ = fs.SetAnnotation("data-dir", annotationRivals, addressFlags)
	for _, name := range addressFlags {
		_ = fs.SetAnnotation(name, annotationRivals, []string{"data-dir"})
	}
}

// PreferTypedFlags takes the variables from the rivals of the flags on the command line, so that the environment cannot
// send a command to another broker. It must be called before cli.SetFromEnvironment.
func PreferTypedFlags(fs *pflag.FlagSet) {
	fs.Visit(func(f *pflag.Flag) {
		if f.Value.String() == "" {
			return
		}
		_ = fs.SetAnnotation(f.Name, annotationTyped, []string{"true"})
		for _, name := range f.Annotations[annotationRivals] {
			delete(fs.Lookup(name).Annotations, cli.AnnotationEnvironment)
		}
	})
}

// Typed reports whether the command line has set one of some flags.
func Typed(fs *pflag.FlagSet, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return fs.Lookup(name).Annotations[annotationTyped] != nil })
}

// CheckSameCluster is for a command line with both --data-dir and addressFlag. It takes the cluster ids behind them, which
// are empty if a broker has not told. It refuses two clusters, and says which flag is used unless they are known to be one.
func CheckSameCluster(notices io.Writer, addressFlag, idAtAddress, idInDir, used string) error {
	switch {
	case idAtAddress == "" || idInDir == "":
		cli.Notef(notices, "--data-dir and %s both name a broker: %s", addressFlag, used)
	case idAtAddress != idInDir:
		return cli.Usage(fmt.Errorf("--data-dir names a broker of the cluster %s, and %s one of the cluster %s: leave one out", idInDir, addressFlag, idAtAddress))
	}
	return nil
}
