package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// tables returns a table for each section, with the remarks about its rows.
func (d *comparisonFile) tables() string {
	var b strings.Builder
	var done []string
	for _, first := range d.Rows {
		if slices.Contains(done, first.Section) {
			continue
		}
		done = append(done, first.Section)
		rows := slices.DeleteFunc(slices.Clone(d.Rows), func(r *rowRecord) bool { return r.Section != first.Section })
		fmt.Fprintf(&b, "## %s\n\n", first.Section)
		switch first.Section {
		case sectionProducers, sectionRequests, sectionConsumers:
			writeLoads(&b, rows, "| Millrace | Kafka | Ratio | p99, ms: Millrace, Kafka ", (*rowRecord).rateCells)
		case sectionFixed:
			writeLoads(&b, rows, "| p99 of acknowledgements, ms: Millrace, Kafka | p99 until the consumer, ms | Ratio of the latter ", (*rowRecord).latencyCells)
		case sectionNeighbours:
			writeLoads(&b, rows, "| Small producer's median, ms: Millrace, Kafka | Ratio | Millrace's flush, ms | Bulk records/s ", (*rowRecord).neighbourCells)
		case sectionReplicas:
			writeReplicas(&b, rows)
		default:
			writeCases(&b, rows)
		}
		writeDiskShares(&b, rows)
		for _, row := range rows {
			if remarks := row.remarks(); remarks != "" {
				fmt.Fprintf(&b, "\n- **%s**: %s", row.ID, remarks)
			}
		}
		if !strings.HasSuffix(b.String(), "\n") {
			b.WriteString("\n")
		}
		b.WriteString("\n")
	}
	return b.String()
}

// writeLoads writes a line for each load and each system that Millrace is compared with. cells returns the columns of the header.
func writeLoads(b *strings.Builder, rows []*rowRecord, header string, cells func(row *rowRecord, ours, theirs *systemRecord) []string) {
	header = "| Load " + header + "| Ratio of CPU time | Written: Millrace, Kafka | Pairs |"
	columns := strings.Count(header, "|") - 1
	fmt.Fprintf(b, "%s\n%s|\n", header, strings.Repeat("|---", columns))
	for _, row := range rows {
		ours := row.system(sysD2)
		others := slices.DeleteFunc(slices.Clone(row.Systems), func(s *systemRecord) bool { return s == ours })
		if len(others) == 0 {
			others = append(others, &systemRecord{})
		}
		for _, theirs := range others {
			load := fmt.Sprintf("%s (%s)", row.Title, row.ID)
			if name := systemName(theirs.System); name != "" && single(theirs.System) != sysKafka1 {
				load += ". In place of Kafka: " + name
			}
			counted, _ := row.counted()
			_, complete := row.calmRounds()
			if complete == 0 {
				fmt.Fprintf(b, "| %s | not measured %s|\n", load, strings.Repeat("| ", columns-2))
				continue
			}
			fmt.Fprintf(b, "| %s | %s | %s | %s | %d of %d |\n", load, strings.Join(cells(row, ours, theirs), " | "),
				row.ratio(ours, theirs, "us_per_msg"), row.both(ours, theirs, "written", 1), len(counted), complete)
		}
	}
}

func (row *rowRecord) rateCells(ours, theirs *systemRecord) []string {
	return []string{row.rate(ours), row.rate(theirs), row.ratio(ours, theirs, "rate").String(), row.both(ours, theirs, "p99", 1e3)}
}

func (row *rowRecord) latencyCells(ours, theirs *systemRecord) []string {
	return []string{row.both(ours, theirs, "p99", 1e3), row.both(ours, theirs, "e2e_p99", 1e3), row.ratio(ours, theirs, "e2e_p99").String()}
}

func (row *rowRecord) neighbourCells(ours, theirs *systemRecord) []string {
	const p50 = figureSmall + "p50"
	flush := "not known" // the broker times only small commits
	if v := middle(row.values(ours, "flush_us")); v > 0 {
		flush = digits(v / 1e3)
	}
	return []string{row.both(ours, theirs, p50, 1e3), row.ratio(ours, theirs, p50).String(), flush, row.both(ours, theirs, "rate", 1)}
}

