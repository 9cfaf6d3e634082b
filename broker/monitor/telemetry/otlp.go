package telemetry

import (
	"errors"
	"fmt"
	"math"

	"millrace/engine/batch"

	"google.golang.org/protobuf/encoding/protowire"
)

// point is one value of a metric.
type point struct {
	metric string
	value  float64
	counts bool // an increment of a counter; otherwise a gauge
}

// Fields of OpenTelemetry's MetricsData (opentelemetry/proto/metrics/v1/metrics.proto). Only these are read, in place: a
// fully decoded push could take a hundred times its size.
const (
	dataResource      protowire.Number = 1 // MetricsData.resource_metrics
	resourceScope     protowire.Number = 2 // ResourceMetrics.scope_metrics
	scopeMetric       protowire.Number = 2 // ScopeMetrics.metrics
	metricName        protowire.Number = 1
	metricGauge       protowire.Number = 5
	metricSum         protowire.Number = 7
	metricHistogram   protowire.Number = 9
	points            protowire.Number = 1 // data_points of all three
	temporality       protowire.Number = 2 // of Sum and Histogram
	sumMonotonic      protowire.Number = 3
	pointDouble       protowire.Number = 4
	pointInt          protowire.Number = 6
	histogramCount    protowire.Number = 4
	histogramSum      protowire.Number = 5
	temporalityDeltas                  = 1
)

const (
	pointsMax     = 10_000 // points of one push
	metricNameMax = 200    // bytes
)

var errMalformed = errors.New("telemetry: not OpenTelemetry's MetricsData")

// read decompresses a push and returns its points.
func read(codec int8, packed []byte) ([]point, error) {
	data := packed
	if c := batch.Codec(codec); c != batch.None {
		var err error
		if data, err = batch.Decompress(nil, packed, c, unpackedMax); err != nil {
			return nil, fmt.Errorf("telemetry: %w", err)
		}
	}
	r := &reader{}
	err := r.each(data, map[protowire.Number]func([]byte) error{dataResource: r.resource})
	return r.points, err
}

// reader collects the points of one push.
type reader struct{ points []point }

// each calls the function of each field that has one. All of these fields must be messages or strings.
func (r *reader) each(b []byte, fields map[protowire.Number]func([]byte) error) error {
	return eachField(b, func(n protowire.Number, v value) error {
		if f := fields[n]; f != nil {
			if v.kind != protowire.BytesType {
				return errMalformed
			}
			return f(v.bytes)
		}
		return nil
	})
}

func (r *reader) resource(b []byte) error {
	return r.each(b, map[protowire.Number]func([]byte) error{resourceScope: r.scope})
}

func (r *reader) scope(b []byte) error {
	return r.each(b, map[protowire.Number]func([]byte) error{scopeMetric: r.metric})
}

func (r *reader) metric(b []byte) error {
	name := ""
	err := r.each(b, map[protowire.Number]func([]byte) error{metricName: func(v []byte) error { name = string(v[:min(len(v), metricNameMax+1)]); return nil }})
	if err != nil || !isMetricName(name) {
		return err
	}
	return r.each(b, map[protowire.Number]func([]byte) error{
		metricGauge: func(v []byte) error { return r.numbers(name, false, v) },
		metricSum: func(v []byte) error {
			deltas, monotonic, err := aggregation(v)
			if err != nil || monotonic && !deltas {
				return err // totals since the client's start cannot be summed over clients
			}
			return r.numbers(name, monotonic, v)
		},
		metricHistogram: func(v []byte) error {
			if deltas, _, err := aggregation(v); err != nil || !deltas {
				return err
			}
			return r.histogram(name, v)
		},
	})
}

// isMetricName reports whether a name has only characters of OpenTelemetry's and Kafka's metric names.
func isMetricName(name string) bool {
	for _, c := range []byte(name) {
		if !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '.' || c == '_' || c == '-' || c == '/') {
			return false
		}
	}
	return name != "" && len(name) <= metricNameMax
}

// aggregation reads the temporality and monotonicity of a Sum or Histogram.
func aggregation(b []byte) (deltas, monotonic bool, err error) {
	err = eachField(b, func(n protowire.Number, v value) error {
		switch n {
		case temporality:
			deltas = v.number == temporalityDeltas
		case sumMonotonic:
			monotonic = v.number != 0
		}
		return nil
	})
	return deltas, monotonic, err
}

func (r *reader) numbers(name string, counts bool, b []byte) error {
	return r.each(b, map[protowire.Number]func([]byte) error{points: func(p []byte) error {
		return eachField(p, func(n protowire.Number, v value) error {
			switch {
			case n == pointDouble && v.kind == protowire.Fixed64Type:
				return r.add(name, math.Float64frombits(v.number), counts)
			case n == pointInt && v.kind == protowire.Fixed64Type:
				return r.add(name, float64(int64(v.number)), counts)
			}
			return nil
		})
	}})
}

// histogram adds the count and the sum of a histogram, from which a mean can be calculated.
func (r *reader) histogram(name string, b []byte) error {
	return r.each(b, map[protowire.Number]func([]byte) error{points: func(p []byte) error {
		return eachField(p, func(n protowire.Number, v value) error {
			switch {
			case n == histogramCount && v.kind == protowire.Fixed64Type:
				return r.add(name+".count", float64(v.number), true)
			case n == histogramSum && v.kind == protowire.Fixed64Type:
				return r.add(name+".sum", math.Float64frombits(v.number), true)
			}
			return nil
		})
	}})
}

func (r *reader) add(name string, v float64, counts bool) error {
	if len(r.points) == pointsMax {
		return fmt.Errorf("telemetry: more than %d values", pointsMax)
	}
	if !math.IsNaN(v) && !math.IsInf(v, 0) && !(counts && v < 0) {
		r.points = append(r.points, point{name, v, counts})
	}
	return nil
}

// value is the content of a field.
type value struct {
	kind   protowire.Type
	number uint64 // of varints and fixed fields
	bytes  []byte
}

// eachField calls f with each field of a message.
func eachField(b []byte, f func(protowire.Number, value) error) error {
	for len(b) > 0 {
		n, kind, size := protowire.ConsumeTag(b)
		if size < 0 {
			return errMalformed
		}
		b = b[size:]
		v := value{kind: kind}
		switch kind {
		case protowire.VarintType:
			v.number, size = protowire.ConsumeVarint(b)
		case protowire.Fixed32Type:
			var short uint32
			short, size = protowire.ConsumeFixed32(b)
			v.number = uint64(short)
		case protowire.Fixed64Type:
			v.number, size = protowire.ConsumeFixed64(b)
		case protowire.BytesType:
			v.bytes, size = protowire.ConsumeBytes(b)
		default:
			return errMalformed // groups are obsolete in protobuf, and nested ones would be expensive
		}
		if size < 0 {
			return errMalformed
		}
		b = b[size:]
		if err := f(n, v); err != nil {
			return err
		}
	}
	return nil
}
