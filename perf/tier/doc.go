// Command tier runs the rows of tiered storage of perf/compare.sh. It must run in the root of the repository.
//
//	go run ./perf/tier [-bin bin/millrace] [-other OLDER_BINARY] [-slices 20] [-slice 400ms] [-rounds 3] [-history 100] [-dir /var/tmp] [-only produce|history]
package main
