// Package promote drives the switch that makes mirrored topics ordinary ones. Any node may do that: the metadata numbers the
// attempts, and accepts the last step of the newest one only.
//
//  1. The topics have caught up and are verified, and the source has had forwarded batches only for a while. They become closing,
//     and producers retry.
//  2. Each leader copies to the source's end, and notes its switch offset (package copier).
//  3. Two brokers of the source confirm its leader epochs and numbers of partitions, and the companions copy one last time.
//  4. One command makes all the topics ordinary. If it does not come, the controller's node reopens them.
//
// A forced switch does not ask the source: it has no waits in step 1, and no step 3. It is also the way to keep a topic that the source
// has deleted.
package promote
