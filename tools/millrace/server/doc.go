// Package server configures and runs the broker: it is the commands standalone, raft-cluster and doctor.
//
// Flags, MILLRACE_* variables, the configuration file and the machine's size become a plan (server_options.go,
// cluster_options.go). runServer starts the admin server and the broker of that plan, and stops both on a signal.
// --temporary gives the plan other defaults and a directory of its own (temporary.go).
// doctor examines the same plan without starting anything.
package server
