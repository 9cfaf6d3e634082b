package schemas

import (
	"cmp"
	"fmt"
	"slices"
)

// A union is printed as the value of its branch, unless another branch could be printed the same. Then it is an object with one
// member, which has the name of the branch.

// jsonKind is a set of the kinds of JSON values that several branches of a union can have.
type jsonKind uint8

const (
	jsonNumber jsonKind = 1 << iota
	jsonString
	jsonObject
	jsonArray
)

// shape stands for some values of a kind, such as one symbol or the objects with certain members. An id of 0 stands for all.
type shape struct {
	kind jsonKind
	id   int
}

// symbolsCompared limits the work for a union. A larger enum is taken for a string.
const symbolsCompared = 256

// shapes finds the shapes of the types in one schema.
type shapes struct {
	ids     map[string]int
	ofNamed map[*avroType][]shape
}

func (s *shapes) id(kind jsonKind, text string) shape {
	if s.ids[text] == 0 {
		s.ids[text] = len(s.ids) + 1
	}
	return shape{kind, s.ids[text]}
}

func (s *shapes) object(members ...string) shape {
	return s.id(jsonObject, fmt.Sprintf("%q", slices.Sorted(slices.Values(members))))
}

// of returns what the values of a type usually look like.
func (s *shapes) of(t *avroType) []shape {
	if known, ok := s.ofNamed[t]; ok {
		return known
	}
	switch kind := t.usualKind(); {
	case t.kind == "record":
		s.ofNamed[t] = []shape{s.object(t.names...)}
	case t.kind == "enum" && len(t.names) <= symbolsCompared:
		for _, symbol := range slices.Compact(slices.Sorted(slices.Values(t.names))) {
			s.ofNamed[t] = append(s.ofNamed[t], s.id(kind, symbol))
		}
	case kind == jsonString && t.logical != "":
		return []shape{s.id(kind, cmp.Or(avroTimes[t.logical].layout, "a UUID"))}
	case kind != 0:
		return []shape{{kind: kind}}
	}
	return s.ofNamed[t]
}

func (t *avroType) usualKind() jsonKind {
	switch t.kind {
	case "record", "map":
		return jsonObject
	case "array":
		return jsonArray
	case "string", "enum", "bytes", "fixed":
		if t.logical == "decimal" {
			return jsonNumber
		}
		return jsonString
	case "int", "long", "float", "double":
		if t.logical != "" {
			return jsonString
		}
		return jsonNumber
	}
	return 0
}

// label names a branch as Avro's JSON does.
func (t *avroType) label() string { return cmp.Or(t.name, t.kind) }

// findAmbiguous fills in the fields of a union for isAmbiguous.
func (s *shapes) findAmbiguous(union *avroType) {
	branches, ofKind := map[shape]int{}, map[jsonKind]int{}
	for _, t := range union.parts {
		ofKind[t.usualKind()]++
		union.kinds |= t.usualKind()
		for _, own := range s.of(t) {
			branches[own]++
		}
	}
	union.ambiguous = make([]bool, len(union.parts))
	named := map[shape]bool{} // the objects that name a branch
	for i, t := range union.parts {
		union.ambiguous[i] = slices.ContainsFunc(s.of(t), func(own shape) bool {
			return branches[own] > 1 || branches[shape{kind: own.kind}] > 0 && ofKind[own.kind] > 1
		})
		if union.ambiguous[i] {
			named[s.object(t.label())] = true
		}
	}
	for i, t := range union.parts {
		if len(named) > 0 && (t.kind == "map" || t.kind == "record" && named[s.of(t)[0]]) {
			union.ambiguous[i] = true
		}
	}
}

// isAmbiguous reports whether the value of a union's branch, whose JSON begins with first, needs the branch's name. Some values
// leave the usual kind of their type: NaN is a string, and a time beyond the year 9999 is a number.
func (t *avroType) isAmbiguous(branch int, first byte) bool {
	var kind jsonKind
	if first == '"' {
		kind = jsonString
	} else if first == '-' || first >= '0' && first <= '9' {
		kind = jsonNumber
	}
	return t.ambiguous[branch] || kind != t.parts[branch].usualKind() && t.kinds&kind != 0
}
