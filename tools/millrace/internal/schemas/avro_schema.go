package schemas

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/twmb/avro"
)

// avroType is what decoding needs of a type. Named types may refer to each other in cycles.
type avroType struct {
	kind    string // such as "long" or "record"
	name    string // the full name of a record, an enum or a fixed
	logical string // empty unless it is valid for kind
	scale   int    // of a decimal
	size    int    // of a fixed
	// names are the fields of a record or the symbols of an enum. parts are the types of the fields, the branches of a union, or
	// the one type in an array or a map.
	names []string
	parts []*avroType
}

func parseAvro(text string, imports []imported) (*avroType, error) {
	var cache avro.SchemaCache
	for _, i := range imports {
		if _, err := cache.Parse(withoutDefaults(i.text), avro.WithLaxNames(nil)); err != nil {
			return nil, fmt.Errorf("%s: %w", i.name, err)
		}
	}
	parsed, err := cache.Parse(withoutDefaults(text), avro.WithLaxNames(nil))
	if err != nil {
		return nil, err
	}
	return avroNames{}.convert(parsed.Root(), "")
}

// withoutDefaults removes the defaults of a schema. Only a reader with another schema uses them, and registries accept invalid ones
// that the library would refuse.
func withoutDefaults(text string) string {
	var tree any
	if json.Unmarshal([]byte(text), &tree) != nil {
		return text
	}
	var strip func(any)
	strip = func(node any) {
		switch node := node.(type) {
		case []any:
			for _, child := range node {
				strip(child)
			}
		case map[string]any:
			delete(node, "default")
			for _, child := range node {
				strip(child)
			}
		}
	}
	strip(tree)
	stripped, _ := json.Marshal(tree) // it came from JSON
	return string(stripped)
}

// avroNames has the named types that are defined so far, by full name.
type avroNames map[string]*avroType

// convert resolves the names in a type that is written within a namespace.
func (defined avroNames) convert(n *avro.SchemaNode, namespace string) (*avroType, error) {
	t := &avroType{kind: n.Type, scale: n.Scale, size: n.Size}
	if n.LogicalType != "" && n.OkLogicalType() {
		t.logical = n.LogicalType
	}
	var parts []*avro.SchemaNode
	switch n.Type {
	case "null", "boolean", "int", "long", "float", "double", "bytes", "string":
	case "array":
		parts = append(parts, n.Items)
	case "map":
		parts = append(parts, n.Values)
	case "union":
		for i := range n.Branches {
			parts = append(parts, &n.Branches[i])
		}
	case "enum":
		t.names = n.Symbols
		defined.add(t, n)
	case "fixed":
		defined.add(t, n)
	case "record", "error":
		t.kind, namespace = "record", defined.add(t, n)
		for i, f := range n.Fields {
			t.names, parts = append(t.names, f.Name), append(parts, &n.Fields[i].Type)
		}
	default:
		return defined.find(n.Type, namespace)
	}
	for _, part := range parts {
		if part == nil {
			return nil, fmt.Errorf("a type is named %s", n.Type)
		}
		converted, err := defined.convert(part, namespace)
		if err != nil {
			return nil, err
		}
		t.parts = append(t.parts, converted)
	}
	return t, nil
}

// add defines a named type, and returns its namespace.
func (defined avroNames) add(t *avroType, n *avro.SchemaNode) string {
	if t.name = n.Name; n.Namespace != "" && !strings.Contains(n.Name, ".") {
		t.name = n.Namespace + "." + n.Name
	}
	defined[t.name] = t
	return t.name[:max(strings.LastIndex(t.name, "."), 0)]
}

func (defined avroNames) find(name, namespace string) (*avroType, error) {
	if t := defined[namespace+"."+name]; t != nil && !strings.Contains(name, ".") {
		return t, nil
	}
	if t := defined[name]; t != nil {
		return t, nil
	}
	return nil, fmt.Errorf("the type %s is used before its definition", name)
}
