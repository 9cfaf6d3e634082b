package lint

import (
	"slices"
	"strings"
	"testing"
)

const module = "millrace"

// layers says which of our folders a folder may import. A folder without a row takes the row of its parent.
// Downwards only: tools and perf -> broker -> engine, netpoll, raft, three foundations that do not know each
// other. A subpackage never imports its parent unless its row says so.
var layers = map[string][]string{
	"tools": {"tools", "broker", "engine", "netpoll", "raft"},
	"perf":  {"tools", "broker", "engine", "netpoll", "raft"},

	"broker": {"broker", "engine", "netpoll", "raft"},
	// The parts of the shell. None of them imports package broker.
	"broker/audit":        {"broker/auth", "broker/config", "broker/logging", "broker/mirror/api", "broker/printable"},
	"broker/request":      {"broker/acl", "broker/audit", "broker/auth", "broker/config", "broker/logging", "broker/quota", "broker/replica", "engine", "raft"},
	"broker/topicname":    {"broker/request"},
	"broker/view":         {"broker/config", "broker/membership", "broker/replica", "broker/request", "raft"},
	"broker/producerid":   {"broker/request", "broker/view", "raft"},
	"broker/certwatch":    {"broker/certs", "broker/membership"},
	"broker/listener":     {"broker/audit", "broker/auth", "broker/certs", "broker/certwatch", "broker/config", "broker/delegation", "broker/logging", "broker/request", "netpoll", "raft"},
	"broker/adminapi":     {"broker/acl", "broker/audit", "broker/auth", "broker/balance", "broker/clients", "broker/config", "broker/logging", "broker/membership", "broker/producers", "broker/quota", "broker/request", "broker/topicname", "broker/view", "engine/dirs", "raft"},
	"broker/delegation":   {"broker/acl", "broker/auth", "broker/config", "broker/logging", "broker/request", "broker/view", "raft"},
	"broker/partitionapi": {"broker/acl", "broker/config", "broker/replica", "broker/request", "broker/topicname", "broker/view", "engine", "raft"},
	"broker/logdirs":      {"broker/replica", "broker/request", "engine", "raft"},
	"broker/route":        {"broker/coordinator", "broker/group", "broker/replica", "broker/request", "broker/share", "broker/topicname", "broker/txn", "broker/wire", "engine", "raft"},
	"broker/coordinatorapi": {
		"broker/acl", "broker/adminapi", "broker/config", "broker/coordinator", "broker/group", "broker/logging", "broker/mirror/api", "broker/pattern", "broker/peercall", "broker/printable", "broker/producerid",
		"broker/recordlog", "broker/replica", "broker/request", "broker/route", "broker/topicname", "broker/txn", "broker/view", "engine", "raft",
	},

	// The errors for batches behind a refused one.
	"broker/internal/inflight":  {"engine/batch"},
	"broker/internal/livekeys":  {"engine/batch"},
	"broker/internal/admission": {"engine"},
	"broker/internal/compare":   {"broker/replica", "engine", "raft"},
	"broker/internal/handover":  {"broker/replica", "engine/dirs", "raft"},
	"broker/internal/quorum":    {"raft"},
	"broker/internal/slowparts": {"broker/pace", "broker/replica", "engine"},
	"broker/pace":               {},
	"broker/internal/retreat":   {"broker/internal/slowparts", "broker/pace", "broker/replica", "broker/replication", "engine", "raft"},
	"broker/internal/roles":     {"broker/replica", "engine/dirs", "raft"},
	// The state of this broker's partitions.
	"broker/replica": {"broker/replica/internal", "engine", "raft"},
	// What a leader knows about its followers: no log, no lock and no clock.
	"broker/replica/internal/progress": {"raft"},
	// The streams between replicas: partitions, their logs, and the cluster port.
	"broker/replication": {"broker/internal/admission", "broker/replica", "engine", "netpoll", "raft/transport", "raft/varint"},
	// A node's side of the controller's moves.
	"broker/internal/copyrate":  {"broker/config", "raft"},
	"broker/internal/inventory": {"broker/replica", "engine/dirs", "raft"},
	// What makes a broker a node of its cluster.
	"broker/membership": {"broker/internal/admission", "broker/balance", "broker/config", "broker/internal/compare", "broker/internal/handover", "broker/internal/quorum", "broker/internal/retreat", "broker/internal/roles", "broker/internal/slowparts", "broker/logging", "broker/pace", "broker/replica", "broker/replication", "broker/topicname", "engine", "raft"},
	"broker/balance":    {"broker/config", "broker/internal/copyrate", "broker/internal/inventory", "broker/logging", "broker/replica", "engine/dirs", "raft"},
	"broker/logging":    {},
	"broker/errcode":    {},
	// What operators are shown: the lag of groups, problems in words, and the state of the whole cluster.
	"broker/lag":      {"engine/batch"},
	"broker/health":   {"broker/internal/quorum", "broker/membership", "broker/pace", "engine/dirs", "raft"},
	"broker/overview": {"broker/clients", "broker/config", "broker/group", "broker/lag", "broker/membership", "broker/producers", "broker/recordlog", "broker/replica", "broker/topicname", "engine", "raft"},
	// What producers send, and what they should change.
	"broker/clients":   {"broker/auth", "broker/internal/tagged", "broker/logging", "broker/printable"},
	"broker/producers": {"broker/internal/tagged", "broker/pace", "broker/replica", "engine", "netpoll"},
	// The checks of produced batches, and their order.
	"broker/internal/heal":  {"broker/internal/livekeys", "broker/membership", "broker/replica", "engine", "raft"},
	"broker/internal/check": {"broker/quota", "broker/replica", "broker/request", "broker/wire", "engine/batch"},
	// Produce.
	"broker/internal/produce": {"broker/internal/admission", "broker/clients", "broker/internal/check", "broker/internal/inflight", "broker/mirror", "broker/producers", "broker/quota", "broker/replica", "broker/request", "broker/route", "broker/txn", "broker/view", "broker/wire", "engine", "netpoll"},
	// Fetch and its sessions.
	"broker/internal/fetch": {"broker/clients", "broker/acl", "broker/config", "broker/logging", "broker/quota", "broker/replica", "broker/request", "broker/tier/remote", "broker/view", "broker/wire", "engine", "netpoll"},
	// Private tagged fields in Kafka's requests.
	"broker/internal/tagged": {},
	// When a node may stop.
	"broker/stopturn": {"raft"},
	// Questions to other brokers; the cluster port is passed in.
	"broker/peercall": {},
	// What runs a state machine over a log, and the log of a real partition: the first does no I/O.
	"broker/coordinator": {},
	"broker/recordlog":   {"broker/coordinator", "broker/replica", "engine"},
	// Decisions in, records and answers out: no I/O below them.
	"broker/group":             {"broker/coordinator", "broker/group", "broker/printable", "broker/wire", "engine/batch"},
	"broker/group/record":      {"broker/coordinator", "broker/group/topology", "broker/wire"},
	"broker/group/assign":      {"broker/group/record"},
	"broker/group/topology":    {},
	"broker/group/tasks":       {},
	"broker/group/topicset":    {},
	"broker/group/consumer":    {"broker/coordinator", "broker/group/assign", "broker/group/record", "broker/group/topicset", "broker/pattern"},
	"broker/txn":               {"broker/coordinator", "broker/printable", "broker/txn", "broker/wire"},
	"broker/acl":               {"raft"}, // the rules' own form
	"broker/auth":              {"broker/auth", "broker/textfile"},
	"broker/textfile":          {},
	"broker/quota":             {"broker/quota"},
	"broker/pattern":           {},
	"broker/printable":         {},
	"broker/internal/promtext": {},

	"broker/internal/deletionlog": {"broker/logging", "engine"},
	"broker/certs":                {},
	"broker/clientconfig":         {"broker/auth", "broker/certs", "broker/config"},
	"broker/mirror/source":        {"broker/clientconfig", "broker/mirror/api"},
	"broker/mirror/legacy":        {"engine/batch"},
	"broker/config":               {"broker/auth", "broker/textfile", "engine"}, // it checks what auth parses, and fills engine.LogConfig
	"broker/wire":                 {"engine/batch"},
	// Who has which record of a share group.
	"broker/share": {},
	// The leaders of partitions, as share groups need them.
	"broker/share/delivery":   {"broker/config", "broker/group/record", "broker/group/share", "broker/recordlog", "broker/replica", "broker/share", "engine"},
	"broker/share/deadletter": {"broker/config", "broker/logging", "broker/recordlog", "broker/replica", "broker/request", "broker/share", "broker/view", "broker/wire", "engine", "raft"},
	// Copies of another cluster's topics.
	"broker/mirror":        {"broker/acl", "broker/config", "broker/internal/livekeys", "broker/logging", "broker/mirror", "broker/replica", "broker/request", "broker/topicname", "broker/view", "engine", "raft"},
	"broker/mirror/groups": {"broker/coordinator", "broker/group", "broker/mirror/api", "broker/mirror/ledger", "broker/mirror/link", "broker/request", "broker/topicname", "broker/txn", "raft"},
	"broker/mirror/access": {"broker/acl", "broker/logging", "broker/mirror/api", "broker/mirror/ledger", "broker/mirror/link", "broker/quota", "broker/request", "raft"},
	"broker/mirror/api":    {"broker/internal/tagged"},
	"broker/mirror/link":   {"broker/mirror/api", "raft"},
	"broker/mirror/ledger": {"broker/mirror/api", "broker/mirror/link", "raft"},
	// Objects in a store, and what reads them.
	"broker/tier":        {"broker/config", "broker/logging", "broker/membership", "broker/replica", "broker/tier", "engine", "raft"},
	"broker/tier/store":  {"broker/tier/store"},
	"broker/tier/s3":     {"broker/tier/store"},
	"broker/tier/object": {"broker/tier/store", "engine/batch", "engine/index", "raft/varint"},
	"broker/tier/check":  {"broker/tier/object", "broker/tier/store"},
	"broker/tier/cache":  {"broker/tier/object", "engine"},
	"broker/tier/reader": {"broker/tier/cache", "broker/tier/object", "broker/tier/store", "engine"},
	"broker/tier/remote": {"broker/replica", "broker/tier/object", "broker/tier/reader", "engine"},
	// What clients push.
	"broker/telemetry": {"engine/batch"},

	"engine":               {"engine/internal", "engine/batch", "engine/capacity", "engine/compact", "engine/disk", "engine/epoch", "engine/format", "engine/index", "engine/numa", "engine/producer", "engine/segments", "engine/window"},
	"engine/compact":       {"engine/batch", "engine/disk", "engine/format", "engine/index", "engine/segments", "engine/window"},
	"engine/segments":      {"engine/internal/gate", "engine/batch", "engine/disk", "engine/epoch", "engine/format", "engine/index", "engine/producer", "engine/window"},
	"engine/internal/gate": {"engine/capacity"},
	"engine/capacity":      {},
	"engine/window":        {},
	"engine/dirs":          {"engine"},
	"engine/numa":          {},
	"engine/offline":       {"engine/batch", "engine/disk", "engine/epoch", "engine/format", "engine/producer"},
	"engine/format":        {"engine/batch", "engine/disk", "engine/epoch", "engine/index", "engine/producer"},
	"engine/batch":         {},
	"engine/index":         {},
	"engine/epoch":         {},
	"engine/producer":      {"engine/batch", "engine/index"},
	"engine/disk":          {"engine/internal/gate", "engine/disk"},

	"engine/internal/tune":       {},
	"engine/internal/wakeup":     {},
	"engine/internal/checkpoint": {"engine/disk", "engine/format", "engine/internal/renew", "engine/window"},
	"engine/internal/renew":      {"engine/disk", "engine/format"},
	"engine/internal/ring":       {"engine/batch", "engine/disk"},
	"engine/internal/wal":        {"engine/disk", "engine/format", "engine/internal/gate", "engine/window"},

	"netpoll": {"netpoll"},

	// Mechanisms that several foundations need.
	"internal": {},

	"engine/disabledrules": {},
	"engine/cadence":       {},

	"raft/internal/closeddir": {},

	"raft":                 {"raft", "engine/disk"},
	"raft/calls":           {"raft/transport"},
	"raft/logdb":           {"engine/disk"},
	"raft/transport":       {"raft/transport", "raft/varint"},
	"raft/varint":          {},
	"raft/controller":      {"raft", "raft/transport"},
	"raft/controller/plan": {"raft"},
	"raft/simraft":         {"raft"}, // for tests
}

