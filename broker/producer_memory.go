package broker

import (
	"fmt"
	"io"

	"millrace/broker/cluster/membership"
	"millrace/broker/config"
	"millrace/broker/protocol/wire"
	"millrace/engine"
	"millrace/internal/logging"
	"millrace/internal/promtext"
)

// producerMemory connects the engines' memory for producers with its setting, the metrics, the status and the broker log.
type producerMemory struct {
	*engine.ProducerMemory
	machine config.Machine
	logged  logging.Few
}

// open makes the memory for the recovery of the data directories. A dynamic setting may have raised the limit, and is not known
// before the metadata is open. So recovery gets a generous limit, or it would evict producers that fit.
func (m *producerMemory) open(conf *config.Broker, machine config.Machine) {
	m.machine = machine
	m.ProducerMemory = engine.NewProducerMemory(max(conf.ProducerMemoryBytes(machine), machine.MemoryBytes/4))
}

// follow applies the current setting.
func (m *producerMemory) follow(conf *config.Broker) { m.SetLimit(conf.ProducerMemoryBytes(m.machine)) }

// shortage returns nil while less than four fifths of the limit are in use. The alert MillraceProducerMemoryFills has the same mark.
func (m *producerMemory) shortage() *membership.ProducerShortage {
	u := m.Usage()
	if u.Bytes < u.Limit-u.Limit/5 {
		return nil
	}
	return &membership.ProducerShortage{Bytes: u.Bytes, Limit: u.Limit, Topic: u.Crowd}
}

func (m *producerMemory) writeMetrics(w io.Writer) {
	u := m.Usage()
	promtext.Metric(w, "producer_memory_bytes", u.Bytes, "Memory that the state of idempotent and transactional producers takes.")
	promtext.Metric(w, "producer_memory_limit_bytes", u.Limit, "The value of millrace.producer.memory.bytes. New producers are refused once the state of all producers takes this much memory.")
	promtext.Metric(w, "producer_memory_refusals_total", u.Refused, "Batches of new producers that were refused because of millrace.producer.memory.bytes.")
}

func (c *produceConn) LogRefusedProducer(frame []byte, topic string) {
	m := &c.b.producerMemory
	if !m.logged.Allow(c.b.now(), topic) {
		return
	}
	r, u := wire.NewReader(frame), m.Usage()
	c.b.log.Warn("new producers are refused: reuse producers, or raise millrace.producer.memory.bytes",
		"topic", topic, "client", fmt.Sprintf("%.200s", wire.ReadHeaderStart(&r).ClientID), "host", "/"+c.s.host, "principal", c.s.principal,
		"used_bytes", u.Bytes, "limit_bytes", u.Limit, "crowded_topic", u.Crowd)
}
