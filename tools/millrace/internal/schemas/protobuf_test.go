package schemas

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testseed"
)

func varint(number protowire.Number, n int64) string {
	return string(protowire.AppendVarint(protowire.AppendTag(nil, number, protowire.VarintType), uint64(n)))
}

func TestProtobufSchemasAreNotValidated(t *testing.T) {
	const proto3 = `syntax = "proto3"; `
	for _, c := range [][2]string{
		{proto3 + `message A { option (confluent.message_meta) = { doc: "; }" }; int32 id = 1 [(confluent.field_meta) = { params: [{key: "]"}] }, deprecated = true]; }`, `{"id":7}`},
		{proto3 + `option (list) = [1, 2]; option no_such = 1; message A { int32 id = 1 [(list) = [A, B], default = 3]; }`, `{"id":7}`},
		{proto3 + `import "buf/validate/validate.proto"; import "a.proto"; import "a.proto"; message A { int32 id = 1; a.B unused = 2; }`, `{"id":7}`},
		{proto3 + `message A { int32 foo_bar = 1; int32 fooBar = 2; reserved 1; reserved "a", "a"; E e = 3; } enum E { X = 0; Y = 0; }`, `{"foo_bar":7,"fooBar":0,"e":"X"}`},
		{proto3 + `message A { int32 id = 1; google.protobuf.Timestamp at = 2; } service S { rpc F(No) returns (Such) { option (http) = { get: "/" }; } }`, `{"id":7}`},
		{proto3 + `message A { int32 id = 1; repeated Pair m = 2; message Pair { option map_entry = true; optional string key = 1; optional int32 value = 2; } }`, `{"id":7,"m":{}}`},
		{proto3 + `message A { int32 local = 1; export message = 2; } message export {}`, `{"local":7}`},
		{`edition = "2024"; import option "x.proto"; export message A { int32 id = 1; int32 n = 2 [(x) = 1, features.field_presence = IMPLICIT]; local enum E { X = 0; } }`, `{"id":7,"n":0}`},
		{`edition = "2023"; option features = { field_presence: IMPLICIT }; message A { int32 id = 1; int32 n = 2; }`, `{"id":7,"n":0}`},
		{"\ufeff// a\r\nmessage A { /* [ */ required int32 id = 1 [\n(a) = 1];\n? }", "!(schema):4:"},
	} {
		wantValue(t, withSchema(t, "PROTOBUF", c[0]), framed(1, "\x00\x08\x07"), c[1])
	}
	plugin := withSchema(t, "PROTOBUF", proto3+`import "google/protobuf/compiler/plugin.proto"; message A { google.protobuf.compiler.Version v = 1; }`)
	wantValue(t, plugin, framed(1, "\x00"+nested(1, varint(1, 7))), `{"v":{"major":7}}`)
	r := serve(t, &mock{paths: map[string]source{
		"/schemas/ids/1":         {SchemaType: "PROTOBUF", Schema: proto3 + `import public "a.proto";`, References: []reference{{Name: "a.proto", Subject: "a", Version: 1}}},
		"/subjects/a/versions/1": {Schema: proto3 + `message A { int32 id = 1; }`},
	}})
	wantValue(t, r, framed(1, "\x00\x08\x07"), `{"id":7}`)
}

func TestAnEntryThatCanLackItsKeyOrValueIsNoMap(t *testing.T) {
	const oneof = "oneof o { string key = 1; string value = 2; }"
	for _, c := range [][3]string{
		{oneof, nested(2, "v"), `{"m":[{"value":"v"}]}`},
		{oneof, nested(1, "k"), `{"m":[{"key":"k"}]}`},
		{"string a = 1; string b = 1; extend E { string value = 2; }", "", `{"m":[{"a":"","b":""}]}`},
	} {
		r := withSchema(t, "PROTOBUF", `syntax = "proto3"; message A { repeated E m = 1; message E { option map_entry = true; `+c[0]+" } }")
		wantValue(t, r, framed(1, "\x00"+nested(1, c[1])), c[2])
	}
}

