// Package handover makes planned changes of leaders wait until the successor has every record that was acknowledged with acks=1.
// The leader's replica does the waiting (replica.HandOver). This package connects it to the nodes that propose such changes:
//
//   - Agent.Prepare applies commands to a copy of the metadata to learn which leaders they would change, and asks those leaders until
//     their successors are ready. The controller, the balancer and the handlers of admin requests call it before they propose.
//   - Agent.Stop prepares all partitions of a broker before the broker announces a controlled shutdown.
//
// The package has no goroutine and no clock of its own: it waits only through Cluster, so the simulated cluster runs it too. An Agent
// is safe for concurrent use.
package handover
