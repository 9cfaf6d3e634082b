package requesttest

import (
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
)

// Fill gives all fields of a request random values, among them those that a broker may stumble over.
func Fill(rng *rand.Rand, v reflect.Value) {
	numbers := []int64{-1, 0, 1, 2, 3, math.MaxInt16, math.MaxInt32, math.MaxInt64, math.MinInt64, rng.Int64(), -rng.Int64()}
	words := []string{"", "honest", "g", "honest", "__consumer_offsets", "a/b", "..", "1", "retention.ms", "range", "consumer", strings.Repeat("x", 300)}
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && f.Name != "Version" && f.Name != "UnknownTags" {
				Fill(rng, v.Field(i))
			}
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			b := make([]byte, rng.IntN(80))
			for i := range b {
				b[i] = byte(rng.IntN(256) * rng.IntN(2))
			}
			v.SetBytes(b)
			return
		}
		if n := rng.IntN(5) - 1; n >= 0 {
			v.Set(reflect.MakeSlice(v.Type(), n, n))
			for i := range n {
				Fill(rng, v.Index(i))
			}
		}
	case reflect.Array:
		for i := range v.Len() {
			Fill(rng, v.Index(i))
		}
	case reflect.Pointer:
		if rng.IntN(3) > 0 {
			v.Set(reflect.New(v.Type().Elem()))
			Fill(rng, v.Elem())
		}
	case reflect.String:
		v.SetString(words[rng.IntN(len(words))])
	case reflect.Bool:
		v.SetBool(rng.IntN(2) == 0)
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(numbers[rng.IntN(len(numbers))])
	case reflect.Uint8, reflect.Uint16, reflect.Uint32:
		v.SetUint(uint64(rng.Uint32() & 0xff))
	case reflect.Float64:
		v.SetFloat(rng.NormFloat64())
	default: // no request has one
	}
}
