# Nodes per shard, each on a host of its own: 3 tolerate one failure, 5 tolerate two.
# Raise or lower it at any time; no other pod restarts.
nodes: 3

# Number of shards, named NAME, NAME-shard2 and so on. With more than one, applications need the proxy or a cluster client
# (docs/operate/SHARDS.md). Lowering it moves the keys of the surplus shards away, and then deletes them with their volumes.
shards: 1
# Makes the job that adds shards fail, and change nothing, if they would break a client that the nodes have seen.
protectClients: false
# What a job evens out between the shards whenever their number or the image changes: slots, memory or none.
rebalance: slots
# Lets the jobs move slots to a shard that must evict keys to take them, as in a full cache.
loseEvictedKeys: false

image:
  repository: redoubt
  # Defaults to the chart's appVersion.
  tag: ""
  # Such as sha256:0123... It overrides the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The chart reads these values under "global", and no others:
#   imageRegistry or image.registry          replaces the host of image.repository, or is put in front of it
#   imagePullSecrets and image.pullSecrets   are added to imagePullSecrets
#   storageClass or defaultStorageClass      is used if storage.className is empty
# Set this if they are meant only for the other charts of a parent.
ignoreGlobal: false

# Keeps a new version's features off, so that the image before it can still read the data and "helm rollback" works.
# Set it together with the new image, and back to false once you trust that. No shard can be added meanwhile.
allowRollback: false

# Objects are named after the release: NAME is RELEASE, RELEASE-nameOverride or fullnameOverride. A subchart needs one of
# the two, or its names may be its parent's. Choose before you install, since another name is another cluster.
nameOverride: ""
fullnameOverride: ""

# Opens a second port, at which every pod is a standalone master to its clients (docs/build/STANDALONE_PORT.md).
standalone: true
# Opens a port for commands over HTTP, as the clients of Upstash send them (docs/build/HTTP.md).
httpApi: false

# The Service NAME. It also takes nodePort, loadBalancerClass, loadBalancerSourceRanges and externalTrafficPolicy.
service:
  type: ClusterIP
  port: 6379
  standalonePort: 6390
  httpApiPort: 8079
  # ClientIP sends all connections of a client to one pod, as CLIENT TRACKING with REDIRECT needs. It also takes
  # sessionAffinityConfig.
  sessionAffinity: ""
  labels: {}
  annotations: {}

# A Secret with the keys "password" (for clients) and "node-secret" (for peers). If empty, the chart creates one from
# the values below, and generates those that are empty once. That needs access to the cluster, so name a Secret if you
# deploy with "helm template" or Argo CD. Quote values that look like numbers. Running pods apply a change of
# either key within about a minute.
existingSecret: ""
password: ""
nodeSecret: ""

tls:
  # A Secret with tls.crt, tls.key and ca.crt, as created by cert-manager. The certificate needs serverAuth and
  # clientAuth, and must cover NAME-nodes.NAMESPACE.svc.CLUSTERDOMAIN, *.NAME-nodes.NAMESPACE.svc.CLUSTERDOMAIN and the
  # name that clients use. It enables TLS on the client ports and between nodes. A renewed Secret is loaded without a restart.
  # The HTTP port, the probes and the PodMonitor use it too, unless config has "http-tls no".
  # With shards, it must also cover both names of NAME-shard2-nodes and so on.
  secret: ""
  # Whether clients must present a certificate: no, yes or optional.
  authClients: "no"
  # Without the Secret above, this one encrypts the traffic between nodes. It has tls.crt and tls.key, and any certificate
  # will do. If empty, Helm creates NAME-peer-tls once, and never changes or deletes it. "helm template" and Argo CD create
  # none, so there the nodes use plain text unless you name one.
  peerSecret: ""

clusterDomain: cluster.local

# To change these later, see "Bad days" in docs/operate/KUBERNETES.md.
storage:
  size: 10Gi
  # Leave empty for the global storage class, or else the default one.
  className: ""

# Extra lines for redoubt.conf. Your own replace these, so include maxmemory: at most 40 % of a pod's memory.
config: |
  maxmemory 512mb

resources:
  requests:
    cpu: 500m
    # "auto" is 1280Mi, of which the maxmemory above is 40 %. It is 1Gi if you set a limit, which then is what counts, and
    # in a release whose pods request 1Gi, so that no upgrade asks a full host or quota for more. A limit below either of
    # these two defaults lowers it.
    memory: auto

# Lets the pods of a shard share a host, as a test cluster of one host needs. The loss of that host then stops the cluster,
# and loses acknowledged writes if the volumes go with it. Otherwise a pod stays pending until it has a host of its own.
allowMajorityOnOneHost: false
# With "auto", a shard whose volumes already share a host is exempt until they are apart, since a volume may be unable to
# move. "required" makes no exception.
spread: auto

