package schemas

import (
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// describeProtobuf parses a file, and neither validates it nor resolves its names.
func describeProtobuf(path, text string) (file *descriptorpb.FileDescriptorProto, isDescriptor bool, err error) {
	// Some serializers register a descriptor in base64, which a registry may return as it is.
	if raw, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text)); err == nil {
		if file := new(descriptorpb.FileDescriptorProto); proto.Unmarshal(raw, file) == nil {
			return file, true, nil
		}
	}
	if strings.Count(text, "{")+strings.Count(text, "<")+strings.Count(text, "[") > blocksMax {
		return nil, false, fmt.Errorf("%s has more than %d blocks", path, blocksMax)
	}
	text = strings.ToValidUTF8(text, "\uFFFD") // the parser panics on an escaped byte that is not UTF-8
	tree, err := parser.Parse(path, strings.NewReader(plainProtobuf(text)), reporter.NewHandler(nil))
	if err != nil {
		return nil, false, err
	}
	// What is reported from here on, such as a newer edition or a name that is reserved twice, leaves the fields intact.
	lenient := reporter.NewReporter(func(reporter.ErrorWithPos) error { return nil }, nil)
	result, _ := parser.ResultFromAST(tree, false, reporter.NewHandler(lenient))
	return result.FileDescriptorProto(), false, nil
}

// protobufText reads the tokens of a file. It counts the lines that it passes, so that errors keep their line.
type protobufText struct {
	rest  string
	lines int
}

// next skips space and comments. It returns "" at the end.
func (t *protobufText) next() (token string) {
	for t.rest != "" {
		token, t.rest = nextToken(t.rest, `"'`)
		if t.lines += strings.Count(token, "\n"); !isComment(token) && strings.TrimSpace(token) != "" {
			return token
		}
	}
	return ""
}

// until returns the text up to one of the ends that is outside of brackets, and that end.
func (t *protobufText) until(ends string) (text, end string) {
	start := t.rest
	for depth := 0; ; {
		switch end = t.next(); {
		case end == "", depth == 0 && strings.Contains(ends, end):
			return start[:len(start)-len(t.rest)-len(end)], end
		case end == "{", end == "[":
			depth++
		case end == "}", end == "]":
			depth--
		}
	}
}

// plainProtobuf removes the options that have no effect on the bytes, because registries take forms that the parser refuses. It
// also removes the words that edition 2024 has added for visibility.
func plainProtobuf(text string) string {
	var plain strings.Builder
	t, begins := protobufText{rest: text}, true // whether a statement begins
	for t.rest != "" {
		var token string
		token, t.rest = nextToken(t.rest, `"'`)
		if isComment(token) || strings.TrimSpace(token) == "" {
			plain.WriteString(token)
			continue
		}
		var ahead [3]string
		for peek, i := t, 0; begins && isWordByte(token[0]) && i < len(ahead); i++ {
			ahead[i] = peek.next()
		}
		switch {
		case token == "option" && ahead[0] == "(", token == "import" && ahead[0] == "option":
			t.until(";")
		case (token == "export" || token == "local") && (ahead[0] == "message" || ahead[0] == "enum") && ahead[2] == "{":
		case token == "option":
			option, end := t.until(";")
			plain.WriteString(token + option + end)
			t.lines = 0
		case token == "[":
			plain.WriteString(t.features())
		default:
			plain.WriteString(token)
			begins = token == ";" || token == "{" || token == "}"
		}
		plain.WriteString(strings.Repeat("\n", t.lines))
		t.lines = 0
	}
	return plain.String()
}

// features reads the options in the brackets of a field, and returns those that set features.
func (t *protobufText) features() string {
	var kept []string
	for end := ","; end == ","; {
		var option string
		if option, end = t.until(",]"); (&protobufText{rest: option}).next() == "features" {
			kept, t.lines = append(kept, option), t.lines-strings.Count(option, "\n")
		}
	}
	if kept == nil {
		return ""
	}
	return "[" + strings.Join(kept, ",") + "]"
}

// optionSet is the options of a file, a message or a field. A descriptor has their values, and a parsed text only their words.
type optionSet interface {
	GetUninterpretedOption() []*descriptorpb.UninterpretedOption
	GetFeatures() *descriptorpb.FeatureSet
}

// optionWord returns the identifier that a text assigns to an option, also within braces as in features = { name: VALUE }.
func optionWord(options optionSet, name string) string {
	for _, o := range options.GetUninterpretedOption() {
		if parts := o.GetName(); len(parts) > 0 && parts[len(parts)-1].GetNamePart() == name && o.IdentifierValue != nil {
			return o.GetIdentifierValue()
		}
		for t := (protobufText{rest: o.GetAggregateValue()}); t.rest != ""; {
			if t.next() == name && t.next() == ":" {
				return t.next()
			}
		}
	}
	return ""
}

// features are those of an edition that decide how a field is read.
type features struct{ implicit, delimited bool }

// with returns the features within a file or a field that has some options.
func (f features) with(options optionSet) features {
	presence, encoding := optionWord(options, "field_presence"), optionWord(options, "message_encoding")
	if set := options.GetFeatures(); set != nil {
		if set.FieldPresence != nil {
			presence = set.FieldPresence.String()
		}
		if set.MessageEncoding != nil {
			encoding = set.MessageEncoding.String()
		}
	}
	if presence != "" {
		f.implicit = presence == "IMPLICIT"
	}
	if encoding != "" {
		f.delimited = encoding == "DELIMITED"
	}
	return f
}
