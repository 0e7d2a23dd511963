# A hub on an S3 store, two spokes and monitoring, for a trial on one machine. See docs/operate/install.md.
name: spokefs

x-spokefs: &spokefs
  image: ${SPOKEFS_IMAGE:-spokefs:dev}
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  tmpfs: [/tmp]

x-spoke: &spoke
  <<: *spokefs
  command: [spoke, run, /etc/spokefs/spoke.toml]
  environment:
    SPOKEFS_SOCKET: /var/lib/spokefs/spoke
  restart: unless-stopped
  stop_grace_period: 90s

services:
  store:
    image: ${STORE_IMAGE:-versity/versitygw:v1.8.0}
    entrypoint: [sh, -c, "mkdir -p /data/packs && exec versitygw --quiet --port :9000 posix /data"]
    environment:
      ROOT_ACCESS_KEY_ID: spokefs
      ROOT_SECRET_ACCESS_KEY: ${BUCKET_PASSWORD:?set it to a password of at least 8 characters}
    volumes: [store:/data]
    restart: unless-stopped

  # It exits and is started again until the store answers.
  hub:
    <<: *spokefs
    command: [hub, run, /etc/spokefs/hub.toml, --provision, /etc/spokefs/provision.toml]
    environment:
      AWS_ACCESS_KEY_ID: spokefs
      AWS_SECRET_ACCESS_KEY: ${BUCKET_PASSWORD:?}
      SPOKEFS_SOCKET: /var/lib/spokefs/hub
    volumes:
      - hub:/var/lib/spokefs
      - tokens:/run/spokefs
      - ./hub.toml:/etc/spokefs/hub.toml:ro
      - ./provision.toml:/etc/spokefs/provision.toml:ro
    depends_on: [store]
    restart: unless-stopped
    stop_grace_period: 90s

  join-east:
    <<: *spokefs
    command: [spoke, join, --token-file, /run/spokefs/east/token, --data, /var/lib/spokefs/spoke]
    volumes: [east:/var/lib/spokefs, tokens:/run/spokefs:ro]
    depends_on: [hub]

  east:
    <<: *spoke
    volumes: [east:/var/lib/spokefs, ./east.toml:/etc/spokefs/spoke.toml:ro]
    ports: ["127.0.0.1:12049:2049", "127.0.0.1:19000:9000"]
    depends_on:
      join-east: {condition: service_completed_successfully}

  join-west:
    <<: *spokefs
    command: [spoke, join, --token-file, /run/spokefs/west/token, --data, /var/lib/spokefs/spoke]
    volumes: [west:/var/lib/spokefs, tokens:/run/spokefs:ro]
    depends_on: [hub]

  west:
    <<: *spoke
    volumes: [west:/var/lib/spokefs, ./west.toml:/etc/spokefs/spoke.toml:ro]
    ports: ["127.0.0.1:22049:2049", "127.0.0.1:29000:9000"]
    depends_on:
      join-west: {condition: service_completed_successfully}

  prometheus:
    image: ${PROMETHEUS_IMAGE:-prom/prometheus}
    volumes:
      - prometheus:/prometheus
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../monitoring/alerts.yml:/etc/prometheus/alerts.yml:ro
    ports: ["127.0.0.1:9090:9090"]
    restart: unless-stopped

  grafana:
    image: ${GRAFANA_IMAGE:-grafana/grafana}
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: "true"
    volumes:
      - ./grafana/datasources.yaml:/etc/grafana/provisioning/datasources/spokefs.yaml:ro
      - ./grafana/dashboards.yaml:/etc/grafana/provisioning/dashboards/spokefs.yaml:ro
      - ../monitoring:/etc/grafana/spokefs:ro
    ports: ["127.0.0.1:3000:3000"]
    depends_on: [prometheus]
    restart: unless-stopped

volumes:
  store:
  hub:
  tokens:
  east:
  west:
  prometheus:
