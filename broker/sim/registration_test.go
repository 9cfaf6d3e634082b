package sim

import (
	"fmt"

	"millrace/broker/membership"
	"millrace/engine/dirs"
	"millrace/engine/disk"
	"millrace/raft"
)

// registration is what the broker keeps of its last one (see membership.Registration).
type registration struct {
	epoch int64 // -1: none yet
	boot  string
	clean bool
}

const registrationPath = dataDir + "/registration"

// register is what the broker does before anything else: see Register in broker/membership.
func (n *node) register() {
	last := n.readRegistration()
	boot, err := n.disk.BootID()
	if err != nil {
		return
	}
	img := n.w.log.At(n.seen)
	cmd := raft.RegisterBrokerV2{
		RegisterBroker: raft.RegisterBroker{
			ID: n.id, DirectoryID: n.directory, IncarnationID: n.incarnation, Host: "h", Port: 1, MaxLevel: raft.MaxLevel, Fenced: true,
			ReplaceDirectory: n.dirs > 1, // an operator's word
		},
	}
	if n.w.moves != nil {
		cmd.Rack = rackOf(n.id)
	}
	stop := last.stop(img, n.id, n.directory, boot)
	if err := membership.NameLosses(&cmd, img, n.store, stop); err != nil {
		n.failed("losses", err)
		return
	}
	n.comparison.registering(n, img, &cmd, stop)
	if last == nil {
		n.writeRegistration(registration{epoch: -1, boot: boot})
	}
	n.tryRegister(cmd, boot)
}

func (n *node) tryRegister(cmd raft.RegisterBrokerV2, boot string) {
	n.propose(cmd, func(r raft.Result, err error) {
		switch {
		case err != nil:
			n.after(n.w.between(20*ms, 100*ms), func() { n.tryRegister(cmd, boot) })
			return
		case r.Code != raft.OK:
			n.w.fail("node %d: registration: %v", n.id, r.Err())
		}
		if n.writeRegistration(registration{epoch: r.Value, boot: boot}); n.ending {
			return
		}
		if err := n.store.Registered(); err != nil {
			n.failed("told of damage", err)
			return
		}
		n.epoch, n.bare = r.Value, false
		n.comparison.responder.Registered(n.epoch)
		n.w.tracef("node %d is registered: epoch %d, lost %v", n.id, n.epoch, cmd.Damaged)
		n.follow()
	})
}

func (r *registration) stop(img *raft.Image, id int32, directory raft.UUID, boot string) dirs.Stop {
	switch known := img.Broker(id); {
	case r.powerLost(img, id, directory, boot):
		return dirs.PowerLost
	case r != nil && r.clean && known != nil && known.Epoch == r.epoch:
		return dirs.CleanStop
	}
	return dirs.Killed
}

func (r *registration) powerLost(img *raft.Image, id int32, directory raft.UUID, boot string) bool {
	known := img.Broker(id)
	switch {
	case r == nil:
		return known != nil && known.Epoch >= 0 && known.DirectoryID == directory
	case r.epoch == -1:
		return false
	case r.clean && known != nil && known.Epoch == r.epoch:
		return false
	}
	return r.boot != boot
}

func (n *node) readRegistration() *registration {
	b, err := disk.ReadFile(n.disk, registrationPath, 1000)
	if err != nil {
		return nil
	}
	r := new(registration)
	if _, err := fmt.Sscanf(string(b), "%d %s %t", &r.epoch, &r.boot, &r.clean); err != nil {
		n.w.fail("node %d: %q: %v", n.id, b, err)
	}
	return r
}

func (n *node) writeRegistration(r registration) {
	if err := disk.WriteFileAtomic(n.disk, registrationPath, fmt.Appendf(nil, "%d %s %t", r.epoch, r.boot, r.clean)); err != nil {
		n.failed("registration", err)
	}
}
