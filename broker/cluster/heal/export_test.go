package heal

import "time"

const Tick = tick

// Asking returns a Healer without replicas, which can only ask other nodes.
func Asking(o Options) *Healer { return &Healer{o: o} }

func init() { startPatience = time.Second }
