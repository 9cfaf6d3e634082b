package cli

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"millrace/internal/testkit/must"
)

func TestJournalGetsThePriorityOfEachLine(t *testing.T) {
	f := must.Get(os.Create(filepath.Join(t.TempDir(), "journal")))
	defer func() { _ = f.Close() }()
	t.Setenv("JOURNAL_STREAM", "1:1")
	if WithPriorities(f) != f {
		t.Error("a stream that is not the journal gets priorities")
	}
	st := must.Get(f.Stat()).Sys().(*syscall.Stat_t)
	t.Setenv("JOURNAL_STREAM", fmt.Sprintf("%d:%d", st.Dev, st.Ino))
	out, all := WithPriorities(f), &slog.HandlerOptions{Level: slog.LevelDebug}
	for _, log := range []*slog.Logger{slog.New(slog.NewTextHandler(out, all)), slog.New(slog.NewJSONHandler(out, all))} {
		log.Debug("a")
		log.Info("level=ERROR")
		log.Warn("b\nc")
		log.Error("d")
	}
	must.Get(fmt.Fprint(out, "millrace: a mistake\nTry again.\n"))
	got := strings.Join(regexp.MustCompile(`(?m)^...`).FindAllString(string(must.Get(os.ReadFile(f.Name()))), -1), "")
	if want := "<7><6><4><3><7><6><4><3><3><3>"; got != want {
		t.Errorf("the lines begin with %s, want %s", got, want)
	}
}