// writeReplicas writes a line for each load and each system that the first cluster is compared with.
func writeReplicas(b *strings.Builder, rows []*rowRecord) {
	b.WriteString("| Load | Three nodes | Compared with | Ratio | Ratio of CPU time |\n|---|---|---|---|---|\n")
	for _, row := range rows {
		if len(row.Systems) < 2 {
			fmt.Fprintf(b, "| %s (%s) | %s | | | |\n", row.Title, row.ID, cmp.Or(row.rate(row.system(sysD2)), "not measured"))
			continue
		}
		ours := row.Systems[0]
		for _, theirs := range row.Systems[1:] {
			name := cmp.Or(map[string]string{sysD2: "One node", sysD2x3: "Without TLS"}[theirs.System], systemName(theirs.System))
			fmt.Fprintf(b, "| %s (%s) | %s | %s: %s | %s | %s |\n", row.Title, row.ID, row.rate(ours), name, row.rate(theirs),
				row.ratio(ours, theirs, "rate"), row.ratio(ours, theirs, "us_per_msg"))
		}
	}
}

// writeDiskShares writes a table of the loads that the disk may limit, if there are any.
func writeDiskShares(b *strings.Builder, rows []*rowRecord) {
	header := "\nThe disk may limit these loads. Here the time until a broker's bytes are on the disk counts too, and the bytes are those of batches.\n\n" +
		"| Load | The disk itself, MB/s | Stored, MB/s: Millrace, Kafka | Share of the disk's rate | Ratio |\n|---|---|---|---|---|\n"
	for _, row := range rows {
		ours, theirs, disk := row.system(sysD2), row.system(sysKafka1), middle(row.DiskRates)
		if disk == 0 {
			continue
		}
		replicas := float64(max(1, ours.medians().Brokers)) // they share the disk
		fmt.Fprintf(b, "%s| %s | %s | %s | %s | %s |\n", header, row.ID, digits(disk), row.both(ours, theirs, figureStored, 1),
			row.both(ours, theirs, figureStored, disk/replicas), row.ratio(ours, theirs, figureStored))
		header = ""
	}
}

// rate returns the rate of a system in the unit of the row. Transactions have one record each.
func (row *rowRecord) rate(s *systemRecord) string {
	figure := "rate"
	if row.Unit == unitMB {
		figure = "mb"
	}
	if v := middle(row.values(s, figure)); v > 0 {
		return digits(v) + " " + row.Unit
	}
	return ""
}

func (row *rowRecord) ratio(ours, theirs *systemRecord, figure string) pairedRatio {
	return ratioOf(row.values(ours, figure), row.values(theirs, figure))
}

// both returns a figure of two systems, divided by scale. It is "" if neither has the figure.
func (row *rowRecord) both(ours, theirs *systemRecord, figure string, scale float64) string {
	texts := []string{"none", "none"}
	for i, s := range []*systemRecord{ours, theirs} {
		if v := middle(row.values(s, figure)); v > 0 {
			texts[i] = digits(v / scale)
		}
	}
	return strings.TrimPrefix(strings.Join(texts, ", "), "none, none")
}

// writeCases writes a line for each case. Further figures of the same case do not repeat its name.
func writeCases(b *strings.Builder, rows []*rowRecord) {
	var cases []*caseRecord
	for _, row := range rows {
		cases = append(cases, row.Cases...)
	}
	compared := slices.ContainsFunc(cases, func(c *caseRecord) bool { return c.Against != "" })
	if compared {
		b.WriteString("| Case | Result | Compared with | Ratio |\n|---|---|---|---|\n")
	} else {
		b.WriteString("| Case | Result |\n|---|---|\n")
	}
	for i, c := range cases {
		name, against := c.Name, ""
		if i > 0 && cases[i-1].Name == name {
			name = ""
		}
		if c.Against != "" {
			against = c.Against + ": " + digits(middle(c.Baseline))
		}
		fmt.Fprintf(b, "| %s | %s %s |", name, digits(middle(c.Values)), c.Unit)
		if compared {
			fmt.Fprintf(b, " %s | %s |", against, ratioOf(c.Values, c.Baseline))
		}
		b.WriteString("\n")
	}
}

// remarks returns the note of a row, and the reservations about its figures.
func (row *rowRecord) remarks() string {
	all := []string{row.Note}
	if row.Error != "" {
		all = append(all, "The row did not run to its end; the result file says why.")
	}
	if _, disturbed := row.counted(); disturbed || len(row.Cases) > 0 && row.Stolen > stolenMax {
		all = append(all, fmt.Sprintf("The host took %.0f %% of the CPU time during this row.", 100*row.Stolen))
	}
	for _, s := range row.Systems {
		marks := s.medians().Marks
		if s.Warmup.Capped {
			marks = append(marks, "the warm-up reached its cap, so the system may get faster")
		}
		if len(marks) > 0 {
			all = append(all, fmt.Sprintf("*%s*: %s.", systemName(s.System), strings.Join(marks, "; ")))
		}
	}
	return strings.TrimSpace(strings.Join(all, " "))
}
