# Nodes per shard: 3 tolerate one failure, 5 tolerate two. Before scaling down, remove the surplus nodes:
#   kubectl exec redoubt-0 -- /redoubt cluster remove redoubt-4
nodes: 3

# Number of shards, named NAME, NAME-shard2 and so on. With more than one, applications need a Redis Cluster client
# (docs/SHARDS.md). Before lowering it, remove the surplus shards as docs/DEPLOYMENT.md describes.
shards: 1
# What a job evens out between the shards whenever their number or the image changes: slots, memory or none.
rebalance: slots

image:
  repository: redoubt
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent

# A Secret with the keys "password" (for clients) and "node-secret" (for peers). If empty, the chart creates one from
# the values below. Pods read it at startup. Nodes with different node-secrets reject each other, so restart all pods at
# once after changing it:
#   kubectl delete pod -l app.kubernetes.io/instance=NAME
# After changing the password in your own Secret:
#   kubectl rollout restart statefulset -l app.kubernetes.io/instance=NAME
existingSecret: ""
password: ""
nodeSecret: ""

tls:
  # A Secret with tls.crt, tls.key and ca.crt, as created by cert-manager. The certificate needs serverAuth and
  # clientAuth, and must cover NAME-nodes.NAMESPACE.svc.CLUSTERDOMAIN, *.NAME-nodes.NAMESPACE.svc.CLUSTERDOMAIN and the
  # name that clients use. It enables TLS on port 6379 and between nodes. A renewed Secret is loaded without a restart.
  # With shards, it must also cover both names of NAME-shard2-nodes and so on.
  secret: ""
  # Whether clients must present a certificate: no, yes or optional.
  authClients: "no"

clusterDomain: cluster.local

storage:
  size: 10Gi
  # Leave empty for the default storage class.
  className: ""

# Extra lines for redoubt.conf. Give the process at least twice maxmemory.
config: |
  maxmemory 512mb

resources:
  requests:
    cpu: 500m
    memory: 1Gi

# Pod anti-affinity: "required" leaves a pod pending rather than put two on one machine.
spread: preferred

# Restricts the peer port to the nodes of this release.
networkPolicy: false

# With a cron schedule, a job saves all shards to a new file in an existing PersistentVolumeClaim. It deletes no files.
backup:
  schedule: ""
  claim: ""
