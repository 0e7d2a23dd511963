global:
  scrape_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: spokefs
    static_configs:
      - targets: ["hub:9470", "east:9470", "west:9470"]
