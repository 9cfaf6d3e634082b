package doctor

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"millrace/engine/disk"
	"millrace/tools/millrace/service"
)

// Verdict rates a finding.
type Verdict string

// The verdicts.
const (
	Good Verdict = "good"
	Note Verdict = "note" // worth knowing
	Weak Verdict = "weak" // works, but slower or less safe than it could be
	Bad  Verdict = "bad"  // the broker will not work, or may lose acknowledged records
)

// Finding is the result of one check.
type Finding struct {
	Subject string  `json:"subject"`
	Verdict Verdict `json:"verdict"`
	Text    string  `json:"text"`
	Advice  string  `json:"advice,omitempty"` // what to change
	Dir     string  `json:"dir,omitempty"`    // the directory whose disk was checked
}

// Options are the options of Examine.
type Options struct {
	DataDir   string   // the home, if the broker has several directories
	MoreDirs  []string // the other data directories
	WALDir    string   // of the write-ahead log, if that is not in DataDir
	Addresses []string // that the broker will listen on
	// Certificates are the expiry times of the listeners' certificates, by listener name.
	Certificates map[string]time.Time
	Peers        []string      // cluster ports of other nodes
	Budgets      int64         // bytes of memory that the broker uses beside Go's heap
	Measure      time.Duration // duration of each flush measurement; 0 means none
	Open         []string      // addresses that anyone may use from other machines
	Files        []string      // that the broker reads, such as its keys
	Keytabs      []Keytab      // of the listeners with GSSAPI
	Warnings     []string      // that the broker would log about its configuration
	IO           disk.Mode     // how the WAL is written
	Service      *service.Unit // that will run the broker; nil if there is none
}

// Examine runs every check.
func Examine(ctx context.Context, o Options) []Finding {
	var all []Finding
	for _, check := range []func(context.Context, Options) []Finding{
		kernelCheck, asService(uringCheck), syscallsCheck, processorCheck, memoryCheck, limitsCheck, settingsCheck, asService(storageChecks), dirsCheck, serviceCheck, filesCheck,
		networkCheck, buffersCheck, certificatesCheck, keytabsCheck, peersCheck, accessCheck,
	} {
		if ctx.Err() != nil {
			break
		}
		all = append(all, check(ctx, o)...)
	}
	return all
}

// asService makes a check run as the user of the service, if there is one.
func asService(check func(context.Context, Options) []Finding) func(context.Context, Options) []Finding {
	return func(ctx context.Context, o Options) []Finding {
		if o.Service == nil {
			return check(ctx, o)
		}
		return asUser(o.Service.User, func() []Finding { return check(ctx, o) })
	}
}

func settingsCheck(_ context.Context, o Options) (findings []Finding) {
	for _, w := range o.Warnings {
		findings = append(findings, weak("settings", w, ""))
	}
	return findings
}

// Worst returns the worst verdict among findings.
func Worst(findings []Finding) Verdict {
	order := map[Verdict]int{Good: 0, Note: 1, Weak: 2, Bad: 3}
	worst := Good
	for _, f := range findings {
		if order[f.Verdict] > order[worst] {
			worst = f.Verdict
		}
	}
	return worst
}

// Write prints findings for people.
func Write(w io.Writer, findings []Finding) error {
	var b strings.Builder
	marks := map[Verdict]string{Good: "ok  ", Note: "note", Weak: "WEAK", Bad: "BAD "}
	for _, f := range findings {
		fmt.Fprintf(&b, "%s  %-12s %s\n", marks[f.Verdict], f.Subject, f.Text)
		if f.Advice != "" {
			fmt.Fprintf(&b, "%20s-> %s\n", "", f.Advice)
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func good(subject, format string, args ...any) Finding {
	return Finding{Subject: subject, Verdict: Good, Text: fmt.Sprintf(format, args...)}
}

func note(subject, text, advice string) Finding {
	return Finding{Subject: subject, Verdict: Note, Text: text, Advice: advice}
}

func weak(subject, text, advice string) Finding {
	return Finding{Subject: subject, Verdict: Weak, Text: text, Advice: advice}
}

func bad(subject, text, advice string) Finding {
	return Finding{Subject: subject, Verdict: Bad, Text: text, Advice: advice}
}
