package main

import (
	"fmt"
	"html"
	"strings"
)

// The layout of the picture.
const (
	pictureWidth  = 960
	pictureHeader = 118
	pictureLine   = 17
	pictureGap    = 30 // between two rows, with the title of the second
	pictureNames  = 150
	pictureLabel  = 130 // room for the figure behind the longest bar
)

var systemColors = map[string]string{sysD2: "#3d8bd0", sysD2Log: "#6aa3d4", sysOther: "#8fa8bd", sysKafka1: "#e0a87f", sysKafka2: "#c2571a"}

// panel is a column of the picture.
type panel struct {
	title  string
	width  float64
	figure func(row *rowRecord) (name string, scale float64, unit string)
}

var panels = []panel{
	{"Rate (more is better)", 320, func(row *rowRecord) (string, float64, string) { return row.rateFigure(), 1, row.Unit }},
	{"p99 latency (less is better)", 230, func(*rowRecord) (string, float64, string) { return "p99", 1e3, "ms" }},
	{"Broker CPU time (less is better)", 250, func(row *rowRecord) (string, float64, string) {
		if row.Unit == unitMB {
			return "cpu_per_gb", 1, "s/GB"
		}
		return "us_per_msg", 1, "µs/record"
	}},
}

// picture returns the comparison as SVG. Each row has its own scales, which begin at zero.
func (d *comparisonFile) picture() string {
	var b strings.Builder
	text := func(x float64, y int, style, s string) {
		fmt.Fprintf(&b, `<text x="%.0f" y="%d"%s>%s</text>`+"\n", x, y, style, html.EscapeString(s))
	}
	text(10, 24, ` font-size="17"`, "Millrace beside Apache Kafka "+d.Kafka)
	text(10, 43, ` fill="#555"`, fmt.Sprintf("Brokers and load share %s. Commit %s.", d.Machine.fact("processor"), d.Commit))
	text(10, 59, ` fill="#555"`, fmt.Sprintf("Bars are medians of %d rounds, and lines show their range. A * marks a system that was still warming up.", d.Rounds))
	x := float64(pictureNames)
	for _, p := range panels {
		text(x, 84, ` font-size="13"`, p.title)
		x += p.width
	}
	y := pictureHeader
	for _, row := range d.Rows {
		if !row.Pictured || len(row.Systems) == 0 {
			continue
		}
		text(10, y-6, ` font-weight="bold"`, row.Title)
		for i, s := range row.Systems {
			name := systemName(s.System)
			if s.Warmup.Capped {
				name += " *"
			}
			text(10, y+i*pictureLine+12, "", name)
		}
		x = pictureNames
		for _, p := range panels {
			p.draw(&b, row, x, y)
			x += p.width
		}
		y += len(row.Systems)*pictureLine + pictureGap
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="12">`+"\n"+
		`<rect width="100%%" height="100%%" fill="white"/>`+"\n%s</svg>\n", pictureWidth, y-pictureGap/2, b.String())
}

// draw draws the bars of a row, with their top left corner at x and y.
func (p panel) draw(b *strings.Builder, row *rowRecord, x float64, y int) {
	name, scale, unit := p.figure(row)
	most := 1e-9
	for _, s := range row.Systems {
		most = max(most, s.medians().Ranges[name][1])
	}
	at := func(v float64) float64 { return x + v/most*(p.width-pictureLabel) }
	for i, s := range row.Systems {
		r, top := s.medians(), y+i*pictureLine
		ends, ok := r.Ranges[name]
		if !ok {
			continue
		}
		fmt.Fprintf(b, `<rect x="%.0f" y="%d" width="%.1f" height="%d" fill="%s"/>`, x, top+1, max(1, at(r.get(name))-x), pictureLine-3, systemColors[single(s.System)])
		fmt.Fprintf(b, `<path d="M%.1f %dH%.1f" stroke="black" stroke-width="1.5"/>`, at(ends[0]), top+pictureLine/2, at(ends[1]))
		fmt.Fprintf(b, `<text x="%.1f" y="%d">%s %s</text>`+"\n", at(ends[1])+5, top+12, digits(r.get(name)/scale), html.EscapeString(unit))
	}
}
