package raft

// ELRVersionLevel is the level from which eligible leader replicas can be turned off.
const ELRVersionLevel uint16 = 11

// ELRVersionKey is the cluster-wide setting that stores Kafka's feature eligible.leader.replicas.version.
const ELRVersionKey = "millrace.eligible.leader.replicas.version"

// ELRVersion returns 1, or 0 if an operator has turned eligible leader replicas off.
func (m *Image) ELRVersion() int16 {
	if n, ok := parseInt(m.ClusterConfig()[ELRVersionKey]); ok && n == 0 && m.Level >= ELRVersionLevel {
		return 0
	}
	return 1
}

// setISR is Partition.setISR with the cluster's settings. At ELRVersion 0 only the last members of the ISR stay eligible,
// as in Kafka, where they remain in the ISR. That is a subset of the usual ELR, so it is safe to change the version.
func (m *Image) setISR(t *Topic, p *Partition, isr []int32) {
	minISR := m.effectiveMinISR(t, p)
	if m.ELRVersion() == 0 && len(p.ISR) > 0 {
		p.ELR, minISR = nil, 1
	}
	p.setISR(isr, minISR)
}
