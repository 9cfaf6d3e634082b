// Package testseed gives tests their random seeds.
//
// Seeds are fixed by default: a test with one seed gets 1, and a test with n seeds gets 1 to n. A failed test prints its
// seed. One flag changes the seeds in every package that imports this one:
//
//	go test ./engine -run TestCrashes -seed 17     # runs seed 17 alone
//	go test ./engine -run TestCrashes -seed 17+    # starts at seed 17
//	go test ./engine -run TestCrashes -seed new    # starts at a random seed
//
// The variable TEST_SEED takes the same values. It serves commands that test several packages, since a package without
// seeds rejects the flag. TEST_SEED_TIMES=5 gives each test that has a range of seeds five times as many.
//
// Safety and eventual recovery must hold with any seed. Timing, balance and what the seeds cover are judged only with the fixed seeds;
// see IsFixed, WithFixed and AreFixed.
package testseed
