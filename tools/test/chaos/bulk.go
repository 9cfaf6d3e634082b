package main

import (
	"bufio"
	"context"
	"errors"
	"io"
	"strconv"
	"strings"

	"millrace/internal/testkit/process"
)

// With -bulk the first producer, which is idempotent and does not compress, sends bursts of megabytes. Its mean rate is low, because the
// run keeps and checks all its records.
const (
	bulkRate = 10
	bulkSize = 256 << 10
)

// watchBulk scrapes the nodes until ctx ends, and fails if none has held a producer back.
func (t *test) watchBulk(ctx context.Context) error {
	var scrapes, holding int
	process.Scrape(ctx, t.admins(), func(metrics io.Reader) {
		for lines := bufio.NewScanner(metrics); lines.Scan(); {
			if value, ok := strings.CutPrefix(lines.Text(), "millrace_admission_held_seconds_total "); ok {
				scrapes++
				if held, err := strconv.ParseFloat(value, 64); err == nil && held > 0 {
					holding++
				}
			}
		}
	})
	t.o.log.Info("nodes had held bulk back since their start", "scrapes", holding, "of", scrapes)
	if holding == 0 {
		return errors.New("no request has waited for its turn: the run does not test that")
	}
	return nil
}
