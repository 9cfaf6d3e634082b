package schemas

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"millrace/internal/testkit/testseed"
)

// avroRecord returns a record whose fields are named a, b and so on.
func avroRecord(name string, types ...string) string {
	for i, t := range types {
		types[i] = fmt.Sprintf(`{"name":"%c","type":%s}`, 'a'+i, t)
	}
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(types, ","))
}

func avroText(s string) string { return long(int64(len(s))) + s }

func TestAvroSchemasAreNotValidated(t *testing.T) {
	decimal := func(attributes string) string { return `{"type":"bytes","logicalType":"decimal",` + attributes + `}` }
	const price, raw = "\x30\x39", `"MDk="`
	field := func(attributes string) string {
		return `{"type":"record","name":"R","fields":[{"name":"a",` + attributes + `}]}`
	}
	for _, c := range [][3]string{
		{decimal(`"precision":131089`), price, "12345"},
		{decimal(`"precision":64,"scale":127`), price, raw},
		{decimal(`"precision":38,"scale":-127`), price, raw},
		{decimal(`"precision":0`), price, raw},
		{decimal(`"scale":2`), price, raw},
		{decimal(`"precision":"5","scale":2`), price, raw},
		{decimal(`"precision":5,"scale":"2"`), price, raw},
		{`{"type":"fixed","name":"F","size":"2","logicalType":"decimal","precision":5}`, price, raw},
		{`{"type":"int","logicalType":7}`, "\x02", "1"},
		{field(`"type":"int","order":"ASCENDING","aliases":["a"],"doc":7,"default":NaN`), "\x02", `{"a":1}`},
		{field(`"type":["null","int"],"logicalType":"date"`), "\x02\x02", `{"a":"1970-01-02"}`},
		{field(`"type":"bytes","logicalType":"decimal","precision":5,"scale":2`), avroText(price), `{"a":123.45}`},
		{field(`"type":"enum","symbols":["not valid","not valid"]`), "\x02", `{"a":"not valid"}`},
		{"/* a \" */ {\"type\": // b\n \"enum\", \"namespace\":null, \"name\":\"E\", \"symbols\":[\"//\"]}", "\x00", `"//"`},
		{avroRecord("n.R", `"Later"`, avroRecord("Later", `"int"`)), "\x02\x04", `{"a":{"a":1},"b":{"a":2}}`},
		{avroRecord("R", avroRecord("record", `"int"`), `"record"`, `{"type":"record"}`), "\x02\x04\x06", `{"a":{"a":1},"b":{"a":2},"c":{"a":3}}`},
		{avroRecord("R", `["null","Missing"]`), "\x00", `{"a":null}`},
		{avroRecord("R", `["null","Missing"]`), "\x02", "!the type Missing is not defined"},
		{`[["int"]]`, "", "!a union holds a union"},
		{`{"type":"fixed","name":"F","size":-1}`, "", "!no valid size"},
		{avroRecord(strings.Repeat("n", nameMax+1)), "", "!a name has more than"},
	} {
		wantValue(t, withSchema(t, "", c[0]), framed(1, c[1]), c[2])
	}
}

func TestEachAvroReferenceKeepsItsOwnDefinitions(t *testing.T) {
	event := func(name, symbol string) source {
		return source{Schema: avroRecord(name, `{"type":"enum","name":"E","symbols":["`+symbol+`"]}`, `"E"`)}
	}
	r := serve(t, &mock{paths: map[string]source{
		"/schemas/ids/1": {Schema: `["shop.A","shop.B","shop.Gone"]`, References: []reference{
			{Name: "shop.A", Subject: "a", Version: 1}, {Name: "shop.B", Subject: "b", Version: 1}, {Name: "shop.Gone", Subject: "gone", Version: 1},
		}},
		"/subjects/a/versions/1": event("shop.A", "X"), "/subjects/b/versions/1": event("shop.B", "Y"),
	}})
	wantValue(t, r, framed(1, "\x00\x00\x00"), `{"a":"X","b":"X"}`)
	if got := wantValue(t, r, framed(1, "\x02\x00\x00"), `{"a":"Y","b":"Y"}`); string(got.Standalone()) != `{"shop.B":{"a":"Y","b":"Y"}}` {
		t.Errorf("without its name it is %s", got.Standalone())
	}
	wantValue(t, r, framed(1, "\x04\x00"), `!has no version 1 of the subject "gone"`)
}

