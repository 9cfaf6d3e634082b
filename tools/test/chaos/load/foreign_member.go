package load

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"syscall"
	"time"

	"millrace/tools/test/chaos/history"
)

// NewForeignMember returns a member that starts a new process each time it joins. The topics are appended to the
// arguments.
func NewForeignMember(t *Target, client func() *exec.Cmd, group string, n int, seed uint64) *Member {
	m := newMember(t, group, FirstForeignMember, n, seed)
	m.belong = func(ctx, spell context.Context) error {
		cmd := client()
		cmd.Args = append(cmd.Args, t.Topics...)
		return m.follow(ctx, spell, cmd)
	}
	return m
}

// deaths is the average number of departures of which one is a crash, which the group detects by the session timeout.
const deaths = 4

// follow runs a process as a member of the group. After each record that is in the history, it sends a line to the
// process, which may commit the record's offset only then.
func (m *Member) follow(ctx, spell context.Context, cmd *exec.Cmd) error {
	f, err := start(cmd)
	if err != nil {
		return err
	}
	kill := func() { _ = f.cmd.Process.Kill() } // fails only if the process has ended
	dies := m.random.IntN(deaths) == 0
	defer context.AfterFunc(spell, func() {
		if dies && ctx.Err() == nil {
			kill()
			return
		}
		_ = f.cmd.Process.Signal(syscall.SIGTERM)
		time.AfterFunc(leaveMax, kill)
	})()
	err = f.each(func(line *message) {
		e := history.Event{Client: m.number, Where: line.where(), Offset: line.Offset, Text: m.Group}
		switch line.Event {
		case "assigned":
			e.Kind, e.Offset = history.Assign, 0
		case "committed":
			e.Kind = history.Commit
		default:
			m.polls++
			e = line.shown(m.number, m.polls)
		}
		m.target.Recorder.Add(e)
		if e.Kind == history.Poll {
			m.passed(e.Where, e.Offset)
			_, _ = io.WriteString(f.in, "\n") // each returns an error if the process has ended
		}
	})
	if spell.Err() != nil {
		return nil
	}
	return fmt.Errorf("it ended by itself: %w", err)
}
