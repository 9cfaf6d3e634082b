package schemas

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"unicode/utf8"
)

// jsonSchema stands for a JSON Schema. Its records are JSON already, so it needs no references, and it does not validate them.
type jsonSchema struct{ title string }

func parseJSONSchema(text string) jsonSchema {
	var s struct{ Title string }
	_ = json.Unmarshal([]byte(text), &s) // a schema such as true has no title
	return jsonSchema{s.Title}
}

func (s jsonSchema) decode(p payload, left *budget) decoded {
	if text := compactJSON(p.bytes); text != nil {
		return decoded{name: s.title, json: text}
	}
	o := output{limit: int(*left)}
	markBadJSON(&o, string(p.bytes))
	if o.out = compactJSON(o.out); o.out == nil {
		o.fail(errors.New("it is not JSON"))
	}
	return o.finish(s.title, left)
}

// compactJSON returns nil for anything but JSON in UTF-8.
func compactJSON(b []byte) []byte {
	var text bytes.Buffer
	if !utf8.Valid(b) || json.Compact(&text, b) != nil {
		return nil
	}
	return text.Bytes()
}

// markBadJSON copies JSON, and marks the strings that are not UTF-8 and the numbers that only Python's JSON has.
func markBadJSON(o *output, text string) {
	for text != "" && o.within(0) {
		var token string
		if token, text = nextToken(text, `"`); token == "-" && strings.HasPrefix(text, "Infinity") {
			token, text = "-Infinity", text[len("Infinity"):]
		}
		switch {
		case token == "NaN", token == "Infinity", token == "-Infinity":
			o.write("{")
			o.mark("JSON has no such number")
			o.write(`,"@value":"` + token + `"}`)
		case token[0] != '"' || utf8.ValidString(token) || !strings.HasSuffix(token, `"`):
			o.write(token)
		case strings.HasPrefix(strings.TrimLeft(text, " \t\r\n"), ":"):
			o.remember(notUTF8)
			o.write(`"@base64:` + string(appendBase64(nil, []byte(token[1:len(token)-1]))[1:]))
		default:
			o.write("{")
			o.markBytes(notUTF8, []byte(token[1:len(token)-1]))
			o.write(`,"@value":` + strings.ToValidUTF8(token, "\ufffd") + "}")
		}
	}
}
