package wire

import (
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ShapeOf returns the Shape of a request in one version.
func ShapeOf(key, version int16) *Shape {
	p := &shapeProbe{key: key, version: version}
	s := p.structure(reflect.TypeOf(kmsg.RequestForKey(key)).Elem(), func(root reflect.Value) reflect.Value { return root })
	return &s
}

// shapeProbe derives a Shape by encoding requests with kmsg.
type shapeProbe struct {
	key, version int16
}

// shapePlace returns the value under examination inside a request. It creates the values on the path to it.
type shapePlace func(root reflect.Value) reflect.Value

// encode returns the encoded request with default values, except for the value changed by change.
func (p *shapeProbe) encode(at shapePlace, change func(reflect.Value)) string {
	req := kmsg.RequestForKey(p.key)
	req.SetVersion(p.version)
	if v := at(reflect.ValueOf(req).Elem()); change != nil {
		change(v)
	}
	return string(req.AppendTo(nil))
}

func (p *shapeProbe) structure(t reflect.Type, at shapePlace) Shape {
	s := Shape{kind: shapeStruct}
	plain := p.encode(at, nil)
	for i := range t.NumField() {
		f := t.Field(i)
		if !f.IsExported() || f.Name == "UnknownTags" || f.Name == "Version" && f.Index[0] == 0 && f.Type.Kind() == reflect.Int16 {
			continue
		}
		field := func(root reflect.Value) reflect.Value { return at(root).Field(i) }
		if f.Type.Kind() == reflect.Struct {
			if inner := p.structure(f.Type, field); len(inner.fields) > 0 {
				s.fields = append(s.fields, inner)
			}
			continue
		}
		if p.encode(field, differ) != plain {
			s.fields = append(s.fields, p.field(f.Type, field))
		}
	}
	return s
}

func (p *shapeProbe) field(t reflect.Type, at shapePlace) Shape {
	switch t.Kind() {
	case reflect.String:
		return Shape{kind: shapeString}
	case reflect.Pointer:
		if t.Elem().Kind() == reflect.Struct {
			inner := p.structure(t.Elem(), func(root reflect.Value) reflect.Value { return made(at(root)).Elem() })
			return Shape{kind: shapeOptional, elem: &inner}
		}
		return p.field(t.Elem(), func(root reflect.Value) reflect.Value { return made(at(root)).Elem() })
	case reflect.Slice:
		e := t.Elem()
		if e.Kind() == reflect.Uint8 {
			return Shape{kind: shapeBytes}
		}
		first := func(root reflect.Value) reflect.Value { return made(at(root)).Index(0) }
		var elem Shape
		if e.Kind() == reflect.Struct {
			elem = p.structure(e, first)
		} else {
			elem = p.field(e, first)
		}
		return Shape{kind: shapeArray, elem: &elem, cost: int(e.Size())}
	default:
		return Shape{kind: shapeFixed, size: int(t.Size())}
	}
}

// made makes sure that a slice has an element, or that a pointer is not nil. New values are default ones.
func made(v reflect.Value) reflect.Value {
	var inner reflect.Value
	switch {
	case v.Kind() == reflect.Slice && v.Len() == 0:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		inner = v.Index(0)
	case v.Kind() == reflect.Pointer && v.IsNil():
		v.Set(reflect.New(v.Type().Elem()))
		inner = v.Elem()
	default:
		return v
	}
	if d, ok := inner.Addr().Interface().(interface{ Default() }); ok {
		d.Default()
	}
	return v
}

// differ changes a field so that its encoded bytes change.
func differ(v reflect.Value) {
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(!v.Bool())
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(v.Int() + 1)
	case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(v.Uint() + 1)
	case reflect.Float32, reflect.Float64:
		v.SetFloat(v.Float() + 1)
	case reflect.String:
		v.SetString(v.String() + "x")
	case reflect.Array:
		differ(v.Index(0))
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			v.SetBytes([]byte{1})
			return
		}
		made(v)
	case reflect.Pointer:
		if v = made(v); v.Type().Elem().Kind() != reflect.Struct {
			differ(v.Elem())
		}
	default:
		panic(fmt.Sprintf("BUG: a request has a field of type %s", v.Type()))
	}
}
