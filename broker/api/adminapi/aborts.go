package adminapi

import (
	"millrace/broker/request"
	"millrace/broker/request/audit"
	"millrace/broker/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// RecordAbort records in the audit trail that a client has taken over a transactional id, and so has aborted the ongoing transaction of a
// producer. certain is false if the coordinator may have lost the abort. RecordAbort waits for the data directory.
func (h *Handlers) RecordAbort(rc *request.Context, id string, producerID int64, epoch int16, certain bool) {
	detail := audit.Fields{"aborted": true, "producer_id": producerID, "producer_epoch": epoch}
	item := audit.NewItem(audit.Resource(acl.TransactionalID, id), detail)
	if certain {
		item.Result = audit.OK
	}
	h.trail.BeginHurried(rc.Actor(), kmsg.InitProducerID.Name(), item).End(item)
}