zones:
  # "required" leaves a pod pending unless the pods can be spread evenly over at least three zones.
  spread: preferred
  # The label that names a host's zone.
  key: topology.kubernetes.io/zone
  # The zones in which the leader should be, the best first. Nodes must know their zone; see docs/operate/KUBERNETES.md.
  leaders: []

# How many seconds a pod that is being deleted keeps running while the others have no majority without it.
stopTimeout: 1800

# Skips the checks before one upgrade. Use it if the upgrade is the cure for a pod that is not ready, and then delete that
# pod: it comes back with the new settings. It counts only when it changes, so pass any new number the next time.
force: false

# A NetworkPolicy restricts the peer port to the nodes of this release. With "auto" it leaves all other ports open, and is
# left out if a policy of yours covers the pods. With true it always exists, and opens only the chart's own ports.
networkPolicy: auto
# Leaves that policy out, as a member outside this release needs. Then only the node secret guards the peer port.
allowAnyPodAtPeerPort: false

# Copies every write to a bucket or a shared volume (docs/operate/ARCHIVE.md).
archive:
  # s3://bucket/prefix?region=NAME, or file:///archive/FOLDER with a claim. Empty for no archive.
  url: ""
  # Empty for the server's defaults: 1s, 7d and no encryption.
  interval: ""
  retention: ""
  recipient: ""
  # The rest also serves a restore. A Secret whose keys become variables, such as AWS_ACCESS_KEY_ID:
  secret: ""
  # An existing ServiceAccount with a role for the bucket:
  serviceAccount: ""
  # A Secret whose ca.crt is the authority of the bucket's certificate:
  caSecret: ""
  # An existing ReadWriteMany claim, which is mounted at /archive:
  claim: ""

# With a cron schedule, a job rehearses a restore from the archive. It needs as much memory as a node.
drill:
  schedule: ""
  # For an encrypted archive, a Secret that has the private key as archive.key. Only the job mounts it.
  secret: ""

# Fills a new release from an archive, once. Clients get LOADING until then.
restore:
  url: ""
  # The moment, such as 2026-12-17T16:57:00Z. Empty for the newest.
  toTime: ""
  # Further flags of "redoubt restore": --cluster=ID if several clusters share the URL, or --identity=/restore/KEY for
  # an encrypted archive. The Secret with that key is mounted at /restore.
  args: []
  secret: ""

# With a cron schedule, a job saves all shards to a new file in an existing PersistentVolumeClaim. It deletes no files.
# It fails, and writes none, unless a leader confirms that the data are current.
backup:
  schedule: ""
  claim: ""

# For the Prometheus Operator: a PodMonitor, and a PrometheusRule with the alerts in files/redoubt.rules.yml.
podMonitor:
  enabled: false
  rules: true
  interval: 15s
  # The labels by which your Prometheus selects both, such as release: kube-prometheus-stack.
  labels: {}
  # A user who may run INFO, and a Secret with its "password". Empty for the default user.
  user: ""
  passwordSecret: ""
  # A second PodMonitor, for the port "proxy-http" of your applications' pods, and the alerts in files/redoubt-proxy.rules.yml.
  proxies:
    enabled: false
    # The labels of those pods. Empty for redoubt-proxy: NAME, as in deploy/kubernetes/sidecar.yaml.
    podLabels: {}
    # Empty for the namespace of the release.
    namespaces: []

# For every object.
commonLabels: {}
commonAnnotations: {}

# The pods need no rights in Kubernetes. An account serves a cloud's roles or a service mesh.
serviceAccount:
  create: false
  # An existing account, or the name of the new one.
  name: ""
  automount: false
  annotations: {}

# From here to volumeMounts, the values apply to the pods of nodes and jobs alike.
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
# It adds to the terms that keep the nodes apart. Jobs leave out podAntiAffinity.
affinity: {}
priorityClassName: ""
# On OpenShift, which picks the user, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
# It is laid over a read-only root, no capabilities and no escalation of privileges.
securityContext: {}
env: []
envFrom: []
volumes: []
volumeMounts: []

# Any of the values from podLabels to volumeMounts can be set here for the jobs alone. Labels and annotations add to the
# nodes', and the others replace them. Keep a sidecar that never ends out of the jobs.
jobs:
  # The user as whom jobs log in, and a Secret with its "password". Empty for the default user.
  user: ""
  passwordSecret: ""
  # Empty for small requests, and for limits if the nodes have some. A restore or a drill has the nodes' resources.
  resources: {}

# Tells the templates that this file's defaults apply, which --reuse-values omits for an older release. Do not set it.
valuesVersion: 3
