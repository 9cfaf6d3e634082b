package tagged

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Field is a tagged field with a request Q and a response A. A must have the text of a refusal in the JSON field "error".
type Field[Q, A any] struct {
	// Tag is the number of the field. Kafka numbers its own from 0.
	Tag uint32
	// Unsupported is the error of Call if the broker has ignored the request.
	Unsupported error
}

// Call sends a request to a broker, and returns its response.
func (f Field[Q, A]) Call(ctx context.Context, broker kmsg.Requestor, request Q) (none A, _ error) {
	body, err := json.Marshal(request)
	if err != nil {
		return none, err
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(f.Tag, body)
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return none, err
	}
	if !f.In(&resp.UnknownTags) {
		return none, f.Unsupported
	}
	response, err := f.Response(resp)
	if err != nil {
		return none, fmt.Errorf("the broker's response: %w", err)
	}
	return response, nil
}

// Serve returns the response to the request in req, or nil if req lacks the field. respond also gets the error of a malformed request.
func (f Field[Q, A]) Serve(req *kmsg.DescribeClusterRequest, respond func(Q, error) A) *kmsg.DescribeClusterResponse {
	if !f.In(&req.UnknownTags) {
		return nil
	}
	body, err := json.Marshal(respond(f.Request(req)))
	if err != nil {
		body, _ = json.Marshal(map[string]string{"error": err.Error()}) // strings can always be encoded
	}
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.UnknownTags.Set(f.Tag, body)
	return resp
}

// In reports whether tags has the field.
func (f Field[Q, A]) In(tags *kmsg.Tags) bool { return f.find(tags) != nil }

// Request decodes the field of a request.
func (f Field[Q, A]) Request(req *kmsg.DescribeClusterRequest) (request Q, err error) {
	err = json.Unmarshal(f.find(&req.UnknownTags), &request)
	return request, err
}

// Response decodes the field of a response.
func (f Field[Q, A]) Response(resp *kmsg.DescribeClusterResponse) (response A, err error) {
	err = json.Unmarshal(f.find(&resp.UnknownTags), &response)
	return response, err
}

func (f Field[Q, A]) find(tags *kmsg.Tags) (body []byte) {
	tags.Each(func(key uint32, value []byte) {
		if key == f.Tag {
			body = value
		}
	})
	return body
}
