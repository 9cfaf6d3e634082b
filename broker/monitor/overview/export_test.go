package overview

// LookAtTransactions does what WatchTransactions does at each tick.
func (c *Collector) LookAtTransactions() { c.standstills.look(c.o.Partitions, c.o.Now()) }
