package main

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"millrace/tools/millrace/bench/method"
)

// lossCause is a reason for which Kafka is better in some loads.
type lossCause struct {
	text     string
	explains func(match) bool
}

// lossCauses has the causes in the order of the page. A loss belongs to the first that explains it.
var lossCauses = []lossCause{
	{
		"A small application waits for its flush, and [behind its neighbour's bytes](docs/tuning.md#bulk-beside-small-producers), while Kafka responds from memory",
		func(m match) bool { return m.promise == onlyWeFlush && m.timesSmallApplication() && m.isBehind() },
	},
	{
		"Millrace makes [bulk producers yield](docs/tuning.md#bulk-beside-small-producers) to the small application, and Kafka's rate includes what waits in the page cache",
		func(m match) bool { return !m.isBehind() && m.slowsNeighbour() },
	},
	{
		"The neighbour runs at full speed, and Millrace takes [several times as many of its records](#a-small-producer-beside-a-bulk-producer) as Kafka does. " +
			"Decompressing, checking and writing those keeps the two cores busy, so the small application waits behind them and for CPU time",
		func(m match) bool {
			return m.Section == sectionNeighbours && m.isBehind() && m.ratio(m.ours, m.theirs, "rate").Median > 1
		},
	},
	{
		"Kafka sends one range of a file with `sendfile`. Millrace verifies old batches, [gathers them from a cache or from files that partitions share]" +
			"(docs/internals/kept-files.md#reading), and copies them to the socket",
		func(m match) bool { return m.Reads && m.Section != sectionCompaction },
	},
	{
		"The volume's rate limits Millrace also with write caching, and Millrace writes the first WAL files of a load twice, which weighs much in a slice of seconds. " +
			"Kafka's rate includes what waits in the page cache",
		func(m match) bool {
			return m.Section == sectionClientsOnVolume && m.promise != bothFlush && m.isBehind() && m.ratio(m.ours, m.theirs, "written").Median > 1
		},
	},
	{
		"Millrace takes records only [as fast as it writes them to the disk](#the-share-of-the-disks-rate), also with write caching, while Kafka fills the page cache",
		func(m match) bool { return m.promise != bothFlush && len(m.DiskRates) > 0 && m.isBehind() },
	},
	{"The cause is not known", func(match) bool { return true }},
}

// timesSmallApplication reports whether the median of a small application decides the row, whose title then names only its neighbour.
func (row *rowRecord) timesSmallApplication() bool {
	figure, _ := row.deciding()
	return figure == figureSmall+"p50"
}

// isBehind reports whether Millrace is behind in the deciding figure.
func (m match) isBehind() bool {
	o, _ := m.outcome()
	return o == behind
}

// slowsNeighbour reports whether the neighbour of a small application clearly gets a lower rate from Millrace.
func (m match) slowsNeighbour() bool {
	r := m.ratio(m.ours, m.theirs, "mb")
	return m.timesSmallApplication() && r.Pairs > 1 && !r.Undecided() && r.Median < 1
}

// whereKafkaIsBetter returns the section of the page that names every loss.
func (d *comparisonFile) whereKafkaIsBetter() string {
	equal, defaults := d.scores()
	return fmt.Sprintf("## Where Kafka is better\n\nEach load counts once, with the promise under which Millrace does worse.\n\n**Under an equal promise**, %s\n\n%s**Where only Millrace flushes**, which is the price of the safer default, %s\n\n%s",
		equal, equal.losses(), defaults, defaults.losses())
}

// losses returns a list of the losses by their causes, or "". The worst comes first, and those in a figure that does not decide come last.
func (s score) losses() (text string) {
	lists := make([]string, len(lossCauses))
	for _, m := range s.all() {
		if m.isBehind() || m.slowsNeighbour() || m.cpuShare() > 1 {
			name := m.ID
			if m.promise == bothFlush || m.promise == bothCache {
				name += ", " + lowerFirst(m.label())
			}
			i := slices.IndexFunc(lossCauses, func(c lossCause) bool { return c.explains(m) })
			lists[i] += fmt.Sprintf("  - %s (%s): %s.\n", m.load(), name, m.loss())
		}
	}
	for i, list := range lists {
		if list != "" {
			text += "- " + lossCauses[i].text + ":\n" + list
		}
	}
	if text == "" {
		return ""
	}
	return text + "\n"
}

// load describes the load of a row outside of its section.
func (row *rowRecord) load() string {
	load := row.Title
	if row.timesSmallApplication() {
		load = strings.Replace("A small application beside "+lowerFirst(load), "beside an idle broker", "alone", 1)
	}
	return load + map[string]string{
		sectionClientsOnVolume: " on a cloud volume", sectionOnVolume: " on a cloud volume", sectionOnFar: " on a volume with a long latency",
		sectionReplicated: ", three replicas", sectionReplicatedOnVolumes: ", three replicas on cloud volumes",
	}[row.Section]
}

// loss says by how much Millrace is behind Kafka, or else in which other figure it is worse.
func (m match) loss() string {
	figure, latency := m.deciding()
	_, gain := m.outcome()
	millis := func(s *systemRecord) string { return digits(method.Middle(m.values(s, figure))/1e3) + " ms" }
	switch {
	case !m.isBehind() && m.slowsNeighbour():
		return fmt.Sprintf("the neighbour gets %s, against %s with Kafka", m.rate(m.ours), m.rate(m.theirs))
	case !m.isBehind():
		return fmt.Sprintf("Millrace needs %s Kafka's CPU time", timesWords(m.cpuShare()))
	case !m.held(m.ours):
		return "only Kafka kept up"
	case m.timesSmallApplication():
		return fmt.Sprintf("its median latency is %s, against %s with Kafka", millis(m.ours), millis(m.theirs))
	case latency:
		return fmt.Sprintf("the p99 from producer to consumer is %s, against %s with Kafka", millis(m.ours), millis(m.theirs))
	}
	return fmt.Sprintf("Kafka is %s as fast", timesWords(1/gain))
}

// lowerFirst returns a title as it stands within a sentence.
func lowerFirst(title string) string {
	if len(title) < 2 || !unicode.IsLower(rune(title[1])) && title[1] != ' ' {
		return title
	}
	return strings.ToLower(title[:1]) + title[1:]
}
