// Package cluster has the commands that operate a running cluster: millrace cluster, disk and tier.
package cluster