func TestAbsentFieldsCountAlthoughTheyAreNotPrinted(t *testing.T) {
	var fields strings.Builder
	for n := 4; n < 2000; n++ {
		fmt.Fprintf(&fields, "int32 f%d = %d; ", n, n)
	}
	r := withSchema(t, "PROTOBUF", `syntax = "proto3"; package confluent.type; message A { repeated Decimal d = 1; }
		message Decimal { bytes value = 1; int32 scale = 3; `+fields.String()+"}")
	wantValue(t, r, framed(1, "\x00"+strings.Repeat(nested(1, ""), 2)), `{"d":[0,0]}`)
	wantValue(t, r, framed(1, "\x00"+strings.Repeat(nested(1, ""), 200)), "!too long")
}

func TestADescriptorHasALimitOnItsNames(t *testing.T) {
	many := func(field protowire.Number) string { return strings.Repeat(nested(field, nested(1, "n")), namesMax) }
	// These are the messages, enums and extensions of a file, and the messages and extensions of a message.
	for _, declared := range []string{many(4), many(5), many(7), nested(4, many(3)), nested(4, many(6))} {
		text := base64.StdEncoding.EncodeToString([]byte(nested(4, nested(1, "A")) + declared))
		wantValue(t, withSchema(t, "PROTOBUF", text), framed(1, "\x00"), "!more than 50000 types and extensions")
	}
}

func TestOneBadProtobufValueIsMarked(t *testing.T) {
	r := withSchema(t, "PROTOBUF", `syntax = "proto3"; package google.protobuf.test; message A { int32 id = 1; Any any = 2; Timestamp at = 3; Value v = 4;
		FieldMask mask = 5; Duration d = 6; optional string s = 7; A a = 8; .confluent.type.Decimal price = 9; Missing m = 10; reserved 11; }`)
	for _, c := range [][2]string{
		{nested(20, "new") + varint(11, -1) + nested(20, "\x00"), `"@unknown":[{"@field":20,"@value":"new"},{"@field":11,"@varint":"-1"},{"@field":20,"@base64":"AA=="}]`},
		{varint(7, 1), `"@unknown":[{"@field":7,"@varint":"1"}]`},
		{nested(2, nested(1, "x/B")+nested(2, "\x08\x05")), `"any":{"@type":"x/B","@note":"an Any holds a B, which the schema does not import","@base64":"CAU="}`},
		{nested(2, nested(2, "\x08\x05")), `"any":{"@note":"an Any names no type","type_url":"","value":"CAU="}`},
		{nested(3, varint(1, 1700000000000)), `"at":{"@note":"a Timestamp is out of range","seconds":"1700000000000","nanos":0}`},
		{nested(3, varint(2, -1)), `"at":{"@note":"a Timestamp is out of range","seconds":"0","nanos":-1}`},
		{nested(4, ""), `"v":{"@note":"a Value is empty"}`},
		{nested(4, "\x11\x00\x00\x00\x00\x00\x00\xf8\x7f"), `"v":{"@note":"JSON has no such number","number_value":"NaN"}`},
		{nested(5, nested(1, "line_1")), `"mask":{"@note":"a path of a FieldMask has no camel case","paths":["line_1"]}`},
		{nested(6, varint(1, 1)+varint(2, -1)), `"d":{"@note":"a Duration is out of range","seconds":"1","nanos":-1}`},
		{nested(7, "\xfc"), "\"s\":{\"@note\":\"a string is not UTF-8\",\"@base64\":\"/A==\",\"@value\":\"\ufffd\"}"},
		{nested(8, "\x0fno message"), `"a":{"id":0,"@note":"it ends in the middle of a value","@base64":"D25vIG1lc3NhZ2U="}`},
		{varint(10, 3), `"m":{"@note":"the type Missing is not defined","@varint":"3"}`},
		{"\x3a\x05a", `"@note":"it ends in the middle of a value","@base64":"OgVh"`},
	} {
		if got := wantValue(t, r, framed(1, "\x00"+varint(1, 471108)+c[0]), `{"id":471108,`+c[1]+"}"); got.Warning == "" {
			t.Errorf("%s has no warning", got.JSON)
		}
	}
	wantValue(t, r, framed(1, "\x00"+nested(9, nested(1, "\x07\xcf")+varint(2, 4)+varint(3, 2))), `{"id":0,"price":19.99}`)
	wantValue(t, r, framed(1, "\x00"+nested(9, nested(1, "\xff")+varint(3, -2))), `{"id":0,"price":-100}`)
	wantValue(t, r, framed(1, "\x00"+nested(2, nested(1, "x/google.protobuf.BoolValue"))), `{"id":0,"any":{"@type":"x/google.protobuf.BoolValue","value":false}}`)
	wantValue(t, r, framed(1, "\x00"+varint(1, 1)+varint(2, 1)+varint(3, 1)), "!A.any has another type")
	wantValue(t, r, framed(1, "\x00"+varint(1, 1)+varint(21, 1)+varint(22, 1)+varint(23, 1)+varint(24, 1)), "!A has no field 21")
}

