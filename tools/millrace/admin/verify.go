package admin

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"

	"millrace/broker/cluster/membership"
)

// Verifier is the part of a broker that checks the stored records of a cluster, or of a standalone broker.
type Verifier interface {
	StartVerification(ctx context.Context, r membership.VerifyRequest) (membership.Verification, error)
	Verification(ctx context.Context, id string, nodes []int32) membership.Verification
}

// verifyRateMin is the lowest pace of a check in bytes per second, at which it still notices its cancellation within seconds.
const verifyRateMin = 1 << 20

// AttachVerifier sets what /cluster/verify uses. It must be called before AttachCluster.
func (s *Server) AttachVerifier(v Verifier) { s.verifier.Store(&v) }

var errNoVerifier = errors.New("this server does not check records")

func (s *Server) postVerify(ctx context.Context, _ Cluster, body io.Reader) (any, error) {
	var r membership.VerifyRequest
	if err := read(body, &r, nil); err != nil {
		return nil, err
	}
	if r.BytesPerSecond != 0 && r.BytesPerSecond < verifyRateMin {
		return nil, badRequest{errors.New("the rate must be at least 1 MiB a second")}
	}
	v := s.verifier.Load()
	if v == nil {
		return nil, errNoVerifier
	}
	return (*v).StartVerification(ctx, r)
}

func (s *Server) getVerify(w http.ResponseWriter, r *http.Request) {
	s.onCluster(func(ctx context.Context, _ Cluster, _ io.Reader) (any, error) {
		var nodes []int32
		for _, text := range r.URL.Query()["node"] {
			id, err := strconv.ParseInt(text, 10, 32)
			if err != nil || slices.Contains(nodes, int32(id)) {
				return nil, badRequest{errors.New("each node must be another number")}
			}
			nodes = append(nodes, int32(id))
		}
		v := s.verifier.Load()
		if v == nil {
			return nil, errNoVerifier
		}
		return (*v).Verification(ctx, r.URL.Query().Get("id"), nodes), nil
	})(w, r)
}
