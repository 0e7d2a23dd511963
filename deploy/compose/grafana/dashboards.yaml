apiVersion: 1
providers:
  - {name: spokefs, type: file, options: {path: /etc/grafana/spokefs}}
