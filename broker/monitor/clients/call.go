package clients

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/protocol/tagged"
)

// ErrUnsupported is the error of Call if the broker has ignored the request.
var ErrUnsupported = errors.New("the broker cannot watch clients: it is not Millrace, or a version before 0.7.0")

var field = tagged.Field[request, response]{Tag: 0x4d43, Unsupported: ErrUnsupported}

type request struct {
	Millis int32 `json:"ms"`
}

type response struct {
	Error  string  `json:"error,omitempty"`
	Report *Report `json:"report,omitempty"`
}

// Call asks a broker to watch the clients of its cluster for a time. The response comes after that time.
func Call(ctx context.Context, broker kmsg.Requestor, length time.Duration) (*Report, error) {
	if err := CheckLength(length); err != nil {
		return nil, err
	}
	out, err := field.Call(ctx, broker, request{int32(length.Milliseconds())})
	if err == nil && out.Report == nil {
		err = errors.New(out.Error)
	}
	return out.Report, err
}

// Serve responds to a request of Call with the result of watch. It returns nil for any other DescribeCluster.
func Serve(req *kmsg.DescribeClusterRequest, watch func(length time.Duration) (*Report, error)) *kmsg.DescribeClusterResponse {
	return field.Serve(req, func(in request, err error) (out response) {
		if err == nil {
			out.Report, err = watch(time.Duration(in.Millis) * time.Millisecond)
		}
		if err != nil {
			out.Error = err.Error()
		}
		return out
	})
}
