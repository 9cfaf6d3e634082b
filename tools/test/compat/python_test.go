package compat

import "testing"

// pythonPackages are everything that the Python tests import; the codecs are kafka-python's.
var pythonPackages = []string{"kafka-python", "confluent-kafka>=2.16", "aiokafka", "python-snappy", "lz4", "zstandard", "crc32c", "pytest"}

func TestKafkaPython(t *testing.T) {
	t.Parallel()
	interpreter := python(t, pythonPackages...)
	t.Log("\n" + Run(t, javaRun, nil, "", interpreter, "python/kafka_python.py", Broker(t)))
}

func TestConfluentKafkaPython(t *testing.T) {
	t.Parallel()
	interpreter := python(t, pythonPackages...)
	t.Log("\n" + Run(t, javaRun, nil, "", interpreter, "python/confluent.py", Broker(t, fastGroups...)))
}
