package records

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/internal/schemas"
)

// recordFormat prints a record.
type recordFormat func(w io.Writer, r *kgo.Record) error

// formatField returns a part of a record. The caller does not change the result, which may be the record's own bytes.
type formatField func(r *kgo.Record) []byte

// formatFields are the fields of --format. The letters that kcat has, too, mean the same.
var formatFields = map[string]formatField{
	"%t": func(r *kgo.Record) []byte { return []byte(r.Topic) },
	"%p": func(r *kgo.Record) []byte { return decimal(int64(r.Partition)) },
	"%o": func(r *kgo.Record) []byte { return decimal(r.Offset) },
	"%k": func(r *kgo.Record) []byte { return r.Key },
	"%K": func(r *kgo.Record) []byte { return lengthText(r.Key) },
	"%v": func(r *kgo.Record) []byte { return r.Value },
	"%s": func(r *kgo.Record) []byte { return r.Value },
	"%S": func(r *kgo.Record) []byte { return lengthText(r.Value) },
	"%T": func(r *kgo.Record) []byte { return decimal(r.Timestamp.UnixMilli()) },
	"%d": func(r *kgo.Record) []byte { return []byte(r.Timestamp.UTC().Format("2006-01-02T15:04:05.000Z")) },
	"%h": headersText,
}

// formatParts are the fields that print a key or a value. Read-only.
var formatParts = map[string]schemas.Part{"%k": schemas.Key, "%v": schemas.Value, "%s": schemas.Value}

// formatEncodings may follow a key or a value in --format, as in rpk. Read-only.
var formatEncodings = map[string]func([]byte) string{"{hex}": hex.EncodeToString, "{base64}": base64.StdEncoding.EncodeToString}

// formatModifier matches what rpk would take for a modifier after a field.
var formatModifier = regexp.MustCompile(`^\{[a-z][^}]*\}`)

// formatEscapes are the characters that --format has an escape for.
var formatEscapes = map[string]string{"%n": "\n", `\n`: "\n", `\t`: "\t", "%%": "%"}

// parseFormat reads the value of --format. A percent sign before anything but a letter stands for itself.
func parseFormat(format string, decoder *recordDecoder, notices io.Writer) (recordFormat, error) {
	if format == "json" {
		return func(w io.Writer, r *kgo.Record) error {
			j := newJSONRecord(r)
			decoder.addTo(&j, r)
			return json.NewEncoder(w).Encode(j)
		}, nil
	}
	var parts []formatField
	literal := func(text []byte) { parts = append(parts, func(*kgo.Record) []byte { return text }) }
	for rest := format; rest != ""; {
		pair, length := rest[:min(2, len(rest))], 2
		switch {
		case formatFields[pair] != nil:
			field, used := modifiedField(pair, rest[length:], notices)
			if part, has := formatParts[pair]; has && used == 0 {
				field = decoder.field(part)
			}
			parts, length = append(parts, field), length+used
		case formatEscapes[pair] != "":
			literal([]byte(formatEscapes[pair]))
		case len(pair) == 2 && pair[0] == '%' && pair[1] <= unicode.MaxASCII && unicode.IsLetter(rune(pair[1])):
			return nil, cli.Usagef("--format has no %s: write %%t, %%p, %%o, %%k, %%K, %%v, %%S, %%T, %%d, %%h or %%n, or %%%% for a percent sign", pair)
		default:
			literal([]byte(rest[:1]))
			length = 1
		}
		rest = rest[length:]
	}
	if format != "" && !strings.ContainsAny(format, `%\`) {
		cli.Notef(notices, "--format %q has no field such as %%v and is not json, so each record is printed as that text", format)
	}
	return func(w io.Writer, r *kgo.Record) error {
		for _, part := range parts {
			if _, err := w.Write(part(r)); err != nil {
				return err
			}
		}
		return nil
	}, nil
}

// modifiedField returns a field with the encoding at the beginning of the text after it, and the length of that encoding's name.
func modifiedField(name, after string, notices io.Writer) (formatField, int) {
	field, modifier := formatFields[name], formatModifier.FindString(after)
	encode := formatEncodings[modifier]
	if _, isPart := formatParts[name]; encode != nil && isPart {
		return func(r *kgo.Record) []byte { return []byte(encode(field(r))) }, len(modifier)
	}
	if modifier != "" {
		cli.Notef(notices, "%s after %s in --format is printed as text: only {hex} and {base64} change a field, and only %%k and %%v", modifier, name)
	}
	return field, 0
}

func decimal(n int64) []byte { return strconv.AppendInt(nil, n, 10) }

// lengthText returns the length of a key or a value, and -1 for null.
func lengthText(b []byte) []byte {
	if b == nil {
		return decimal(-1)
	}
	return decimal(int64(len(b)))
}

func headersText(r *kgo.Record) []byte {
	var all []string
	for _, h := range r.Headers {
		all = append(all, h.Key+"="+string(h.Value))
	}
	return []byte(strings.Join(all, ","))
}
