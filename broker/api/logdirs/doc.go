// Package logdirs shows a broker's data directories to clients and operators: DescribeLogDirs, AlterReplicaLogDirs, and
// the metrics of each directory.
//
// The handlers block, and must run on request.Workers.
package logdirs
