package main

import (
	"slices"
	"strconv"
	"time"
)

// The sections of the rows whose producers are client libraries. Unlike prebuilt batches, theirs grow while a broker is slow.
const (
	sectionClients         = "Real clients"
	sectionClientsOnVolume = "Producers where the disk is the limit"
)

// keyedClients returns a load of idempotent franz-go producers whose keyed records are spread over all partitions.
func keyedClients(id, title string, partitions int, args ...string) *workload {
	r := benchRow(id, title, partitions, slices.Concat([]string{"--idempotent", "--keys", "1000000"}, args)...)
	r.section, r.unit, r.size, r.counted, r.diskBound = sectionClients, unitMB, toolRecord, true, true
	r.rounds, r.leadIn, r.window = calmMin, 2*time.Second, 4*time.Second // a slow broker takes a second or two for the records in flight
	return r
}

// bulkRow returns the load of one producer with so many records in flight for each partition that it can fill its batches of 1 MB.
// That is the best case of a Kafka that flushes.
func bulkRow() *workload {
	return keyedClients("R-bulk", "One bulk producer", 4, "--stream", "-c", "30000", "--linger", "10ms")
}

// fleetRow returns the load of many producers, whose batches stay small because each has few records for a partition.
func fleetRow() *workload {
	const clients, inFlight = 32, 256
	r := keyedClients("R-fleet", "32 producers with small batches", 48, "--clients", strconv.Itoa(clients), "-c", strconv.Itoa(clients*inFlight))
	r.crowded = true
	return r
}

// volumeLeadIn fills Kafka's page cache and Millrace's ring, which would otherwise hide the volume's rate.
const volumeLeadIn = 3 * time.Second

// onVolume moves a row of producers to a model volume.
func onVolume(r *workload) *workload {
	r.id, r.section, r.setup, r.diskBound = "V-"+r.id, sectionClientsOnVolume, oneVolume, true
	r.rounds, r.leadIn, r.window = calmMin, volumeLeadIn, 4*time.Second
	return r
}

// volumeRows returns the loads of producers where the disk is the limit. The prebuilt batches come from so many producers that flushed
// commits are large too.
func volumeRows() []*workload {
	small := requestRow("lz4", 8)
	small.title, small.producers, small.crowded = "Prebuilt lz4 batches of 8 events from 64 producers", 64, true
	return []*workload{onVolume(fleetRow()), onVolume(bulkRow()), onVolume(small)}
}
