package schemas

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"unicode"

	"google.golang.org/protobuf/encoding/protowire"

	"millrace/internal/testkit/must"
)

// recorded has the values that tools/test/compat/python/schema_records.py has written with confluent-kafka 2.16, and the responses of Karapace 6.2.
type recorded struct {
	Responses map[string]source
	Values    []struct {
		Data         []byte
		Schema, JSON string
	}
}

func readRecorded(t testing.TB) (all recorded, r *Registry) {
	must.OK(t, json.Unmarshal(must.Get(os.ReadFile("testdata/confluent.json")), &all))
	return all, serve(t, &mock{paths: all.Responses})
}

func TestRecordsOfConfluentsSerializers(t *testing.T) {
	all, r := readRecorded(t)
	for _, v := range all.Values {
		if got := wantValue(t, r, v.Data, v.JSON); got.Schema() != v.Schema {
			t.Errorf("the schema is %s, want %s", got.Schema(), v.Schema)
		}
	}
}

func FuzzDecode(f *testing.F) {
	all, r := readRecorded(f)
	for _, v := range all.Values {
		f.Add(v.Data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		got := r.Decode(t.Context(), Value, Record{Value: data})
		if got == nil {
			return
		}
		invisible := strings.ContainsFunc(string(got.Standalone())+got.Reason+got.Warning, func(r rune) bool { return !unicode.IsGraphic(r) })
		if invisible || json.Valid(got.JSON) == (got.Reason != "") {
			t.Errorf("%q and %q", got.JSON, got.Reason)
		}
	})
}

func long(n int64) string { return string(binary.AppendVarint(nil, n)) }

func TestAvro(t *testing.T) {
	const list = `{"type":"record","name":"L","namespace":"a-b","fields":[{"name":"n","type":["null","L"],"default":7}]}`
	doubling := `{"type":"record","name":"R0","fields":[]}`
	for i := range 40 {
		doubling = fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":%s},{"name":"b","type":"R%d"}]}`, i+1, doubling, i)
	}
	logical := func(kind, name string) string { return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, kind, name) }
	for _, c := range [][3]string{
		{list, "\x02\x00", `{"n":{"n":null}}`},
		{list, strings.Repeat("\x02", 200) + "\x00", "!levels deep"},
		{list, "\x04", "!no such branch"},
		{list, "\x02", "!ends in the middle"},
		{list, strings.Repeat("\x00", paddingMax+2), "!bytes are left"},
		{`{"type":"array","items":"int"}`, long(-2) + long(2) + "\x02\x04\x02\x01\x00", "[1,2,-1]"},
		{`{"type":"array","items":"int"}`, long(1 << 60), "!ends in the middle"},
		{`{"type":"array","items":"null"}`, long(-1<<63) + "\x00\x00", "!too long"},
		{`{"type":"array","items":{"type":"array","items":"null"}}`, long(1000) + strings.Repeat(long(4000)+"\x00", 1000) + "\x00", "!too long"},
		{doubling, "", "!too long"},
		{`"string"`, long(1 << 40), "!ends in the middle"},
		{`"string"`, "\x04\x01\xff", "!not UTF-8"},
		{`"string"`, "\x1a\x1b\"\x7f\u009b\u202e\U000e0001\n", `"\u001b\"\u007f\u009b\u202e\udb40\udc01\n"`},
		{`"string"`, strings.Repeat("x", inputMax+1), "!more than 4 MiB"},
		{`"bytes"`, "abc", `"YWJj"`},
		{`"boolean"`, "\x02", "!neither 0 nor 1"},
		{`"int"`, long(1 << 31), "!more than 32 bits"},
		{`"float"`, "\xcd\xcc\x8c\x3f", "1.1"},
		{`"float"`, "\x00\x00\xc0\x7f", `"NaN"`},
		{`{"type":"enum","name":"E","symbols":["A"]}`, "\x01", "!no such symbol"},
		{`{"type":"fixed","name":"F","size":2,"logicalType":"decimal","precision":4,"scale":3}`, "\xff\xfb", "-0.005"},
		{`{"type":"fixed","name":"F","size":16,"logicalType":"uuid"}`, "0123456789abcdef", `"30313233-3435-3637-3839-616263646566"`},
		{logical("long", "timestamp-micros"), long(-1), `"1969-12-31T23:59:59.999999Z"`},
		{logical("long", "timestamp-millis"), long(1<<63 - 1), "9223372036854775807"},
		{logical("int", "time-millis"), long(3_600_500), `"01:00:00.5"`},
		{logical("int", "time-millis"), long(-1), "-1"},
		{logical("long", "date"), long(1), "1"},
		{`"Missing"`, "", "!schema cannot be used"},
	} {
		wantValue(t, withSchema(t, "", c[0]), framed(1, c[1]), c[2])
	}
}

// nested returns a field with a length.
func nested(number protowire.Number, content string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), content))
}

