package compat

import (
	"cmp"
	"encoding/json"
	"os"
	"reflect"
	"strings"
	"testing"
)

func schemaPython(t *testing.T) string {
	return python(t, "confluent-kafka[avro,json,protobuf]>=2.16", "grpcio-tools", "avro>=1.12")
}

// TEST_SCHEMA_REGISTRY may have the URL of a real registry, in which the test then registers subjects.
func TestSchemaRegistry(t *testing.T) {
	registry := cmp.Or(os.Getenv("TEST_SCHEMA_REGISTRY"), startMockRegistry(t))
	t.Log("\n" + Run(t, javaRun, nil, "", schemaPython(t), "python/schema_records.py", binary(t), Broker(t), registry))
}

func TestSchemasAgreeWithApacheAvroAndProtobuf(t *testing.T) {
	seeds := cmp.Or(os.Getenv("SEEDS"), "100")
	t.Log("\n" + Run(t, javaRun, nil, "", schemaPython(t), "python/schema_seeds.py", binary(t), Broker(t), startMockRegistry(t), seeds))
}

// wantDecoded runs a Java program that writes records, and prints a line "want TOPIC JSON" for the last value of each topic.
func wantDecoded(t *testing.T, program []string, args ...string) {
	broker, registry, topics := Broker(t), startMockRegistry(t), 0
	for line := range strings.Lines(Run(t, javaRun, nil, "", "java", append(append(program, broker, registry), args...)...)) {
		fields := strings.SplitN(line, " ", 3)
		if len(fields) < 3 || fields[0] != "want" {
			continue
		}
		topics++
		out := Run(t, javaRun, nil, "", binary(t), "consume", fields[1], "-b", broker, "--from", "-1", "-e", "-f", "got %v%n", "--schema-registry", registry+"/apis/ccompat/v7")
		_, text, _ := strings.Cut(out, "got ")
		var got, want any
		if err := cmp.Or(json.NewDecoder(strings.NewReader(text)).Decode(&got), json.Unmarshal([]byte(fields[2]), &want)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v\n got %q\nwant %s", fields[1], err, out, fields[2])
		}
	}
	if t.Logf("%d topics", topics); topics == 0 {
		t.Error("the program has written nothing")
	}
}

func TestSchemasOfApicurio(t *testing.T) {
	const v2, v3 = ":2.6.13.Final", ":3.1.7"
	t.Run("2", func(t *testing.T) {
		wantDecoded(t, javaProgram(t, "ApicurioRecords", "io.apicurio:apicurio-registry-serdes-avro-serde"+v2, "io.apicurio:apicurio-registry-serdes-protobuf-serde"+v2), "v2")
	})
	t.Run("3", func(t *testing.T) {
		const kotlin = "org.jetbrains.kotlin:kotlin-stdlib:2.2.21" // Maven would choose one that is too old for its Protobuf parser
		wantDecoded(t, javaProgram(t, "ApicurioRecords", "io.apicurio:apicurio-registry-avro-serde-kafka"+v3, "io.apicurio:apicurio-registry-protobuf-serde-kafka"+v3, kotlin), "v3")
	})
	t.Run("Connect", func(t *testing.T) {
		wantDecoded(t, javaProgram(t, "ConvertedRecords", "io.apicurio:apicurio-registry-utils-converter"+v2))
	})
}
