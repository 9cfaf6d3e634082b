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
	b.WriteString("Generated from the tables in `broker/config` by `make docs`; do not edit.\n\n")
	b.WriteString("Names and units are Kafka's. [Differences from Apache Kafka](../differences.md#defaults) lists defaults that differ.\n" +
		"An unknown name is an error, unless it begins with one of the [prefixes of unsupported settings](#unsupported-kafka-settings).\n\n")
	b.WriteString("## Topic settings\n\nChange these at any time, with `kafka-configs.sh` or `millrace config`. If a topic has no value of its own, the broker tries\n" +
		"the settings under \"broker's default\" in order. For each of them it looks for a dynamic value for this broker, then for a dynamic value for all\n" +
		"brokers, and then in the configuration file. If it finds no value, the default applies.\n\n")
	for i := range topicSettings {
		topicSettings[i].reference(&b, true)
	}
	b.WriteString("The broker settings below exclude the defaults of topic settings, which are listed above. To set a value for one listener,\n" +
		"where that is allowed, write `listener.name.NAME.SETTING` with the listener's name in lower case.\n\n" +
		"A setting with \"update: read-only\" is read when the broker starts. A setting with \"update: cluster-wide\" can also be\n" +
		"[changed at run time](../configuration.md#change-settings-at-run-time).\n\n")
	for _, t := range brokerTables {
		fmt.Fprintf(&b, "## %s\n\n", t.title)
		for i := range t.settings {
			t.settings[i].reference(&b, false)
		}
	}
	b.WriteString("## Group settings\n\nChange these for one group, with `millrace config set group:NAME` or `kafka-configs.sh --entity-type groups`.\n\n")
	for _, s := range ownGroupSettings {
		if len(s.Synonyms) > 0 { // the broker's setting is the default
			s.Default = s.Synonyms[0].Name
		}
		s.describe(&b)
		b.WriteString("\n")
	}
	b.WriteString("## Client metrics settings\n\nThese define a [subscription to client metrics](../operations.md#client-metrics).\n\n")
	for i := range clientMetricsSettings {
		clientMetricsSettings[i].describe(&b)
		b.WriteString("\n")
	}
	b.WriteString("## Unsupported Kafka settings\n\n")
	b.WriteString("A name that ends in a dot is a prefix. *Idle* settings need no action, and one log line lists them at startup.\n" +
		"*Ignored* settings cause a warning. *Refused* settings prevent startup.\n\n")
	b.WriteString("| Setting | Handling | Reason |\n|---|---|---|\n")
	for _, u := range unsupportedSettings {
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", u.name, [...]string{idle: "idle", ignore: "ignored", refuse: "refused"}[u.verdict], u.why)
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// describe writes the heading, description, type, default and range of a setting.
func (s *Setting) describe(b *strings.Builder) {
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
}

// reference writes the entry of a topic setting or a broker setting.
func (s *Setting) reference(b *strings.Builder, topic bool) {
	s.describe(b)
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
			b.WriteString("; can be set per listener and per mechanism (`listener.name.NAME.scram-sha-256.`)")
		case s.PerListener:
			b.WriteString("; can be set per listener")
		}
		b.WriteString("\n")
	}
	b.WriteString("\n")
}
