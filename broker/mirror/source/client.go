package source

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"millrace/broker/config/clientconfig"
	"millrace/broker/protocol/mirrorapi"
)

const (
	clientID = mirrorapi.ClientID
	// frameBytesMax is the most that franz-go allows. A response has at least one whole batch, however large.
	frameBytesMax = 1 << 30
	// retryTimeout is how long Request looks for a coordinator or a leader. Its callers repeat it.
	retryTimeout = 3 * time.Second
	// callTimeout limits a whole call other than Fetch: the connection, the login, a pause for a quota, and the response.
	callTimeout = time.Minute
	// The versions of Fetch that are used. Kafka 2.3 has the oldest. The newest names topics by id, and came with Kafka 3.1.
	fetchOldest, fetchByName, fetchByID = 11, 12, 13
)

// Client is a client of a source.
type Client struct {
	kafka     *kgo.Client
	settings  *clientconfig.Settings
	bootstrap []string
	addresses addresses
	responded atomic.Bool // a request has succeeded since the last broken connection

	mu       sync.Mutex
	fetchers map[int32]*fetcher // the connections for Fetch that are not in use; nil after Close
}

// Open returns a client of the brokers at bootstrap, with a login of package clientconfig. It does not connect yet.
// tokenFiles are the files from which the login may read tokens.
func Open(bootstrap []string, login []byte, tokenFiles ...string) (*Client, error) {
	settings, err := clientconfig.FromLogin(login, tokenFiles...)
	if err != nil {
		return nil, err
	}
	if len(bootstrap) == 0 { // franz-go would connect to this machine
		return nil, errNoAddress
	}
	c := &Client{settings: settings, bootstrap: slices.Clone(bootstrap)}
	c.fetchers = map[int32]*fetcher{}
	c.kafka, err = kgo.NewClient(append(settings.Options(),
		kgo.SeedBrokers(bootstrap...), kgo.ClientID(clientID), kgo.DisableClientMetrics(), kgo.WithHooks(&c.addresses),
		kgo.RequiredAcks(kgo.AllISRAcks()), kgo.RetryTimeout(retryTimeout),
		kgo.BrokerMaxReadBytes(frameBytesMax), kgo.BrokerMaxWriteBytes(frameBytesMax),
	)...)
	if err != nil {
		return nil, fmt.Errorf("--from: %w", err)
	}
	return c, nil
}

// Request sends a request to the responsible brokers, such as the coordinators of its groups, and merges their responses. If
// some brokers fail, it returns the responses of the others with the error.
func (c *Client) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	resp, err := c.kafka.Request(ctx, req)
	if resp != nil && reflect.ValueOf(resp).IsNil() { // as franz-go returns it for a failed Metadata request
		resp = nil
	}
	return resp, c.explain(ctx, req, c.bootstrap, err)
}

// Broker sends a request to one broker, once. Produce is sent with acks=all.
func (c *Client) Broker(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	resp, err := c.kafka.Broker(int(broker)).Request(ctx, req)
	return resp, c.explain(ctx, req, c.addressOf(broker), err)
}

// Any sends a request that every broker can answer.
func (c *Client) Any(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return c.Request(ctx, req)
}

// Check returns the cluster id, if the source responds, accepts the login and is new enough.
func (c *Client) Check(ctx context.Context) (clusterID string, err error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{} // nil would ask for all
	metadata, err := req.RequestWith(ctx, c)
	if err != nil {
		return "", err
	}
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, c)
	if err != nil {
		return "", err
	}
	if newest := newestOf(versions, kmsg.Fetch); newest < fetchOldest {
		return "", tooOld(c.bootstrap, newest)
	}
	if metadata.ClusterID == nil || *metadata.ClusterID == "" {
		return "", &failure{"the source tells no cluster id, by which a mirror would recognize it", errors.ErrUnsupported, kerr.UnsupportedVersion}
	}
	return *metadata.ClusterID, nil
}

// newestOf returns the newest version of a request that a broker offers; -1 if it offers none.
func newestOf(versions *kmsg.ApiVersionsResponse, key kmsg.Key) int16 {
	newest, _ := kversion.FromApiVersionsResponse(versions).LookupMaxKeyVersion(key.Int16())
	return newest
}

func (c *Client) addressOf(broker int32) []string {
	if address, known := c.addresses.byID.Load(broker); known {
		return []string{address.(string)}
	}
	return c.bootstrap
}

// Close ends the requests under way, and closes the connections.
func (c *Client) Close() {
	c.kafka.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range c.fetchers {
		f.close()
	}
	c.fetchers = nil
}

// addresses remembers where each broker was last looked for, so that an error names the address that the source advertises.
type addresses struct{ byID sync.Map }

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (a *addresses) OnBrokerConnect(b kgo.BrokerMetadata, _ time.Duration, _ net.Conn, _ error) {
	a.byID.Store(b.NodeID, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
}
