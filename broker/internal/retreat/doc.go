// Package retreat lets a broker whose disk is full give up every role on that disk that a node with room can take. The broker is
// not fenced, so it still serves reads of the partitions that it keeps. It does all of this itself, with commands and
// messages that every version of the other nodes understands:
//
//   - It elects other leaders for its partitions, and transfers the leadership of the metadata.
//   - It removes itself from ISRs. A leader may learn of a smaller ISR from the metadata at any time, as after a fencing.
//   - It refuses the streams of those partitions. Leaders would otherwise add it to the ISRs of idle partitions again, and
//     the controller would return the leaderships to their preferred replica.
//
// The package starts no goroutine and reads no clock of its own, so the simulated cluster runs it as a broker does.
package retreat
