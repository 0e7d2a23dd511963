// Package monitoring tests metrics, health checks, alerts, dashboards, traces, logs, status, top and WAN limits, with
// real nodes, real clients and a real Prometheus.
package monitoring