func TestTheWaysToNameAMessage(t *testing.T) {
	r := withSchema(t, "PROTOBUF", `syntax = "proto3"; message Order { string sku = 1; message Line { string item = 1; } } message Refund { int32 cents = 1; }`)
	name := func(s string) string { return string(protowire.AppendString(nil, nested(1, s))) }
	mug := nested(1, "mug")
	for _, c := range [][2]string{
		{name("Refund") + varint(1, 5), `{"cents":5}`},
		{name("Line") + mug, `{"item":"mug"}`},
		{name("Refund") + "\x02\x02" + varint(1, 5), `{"cents":5}`},
		{name("Refund"), `{"cents":0}`},
		{mug, `{"sku":"mug"}`},
		{varint(1, 5), `{"cents":5}`},
	} {
		if got := wantValue(t, r, framed(1, c[0]), c[1]); (got.Warning == "") != strings.HasPrefix(c[0][1:], "\x0a") {
			t.Errorf("%q has the warning %q", c[0], got.Warning)
		}
	}
}

// seededProtobuf returns a file in one of the three dialects, whose messages have all kinds of field.
func seededProtobuf(r *rand.Rand) string {
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	keys := strings.Fields("int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64 bool string")
	types := append(strings.Fields("float double bytes E A B B.C .p.q.B"), keys...)
	dialect := r.IntN(3)
	text := []string{`syntax = "proto2";`, `syntax = "proto3";`, `edition = "2023";` + pick("", "option features.field_presence = IMPLICIT;", "option features.message_encoding = DELIMITED;")}[dialect]
	for _, file := range strings.Fields("any duration empty field_mask struct timestamp wrappers") {
		text += `import "google/protobuf/` + file + `.proto";`
	}
	for _, name := range strings.Fields("Any Duration Empty FieldMask Struct Value ListValue Timestamp Int64Value StringValue FloatValue") {
		types = append(types, "google.protobuf."+name)
	}
	fields := func() (text string) {
		for _, n := range r.Perm(8) {
			field := fmt.Sprintf("%s f_%d = %d;", pick(types...), n, n+1)
			switch r.IntN(5) {
			case 0:
				text += "repeated " + field
			case 1:
				text += fmt.Sprintf("map<%s, %s> m%d = %d;", pick(keys...), pick(types...), n, n+1)
			case 2:
				text += fmt.Sprintf("oneof o%d { %s %s g%[1]d = %[4]d; }", n, field, pick(types...), n+20)
			default:
				text += []string{pick("optional ", "required "), pick("", "optional "), ""}[dialect] + field
			}
		}
		return text
	}
	a, more := fields(), ""
	if dialect == 0 {
		a += "repeated group Group = 40 { optional int32 n = 1; } extensions 100 to 200;"
		more = "extend A { optional string x1 = 101; repeated B x = 100; }"
	}
	return fmt.Sprintf("%s package p.q; message A { %s } message B { %s message C { %s } } enum E { option allow_alias = true; X = 0; Y = 1; Z = 1; N = -1; } %s", text, a, fields(), fields(), more)
}

