package config

import "time"

// ProduceQueueTime returns for how long the records of bulk producers may occupy a disk beside small ones; 0 means no limit.
func (b *Broker) ProduceQueueTime() time.Duration { return b.millis("millrace.produce.queue.ms") }

// DiskGateEnabled reports whether reads and background work wait in favour of commits.
func DiskGateEnabled(b *Broker) bool { return b.long("millrace.disk.gate.enable") == 1 }

// SlowDiskStepsBack reports whether a node whose disk is much slower than those of the others gives up its roles.
func SlowDiskStepsBack(b *Broker) bool { return b.long("millrace.slow.disk.step.back") == 1 }
