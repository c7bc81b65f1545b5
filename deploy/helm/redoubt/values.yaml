# Nodes per shard: 3 tolerate one failure, 5 tolerate two. Raise or lower it at any time; no other pod restarts.
nodes: 3

# Number of shards, named NAME, NAME-shard2 and so on. With more than one, applications need a Redis Cluster client
# (docs/SHARDS.md). Lowering it moves the keys of the surplus shards away, and then deletes them with their volumes.
shards: 1
# What a job evens out between the shards whenever their number or the image changes: slots, memory or none.
rebalance: slots

image:
  repository: redoubt
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent

# A Secret with the keys "password" (for clients) and "node-secret" (for peers). If empty, the chart creates one from
# the values below, and generates those that are empty once. That needs access to the cluster, so name a Secret if you
# deploy with "helm template" or Argo CD. Running pods apply a change of either key within about a minute.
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

# Spread over hosts: "required" leaves a pod pending rather than put two on one machine.
spread: preferred

zones:
  # "required" leaves a pod pending unless the pods can be spread evenly over at least three zones.
  spread: preferred
  # The label that names a host's zone.
  key: topology.kubernetes.io/zone
  # The zones in which the leader should be, the best first. Nodes must know their zone; see docs/DEPLOYMENT.md.
  leaders: []

# How many seconds a pod that is being deleted keeps running while the others have no majority without it.
stopTimeout: 1800

# Skips the checks before an upgrade. Use it if the upgrade is the cure for a pod that is not ready, and then delete that
# pod: it comes back with the new settings.
force: false

# Restricts the peer port to the nodes of this release.
networkPolicy: false

# Copies every write to a bucket or a shared volume (docs/ARCHIVE.md).
archive:
  # s3://bucket/prefix?region=NAME, or file:///archive/FOLDER with a claim. Empty for no archive.
  url: ""
  # Empty for the server's defaults: 1s, 7d and no encryption.
  interval: ""
  retention: ""
  recipient: ""
  # The next three also serve a restore. A Secret whose keys become variables, such as AWS_ACCESS_KEY_ID:
  secret: ""
  # An existing ServiceAccount with a role for the bucket:
  serviceAccount: ""
  # An existing ReadWriteMany claim, which is mounted at /archive:
  claim: ""

# With a cron schedule, a job rehearses a restore from the archive. It needs as much memory as a node.
drill:
  schedule: ""
  # For an encrypted archive, a Secret that has the private key as archive.key. Only the job mounts it.
  secret: ""

# Fills a new release from an archive. An upgrade ignores it.
restore:
  url: ""
  # The moment, such as 2026-12-17T16:57:00Z. Empty for the newest.
  toTime: ""
  # Further flags of "redoubt restore": --cluster=ID if several clusters share the URL, or --identity=/restore/KEY for
  # an encrypted archive. The Secret with that key is mounted at /restore.
  args: []
  secret: ""

# With a cron schedule, a job saves all shards to a new file in an existing PersistentVolumeClaim. It deletes no files.
backup:
  schedule: ""
  claim: ""
