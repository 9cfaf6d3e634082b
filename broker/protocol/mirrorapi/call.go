package mirrorapi

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/protocol/tagged"
)

// Timeout is the longest time that a broker takes for a request. A client must wait at least as long for the response.
const Timeout = 90 * time.Second

// ErrUnsupported is the error of Call if the broker has ignored the request.
var ErrUnsupported = errors.New("the broker has no mirrors: it is not Millrace, or a version before 0.3.0")

var field = tagged.Field[Request, Response]{Tag: 0x4d52, Unsupported: ErrUnsupported}

// Call sends a request to a broker. A refusal is returned as an error, with the broker's words.
func Call(ctx context.Context, broker kmsg.Requestor, r Request) (Response, error) {
	out, err := field.Call(ctx, broker, r)
	if out.Error != "" {
		err = errors.New(out.Error)
	}
	return out, err
}

// Serve passes the Request in req to handle, and returns the response. It returns nil for a plain DescribeCluster.
func Serve(req *kmsg.DescribeClusterRequest, handle func(Request) (Response, error)) *kmsg.DescribeClusterResponse {
	return field.Serve(req, func(in Request, err error) (out Response) {
		if err == nil {
			out, err = handle(in)
		}
		if err != nil {
			out.Error = err.Error()
		}
		return out
	})
}

// Carries reports whether a DescribeCluster request has a command.
func Carries(req *kmsg.DescribeClusterRequest) bool { return field.In(&req.UnknownTags) }

// RequestIn returns the command that Serve would handle, or the zero value if there is none.
func RequestIn(req *kmsg.DescribeClusterRequest) Request {
	in, err := field.Request(req)
	if err != nil {
		return Request{}
	}
	return in
}

// ResponseIn returns what Serve has put into a response.
func ResponseIn(resp *kmsg.DescribeClusterResponse) Response {
	out, err := field.Response(resp)
	if err != nil {
		return Response{Error: err.Error()}
	}
	return out
}
