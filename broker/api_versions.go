package broker

import (
	"regexp"
	"slices"

	"millrace/broker/api/adminapi"
	"millrace/broker/protocol/errcode"
	"millrace/broker/protocol/wire"
	"millrace/broker/request"
	"millrace/netpoll"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ApiVersions, versions 0-5. Version 3 carries the client's software name and
// version (KIP-511), which are checked as in Kafka, and the features. Version 5
// names the cluster and the node that the client means to reach (KIP-1242).

// advertisedAPIs returns the version ranges of the dispatch table, without APIs above the cluster's metadata level.
func (b *Broker) advertisedAPIs() []kmsg.ApiVersionsResponseApiKey {
	keys := make([]kmsg.ApiVersionsResponseApiKey, 0, len(apis))
	for _, a := range apis {
		if isTelemetry(a.key) && !b.telemetry.On() || a.level > b.meta.Image().Level {
			continue
		}
		k := kmsg.NewApiVersionsResponseApiKey()
		k.ApiKey, k.MinVersion, k.MaxVersion = a.key, a.min, a.max
		if a.key == int16(kmsg.Produce) {
			// librdkafka before 2.8 turns compression off when the lowest version of Produce is above 0 (KAFKA-18659).
			// Requests below version 3 are still refused.
			k.MinVersion = 0
		}
		keys = append(keys, k)
	}
	return keys
}

func (b *Broker) apiVersions(_ *request.Context, c *call, req *kmsg.ApiVersionsRequest) {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.Version = req.Version
	s := c.conn.Data.(*session)
	switch {
	case req.Version >= 3 && !(softwareName.MatchString(req.ClientSoftwareName) && softwareName.MatchString(req.ClientSoftwareVersion)),
		req.Version >= 5 && (req.ClusterID == nil) != (req.NodeID == -1):
		resp.ErrorCode = errcode.InvalidRequest
	case b.misdirected(s, req):
		resp.ErrorCode = errcode.RebootstrapRequired
	default:
		resp.ApiKeys = b.advertisedAPIs()
		adminapi.SetFeatures(resp, b.meta.Image())
		if s.controller {
			resp.ApiKeys = slices.DeleteFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return !adminapi.OfController(k.ApiKey) })
		}
		s.software, s.softwareVersion = req.ClientSoftwareName, req.ClientSoftwareVersion
		if s.login != nil {
			s.login.VersionsTold()
		}
	}
	c.Respond(resp)
}

// misdirected reports whether a client has reached another cluster or node than it means to, because its metadata is old.
// As in Kafka, that is not checked before the authentication: Java's client takes every error there for a fatal one, and
// asks again afterwards.
func (b *Broker) misdirected(s *session, req *kmsg.ApiVersionsRequest) bool {
	if req.ClusterID == nil || s.login != nil && s.login.Client() == nil {
		return false
	}
	return *req.ClusterID != b.meta.Image().ClusterID || req.NodeID != b.nodeID
}

// softwareName is the pattern of valid names and versions of client software (KIP-511).
var softwareName = regexp.MustCompile(`^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$`)

// apiVersionsUnknown answers an ApiVersions request of an unsupported version. The answer is in version 0, with
// UNSUPPORTED_VERSION and the range of ApiVersions, so that the client can retry (KIP-511). Clients hang after any other
// answer.
func (b *Broker) apiVersionsUnknown(conn *netpoll.Conn, corr int32) {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = errcode.UnsupportedVersion
	for _, k := range b.advertisedAPIs() {
		if k.ApiKey == 18 {
			resp.ApiKeys = append(resp.ApiKeys, k)
		}
	}
	out := conn.Loop().NewResponse()
	out.Append(resp.AppendTo(wire.AppendResponseHeader(nil, corr, false)))
	conn.Reply(conn.Begin(), out)
}
