package compat

import (
	"os"
	"testing"
)

// No schema registry can be installed from PyPI or as a Go module, so the test needs the address of one that runs. It registers subjects there.
func TestSchemaRegistry(t *testing.T) {
	registry := os.Getenv("TEST_SCHEMA_REGISTRY")
	if registry == "" {
		t.Skip("TEST_SCHEMA_REGISTRY has no URL of a disposable schema registry")
	}
	interpreter := python(t, "confluent-kafka[avro,json,protobuf]>=2.16", "grpcio-tools")
	t.Log("\n" + Run(t, javaRun, nil, "", interpreter, "python/schema_records.py", binary(t), Broker(t), registry))
}