// foreign says which folders may import a module that is not ours and not for everyone.
var foreign = map[string][]string{
	"github.com/lni/dragonboat":       {"raft"},
	"github.com/lni/vfs":              {"raft"},
	"github.com/pawelgaczynski":       {"engine/disk"},
	"golang.org/x/sys/unix":           {"engine", "netpoll", "raft/controller", "raft/transport", "tools", "perf"},
	"github.com/spf13":                {"tools"},
	"github.com/HdrHistogram":         {"tools", "perf"},
	"github.com/twmb/franz-go/pkg/k":  {"broker", "tools", "perf"},
	"github.com/VictoriaMetrics":      {"broker", "tools"},
	"github.com/hanwen/go-fuse":       {"tools"},
	"github.com/klauspost/compress":   {"engine/batch", "tools"},
	"github.com/pierrec/lz4":          {"engine/batch", "tools"},
	"github.com/klauspost/crc32":      {"engine", "raft", "broker", "tools"},
	"github.com/go-jose/go-jose":      {"broker/auth"},
	"github.com/jcmturner":            {"broker/auth/kerberos"},
	"net/http":                        {"tools", "perf", "broker/auth/jwks", "broker/clientconfig", "broker/tier/s3"},
	"github.com/aws":                  {"broker/tier/s3"},
	"github.com/johannesboyne":        {"tools"},
	"testing":                         {"tools", "netpoll"},
	"github.com/twmb/franz-go/pkg/kg": {"tools", "perf", "broker/clientconfig", "broker/mirror/source"},
}

