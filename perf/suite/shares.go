package main

import "strings"

// Activities are uses of processor time, by prefixes of function names. Samples belong to the activity of the innermost
// matching function. So interrupts, which can hit any function, are counted separately.

// activities has the activities of a broker.
var activities = map[string]string{
	"asm_common_interrupt": "interrupts",
	"asm_sysvec_":          "interrupts",

	"millrace/netpoll.recv":                       "receiving",
	"millrace/netpoll.(*Conn).flush":              "sending",
	"millrace/netpoll.(*Loop).wait":               "waiting for events",
	"millrace/broker.(*Broker).OnFrame":           "requests",
	"millrace/engine/batch.":                      "checking batches",
	"millrace/broker/replica.(*Partition).Append": "appending",
	"millrace/broker/replica/replication.":        "replication",
	"millrace/engine.(*Shard).Poll":               "write-ahead log",
	"main.(*journal).":                            "write-ahead log",
	"io_wq_worker":                                "write-ahead log",
	"millrace/engine.runSteps":                    "segments",
	"millrace/engine/disk.BringIn":                "reading old records",
	"runtime.gcBgMarkWorker":                      "garbage collection",
	"runtime.bgsweep":                             "garbage collection",
	"runtime.bgscavenge":                          "garbage collection",
	"runtime.mcall":                               "Go's scheduler",
	"runtime.mstart":                              "Go's scheduler",
}

// clientActivities has the activities of a load generator.
var clientActivities = map[string]string{
	"asm_common_interrupt": "interrupts",
	"asm_sysvec_":          "interrupts",
	"entry_SYSCALL_64":     "system calls",
	"el0t_64_sync":         "system calls",

	"crypto/":                   "encryption",
	"github.com/twmb/franz-go/": "client library",
	"rd_kafka_":                 "client library",
	"millrace/tools/millrace/":  "load generator",
	"main.":                     "load generator",
	"runtime.gcBgMarkWorker":    "garbage collection",
	"runtime.bgsweep":           "garbage collection",
	"runtime.bgscavenge":        "garbage collection",
	"runtime.mcall":             "Go's scheduler",
	"runtime.mstart":            "Go's scheduler",
}

const otherwise = "other"

// shares returns the share of a process's time for each activity.
func (f *frame) shares(activities map[string]string) map[string]float64 {
	spent := map[string]float64{}
	var walk func(f *frame, doing string)
	walk = func(at *frame, doing string) {
		own := at.samples
		for name, c := range at.callees {
			own -= c.samples
			walk(c, activity(activities, name, doing))
		}
		if own > 0 {
			spent[doing] += float64(own) / float64(f.samples)
		}
	}
	walk(f, otherwise)
	return spent
}

// activity returns the activity of a function that was called within the activity doing.
func activity(activities map[string]string, function, doing string) string {
	for prefix, name := range activities {
		if strings.HasPrefix(function, prefix) {
			return name
		}
	}
	return doing
}

// The prefixes of figures that are shares, 0 to 1.
const (
	figureShare  = "share_"        // of the broker's processor time
	figureClient = "client_share_" // of the load generator's processor time
	figureDevice = "device_"       // of the device's time
)

// spent has the shares of time during a load.
type spent struct{ processor, client, device map[string]float64 }

func (r *result) spent(s spent) {
	for name, share := range s.processor {
		r.set(figureShare+name, share)
	}
	for name, share := range s.client {
		r.set(figureClient+name, share)
	}
	for name, share := range s.device {
		r.set(figureDevice+name, share)
	}
}
