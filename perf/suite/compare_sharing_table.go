package main

import (
	"fmt"
	"strings"
)

// sharingIntro returns what a reader must know about a section of rows with neighbours.
func sharingIntro(first *rowRecord) string {
	if first.Section != sectionOnDisk {
		return volumeIntro(first)
	}
	return "A small application sends 300 requests a second beside one neighbour. Two controls run meanwhile: the longest *stall* of a thread with real-time priority, " +
		"and the p99 of another program's durable *write* of 4 KiB. A wait that they share is the machine's or the disk's.\n\n"
}

// volumeIntro describes the volumes of a row, in a section that follows one of the machine's disk.
func volumeIntro(row *rowRecord) string {
	return fmt.Sprintf("Each node has a model of a cloud volume with %s. "+
		"Up to 400 MB can wait in the page cache, and count in Kafka's rate. The rest is as on the machine's disk.\n\n", row.Volume)
}

// writeSharing writes a line for each row and system. The line of a system that Millrace is compared with has the ratios.
func writeSharing(b *strings.Builder, rows []*rowRecord) {
	b.WriteString(sharingIntro(rows[0]))
	b.WriteString("| Neighbour | Broker | Application's median / p99, ms | Neighbour, MB/s | Stall / write, ms | Ratio of medians | Ratio of MB/s |\n|---|---|---|---|---|---|---|\n")
	for _, row := range rows {
		name, ours := fmt.Sprintf("%s (%s)", row.Title, row.ID), row.ours()
		if _, complete := row.calmRounds(); complete == 0 {
			fmt.Fprintf(b, "| %s | not measured | | | | | |\n", name)
			continue
		}
		for _, s := range row.Systems {
			var latencies, rates string
			if s != ours {
				latencies, rates = row.versus(ours, s, figureSmall+"p50"), row.versus(ours, s, "mb")
			}
			fmt.Fprintf(b, "| %s | %s | %s | %s | %s | %s | %s |\n", name, systemName(s.System), row.joined(s, " / ", 1e3, figureSmall+"p50", figureSmall+"p99"),
				row.joined(s, " and ", 1, "mb", figureSecond), row.joined(s, " / ", 1e3, figureStall, figureWrite), latencies, rates)
			name = ""
		}
	}
}

// joined returns those of some figures that a system has, divided by scale.
func (row *rowRecord) joined(s *systemRecord, joint string, scale float64, figures ...string) string {
	var texts []string
	for _, figure := range figures {
		if v := middle(row.values(s, figure)); v > 0 {
			texts = append(texts, digits(v/scale))
		}
	}
	return strings.Join(texts, joint)
}
