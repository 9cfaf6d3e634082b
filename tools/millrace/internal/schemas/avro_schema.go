package schemas

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// avroType is what decoding needs of a type. Named types may refer to each other in cycles.
type avroType struct {
	kind    string // such as "long" or "record"; empty if it is missing
	name    string // the full name of a record, an enum or a fixed
	logical string // empty unless it is valid for kind
	scale   int    // of a decimal
	size    int    // of a fixed
	// names are the fields of a record or the symbols of an enum. parts are the types of the fields, the branches of a union, or
	// the one type in an array or a map.
	names []string
	parts []*avroType
	// ambiguous and kinds describe the JSON of a union's branches.
	ambiguous []bool
	kinds     jsonKind
	// missing says that no text defines the name. That fails only the records with a value of the type.
	missing error
}

// avroName is a full name in its parts.
type avroName struct{ space, short string }

func nameIn(space, name string) avroName {
	if dot := strings.LastIndexByte(name, '.'); dot >= 0 {
		return avroName{name[:dot], name[dot+1:]}
	}
	return avroName{space, name}
}

// avroParser reads only the attributes that decide the bytes and their JSON, so no other attribute can refuse a schema: the
// records exist already, whatever a validator thinks of their schema. The libraries validate all attributes. twmb/avro 1.11.0, even
// with lax names, refuses 13 of the 17 schemas whose records TestAvroSchemasAreNotValidated reads. Eight of them are decimals
// with an invalid or a very large precision or scale, although Avro's specification says to ignore an invalid logical type.
type avroParser struct {
	own, all map[avroName]*avroType // the definitions in the current text, and in all texts
	uses     []avroUse
	unions   []*avroType
}

// avroUse is a name that its text has not defined so far.
type avroUse struct {
	at          **avroType
	space, name string
	own         map[avroName]*avroType
}

func parseAvro(text string, imports []imported) (*avroType, error) {
	p := avroParser{all: map[avroName]*avroType{}}
	failures := map[string]error{}
	for _, i := range imports {
		var top *avroType
		if i.err != nil {
			failures[i.name] = i.err
		} else if err := p.text(i.text, &top); err != nil {
			failures[i.name] = fmt.Errorf("%s: %w", i.name, err)
		} else if top != nil && top.name != "" { // a reference counts more than a copy of its type in another one
			p.all[nameIn("", top.name)] = top
		}
	}
	var root *avroType
	if err := p.text(text, &root); err != nil {
		return nil, err
	}
	for _, u := range p.uses {
		if *u.at = cmp.Or(find(u.own, u.space, u.name), find(p.all, u.space, u.name)); *u.at == nil {
			*u.at = &avroType{missing: cmp.Or(failures[u.name], failures[u.space+"."+u.name], fmt.Errorf("the type %.100s is not defined", u.name))}
		}
	}
	s := shapes{map[string]int{}, map[*avroType][]shape{}}
	for _, union := range p.unions {
		s.findAmbiguous(union)
	}
	return root, root.missing
}

func find(defined map[avroName]*avroType, space, name string) *avroType {
	return cmp.Or(defined[nameIn(space, name)], defined[nameIn("", name)])
}

// text parses one schema. It leaves nothing behind if it fails.
func (p *avroParser) text(text string, at **avroType) error {
	var tree any
	decoder := json.NewDecoder(bytes.NewReader(strictJSON(text)))
	decoder.UseNumber()
	if err := decoder.Decode(&tree); err != nil {
		return fmt.Errorf("it is not JSON: %w", err)
	}
	p.own = map[avroName]*avroType{}
	uses, unions := len(p.uses), len(p.unions)
	if err := p.parse(tree, "", at); err != nil {
		p.uses, p.unions = p.uses[:uses], p.unions[:unions]
		return err
	}
	for name, t := range p.own {
		p.all[name] = cmp.Or(p.all[name], t)
	}
	return nil
}

// strictJSON removes what Apache Avro's parsers take and JSON lacks: comments in Java, and defaults such as NaN in Python.
func strictJSON(text string) (strict []byte) {
	for text != "" {
		var token string
		switch token, text = nextToken(text, `"`); {
		case isComment(token):
			token = " "
		case token == "NaN", token == "Infinity":
			token = "0"
		}
		strict = append(strict, token...)
	}
	return strict
}

