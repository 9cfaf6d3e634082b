package process

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// ManyCoresVariable, if it is not empty, makes tests run their brokers in the shape of a large machine, whatever this one has.
const ManyCoresVariable = "TEST_MANY_CORES"

// ManyCores returns the settings of that shape, or nil if the variable is not set: 16 event loops and 8 shards, with the
// smallest ring that these allow and a small WAL, so that both wrap.
func ManyCores() map[string]string {
	if os.Getenv(ManyCoresVariable) == "" {
		return nil
	}
	return map[string]string{
		"num.network.threads": "16", "millrace.shards": "8",
		"millrace.tail.ring.bytes": fmt.Sprint(8 * 16 << 20), "millrace.wal.bytes": fmt.Sprint(8 * 64 << 20),
	}
}

// shapedCommand returns Command with the settings of ManyCores. The number of loops has no flag, so it goes into a
// configuration file beside LogFile, behind the content of the command's own. Of repeated flags the last one counts.
func (p *Process) shapedCommand() ([]string, error) {
	shape := ManyCores()
	if shape == nil {
		return p.Command, nil
	}
	var text []byte
	if own := flagValue(p.Command, "--config"); own != "" {
		var err error
		if text, err = os.ReadFile(own); err != nil {
			return nil, err
		}
	}
	file := p.LogFile + ".properties"
	text = fmt.Appendf(text, "\nnum.network.threads=%s\n", shape["num.network.threads"])
	return slices.Concat(p.Command, []string{
		"--config", file, "--shards", shape["millrace.shards"],
		"--ring-bytes", shape["millrace.tail.ring.bytes"], "--wal-bytes", shape["millrace.wal.bytes"],
	}), os.WriteFile(file, text, 0o600)
}

// flagValue returns the last value of a flag in a command, "" if it has none.
func flagValue(command []string, flag string) (value string) {
	for i, arg := range command {
		if v, ok := strings.CutPrefix(arg, flag+"="); ok {
			value = v
		} else if arg == flag && i+1 < len(command) {
			value = command[i+1]
		}
	}
	return value
}
