package main

import (
	"encoding/binary"
	"errors"
)

// class is what the file of a Java class says about its place among the others.
type class struct {
	parent   string // with slashes
	abstract bool
}

const accessAbstract = 0x0400

// constantSizes has the sizes of the constants of a class file, by their tags. A text, tag 1, has its own size.
var constantSizes = map[byte]int{3: 4, 4: 4, 5: 8, 6: 8, 7: 2, 8: 2, 9: 4, 10: 4, 11: 4, 12: 4, 15: 3, 16: 2, 17: 4, 18: 4, 19: 2, 20: 2}

var errNoClass = errors.New("not the file of a Java class")

// readClass reads the beginning of a class file: the constants, and what follows them.
func readClass(code []byte) (class, error) {
	if len(code) < 10 || binary.BigEndian.Uint32(code) != 0xCAFEBABE {
		return class{}, errNoClass
	}
	constants := make([][]byte, binary.BigEndian.Uint16(code[8:]))
	rest := code[10:]
	for i := 1; i < len(constants); i++ {
		if len(rest) < 3 {
			return class{}, errNoClass
		}
		tag, size := rest[0], constantSizes[rest[0]]
		rest = rest[1:]
		if tag == 1 {
			size = int(binary.BigEndian.Uint16(rest))
			rest = rest[2:]
		}
		if size > len(rest) {
			return class{}, errNoClass
		}
		constants[i], rest = rest[:size], rest[size:]
		if tag == 5 || tag == 6 {
			i++ // a long or double counts twice
		}
	}
	if len(rest) < 6 {
		return class{}, errNoClass
	}
	c := class{abstract: binary.BigEndian.Uint16(rest)&accessAbstract != 0}
	if parent := int(binary.BigEndian.Uint16(rest[4:])); parent > 0 && parent < len(constants) && len(constants[parent]) == 2 {
		if text := int(binary.BigEndian.Uint16(constants[parent])); text < len(constants) {
			c.parent = string(constants[text])
		}
	}
	return c, nil
}