// parse stores the type of a node at a place, or leaves that to parseAvro if it is a name that is not defined yet.
func (p *avroParser) parse(node any, space string, at **avroType) error {
	switch node := node.(type) {
	case string:
		if *at = cmp.Or(primitive(node), p.own[nameIn(space, node)]); *at == nil {
			p.uses = append(p.uses, avroUse{at, space, node, p.own})
		}
		return nil
	case []any:
		*at = &avroType{kind: "union", parts: make([]*avroType, len(node))}
		p.unions = append(p.unions, *at)
		for i, branch := range node {
			if err := p.parse(branch, space, &(*at).parts[i]); err != nil {
				return err
			} else if t := (*at).parts[i]; t != nil && t.kind == "union" {
				return errors.New("a union holds a union")
			}
		}
		return nil
	case map[string]any:
		return p.object(node, space, at)
	}
	return errors.New("a type is missing")
}

func primitive(name string) *avroType {
	switch name {
	case "null", "boolean", "int", "long", "float", "double", "bytes", "string":
		return &avroType{kind: name}
	}
	return nil
}

// contentOf names the attribute that each complex type must have. Without it, the kind is the name of another type. Read-only.
var contentOf = map[string]string{"record": "fields", "error": "fields", "enum": "symbols", "fixed": "size", "array": "items", "map": "values"}

func (p *avroParser) object(node map[string]any, space string, at **avroType) (err error) {
	kind, _ := node["type"].(string)
	attribute, isComplex := contentOf[kind]
	content := node[attribute]
	if t := primitive(kind); t != nil {
		*at = t
		t.annotate(node)
		return nil
	} else if !isComplex || content == nil {
		return p.parse(node["type"], space, at)
	}
	t := &avroType{kind: kind}
	if *at = t; kind == "array" || kind == "map" {
		t.parts = make([]*avroType, 1)
		return p.parse(content, space, &t.parts[0])
	}
	if space, err = p.define(t, node, space); err != nil {
		return err
	}
	list, valid := content.([]any)
	switch kind {
	case "fixed":
		t.size, valid = integer(json.Number(fmt.Sprint(content))) // some write it as a string
		valid = valid && t.size >= 0
		t.annotate(node)
	case "enum":
		for _, symbol := range list {
			t.names = append(t.names, fmt.Sprint(symbol))
		}
	default:
		t.kind, err = "record", p.fields(t, list, space)
	}
	if !valid {
		return fmt.Errorf("%s has no valid %s", t.name, attribute)
	}
	return err
}

// define names a type, and returns its namespace.
func (p *avroParser) define(t *avroType, node map[string]any, space string) (string, error) {
	if own, given := node["namespace"].(string); given {
		space = own
	}
	text, _ := node["name"].(string)
	if len(space)+len(text) > nameMax {
		return "", errLongName
	}
	name := nameIn(space, text)
	t.name, p.own[name] = strings.TrimPrefix(name.space+"."+name.short, "."), t
	return name.space, nil
}

func (p *avroParser) fields(t *avroType, list []any, space string) error {
	t.parts = make([]*avroType, len(list))
	for i, item := range list {
		field, _ := item.(map[string]any)
		name, named := field["name"].(string)
		if t.names = append(t.names, name); !named {
			return fmt.Errorf("a field of %s has no name", t.name)
		}
		if err := p.parse(typeOfField(field), space, &t.parts[i]); err != nil {
			return err
		}
	}
	return nil
}

// typeOfField returns the node of a field's type. Some writers put that type's attributes beside the field's own.
func typeOfField(field map[string]any) any {
	kind, _ := field["type"].(string)
	if attribute, isComplex := contentOf[kind]; isComplex && field[attribute] != nil {
		return field
	}
	if field["logicalType"] == nil {
		return field["type"]
	}
	branches, isUnion := field["type"].([]any)
	if !isUnion {
		return withLogicalType(field["type"], field)
	}
	if i := slices.IndexFunc(branches, func(branch any) bool { return branch != "null" }); i >= 0 {
		branches[i] = withLogicalType(branches[i], field)
	}
	return branches
}

// withLogicalType gives the node of a type those attributes of its field's logical type that it lacks.
func withLogicalType(node any, field map[string]any) any {
	object, isObject := node.(map[string]any)
	if !isObject {
		object = map[string]any{"type": node}
	}
	for _, name := range []string{"logicalType", "precision", "scale"} {
		if object[name] == nil {
			object[name] = field[name]
		}
	}
	return object
}

func integer(value any) (int, bool) {
	text, _ := value.(json.Number)
	n, err := strconv.ParseInt(string(text), 10, 32)
	return int(n), err == nil
}
