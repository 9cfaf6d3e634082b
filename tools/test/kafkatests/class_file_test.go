package main

import (
	"encoding/binary"
	"testing"
)

// classFile returns the beginning of a class file, with a long among the constants, which counts twice.
func classFile(parent string, access uint16) []byte {
	code := binary.BigEndian.AppendUint32(nil, 0xCAFEBABE)
	code = append(code, 0, 0, 0, 61, 0, 5) // Java 17; four constants and the one that nobody has
	code = append(code, 5, 0, 0, 0, 0, 0, 0, 0, 1)
	code = append(code, 7, 0, 4) // 3: the class whose name is 4
	code = append(code, 1)
	code = binary.BigEndian.AppendUint16(code, uint16(len(parent)))
	code = append(code, parent...)
	code = binary.BigEndian.AppendUint16(code, access)
	return append(code, 0, 3, 0, 3)
}

func TestReadClass(t *testing.T) {
	for _, want := range []class{{parent: "kafka/api/BaseConsumerTest"}, {parent: "java/lang/Object", abstract: true}} {
		access := uint16(0x21)
		if want.abstract {
			access |= accessAbstract
		}
		code := classFile(want.parent, access)
		if got, err := readClass(code); err != nil || got != want {
			t.Errorf("%+v, %v; want %+v", got, err, want)
		}
		for n := range code {
			if _, err := readClass(code[:n]); err == nil {
				t.Errorf("%d of %d bytes are taken for a class", n, len(code))
			}
		}
	}
}

func TestDescends(t *testing.T) {
	parents := map[string]string{"SslTest": "BaseTest", "BaseTest": "kafka/api/IntegrationTestHarness", "UnitTest": "java/lang/Object"}
	for name, want := range map[string]bool{"SslTest": true, "BaseTest": true, "UnitTest": false, "unknown": false} {
		if got := descends(name, parents); got != want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
