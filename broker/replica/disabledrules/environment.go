//go:build broken

package disabledrules

import (
	"fmt"
	"os"
	"strings"
)

// rules maps the names of rules to their switches.
var rules = map[string]*bool{
	"AckBeforeFlush": &AckBeforeFlush, "AnyAcknowledgement": &AnyAcknowledgement, "TruncateByHighWatermark": &TruncateByHighWatermark, "EarlyJoin": &EarlyJoin,
	"EarlyLead":          &EarlyLead,
	"MaximalISRIsEnough": &MaximalISRIsEnough, "NoContiguity": &NoContiguity, "AnyEpoch": &AnyEpoch,
	"DropBeforeUpload": &DropBeforeUpload, "RestartWithoutSeed": &RestartWithoutSeed, "KeepEndedRun": &KeepEndedRun, "NoLocalRecheck": &NoLocalRecheck,
}

// init disables the rules that MILLRACE_BROKEN names, so that tools/chaos -expect-violation can test a whole broker.
// It ignores other names, because they may belong to rules of other packages.
func init() {
	for name := range strings.SplitSeq(os.Getenv("MILLRACE_BROKEN"), ",") {
		if rule := rules[name]; rule != nil {
			*rule = true
			fmt.Fprintf(os.Stderr, "BROKEN ON PURPOSE: %s\n", name)
		}
	}
}
