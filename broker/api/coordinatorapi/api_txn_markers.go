package coordinatorapi

import (
	"millrace/broker/coordinator/txn"
	"millrace/broker/protocol/errcode"
	"millrace/broker/request"
	"millrace/engine/producer"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// newerMarkers is the transaction version from which on the epoch of a marker is above that of the transaction
// (KIP-1228).
const newerMarkers = 2

// WriteTxnMarkers ends transactions that their coordinator has lost (kafka-transactions.sh abort). It sends each marker
// to the leaders of its partitions.
func (h *Handlers) WriteTxnMarkers(_ *request.Context, c request.Responder, req *kmsg.WriteTxnMarkersRequest) {
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	partitions := 0
	for _, m := range req.Markers {
		for _, t := range m.Topics {
			partitions += len(t.Partitions)
		}
	}
	all := request.NewMerger(partitions, func() { c.Respond(resp) })
	for _, m := range req.Markers {
		rm := kmsg.NewWriteTxnMarkersResponseMarker()
		rm.ProducerID = m.ProducerID
		for _, t := range m.Topics {
			rt := kmsg.NewWriteTxnMarkersResponseMarkerTopic()
			rt.Topic = t.Topic
			rt.Partitions = make([]kmsg.WriteTxnMarkersResponseMarkerTopicPartition, len(t.Partitions))
			rm.Topics = append(rm.Topics, rt)
		}
		resp.Markers = append(resp.Markers, rm)
	}
	for i := range req.Markers {
		m := markerOf(&req.Markers[i])
		for j, t := range req.Markers[i].Topics {
			for k, p := range t.Partitions {
				answer := &resp.Markers[i].Topics[j].Partitions[k]
				answer.Partition = p
				if m.ProducerID < 0 { // not a valid producer id
					all.Part(func() { answer.ErrorCode = errcode.InvalidProducerIDMapping })
					continue
				}
				h.router.WriteMarker(txn.Partition{Topic: t.Topic, Partition: p}, m, func(code int16) { all.Part(func() { answer.ErrorCode = code }) })
			}
		}
	}
}

// markerOf returns a marker that ends any open transaction of the producer in that epoch, because the request does not
// have the transaction's start.
func markerOf(m *kmsg.WriteTxnMarkersRequestMarker) producer.Marker {
	of := producer.Transaction{ProducerID: m.ProducerID, Epoch: m.ProducerEpoch, Start: producer.Unnamed}
	if m.TransactionVersion >= newerMarkers {
		of.Epoch--
	}
	return producer.Marker{Transaction: of, MarkerEpoch: m.ProducerEpoch, Commit: m.Committed, CoordinatorEpoch: m.CoordinatorEpoch}
}
