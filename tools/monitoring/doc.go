// Package monitoring holds what watches a cluster from outside: alert rules for Prometheus (alerts.yaml) and a dashboard
// for Grafana (dashboard.json, to be imported). Its test starts a broker and holds every metric
// that the two files name against what /metrics and /metrics/partitions print.
package monitoring
