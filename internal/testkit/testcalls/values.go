package testcalls

import (
	"fmt"
	"reflect"
	"slices"
	"time"
)

// filler gives every exported field a value other than zero. Values differ, as far as their types allow.
type filler struct {
	json bool // fields with the tag json:"-" stay zero
	last int
}

func filled[T any](f filler) T { return f.value(reflect.TypeFor[T]()).Interface().(T) }

func (f *filler) value(of reflect.Type) reflect.Value {
	v := reflect.New(of).Elem()
	f.fill(v)
	return v
}

func (f *filler) fill(v reflect.Value) {
	f.last++
	switch kind := v.Kind(); {
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(1_800_000_000, int64(f.last)).UTC()))
	case kind == reflect.Bool:
		v.SetBool(true)
	case kind == reflect.String:
		v.SetString(fmt.Sprint("text ", f.last))
	case v.CanInt():
		v.SetInt(f.wide(v.Type()))
	case v.CanUint():
		v.SetUint(uint64(f.wide(v.Type())))
	case v.CanFloat():
		v.SetFloat(float64(f.last) + 0.1)
	case kind == reflect.Pointer:
		v.Set(f.value(v.Type().Elem()).Addr())
	case kind == reflect.Slice:
		v.Set(reflect.Append(v, f.value(v.Type().Elem())))
	case kind == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(f.value(v.Type().Key()), f.value(v.Type().Elem()))
	case kind == reflect.Array:
		for i := range v.Len() {
			f.fill(v.Index(i))
		}
	case kind == reflect.Struct:
		for field, value := range v.Fields() {
			sent := field.IsExported()
			if f.json { // JSON also has the fields of an embedded struct that is not exported
				sent = (sent || field.Anonymous) && field.Tag.Get("json") != "-"
			}
			if sent {
				f.fill(value)
			}
		}
	default:
		panic(fmt.Sprintf("a %s cannot be filled", v.Type()))
	}
}

// wide returns an integer that no narrower type can hold.
func (f *filler) wide(of reflect.Type) int64 {
	high := int64(1) << (of.Bits() - 2)
	return high + int64(f.last)%high
}

// fields returns a sorted line for each exported field of v, at any depth, that is not zero.
func fields(v any) []string {
	lines := appendFields(nil, "message", reflect.ValueOf(v))
	slices.Sort(lines)
	return lines
}

func appendFields(lines []string, path string, v reflect.Value) []string {
	switch kind := v.Kind(); {
	case v.IsZero():
	case v.Type() == reflect.TypeFor[time.Time]():
		return append(lines, path+" = "+v.Interface().(time.Time).UTC().Format(time.RFC3339Nano))
	case kind == reflect.Pointer:
		return appendFields(lines, path, v.Elem())
	case kind == reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() || field.Anonymous {
				lines = appendFields(lines, path+"."+field.Name, value)
			}
		}
	case kind == reflect.Array && v.Type().Elem().Kind() == reflect.Uint8:
		id := make([]byte, v.Len())
		reflect.Copy(reflect.ValueOf(id), v)
		return append(lines, fmt.Sprintf("%s = %x", path, id))
	case kind == reflect.Slice || kind == reflect.Array:
		for i := range v.Len() {
			lines = appendFields(lines, fmt.Sprintf("%s[%d]", path, i), v.Index(i))
		}
	case kind == reflect.Map:
		for key, value := range v.Seq2() {
			lines = appendFields(lines, path+fmt.Sprint(appendFields(nil, "key", key)), value)
		}
	case v.CanInt() || v.CanUint():
		return append(lines, fmt.Sprintf("%s = %d", path, v.Interface()))
	default:
		return append(lines, fmt.Sprintf("%s = %#v", path, v))
	}
	return lines
}
