package config

import "time"

// ProduceQueueTime returns for how long the records of bulk producers may occupy a disk beside small ones; 0 means no limit.
func (b *Broker) ProduceQueueTime() time.Duration { return b.millis("millrace.produce.queue.ms") }
