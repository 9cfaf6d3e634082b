// Package setup writes the files for a secured cluster of packaged nodes, and for its Prometheus, into one directory:
//
//	node-N.tar      what node N needs in /etc/millrace
//	prometheus.tar  what Prometheus needs in /etc/prometheus
//	certs/          the CAs with their keys, and all certificates (package authority)
//	metrics-token   the token of Prometheus
//
// The archives name the groups of their files, so tar gives each service access to its keys. A second run keeps the CAs and the token.
package setup