func TestImportsOnlyPointDownwards(t *testing.T) {
	seen := map[string]bool{}
	for _, f := range goFiles(t) {
		if strings.HasSuffix(f.path, "_test.go") {
			continue // a test may drive what its package may not know
		}
		seen[strings.SplitN(f.folder, "/", 2)[0]] = true
		for _, imported := range f.imports {
			if why := forbidden(f.folder, imported); why != "" {
				t.Errorf("%s imports %s: %s", f.path, imported, why)
			}
		}
	}
	for _, folder := range []string{"broker", "engine", "netpoll", "raft", "tools"} {
		if !seen[folder] {
			t.Errorf("no file found in %s/: the rule would hold for nothing", folder)
		}
	}
}

// TestLayerRuleCatches keeps the rule itself honest: a rule that never fires is no rule.
func TestLayerRuleCatches(t *testing.T) {
	for _, c := range []struct {
		folder, imported string
		allowed          bool
	}{
		{"engine", module + "/broker", false},
		{"engine", module + "/netpoll", false},
		{"engine", module + "/engine/batch", true},
		{"engine/batch", module + "/engine", false},
		{"engine/offline", module + "/engine", false},
		{"engine", module + "/engine/offline", false},
		{"engine/disk/uring", module + "/engine/disk", true},
		{"engine/disk/uring", module + "/engine", false},
		{"broker", module + "/tools/lint", false},
		{"broker/group", module + "/engine", false},
		{"broker/group", module + "/broker/errcode", true},
		{"broker/adminapi", module + "/broker", false},
		{"broker/adminapi", module + "/broker/coordinatorapi", false},
		{"broker/coordinatorapi", module + "/netpoll", false},
		{"broker", module + "/raft", true},
		{"raft", module + "/engine/disk", true},
		{"raft", module + "/engine", false},
		{"raft/logdb", module + "/raft", false},
		{"netpoll", module + "/engine/disk", false},
		{"tools/millrace", module + "/broker", true},
		{"broker", "github.com/lni/dragonboat/v4", false},
		{"raft/logdb", "github.com/lni/dragonboat/v4/raftio", true},
		{"engine", "github.com/pawelgaczynski/giouring", false},
		{"engine/disk/uring", "github.com/pawelgaczynski/giouring", true},
		{"broker", "golang.org/x/sys/unix", false},
		{"broker", "github.com/twmb/franz-go/pkg/kmsg", true},
		{"broker", "github.com/twmb/franz-go/pkg/kgo", false},
		{"engine", "github.com/twmb/franz-go/pkg/kmsg", false},
		{"engine", "fmt", true},
		{"raft/transport", module + "/internal/dial", true},
		{"internal/dial", module + "/engine", false},
		{"engine/format", module + "/engine/disabledrules", true},
		{"engine/disabledrules", module + "/engine", false},
	} {
		if why := forbidden(c.folder, c.imported); (why == "") != c.allowed {
			t.Errorf("%s -> %s: allowed is %t, want %t (%s)", c.folder, c.imported, why == "", c.allowed, why)
		}
	}
}

