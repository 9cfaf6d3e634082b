package admin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/protocol/mirrorapi"
	"millrace/broker/protocol/wire"
)

// kafkaTimeout bounds one request. Those of the mirror commands take longest.
const kafkaTimeout = mirrorapi.Timeout + 5*time.Second

// kafka executes one request of Kafka's protocol with all rights. The query has its key and version. The bodies are
// those of the protocol, without length and header.
func (s *Server) kafka(w http.ResponseWriter, r *http.Request) {
	n := s.node.Load()
	if n == nil {
		answerError(w, http.StatusServiceUnavailable, errors.New("starting"))
		return
	}
	req, err := readRequest(r, http.MaxBytesReader(w, r.Body, bodyBytesMax))
	if err != nil {
		answerError(w, http.StatusBadRequest, err)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), kafkaTimeout)
	defer cancel()
	resp, err := (*n).Request(ctx, req)
	if err != nil {
		answerError(w, http.StatusConflict, err)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	_, _ = w.Write(wire.AppendResponse(nil, resp)) // fails only if the client has disconnected
}

func readRequest(r *http.Request, in io.Reader) (kmsg.Request, error) {
	key, keyErr := strconv.ParseInt(r.URL.Query().Get("key"), 10, 16)
	version, versionErr := strconv.ParseInt(r.URL.Query().Get("version"), 10, 16)
	req := kmsg.RequestForKey(int16(key))
	if keyErr != nil || versionErr != nil || req == nil || version < 0 || int16(version) > req.MaxVersion() {
		return nil, fmt.Errorf("%s: write ?key=NUMBER&version=NUMBER of an API of Kafka's", r.URL)
	}
	body, err := io.ReadAll(in)
	if err != nil {
		return nil, err
	}
	req.SetVersion(int16(version))
	if err := req.ReadFrom(body); err != nil {
		return nil, fmt.Errorf("%s version %d: %w", kmsg.NameForKey(req.Key()), version, err)
	}
	return req, nil
}

// Client sends requests to the broker that runs on a data directory, over its socket. It is a kmsg.Requestor.
type Client struct {
	http     *http.Client
	versions map[int16]int16 // highest version of each API; nil until the first request
}

// NewClient returns a client that connects with its first request. It must be used by one goroutine at a time.
func NewClient(dir string) *Client {
	return &Client{http: &http.Client{Transport: SocketTransport(dir)}}
}

// Close closes the connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Request sends a request in the highest version that both ends support.
func (c *Client) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if c.versions == nil {
		answer, err := c.send(ctx, kmsg.NewPtrApiVersionsRequest(), 0)
		if err != nil {
			return nil, err
		}
		c.versions = map[int16]int16{}
		for _, k := range answer.(*kmsg.ApiVersionsResponse).ApiKeys {
			c.versions[k.ApiKey] = k.MaxVersion
		}
	}
	most, known := c.versions[req.Key()]
	if !known {
		return nil, fmt.Errorf("the broker does not know %s: it runs an older version", kmsg.NameForKey(req.Key()))
	}
	return c.send(ctx, req, min(most, req.MaxVersion()))
}

func (c *Client) send(ctx context.Context, req kmsg.Request, version int16) (kmsg.Response, error) {
	req.SetVersion(version)
	encoded := req.AppendTo([]byte{})
	if encoded == nil {
		return nil, errors.New("a name or value has more than the 32,767 bytes that Kafka's protocol allows")
	}
	url := fmt.Sprintf("http://localhost/kafka?key=%d&version=%d", req.Key(), version)
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(encoded))
	if err != nil {
		return nil, err
	}
	answer, err := c.http.Do(post)
	if err != nil {
		return nil, err
	}
	defer func() { _ = answer.Body.Close() }() // everything needed was read
	body, err := io.ReadAll(io.LimitReader(answer.Body, answerBytesMax))
	if err != nil {
		return nil, err
	}
	if answer.StatusCode != http.StatusOK {
		return nil, Refused(answer, body)
	}
	resp := req.ResponseKind()
	resp.SetVersion(version)
	return resp, resp.ReadFrom(body)
}
