// Command tier measures tiered storage on a standalone broker, each case beside the figure that it is compared with.
//
//	go run ./perf/tier [-bin bin/millrace] [-other OLDER_BINARY] [-seconds 4] [-rounds 3] [-history 100] [-dir /var/tmp]
//
// The store is a model of S3 in this process, so that its own work takes little from the broker: it computes no checksum, and
// a read waits for 20 ms and then runs at 100 MB/s. The broker uses it through the AWS SDK on loopback, with fixed keys.
package main
