package membership

// Faults counts what is wrong in the partitions of one node.
type Faults struct {
	// HangingTransactions are open in partitions that the node leads, and older than any coordinator allows.
	HangingTransactions int `json:"hanging_transactions,omitempty"`
	// DamagedPartitions have stored records that fail their checksum.
	DamagedPartitions int64 `json:"damaged_partitions,omitempty"`
}

func (n *node) faults() Faults {
	if n.o.Applied() == 0 {
		return Faults{} // there are no partitions yet
	}
	return Faults{n.o.HangingTransactions(), n.o.DamagedPartitions()}
}
