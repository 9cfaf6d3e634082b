// Package incidents causes incidents on secured clusters of three real nodes, and lets a real Prometheus evaluate the shipped
// alert rules and the dashboard's queries. It has only tests, which make incidents runs.
//
// Prometheus gets the scrape configuration at the head of alerts.yaml, and the rules with shorter durations (see scaled). Each
// test names the alerts that must fire, and fails on any that it does not allow.
//
// The tests need Prometheus, and root to mount a small disk for each node. The slow one also needs FUSE and a loop device.
package incidents
