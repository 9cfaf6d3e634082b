// Command tier measures tiered storage, each case beside the figure that it is compared with.
//
//	go run ./perf/tier [-bin bin/millrace] [-other OLDER_BINARY] [-slices 20] [-slice 400ms] [-rounds 3] [-history 100] [-dir /var/tmp] [-only produce|history]
//
// The store is a model of S3 in this process, so that its own work takes little from the broker: it computes no checksum, and
// a read waits for 20 ms and then runs at 100 MB/s. The broker uses it on loopback, with fixed keys.
package main
