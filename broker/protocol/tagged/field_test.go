package tagged

import (
	"context"
	"errors"
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type quotient struct {
	Error string  `json:"error,omitempty"`
	Value float64 `json:"value"`
}

var inverse = Field[float64, quotient]{Tag: 7, Unsupported: errors.New("unsupported")}

func invert(x float64, err error) quotient {
	if err != nil {
		return quotient{Error: "malformed"}
	}
	return quotient{Value: math.Pow(x, -1)}
}

// broker serves one field, and ignores all others.
type broker Field[float64, quotient]

func (b broker) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	if resp := Field[float64, quotient](b).Serve(req.(*kmsg.DescribeClusterRequest), invert); resp != nil {
		return resp, nil
	}
	return req.ResponseKind(), nil
}

func TestCall(t *testing.T) {
	if got, err := inverse.Call(t.Context(), broker(inverse), 4); err != nil || got != (quotient{Value: 0.25}) {
		t.Errorf("the response is %+v, %v", got, err)
	}
	if got, err := inverse.Call(t.Context(), broker(inverse), 0); err != nil || got.Error == "" {
		t.Errorf("a response that JSON cannot encode arrives as %+v, %v", got, err)
	}
	if _, err := inverse.Call(t.Context(), broker{Tag: 8}, 4); !errors.Is(err, inverse.Unsupported) {
		t.Errorf("a request that the broker ignores ends with %v", err)
	}
}

func TestMalformedRequestIsRefused(t *testing.T) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(inverse.Tag, []byte("{"))
	if got, err := inverse.Response(inverse.Serve(req, invert)); err != nil || got.Error != "malformed" {
		t.Errorf("the response is %+v, %v", got, err)
	}
}