// forbidden says why a folder may not import a package, or nothing.
func forbidden(folder, imported string) string {
	if ours, ok := strings.CutPrefix(imported, module+"/"); ok {
		row, allowed := rowOf(folder)
		if row == "" {
			return "the folder has no row in tools/lint: say what it may import"
		}
		if ours == "engine/disabledrules" {
			return "" // every layer may have negative controls
		}
		if ours == "engine/cadence" {
			return "" // the periodic checks of all layers wake together
		}
		if within(ours, "internal") && !within(folder, "internal") {
			return "" // every layer may use the shared mechanisms
		}
		if (ours == "broker/errcode" || ours == "broker/internal/promtext") && within(folder, "broker") {
			return "" // every part of the broker may name Kafka's error codes, and write metrics
		}
		if ours == folder || slices.ContainsFunc(allowed, func(a string) bool { return within(ours, a) }) && !parent(row, folder, ours) {
			return ""
		}
		return row + " may import only " + strings.Join(allowed, ", ")
	}
	prefix := ""
	for p := range foreign {
		if strings.HasPrefix(imported, p) && (!std(p) || imported == p) && len(p) > len(prefix) {
			prefix = p
		}
	}
	if prefix == "" || slices.ContainsFunc(foreign[prefix], func(a string) bool { return within(folder, a) }) {
		return ""
	}
	return prefix + " belongs to " + strings.Join(foreign[prefix], ", ")
}

// parent says that ours is a folder above folder in the same layer, which a subpackage may not import.
// A fixture or main below tools may.
func parent(row, folder, ours string) bool {
	return row != "tools" && row != "perf" && strings.HasPrefix(folder, ours+"/") && row == strings.SplitN(folder, "/", 2)[0]
}

// rowOf finds the row that holds for a folder: its own or the nearest above it.
func rowOf(folder string) (string, []string) {
	for f := folder; f != ""; {
		if allowed, ok := layers[f]; ok {
			return f, allowed
		}
		i := strings.LastIndexByte(f, '/')
		if i < 0 {
			break
		}
		f = f[:i]
	}
	return "", nil
}

func within(path, folder string) bool { return path == folder || strings.HasPrefix(path, folder+"/") }

func std(path string) bool { return !strings.Contains(strings.SplitN(path, "/", 2)[0], ".") }
