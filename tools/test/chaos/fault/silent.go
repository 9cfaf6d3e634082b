package fault

import (
	"errors"
	"slices"
	"sync"
	"time"

	"millrace/tools/test/chaos/cluster"
)

// silences has the faults in which a dead machine responds to nothing, and stays away until the clients have gone on without it.
var silences = []Fault{
	{"silent death", true, 0, 0, sick(dieSilently)},
	{"blackout", true, 0, 4 * time.Second, sick(blackout)},
}

// silentPause is the time within which running clients go on beside a silent node. Their attempts to reach it take most of that.
const silentPause = 20 * time.Second

func dieSilently(s *strike) error {
	if err := s.node.Kill(); err != nil {
		return err
	}
	return s.silentDuring(func() error { return nil })
}

// blackout takes the power of all nodes, or kills them if they have no disks of their own. All but one return, at once or some seconds
// apart. In one of three cases they crash once more, as soon as they are ready or a moment before.
func blackout(s *strike) error {
	if err := s.endAll(); err != nil {
		return err
	}
	others := slices.DeleteFunc(slices.Clone(s.cluster.Nodes), func(n *cluster.Node) bool { return n == s.node })
	return s.silentDuring(func() (err error) {
		if s.random.IntN(3) == 0 {
			for _, n := range others {
				err = errors.Join(err, n.Launch())
			}
			s.wait()
			for _, n := range others {
				err = errors.Join(err, n.Kill())
			}
		}
		errs, late := make([]error, len(others)), s.random.IntN(len(others)+1)
		var all sync.WaitGroup
		for i, n := range others {
			all.Go(func() {
				if i == late {
					s.wait()
				}
				errs[i] = s.revive(n)
			})
		}
		all.Wait()
		return errors.Join(err, errors.Join(errs...))
	})
}

// endAll ends all nodes at once.
func (s *strike) endAll() error {
	if !s.cluster.Disks() {
		return s.cluster.Kill()
	}
	return s.unpowerAll()
}

// silentDuring keeps the dead node silent while first runs and until the clients have gone on, and then starts it.
func (s *strike) silentDuring(first func() error) error {
	end, err := s.cluster.Silence(s.node)
	if err == nil {
		err = first()
	}
	if err == nil {
		err = s.endure(silentPause)
	}
	if err = errors.Join(err, end()); err != nil {
		return err
	}
	return s.revive(s.node)
}
