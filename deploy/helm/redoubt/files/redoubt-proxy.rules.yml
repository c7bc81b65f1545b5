# Alerts for "redoubt proxy". The proxies must be in jobs whose names start with "redoubt-proxy".
# docs/operate/ALERTS.md explains how to respond to each alert, and make deploy-check tests this file.
groups:
  - name: redoubt-proxy
    rules:
      - alert: RedoubtProxyDown
        expr: up{job=~"redoubt-proxy.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the proxy {{ $labels.instance }} does not answer"
          description: >-
            Prometheus has not reached a proxy for a minute. Start it, or check its --http.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtproxydown
      - alert: RedoubtProxyNotReady
        expr: redoubt_proxy_ready == 0 or redoubt_proxy_shards_ready < redoubt_proxy_shards
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the proxy {{ $labels.instance }} cannot serve all keys"
          description: >-
            For a minute, a proxy has been unable to use the cluster or a shard. Its /readyz and its log say why.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtproxynotready
      - alert: RedoubtProxyUnprotected
        expr: redoubt_proxy_protected == 0 and redoubt_proxy_ready == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the proxy {{ $labels.instance }} does not protect writes"
          description: >-
            A crash could double a proxy's writes. Give the proxy its login, and finish any upgrade of the nodes.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtproxyunprotected
      - alert: RedoubtProxyWritesInDoubt
        expr: increase(redoubt_proxy_writes_unknown_total[5m]) > 0 or increase(redoubt_proxy_writes_hung_up_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "the proxy {{ $labels.instance }} has writes whose outcome no client knows"
          description: >-
            Clients have got UNKNOWN or hung up on writes, and may repeat them. Unless there was an outage, raise their
            timeouts.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtproxywritesindoubt
      - alert: RedoubtProxyDropsClients
        expr: increase(redoubt_proxy_clients_rejected_total[5m]) > 0 or increase(redoubt_proxy_clients_evicted_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "the proxy {{ $labels.instance }} turns clients away"
          description: >-
            A proxy has refused or closed clients. Raise its --max-clients or --max-memory-mb.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtproxydropsclients
