package main

import (
	"os/exec"
	"strings"

	"millrace/tools/chaos/history"
	"millrace/tools/chaos/load"
)

// addLibrdkafka adds clients of another library, which share no code with the others: a producer with default settings,
// an idempotent one, a reader and a group. It adds none if their program was not built.
func (t *test) addLibrdkafka() (*load.ForeignReader, error) {
	program, err := exec.LookPath(t.o.librdkafka)
	if err != nil {
		t.o.log.Warn("SKIPPED: clients on librdkafka: " + err.Error())
		return nil, nil // these clients are optional
	}
	client := func(args ...string) *exec.Cmd {
		cmd := exec.Command(program, append([]string{"-b", strings.Join(t.target.Seeds, ",")}, args...)...)
		cmd.Stderr = t.foreign
		return cmd
	}
	for _, c := range []struct {
		acks history.Acks
		cmd  *exec.Cmd
	}{{history.All, client()}, {history.Idempotent, client("-idempotent")}} {
		p, err := load.NewForeignProducer(t.target, c.cmd, len(t.producers), c.acks, t.o.rate, t.o.size, t.o.seed)
		if err != nil {
			return nil, err
		}
		t.producers = append(t.producers, p)
	}
	for i := range membersOfGroup {
		member := func() *exec.Cmd { return client("-group", "librdkafka") }
		t.members = append(t.members, load.NewForeignMember(t.target, member, "librdkafka", i, t.o.seed))
	}
	r, err := load.NewForeignReader(t.target, client(), len(t.readers))
	if err != nil {
		return nil, err
	}
	t.readers = append(t.readers, r)
	return r, nil
}
