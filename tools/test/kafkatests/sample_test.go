package main

import "testing"

func TestEveryClassOfTheSampleHasAShortTest(t *testing.T) {
	hasShort := map[string]bool{}
	for test, e := range listed(t) {
		hasShort[classOf(test)] = hasShort[classOf(test)] || e.outcome == outcomePass && e.reason == short
	}
	for _, class := range sample {
		if !hasShort[class] {
			t.Errorf("the sample names %s, which has no short test in expected.txt", class)
		}
	}
}