func TestAUnionNamesOnlyAnAmbiguousBranch(t *testing.T) {
	created, cancelled, other := avroRecord("Created", `"int"`), avroRecord("Cancelled", `"int"`), avroRecord("Other", `"int"`, `"int"`)
	enum := func(name, symbols string) string {
		return `{"type":"enum","name":"` + name + `","symbols":[` + symbols + `]}`
	}
	const millis, ints = `{"type":"long","logicalType":"timestamp-millis"}`, `{"type":"map","values":"int"}`
	for _, c := range [][3]string{
		{`"null",` + created, "\x02\x0e", `{"a":7}`},
		{created + "," + cancelled + "," + other, "\x02\x0e", `{"Cancelled":{"a":7}}`},
		{created + "," + cancelled + "," + other, "\x04\x0e\x0e", `{"a":7,"b":7}`},
		{created + "," + ints, "\x02\x02\x02a\x0e\x00", `{"map":{"a":7}}`},
		{`"int","string","boolean",` + ints, "\x00\x0e", `7`},
		{`"null","int","long"`, "\x04\x0e", `{"long":7}`},
		{`"null","int","long"`, "\x00", `null`},
		{`"int","long",` + ints, "\x04\x02\x06int\x0e\x00", `{"map":{"int":7}}`},
		{`"string","bytes"`, "\x02\x02a", `{"bytes":"YQ=="}`},
		{`"string",` + enum("E", `"A"`), "\x02\x00", `{"E":"A"}`},
		{enum("E", `"A"`) + "," + enum("F", `"B"`), "\x02\x00", `"B"`},
		{enum("E", `"A"`) + "," + enum("F", `"B","A"`), "\x00\x00", `{"E":"A"}`},
		{`"string","float"`, "\x02\x00\x00\x80\x3f", `1`},
		{`"string","float"`, "\x02\x00\x00\xc0\x7f", `{"float":"NaN"}`},
		{`"double",` + millis, "\x02\x00", `"1970-01-01T00:00:00Z"`},
		{`"double",` + millis, "\x02" + long(1<<60), `{"long":1152921504606846976}`},
	} {
		wantValue(t, withSchema(t, "", avroRecord("R", "["+c[0]+"]")), framed(1, c[1]), `{"a":`+c[2]+"}")
	}
	wantValue(t, withSchema(t, "", `["int","long"]`), framed(1, "\x02\x0e"), `{"long":7}`)
}

func TestOneBadAvroValueIsMarked(t *testing.T) {
	id := long(471108)
	lines := `{"type":"array","items":` + avroRecord("L", `"string"`) + `}`
	for _, c := range [][3]string{
		{`"string"`, avroText("M\xfcller"), "{\"@note\":\"a string is not UTF-8\",\"@base64\":\"TfxsbGVy\",\"@value\":\"M\ufffdller\"}"},
		{`{"type":"map","values":"int"}`, "\x02\x02\xfc\x02\x00", `{"@base64:/A==":1}`},
		{`{"type":"enum","name":"E","symbols":["A"]}`, "\x04", `{"@note":"an enum has no such symbol","@value":2}`},
		{`"boolean"`, "\x02", `{"@note":"a boolean is neither 0 nor 1","@value":2}`},
		{`"int"`, long(1 << 31), `{"@note":"an int has more than 32 bits","@value":2147483648}`},
		{`["null","int"]`, "\x04\x02", `{"@note":"a union has no such branch","@base64":"BAI="}`},
		{`"string"`, "\x08a", `{"@note":"it ends in the middle of a value","@base64":"CGE="}`},
		{`{"type":"array","items":"int"}`, "\x04\x02", `{"@note":"it ends in the middle of a value","@base64":"BAI="}`},
		{lines, "\x02\x02x", `[{"a":"x"},{"@note":"it ends in the middle of a value","@base64":""}]`},
		{`"int"`, "\x02\x00\x00", `1,"@note":"bytes are left after its last value","@base64":"AAA="`},
	} {
		if got := wantValue(t, withSchema(t, "", avroRecord("R", `"long"`, c[0])), framed(1, id+c[1]), `{"a":471108,"b":`+c[2]+"}"); got.Warning == "" {
			t.Errorf("%s has no warning", got.JSON)
		}
	}
	wantValue(t, withSchema(t, "", `"long"`), framed(1, id+"\n"), `{"@value":471108,"@note":"bytes are left after its last value","@base64":"Cg=="}`)
	cyrillic := avroText("\xcf\xf0\xe8")
	if got := withSchema(t, "", avroRecord("R", `"string"`, `"string"`, `"string"`)).Decode(t.Context(), Value, Record{Value: framed(1, strings.Repeat(cyrillic, 3))}); got.JSON == nil {
		t.Errorf("text in a code page: %s", got.Reason)
	}
}

