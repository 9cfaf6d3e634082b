package main

import (
	"os/exec"
	"slices"
	"strings"

	"millrace/tools/test/chaos/history"
	"millrace/tools/test/chaos/load"
)

// unreplicated is a topic with one replica. While its leader is down, its producers hold batches whose outcome they do not know.
var unreplicated = topic{name: "unreplicated"}

// idempotenceTest turns the run into a test of idempotent producers: one with franz-go, and those of -producer. The faults
// lose no data, so every record must be stored once, and no producer may raise its epoch.
func (o *options) idempotenceTest() {
	o.producers = 1 // the first one is idempotent
	if o.faults == nil {
		o.faults = []string{"rolling restart", "restart", "pause", "pause a majority"}
	}
}

// addPrograms adds the idempotent producers of -producer.
func (t *test) addPrograms() error {
	for _, command := range t.o.programs {
		if err := t.addForeignProducer(t.foreignClient(command...), history.Idempotent); err != nil {
			return err
		}
	}
	return nil
}

// foreignClient returns the command of a client with another library, with the addresses of the brokers appended.
func (t *test) foreignClient(command ...string) *exec.Cmd {
	cmd := exec.Command(command[0], slices.Concat(command[1:], []string{"-b", strings.Join(t.target.Seeds, ",")})...)
	cmd.Stderr = t.foreign
	return cmd
}

// addForeignProducer starts a producer with another library.
func (t *test) addForeignProducer(cmd *exec.Cmd, acks history.Acks) error {
	p, err := load.NewForeignProducer(t.target, cmd, len(t.producers), acks, t.o.rate, t.o.size, t.o.seed)
	if err != nil {
		return err
	}
	if acks == history.Idempotent && t.o.other == "" { // older versions make librdkafka raise its epoch
		p.ProbeIdempotence()
	}
	t.o.log.Info("producer", "number", len(t.producers), "program", cmd.Args[0])
	t.producers = append(t.producers, p)
	return nil
}
