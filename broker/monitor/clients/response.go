package clients

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// searchedMax limits the structs of a response in which FailedIn searches for an error.
const searchedMax = 1000

// FailedIn books the first error of a response, if it has one.
func (m *Meter) FailedIn(r kmsg.Response) {
	if !m.Watched() {
		return
	}
	left := searchedMax
	if code := firstError(reflect.ValueOf(r).Elem(), &left); code != 0 {
		m.Failed(code)
	}
}

// firstError searches a struct and those in its slices. All responses of kmsg call the field ErrorCode.
func firstError(v reflect.Value, left *int) int16 {
	*left--
	if code := v.FieldByName("ErrorCode"); code.IsValid() && code.Int() != 0 {
		return int16(code.Int())
	}
	for i := range v.NumField() {
		list := v.Field(i)
		if list.Kind() != reflect.Slice || list.Type().Elem().Kind() != reflect.Struct {
			continue
		}
		for j := 0; j < list.Len() && *left > 0; j++ {
			if code := firstError(list.Index(j), left); code != 0 {
				return code
			}
		}
	}
	return 0
}
