// Package capacity learns what a device can do from the requests that are really made. The gate and the admission both size themselves
// from its Model. It is not part of the module's API.
//
// A device has a rate, and a latency for each Kind of request. It is full once rate times latency is in flight, and further bytes only
// wait. So a regulator keeps about twice that in flight (Model.Limit). As in TCP's BBR, the two cannot be measured at the same time:
//
//   - The latency is measured in a probe, during which the regulator lets only the least pass. It thus includes all that a request costs
//     besides its bytes: round trips, a journal, seeks, and the queue of the other kind.
//   - The rate is the highest that was seen. The limit exceeds what that rate needs, so a faster device shows itself. The rate falls only
//     after a probe has shown that all requests had been waiting in the device. A limit that is too small thus never lowers it.
//   - A longer latency raises the limit only as far as it is proven, because it may be the queue of a device whose rate has fallen.
//   - If the device has shown no queue, the limit is doubled briefly after the probe.
//
// A probe is due every few seconds, and at once if the throughput collapses or a request is suddenly slow. With a Long latency it only slows
// the requests down (Model.ProbeLimit). Two requests that suddenly take that long raise the latency without a whole probe.
//
// # Threads
//
// All methods are safe for concurrent use and wait for no lock, except for a leaf lock at the start of a probe. A nil Model measures
// nothing, and answers with its first guesses. The package has no goroutine.
package capacity
