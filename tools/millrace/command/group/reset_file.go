package group

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/selection"
	"millrace/tools/millrace/internal/offsetfile"
)

// readOffsetFile returns the offsets that a file has for the selected partitions of a group, or for all. With undo they are those of the
// column FROM, where offsetfile.None means that the offset is to be deleted.
func readOffsetFile(ctx context.Context, name string, in io.Reader, group string, selected []selectedTopic, undo bool, notices io.Writer) ([]offsetfile.Row, error) {
	contents, err := cli.ReadFiles(ctx, "--from-file", []string{name}, in)
	if err != nil {
		return nil, err
	}
	f, err := offsetfile.Parse([]byte(contents[0]), group)
	switch {
	case err != nil:
		return nil, cli.Usagef("--from-file %s: %w", name, err)
	case undo && !f.HasPrevious:
		return nil, cli.Usagef("--undo needs the column FROM, which reset-offsets prints and %s lacks", name)
	case len(f.OtherGroups) > 0:
		cli.Notef(notices, "the lines of other groups are not used: %s", cli.SomeOf(f.OtherGroups))
	}
	for _, line := range f.Titles {
		cli.Notef(notices, "line %d of %s is not used: it has no offset, and is taken for a title", line, name)
	}
	if !undo && f.HasPrevious && slices.ContainsFunc(f.Rows, func(r offsetfile.Row) bool { return r.Previous != r.Offset }) {
		cli.Notef(notices, "the column TO of %s is used; --undo goes back to its column FROM", name)
	}
	return selectRows(name, f.Rows, selected, undo, notices)
}

// selectRows returns the rows of the file name that a reset uses. Everything that is selected must have one.
func selectRows(name string, all []offsetfile.Row, selected []selectedTopic, undo bool, notices io.Writer) (rows []offsetfile.Row, _ error) {
	var blank []string
	for _, r := range all {
		if undo {
			r.Offset = r.Previous
		}
		switch {
		case len(selected) > 0 && !slices.ContainsFunc(selected, func(t selectedTopic) bool { return t.has(r.Topic, r.Partition) }):
		case !undo && r.Offset == offsetfile.None:
			blank = append(blank, fmt.Sprintf("%s:%d", r.Topic, r.Partition))
		default:
			rows = append(rows, r)
		}
	}
	for _, t := range selected {
		if !slices.ContainsFunc(rows, func(r offsetfile.Row) bool { return t.has(r.Topic, r.Partition) }) {
			return nil, cli.Usagef("--topic %s selects no offset of %s", t.name, name)
		}
		for _, p := range t.partitions {
			if !slices.ContainsFunc(all, func(r offsetfile.Row) bool { return r.Topic == t.name && r.Partition == p }) {
				return nil, cli.Usagef("--topic %s:%d selects no offset of %s", t.name, p, name)
			}
		}
	}
	if len(rows) == 0 {
		return nil, cli.Usagef("--from-file %s: it has no offsets", name)
	}
	if len(blank) > 0 {
		cli.Notef(notices, "these partitions have no offset in the file, and stay as they are: %s", cli.SomeOf(blank))
	}
	return rows, nil
}

func (t *selectedTopic) has(topic string, partition int32) bool {
	return t.name == topic && (t.partitions == nil || slices.Contains(t.partitions, partition))
}

// planFileReset is planReset for the rows of a file.
func planFileReset(ctx context.Context, client *kgo.Client, group string, rows []offsetfile.Row, notices io.Writer) (resetPlan, error) {
	admin := kadm.NewClient(client)
	committed, share, err := positions(ctx, admin, group)
	if err != nil {
		return resetPlan{}, fmt.Errorf("%s: %w", group, err)
	}
	var named kadm.TopicsSet
	for _, r := range rows {
		named.Add(r.Topic, r.Partition)
	}
	has, err := selection.ListRanges(ctx, selection.SomePartitions{Client: client, Wanted: named.Lookup}, selection.ResetTarget{Flag: "--from-file:", Text: "an offset"}, named.Topics())
	if err != nil {
		return resetPlan{}, errors.Join(err, errors.New("nothing was changed: --topic selects a part of the file"))
	}
	plan := newResetPlan(share)
	for _, r := range rows {
		if r.Offset == offsetfile.None {
			plan.forget(committed, r.Topic, r.Partition)
			continue
		}
		has.Target.Offset = func(_, _, _ int64) int64 { return r.Offset }
		if err := plan.add(&has, committed, r.Topic, r.Partition); err != nil {
			return resetPlan{}, fmt.Errorf("line %d: %w", r.Line, err)
		}
	}
	for topic, partitions := range plan.forgotten {
		if share && (len(plan.offsets[topic]) > 0 || len(partitions) < len(committed[topic])) {
			return resetPlan{}, fmt.Errorf("%s had no offset in some partitions of %s, and a share group's offsets are deleted only for whole topics: select the others with --topic", group, topic)
		}
	}
	return plan, plan.check(ctx, admin, &has, committed, group, notices)
}

// forget plans the deletion of the offset in one partition.
func (p *resetPlan) forget(committed kadm.OffsetResponses, topic string, partition int32) {
	var from any
	if c, ok := committed.Lookup(topic, partition); ok && c.At >= 0 {
		from = c.At
		p.forgotten.Add(topic, partition)
	}
	p.table.Row(topic, partition, from, nil)
}