func TestNonsenseStaysRaw(t *testing.T) {
	for kind, text := range map[string]string{
		"AVRO": avroRecord("R", `"long"`, `"string"`, `["null","string"]`, `{"type":"array","items":"int"}`),
		"PROTOBUF": `syntax = "proto3"; message A { int64 a = 1; string b = 2; repeated int32 c = 3; A d = 4; }
			message B { bytes a = 1; }`,
	} {
		r, random, passed := withSchema(t, kind, text), testseed.Rand(t), 0
		const records = 2000
		for range records {
			b := make([]byte, 32+random.IntN(200))
			for i := range b {
				b[i] = byte(random.Uint32())
			}
			if got := r.Decode(t.Context(), Value, Record{Value: framed(1, "\x00"+string(b))}); got.JSON != nil {
				if passed++; !json.Valid(got.JSON) {
					t.Errorf("%q is shown as %s", b, got.JSON)
				}
			}
		}
		if t.Logf("%s: %d", kind, passed); passed > records/100 {
			t.Errorf("%d of %d random values pass for %s", passed, records, kind)
		}
	}
}

func FuzzAvroSchema(f *testing.F) {
	f.Add(avroRecord("n.R", `["null","R","long",{"type":"map","values":"F"}]`, `{"type":"fixed","name":"F","size":1,"logicalType":"decimal","precision":2}`), []byte("\x06\x02\x00a\x00b"))
	f.Add(`[{"type":"array","items":["string",{"type":"enum","name":"E","symbols":["A"]}]}] // x`, []byte("\x00\x04\x02\x00\x00\x02\xff"))
	f.Fuzz(func(t *testing.T, text string, data []byte) {
		if s, err := parseAvro(text, nil); err == nil {
			wantJSONOrReason(t, s, data)
		}
	})
}

func wantJSONOrReason(t *testing.T, s schema, data []byte) {
	var got Result
	if got.fill(s, payload{bytes: data}); json.Valid(got.Standalone()) == (got.Reason != "") {
		t.Errorf("%q and %q", got.Standalone(), got.Reason)
	}
}

func FuzzJSON(f *testing.F) {
	f.Add([]byte("{\"\xff\": [NaN, -Infinity, \"\xfc\\\"\"]}"))
	f.Fuzz(func(t *testing.T, data []byte) { wantJSONOrReason(t, jsonSchema{}, data) })
}

func TestOneBadJSONValueIsMarked(t *testing.T) {
	r := withSchema(t, "JSON", "{}")
	wantValue(t, r, framed(1, `{"id": 7, "n": -Infinity}`), `{"id":7,"n":{"@note":"JSON has no such number","@value":"-Infinity"}}`)
	wantValue(t, r, framed(1, "{\"\xfc\": \"a\xfc\"}"), "{\"@base64:/A==\":{\"@note\":\"a string is not UTF-8\",\"@base64\":\"Yfw=\",\"@value\":\"a\ufffd\"}}")
}
