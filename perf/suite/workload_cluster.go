package main

import "time"

// clusterWorkloads returns the rows of clusters, W7 in README.md. The rows with a load are compared with the same load on
// one broker and on the null broker in the same run.
func clusterWorkloads() []*workload {
	beside := func(base string, window time.Duration, rounds int) *workload {
		w := profileRow(base)
		w.id, w.title, w.beside = "W7-"+base, w.title+"; three brokers, three replicas", base
		w.systems, w.window, w.rounds, w.main, w.quick = []string{sysD2x3}, window, rounds, false, true
		return w
	}
	rows := []*workload{
		beside("W1", 30*time.Second, 5),
		beside("W1-raw", 10*time.Second, 3),
		beside("W2", 10*time.Second, 3),
		beside("W3-64K", 10*time.Second, 3),
		beside("W3-64K-1", 10*time.Second, 3),
		beside("S1", 10*time.Second, 3),
	}
	operation := func(id, title string, run runner) *workload {
		return &workload{
			id: id, title: title, size: recordSmall, systems: []string{sysD2x3}, once: true, rounds: 1,
			quick: true, run: run,
		}
	}
	kills := operation("W7-kill", "the leader, then a follower, killed again and again under an open loop of 500 records a second", runKills)
	failover := operation("W7-failover", "how long acknowledgements pause at five kinds of faults", runFailover)
	failover.bare = true // it supports only Millrace
	catchUp := operation("W7-catchup", "a follower that was stopped while a backlog was written comes back under an open loop of 5,000 records a second", runFollower)
	catchUp.large = true
	meta := operation("W7-meta", "commands of the metadata at 100,000 partitions", runMetadata)
	meta.bare = true
	return append(rows, catchUp, operation("W7-partitions", "many partitions: made, and led by others once a node is killed", runPartitions), kills, failover, meta)
}
