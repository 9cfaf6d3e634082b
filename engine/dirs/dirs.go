package dirs

import (
	"context"

	"millrace/engine"
)

// Dirs is the data directories of a node. It is safe for concurrent use.
type Dirs struct {
	home *engine.Engine
}

// Of returns the directories of a node whose only one is open in e.
func Of(e *engine.Engine) *Dirs { return &Dirs{home: e} }

// Home returns the engine of the directory that has the node's identity and its metadata.
func (d *Dirs) Home() *engine.Engine { return d.home }

// Start starts the threads of all directories.
func (d *Dirs) Start() { d.home.Start() }

// Close closes all directories; see engine.Engine.Close.
func (d *Dirs) Close(ctx context.Context) error { return d.home.Close(ctx) }

// Shards returns the shards of all directories.
func (d *Dirs) Shards() []*engine.Shard { return d.home.Shards() }

// AllowKeeping lets all directories keep WAL files; see engine.Engine.AllowKeeping.
func (d *Dirs) AllowKeeping() { d.home.AllowKeeping() }

// Log returns the log of a partition, nil if there is none.
func (d *Dirs) Log(topic engine.TopicID, partition int32) *engine.Log {
	return d.home.Log(topic, partition)
}

// Logs returns all logs.
func (d *Dirs) Logs() []*engine.Log { return d.home.Logs() }

// CreateLogs creates logs and returns when they are durable. It blocks.
func (d *Dirs) CreateLogs(specs []engine.LogSpec) error {
	_, err := d.home.CreateLogs(specs)
	return err
}

// DropLogs deletes logs and returns when that is durable. It blocks.
func (d *Dirs) DropLogs(logs []*engine.Log) error { return d.home.DropLogs(logs) }
