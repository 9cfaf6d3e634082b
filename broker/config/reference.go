package config

import (
	"fmt"
	"io"
	"strings"
)

// WriteReference writes the reference of all settings in Markdown. The result depends only on the tables.
func WriteReference(w io.Writer) error {
	var b strings.Builder
	b.WriteString("# Settings\n\n")
	b.WriteString("Made from the tables in `broker/config`; do not edit.\n\n")
	b.WriteString("Names, units and rules are Kafka's; defaults that differ say so. A topic's value is the first found in: the topic's own\n")
	b.WriteString("setting; the dynamic value of the broker, then of all brokers, then the configuration file, for each broker setting\n")
	b.WriteString("named under \"broker's default\", in order; the default. An unknown name is an error, except below the prefixes at the end of this page.\n\n")
	b.WriteString("## Topic settings\n\nChange at any time, with `kafka-configs` or `millrace config`.\n\n")
	for i := range topicSettings {
		topicSettings[i].reference(&b, true)
	}
	b.WriteString("Broker settings that are the default of a topic setting are listed there. Those that *one listener* may have for itself are called\n" +
		"`listener.name.NAME.SETTING` then, with the listener's name in small letters.\n\n")
	for _, t := range brokerTables {
		fmt.Fprintf(&b, "## %s\n\n", t.title)
		for i := range t.settings {
			t.settings[i].reference(&b, false)
		}
	}
	b.WriteString("## Settings of Kafka that are not honoured\n\n")
	b.WriteString("A name that ends in a dot stands for all that begin with it. *Idle*: nothing follows from its absence; one line at start names all of\n" +
		"these. *Ignored*: a warning at start. *Refused*: the broker does not start.\n\n")
	b.WriteString("| Setting | | Why |\n|---|---|---|\n")
	for _, u := range unsupportedSettings {
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", u.name, [...]string{idle: "idle", ignore: "ignored", refuse: "refused"}[u.verdict], u.why)
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func (s *Setting) reference(b *strings.Builder, topic bool) {
	fmt.Fprintf(b, "### `%s`\n\n%s\n", s.Name, s.Doc)
	if s.Inert != "" {
		fmt.Fprintf(b, "\n**Accepted, without effect:** %s.\n", s.Inert)
	}
	if s.InFile != "" {
		fmt.Fprintf(b, "\n**Ignored in a file:** %s.\n", s.InFile)
	}
	def := "none"
	switch {
	case s.Unset:
	case s.Default == "":
		def = "empty"
	default:
		def = "`" + s.Default + "`"
	}
	fmt.Fprintf(b, "\n- type: %v; default: %s", s.Type, def)
	if s.Valid.Text != "" {
		fmt.Fprintf(b, "; valid: `%s`", s.Valid.Text)
	}
	b.WriteString("\n")
	if topic {
		var names []string
		for _, syn := range s.Synonyms {
			names = append(names, "`"+syn.Name+"`")
		}
		if len(names) > 0 {
			fmt.Fprintf(b, "- broker's default: %s\n", joinComma(names))
		}
	} else {
		fmt.Fprintf(b, "- update: %v", s.Update)
		switch {
		case s.PerMechanism:
			b.WriteString("; one listener may have its own, and one mechanism there (`listener.name.NAME.scram-sha-256.`)")
		case s.PerListener:
			b.WriteString("; one listener may have its own")
		}
		b.WriteString("\n")
	}
	b.WriteString("\n")
}
