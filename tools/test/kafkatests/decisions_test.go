package main

import (
	"crypto/sha256"
	"fmt"
	"testing"
)

// kafkaDigest is what make authorizer N=50000 prints with Apache Kafka 4.4.0. A change of the questions needs a new one from there.
const kafkaDigest = "e1bcd0b7c22eebbf12f6bd87c0c32878528a93070d66278e81bf154ea9f791e9"

func TestACLDecisionsAreThoseOfKafka(t *testing.T) {
	digest := sha256.New()
	for r := range rounds(1, 50_000) {
		digest.Write([]byte(orders(r.settings, r.rules, r.asked) + r.decide()))
	}
	if got := fmt.Sprintf("%x", digest.Sum(nil)); got != kafkaDigest {
		t.Errorf("the digest is %s; make authorizer N=50000 names the decision that differs", got)
	}
}
