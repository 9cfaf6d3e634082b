package main

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// lossCause is a reason for which Kafka is better in some loads.
type lossCause struct {
	text     string
	explains func(*rowRecord) bool
}

// lossCauses has the causes in the order of the README. A loss belongs to the first that explains it.
var lossCauses = []lossCause{
	{
		"A small application waits for its flush, and [behind its neighbour's bytes](docs/tuning.md#bulk-beside-small-producers), while Kafka responds from memory",
		func(row *rowRecord) bool { return row.timesSmallApplication() && row.isBehind() },
	},
	{
		"Kafka sends one range of a file, while Millrace verifies old batches, and [gathers them from a cache or files that partitions share](docs/internals/kept-files.md#reading)",
		func(row *rowRecord) bool {
			return row.Section == sectionConsumers || row.ID == "V-backlogx3" || strings.Contains(row.ID, "-old") && isSharing(row.Section)
		},
	},
	{
		"[The disk limits Millrace](BENCHMARKS.md#the-share-of-the-disks-rate), while Kafka fills the page cache",
		func(row *rowRecord) bool { return len(row.DiskRates) > 0 },
	},
	{"The cause is not known", func(*rowRecord) bool { return true }},
}

// timesSmallApplication reports whether the median of a small application decides the row, whose title then names only its neighbour.
func (row *rowRecord) timesSmallApplication() bool {
	figure, _ := row.deciding()
	return figure == figureSmall+"p50"
}

// isBehind reports whether Millrace is behind Kafka in the deciding figure.
func (row *rowRecord) isBehind() bool {
	o, _ := row.outcome(row.system(sysD2), row.system(sysKafka1))
	return o == behind
}

// whereKafkaIsBetter returns all of Millrace's losses by their causes, or "". The worst comes first, and those of CPU time alone come last.
func (d *comparisonFile) whereKafkaIsBetter() string {
	all, lists := d.byOutcome(), make([]string, len(lossCauses))
	for _, row := range slices.Concat(all[behind], all[undecided], all[ahead]) {
		if row.isBehind() || row.cpuOfKafka() > 1 {
			i := slices.IndexFunc(lossCauses, func(c lossCause) bool { return c.explains(row) })
			lists[i] += "  - " + row.loss() + row.laterMark() + ".\n"
		}
	}
	text := ""
	for i, list := range lists {
		if list != "" {
			text += "- " + lossCauses[i].text + ":\n" + list
		}
	}
	if text == "" {
		return ""
	}
	return "**Kafka is better** in these loads:\n\n" + text + "\n"
}

// loss describes a row in which Millrace is behind Kafka, or else needs more CPU time.
func (row *rowRecord) loss() string {
	ours, load := row.system(sysD2), row.Title
	if row.timesSmallApplication() {
		load = strings.Replace("Beside "+lowerFirst(load), "Beside an idle broker", "Alone", 1) + map[string]string{sectionOnVolume: " on a cloud volume", sectionOnFar: " on a volume with a long latency"}[row.Section]
	}
	load += map[string]string{sectionReplicated: ", three replicas", sectionReplicatedOnVolumes: ", three replicas on cloud volumes"}[row.Section]
	_, gain := row.outcome(ours, row.system(sysKafka1))
	_, latency := row.deciding()
	switch times := timesWords(1 / gain); {
	case !row.isBehind():
		return fmt.Sprintf("%s: Millrace needs %s Kafka's CPU time", load, timesWords(row.cpuOfKafka()))
	case !row.held(ours):
		return load + ": only Kafka kept up"
	case row.timesSmallApplication():
		return fmt.Sprintf("%s: %s Kafka's median", load, times)
	case latency:
		return fmt.Sprintf("%s: the p99 from producer to consumer is %s Kafka's", load, times)
	default:
		return fmt.Sprintf("%s: Kafka is %s as fast", load, times)
	}
}

// lowerFirst returns a title as it stands within a sentence.
func lowerFirst(title string) string {
	if len(title) < 2 || !unicode.IsLower(rune(title[1])) {
		return title
	}
	return strings.ToLower(title[:1]) + title[1:]
}
