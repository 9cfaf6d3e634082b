package main

import (
	"os"
	"slices"
	"testing"
)

func TestThreadCostsAndTheirModel(t *testing.T) {
	from := threadSample{
		map[string]float64{metricProduce: 100, "millrace_loop_wakeups_total": 7},
		map[string]thread{"1": {"loop-0", 500, 5}, "2": {"loop-1", 0, 0}, "3": {"driver-0", 0, 0}},
	}
	to := threadSample{
		map[string]float64{metricProduce: 200, "millrace_loop_wakeups_total": 32, "millrace_driver_wakeups_total": 25},
		map[string]thread{"1": {"loop-0", 600, 30}, "2": {"loop-1", 50, 0}, "3": {"driver-0", 200, 0}, "4": {"millrace", 50, 50}},
	}
	c, err := costsBetween("load", from, to)
	want := threadCosts{
		load: "load", requests: 100, all: 4, loops: 1.5, drivers: 2, busiestLoop: 1, busiestDriver: 2, busiest: 2, busiestName: "driver-0",
		wakeups: 0.5, sleeps: 0.75,
	}
	if err != nil || c != want {
		t.Fatalf("costs %+v, want %+v (%v)", c, want, err)
	}
	if got := coreBounds(c, 64, 48, 16); !slices.Equal(got, []coreBound{{"busiest driver", 1e6}, {"busiest loop", 3e6}, {"all cores", 16e6}}) {
		t.Errorf("bounds %v", got)
	}
	if _, err := costsBetween("load", to, to); err == nil {
		t.Error("costs without requests")
	}
}

func TestTheThreadsOfAProcessAreRead(t *testing.T) {
	var sum thread
	for _, th := range readThreads(os.Getpid()) {
		sum = thread{sum.name + th.name, sum.micros + th.micros, sum.sleeps + th.sleeps}
	}
	if sum.name == "" || sum.micros == 0 || sum.sleeps == 0 {
		t.Errorf("the threads of this process add up to %+v", sum)
	}
}