func TestProtobuf(t *testing.T) {
	text := `syntax = "proto3"; import "google/protobuf/any.proto"; import "confluent/meta.proto";
		message A { A a = 1; repeated E e = 2 [(confluent.field_meta) = {doc: "x"}]; google.protobuf.Any any = 3; repeated B b = 4; }
		message B { map<string, bool> m = 1; message C { string c = 1; } }
		enum E { X = 0; ` + strings.Repeat("Y", 5000) + ` = 1; }`
	deep, anys := "", ""
	for range 200 {
		deep, anys = nested(1, deep), nested(3, nested(1, "x/A")+nested(2, anys))
	}
	r := withSchema(t, "PROTOBUF", text)
	for _, c := range [][2]string{
		{"\x00\x10\x00" + nested(2, "\x00\x07"), `{"e":["X","X",7],"b":[]}`},
		{"\x00" + nested(3, nested(1, "x/B.C")+nested(2, nested(1, "\x1b"))), `{"e":[],"any":{"@type":"x/B.C","c":"\u001b"},"b":[]}`},
		{"\x04\x02\x00", `{"c":""}`}, // without the entry of the map
		{"\x04\x02\x02", `{"c":""}`}, // with it
		{"\x04\x02\x04", "!no message at its index"},
		{"\x02\x01", "!no message at its index"},
		{long(1 << 40), "!ends in the middle"},
		{"", `{"e":[],"b":[]}`},
		{"\x00\x28\x01", "!A has no field 5"},
		{"\x00\x08\x01", "!A.a has another type"},
		{"\x00\x0a\x7f", "!ends in the middle"},
		{"\x00" + nested(3, nested(1, "x/Other")), `{"e":[],"any":{"@type":"x/Other","@note":"an Any holds a Other, which the schema does not import","@base64":""},"b":[]}`},
		{"\x00" + deep, "!levels deep"},
		{"\x00" + anys, "!levels deep"},
		{"\x00" + nested(2, strings.Repeat("\x01", 5000)), "!too long"},
		{"\x00" + strings.Repeat(nested(4, ""), protobufValuesMax+1), "!more than 250000 values"},
	} {
		wantValue(t, r, framed(1, c[0]), c[1])
	}
	explicit := withSchema(t, "PROTOBUF", `syntax = "proto3"; message A { repeated .A.MEntry m = 1;
		message MEntry { option map_entry = true; string key = 1; bool value = 2; } message B { bool b = 1; } message C { bool c = 1; } }`)
	wantValue(t, explicit, framed(1, "\x00"+nested(1, nested(1, "k"))), `{"m":{"k":false}}`)
	wantValue(t, explicit, framed(1, "\x04\x00\x02"), `{"b":false}`)
	// Python's descriptors have no json_name.
	const money = "Cgxjb21tb24ucHJvdG8SC3Nob3AuY29tbW9uIigKBU1vbmV5EhAKCGN1cnJlbmN5GAEgASgJEg0KBWNlbnRzGAIgASgDYgZwcm90bzM="
	wantValue(t, withSchema(t, "PROTOBUF", money), framed(1, "\x00\x10\x05"), `{"currency":"","cents":"5"}`)
	wantValue(t, withSchema(t, "PROTOBUF", `import "decode_test.go"; message A { optional B b = 1; }`), framed(1, "\x00\x08\x01"), "!is not among the schema's references")
}

func TestProtobufSchemasThatTheLibrariesCannotBear(t *testing.T) {
	entries := ""
	for i := range 2000 {
		entries += nested(1, nested(1, fmt.Sprint(i)))
	}
	for _, c := range [][3]string{
		{"message A { map<string, B> m = 1; } message B { int32 " + strings.Repeat("n", 10_000) + " = 1; }", entries, "!too long"},
		{"package google.protobuf; message Timestamp {}", "", `"1970-01-01T00:00:00Z"`},
		{"option (o) = " + strings.Repeat("{a:", blocksMax+1), "", "!more than 10000 blocks"},
	} {
		wantValue(t, withSchema(t, "PROTOBUF", `syntax = "proto3"; `+c[0]), framed(1, "\x00"+c[1]), c[2])
	}
}

func TestBuiltinImportsCompile(t *testing.T) {
	s := builtinSchema()
	for path := range builtinImports {
		if s.files[path] == nil {
			t.Errorf("%s is missing", path)
		}
	}
	for name, types := range s.types {
		for _, f := range types[0].fields {
			if f.missing != "" {
				t.Errorf("%s: %s", name, f.missing)
			}
		}
	}
}

func TestJSONBehindThePrefix(t *testing.T) {
	r := withSchema(t, "JSON", `{"title": "A\u001b"}`)
	if got := wantValue(t, r, framed(1, "{\n\"a\": 1.10}"), `{"a":1.10}`); got.Schema() != `JSON Schema A\x1b, schema 1` {
		t.Error(got.Schema())
	}
	wantValue(t, r, framed(1, "{"), "!not JSON")

	var none *Registry
	wantValue(t, none, framed(7, "[1, 2]"), "[1,2]")
	if got := wantValue(t, none, framed(7, "{binary"), ""); got.Schema() != "schema 7" || got.Reason != "" {
		t.Errorf("%+v", got)
	}
	for _, data := range []string{"", "\x00\x00\x00\x01", "plain text", "\x00\x00\x00\x00\x00\x00\x00\x07", "\x00\xff\x00\x00\x00"} {
		if got := r.Decode(t.Context(), Key, Record{Key: []byte(data)}); got != nil {
			t.Errorf("%q has a schema: %+v", data, got)
		}
	}
}
