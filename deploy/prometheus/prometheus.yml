# Prometheus configuration fragment that scrapes a Redoubt cluster. Each node needs these settings, with its own address:
#
#     http-port 8379
#     http-bind 10.0.0.1
#     http-tls yes
rule_files: [redoubt.rules.yml, redoubt-proxy.rules.yml]
scrape_configs:
  - job_name: redoubt
    scrape_interval: 15s
    scheme: https # For nodes without http-tls, remove this line and tls_config.
    tls_config:
      ca_file: /etc/prometheus/redoubt-ca.crt # a copy of the nodes' tls-ca-cert-file
    basic_auth: # with requirepass; not needed with http-open-metrics yes
      username: default
      password: SECRET
    http_sd_configs: # A proxy with --http lists the nodes of all shards. Name only one, whose address will last.
      - url: http://127.0.0.1:9122/targets
        refresh_interval: 15s
  - job_name: redoubt-proxy # Each proxy needs --http with its own address. That port has neither TLS nor a login.
    scrape_interval: 15s
    static_configs:
      - targets: ["127.0.0.1:9122", "10.0.1.1:9122", "10.0.1.2:9122"]
