package audit

import "reflect"

// entriesMax limits the topics, partitions, settings and other entries that are described of a request which is denied as a whole. A
// client needs no permission to send millions of them.
const entriesMax = 2000

// shorten removes the entries beyond the first entriesMax from all lists of a request, and returns how many it has removed.
func shorten(req any) (removed int) {
	left := entriesMax
	var walk func(v reflect.Value)
	walk = func(v reflect.Value) {
		switch {
		case v.Kind() == reflect.Struct:
			for i := range v.NumField() {
				if f := v.Field(i); f.CanSet() {
					walk(f)
				}
			}
		case v.Kind() == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
			kept := 0
			for ; kept < v.Len() && left > 0; kept++ {
				left--
				walk(v.Index(kept))
			}
			removed += v.Len() - kept
			v.SetLen(kept)
		}
	}
	walk(reflect.ValueOf(req).Elem())
	return removed
}