// seededMessage returns fields of a message in any order, some of them several times, packed or not.
func seededMessage(r *rand.Rand, m protoreflect.MessageDescriptor, depth int) (b []byte) {
	if m.FullName() == "google.protobuf.Any" {
		return []byte(nested(1, "x/google.protobuf.Duration") + nested(2, varint(1, -r.Int64N(9))))
	}
	var fields []protoreflect.FieldDescriptor
	for i := range m.Fields().Len() {
		fields = append(fields, m.Fields().Get(i))
	}
	for i := 0; m.Name() == "A" && i < m.ParentFile().Extensions().Len(); i++ {
		fields = append(fields, m.ParentFile().Extensions().Get(i))
	}
	for n := r.IntN(2*len(fields)+1) * min(3-depth, 1); n > 0; n-- {
		f := fields[r.IntN(len(fields))]
		wire := (&protobufField{kind: f.Kind()}).wireType()
		number := []uint64{0, 1, r.Uint64N(1e9), r.Uint64(), math.MaxUint64, uint64(math.Float32bits(1e-6)), math.Float64bits(2e-7)}[r.IntN(7)]
		var value []byte
		switch {
		case wire == protowire.StartGroupType:
			value = protowire.AppendTag(seededMessage(r, f.Message(), depth+1), f.Number(), protowire.EndGroupType)
		case f.Message() != nil:
			value = protowire.AppendBytes(nil, seededMessage(r, f.Message(), depth+1))
		case wire == protowire.BytesType:
			value = protowire.AppendString(nil, []string{"", "a_b.c", "b", "ü\"\\\b\t\n\f\r\v<"}[r.IntN(4)])
		case wire == protowire.Fixed32Type:
			value = protowire.AppendFixed32(nil, uint32(number))
		case wire == protowire.Fixed64Type:
			value = protowire.AppendFixed64(nil, number)
		default:
			value = protowire.AppendVarint(nil, number)
		}
		if f.IsList() && f.Message() == nil && wire != protowire.BytesType && r.IntN(2) == 0 {
			wire, value = protowire.BytesType, protowire.AppendBytes(nil, bytes.Repeat(value, r.IntN(3)))
		}
		b = append(protowire.AppendTag(b, f.Number(), wire), value...)
	}
	return b
}

// What the library can print must be the same byte for byte, and the rest must be shown with a mark.
func TestProtobufAgreesWithTheLibrary(t *testing.T) {
	same, marked := 0, 0
	for seed := range testseed.Range(t, 30) {
		r := rand.New(rand.NewPCG(seed, 1))
		text := seededProtobuf(r)
		compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{
			Accessor: protocompile.SourceAccessorFromMap(map[string]string{"a.proto": text}),
		})}
		described := protodesc.ToFileDescriptorProto(must.Get(compiler.Compile(t.Context(), "a.proto"))[0])
		file, files := must.Get(protodesc.NewFile(described, protoregistry.GlobalFiles)), new(protoregistry.Files)
		must.OK(t, files.RegisterFile(file))
		must.OK(t, files.RegisterFile(must.Get(protoregistry.GlobalFiles.FindFileByPath("google/protobuf/duration.proto"))))
		types := dynamicpb.NewTypes(files)
		if seed%2 == 0 {
			text = base64.StdEncoding.EncodeToString(must.Get(proto.Marshal(described)))
		}
		registry := withSchema(t, "PROTOBUF", text)
		for range 50 {
			b, m := seededMessage(r, file.Messages().Get(0), 0), dynamicpb.NewMessage(file.Messages().Get(0))
			must.OK(t, proto.UnmarshalOptions{AllowPartial: true, Resolver: types}.Unmarshal(b, m))
			got := registry.Decode(t.Context(), Value, Record{Value: framed(1, "\x00"+string(b))})
			want, err := protojson.MarshalOptions{AllowPartial: true, UseProtoNames: true, EmitDefaultValues: true, Resolver: types}.Marshal(m)
			switch {
			case err == nil && bytes.Equal(got.JSON, compactJSON(want)) && got.Warning == "":
				same++
			case err != nil && json.Valid(got.JSON) && got.Warning != "":
				marked++
			default:
				t.Fatalf("%s\n%q\n got %s (%s%s)\nwant %s (%v)", text, b, got.JSON, got.Reason, got.Warning, compactJSON(want), err)
			}
		}
	}
	t.Logf("%d records are the same, and %d are marked", same, marked)
}

func FuzzProtobufSchema(f *testing.F) {
	for seed := range uint64(6) {
		f.Add(seededProtobuf(rand.New(rand.NewPCG(seed, 1))), []byte("\x00\x0a\x02\x08\x01\x10\x01"))
	}
	f.Add("Cgxjb21tb24ucHJvdG8SC3Nob3AuY29tbW9uIigKBU1vbmV5EhAKCGN1cnJlbmN5GAEgASgJEg0KBWNlbnRzGAIgASgDYgZwcm90bzM=", []byte("\x00\x10\x05"))
	f.Add("\"\\\xc0", []byte{0})
	f.Fuzz(func(t *testing.T, text string, data []byte) {
		if s, err := parseProtobuf(t.Context(), text, nil); err == nil {
			wantJSONOrReason(t, s, data)
		}
	})
}
