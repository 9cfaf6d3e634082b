package heal

const Tick = tick
