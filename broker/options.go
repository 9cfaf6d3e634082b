package broker

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"millrace/broker/api/adminapi"
	"millrace/broker/cluster/membership"
	"millrace/broker/config"
	"millrace/broker/tier/store"
	"millrace/engine"
	"millrace/engine/dirs"
	"millrace/engine/offline"
)

// Options has the options of a broker process. The zero value of a field means its default, except that NodeID 0 is node
// 0.
type Options struct {
	DataDir    string            // required; created when missing. With MoreDirs it must be the home: dirs.FindHome
	MoreDirs   []string          // further data directories
	NodeID     int32             // from 0; fixed for the life of a data directory
	Listeners  []config.Listener // addresses for clients; default PLAINTEXT://127.0.0.1:9092
	Advertised []config.Listener // addresses in answers to clients, by listener name; default Listeners, which must have hosts then
	IO         string            // auto, uring or pwrite
	Shards     int               // WAL shards for new logs; default by the number of cores
	Config     *config.Broker
	Machine    config.Machine // cores, memory and disk size, for sizes that Config does not set; default: read from the kernel
	// Cache lets free memory hold recent records. Its Bytes are for all shards together; by default there is none.
	Cache  engine.CacheOptions
	Logger *slog.Logger
	Now    func() time.Time // default time.Now
	// Cluster makes the broker a member of a cluster. If it is nil the broker is standalone.
	Cluster *membership.ClusterOptions
	// TierStore is the object store for tiered topics; nil if there is none.
	TierStore *store.Watched
	// Release is the version of the program, for the status and the metrics.
	Release string
	// Hooks are for tests.
	Hooks Hooks

	logLevel *adminapi.LogLevel // the handler of Logger
}

func (o *Options) complete() error {
	if o.DataDir == "" {
		return errors.New("broker: a data directory is needed")
	}
	if o.NodeID < 0 {
		return fmt.Errorf("broker: node id %d: must not be negative", o.NodeID)
	}
	if len(o.Listeners) == 0 {
		o.Listeners = []config.Listener{{Name: "PLAINTEXT", Host: "127.0.0.1", Port: 9092}}
	}
	if len(o.Advertised) == 0 {
		o.Advertised = o.Listeners
	}
	for _, l := range o.Advertised {
		if l.Wildcard() {
			return fmt.Errorf("broker: listener %s listens on all addresses, so advertised.listeners must have the one for clients", l.Name)
		}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	o.logLevel = adminapi.NewLogLevel(o.Logger.Handler())
	o.Logger = slog.New(o.logLevel)
	if o.Now == nil {
		o.Now = time.Now // the one place where the clock comes from
	}
	if o.Config == nil {
		c, err := config.New(nil)
		if err != nil {
			return err
		}
		o.Config = c
	}
	if home, err := dirs.FindHome(append([]string{o.DataDir}, o.MoreDirs...)); err != nil {
		return err
	} else if home != o.DataDir {
		return fmt.Errorf("broker: the home directory is %s, not %s", home, o.DataDir)
	}
	o.keepNodeOne()
	o.Config = o.Config.WithNodeID(o.NodeID)
	return o.Cluster.Check()
}

// keepNodeOne sets NodeID to 1 for a standalone broker with NodeID 0 whose data directory belongs to node 1. Versions
// that did not support node id 0 created such directories, and their content refers to node 1.
func (o *Options) keepNodeOne() {
	if o.NodeID != 0 || o.Cluster != nil {
		return
	}
	m, release, err := offline.Hold(nil, o.DataDir)
	if err != nil {
		return // a new directory, or one that engine.Open refuses with a reason
	}
	release()
	if m.NodeID == 1 {
		o.Logger.Warn("the data directory belongs to node 1, so the broker starts as node 1, not as node 0; to avoid this warning, set node.id=1 (--node-id 1)", "dir", o.DataDir)
		o.NodeID = m.NodeID
	}
}
