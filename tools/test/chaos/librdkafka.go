package main

import (
	"os/exec"

	"millrace/tools/test/chaos/history"
	"millrace/tools/test/chaos/load"
)

// addLibrdkafka adds clients of another library, which share no code with the others: a producer with default settings,
// an idempotent one, a reader and a group. It adds none if their program was not built.
func (t *test) addLibrdkafka() (*load.ForeignReader, error) {
	if t.o.idempotence {
		return nil, nil // -producer names the clients
	}
	program, err := exec.LookPath(t.o.librdkafka)
	if err != nil {
		t.o.log.Warn("SKIPPED: clients on librdkafka: " + err.Error())
		return nil, nil // these clients are optional
	}
	if err := t.addForeignProducer(t.foreignClient(program), history.All); err != nil {
		return nil, err
	}
	if err := t.addForeignProducer(t.foreignClient(program, "-idempotent"), history.Idempotent); err != nil {
		return nil, err
	}
	for i := range membersOfGroup {
		member := func() *exec.Cmd { return t.foreignClient(program, "-group", "librdkafka") }
		t.members = append(t.members, load.NewForeignMember(t.target, member, "librdkafka", i, t.o.seed))
	}
	r, err := load.NewForeignReader(t.target, t.foreignClient(program), len(t.readers))
	if err != nil {
		return nil, err
	}
	t.readers = append(t.readers, r)
	return r, nil
}
