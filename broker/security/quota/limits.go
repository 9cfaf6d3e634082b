package quota

import "strconv"

// Limits parses the limits of an entity in the metadata. It skips values that this version does not support.
func (e Entity) Limits(kept map[string]string) map[Kind]float64 {
	limits := map[Kind]float64{}
	for key, text := range kept {
		kind, ok := e.KindOf(key)
		if !ok {
			continue
		}
		if value, err := strconv.ParseFloat(text, 64); err == nil && kind.Check(value) == nil {
			limits[kind] = value
		}
	}
	return limits
}
