package heal

import "time"

const Tick = tick

func init() { startPatience = time.Second }
