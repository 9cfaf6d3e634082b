package broker

import (
	"context"
	"errors"
	"fmt"

	"millrace/broker/errcode"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// UnregisterBroker, version 0: removes a broker from the metadata. It must be fenced and have no replicas, and its node
// must have been removed from the raft group.
func (b *Broker) unregisterBroker(ctx context.Context, rc *requestContext, req *kmsg.UnregisterBrokerRequest) *kmsg.UnregisterBrokerResponse {
	ctx, cancel := adminDeadline(ctx, 0)
	defer cancel()
	resp := kmsg.NewPtrUnregisterBrokerResponse()
	err := b.forgetBroker(ctx, req.BrokerID)
	if errors.Is(err, raft.InvalidCommand) {
		err = fmt.Errorf("%w; to remove it from the cluster, run: millrace cluster drain %d, then millrace cluster remove %[2]d", err, req.BrokerID)
	}
	if resp.ErrorCode, resp.ErrorMessage = answer(err); err == nil {
		b.log.Info("broker unregistered", "broker", req.BrokerID, "client", rc.ClientID, "host", rc.ClientHost)
	}
	return resp
}

func (b *Broker) forgetBroker(ctx context.Context, id int32) error {
	if b.meta.Image().Broker(id) == nil {
		return faultf(errcode.BrokerIDNotRegistered, "Broker ID %d is not currently registered", id)
	}
	return b.Operator().Forget(ctx, id)
}
