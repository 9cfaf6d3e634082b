package broker

import (
	"millrace/broker/coordinator"
	"millrace/broker/coordinator/group"
	"millrace/broker/coordinator/txn"
	"millrace/broker/mirror"
	"millrace/broker/mirror/access"
	"millrace/broker/mirror/groups"
	"millrace/broker/mirror/link"
)

// newGroupCopier must be called when the admin handlers exist. The coordinators are created after it, because they ask it about groups.
func newGroupCopier(b *Broker) *groups.Copier {
	return groups.New(groups.Options{
		Node:         link.Node{Runtime: mirror.NewRuntime(b.now), ID: b.nodeID, Logger: b.log, Image: b.view.Image, Propose: b.view.ProposeItems},
		Groups:       func(p int32) *coordinator.Runner[*group.Machine] { return b.coordinators.OffsetsRunner(p) },
		Transactions: func(p int32) *coordinator.Runner[*txn.Machine] { return b.coordinators.TransactionsRunner(p) },
		Admin:        b.admin,
	})
}

func mirrorCompanions(b *Broker) []link.Companion {
	controls := func() bool { return b.meta.Port() == nil || b.meta.IsController() }
	return []link.Companion{b.groupCopier, access.New(access.Options{Image: b.view.Image, Propose: b.view.Propose, Copies: controls, Admin: b.admin})}
}
