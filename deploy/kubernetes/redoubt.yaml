# Three nodes in the namespace "default", made from deploy/helm/redoubt by "make deploy-check WRITE=1". First of all:
#   kubectl create secret generic redoubt-secrets --from-literal=password=SECRET --from-literal=node-secret=ANOTHER
# Each pod needs a host of its own. For a test on one host, or for pods that already share one, render the chart with
# allowMajorityOnOneHost=true, or remove the label redoubt/own-host and the required podAntiAffinity below.
# If a NetworkPolicy of yours covers the pods, remove the one below, which would open their client ports to all.
# The nodes talk to each other in plain text. To encrypt that, render the chart with tls.peerSecret.
---
# Only the nodes of this release, of any shard, may use the peer port.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: redoubt-peer-port
  namespace: "default"
  labels:
    app.kubernetes.io/instance: redoubt
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: redoubt
    app.kubernetes.io/version: 1.3.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: redoubt
      app.kubernetes.io/instance: "redoubt"
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 6379}, {port: 6390}, {port: 26379}, {port: 8080}]
    # All other ports stay open too, such as a sidecar's. The rule above serves network plugins that know no ranges.
    - ports: [{port: 1, endPort: 7378}, {port: 7380, endPort: 65535}, {protocol: UDP}]
    - ports: [{port: 7379}]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/instance: "redoubt"
            matchExpressions:
              - {key: app.kubernetes.io/name, operator: In, values: [redoubt, redoubt-shard]}
---
# Evict one pod at a time, so that a majority stays up.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: redoubt
  namespace: "default"
  labels:
    app.kubernetes.io/instance: redoubt
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: redoubt
    app.kubernetes.io/version: 1.3.0
spec:
  maxUnavailable: 1
  # A pod that is not ready must not block a drain. If its vote is needed, it delays its own stop.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: redoubt
      app.kubernetes.io/instance: "redoubt"
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: redoubt
  namespace: "default"
  labels:
    app.kubernetes.io/instance: redoubt
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: redoubt
    app.kubernetes.io/version: 1.3.0
data:
  # Running pods follow this number. The leader removes the members beyond it when their pods stop.
  cluster-size: "3"
  redoubt.conf: |
    # All pods have the same settings and form the cluster once they find each other through the headless service.
    bootstrap-expect 3
    dir /data
    bind *
    port 6379
    sentinel-port 26379
    raft-addr 0.0.0.0:7379
    http-port 8080
    http-bind *
    # Whichever pod a client reaches behaves like the leader.
    follower-writes forward
    follower-read-consistency linearizable
    # A pod with a damaged volume copies the cluster's data, provided a majority is there without it.
    rejoin yes
    join redoubt-nodes.default.svc.cluster.local:6379
    maxmemory 512mb
---
# Routes clients to any ready node, which forwards their writes. Every node also reports the leader as a Sentinel.
apiVersion: v1
kind: Service
metadata:
  name: redoubt
  namespace: "default"
  labels:
    app.kubernetes.io/instance: redoubt
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: redoubt
    app.kubernetes.io/version: 1.3.0
spec:
  type: "ClusterIP"
  selector:
    app.kubernetes.io/name: redoubt
    app.kubernetes.io/instance: "redoubt"
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: standalone, port: 6390, targetPort: standalone}
    - {name: sentinel, port: 26379, targetPort: sentinel}
---
# Gives each pod a DNS name from the start, because nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: redoubt-nodes
  namespace: "default"
  labels:
    app.kubernetes.io/instance: redoubt
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: redoubt
    app.kubernetes.io/version: 1.3.0
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: redoubt
    app.kubernetes.io/instance: "redoubt"
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: nodes, port: 7379, targetPort: nodes}
    - {name: sentinel, port: 26379, targetPort: sentinel}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: redoubt
  namespace: "default"
  labels:
    app.kubernetes.io/instance: redoubt
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: redoubt
    app.kubernetes.io/version: 1.3.0
  annotations:
    checksum/pod: 94d8497c24416470fe11d8ad06ca6675aa3870ff6d305534d352def303261ea1
    redoubt/chart: redoubt
spec:
  serviceName: redoubt-nodes
  replicas: 3
  # Start all pods at once, since none becomes ready without a majority. With this policy the controller deletes pods
  # without looking at the others or at the disruption budget, so each node delays its stop while it is needed.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: redoubt
      app.kubernetes.io/instance: "redoubt"
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: redoubt
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: redoubt
        app.kubernetes.io/version: 1.3.0
        redoubt/own-host: required
      annotations:
        checksum/config: f02cdfb707c13e23fb04623e901e4eb186411f11b83209b43621c676fa72c5d0
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      volumes:
        - {"emptyDir":{},"name":"redoubt-tmp"}
        - {"configMap":{"name":"redoubt"},"name":"conf"}
        - {"name":"settings","projected":{"sources":[{"secret":{"items":[{"key":"password","path":"requirepass"},{"key":"node-secret","path":"masterauth"}],"name":"redoubt-secrets"}},{"configMap":{"items":[{"key":"cluster-size","path":"cluster-size"}],"name":"redoubt"}}]}}
      # Adds 5 s of preStop, 5 s for the leadership transfer and 10 s for in-flight commands, plus a margin.
      terminationGracePeriodSeconds: 1840
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: redoubt
              app.kubernetes.io/instance: "redoubt"
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/instance: redoubt
                  app.kubernetes.io/name: redoubt
              topologyKey: kubernetes.io/hostname
            weight: 100
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/instance: redoubt
                  app.kubernetes.io/name: redoubt
              topologyKey: topology.kubernetes.io/zone
            weight: 100
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app.kubernetes.io/instance: redoubt
                app.kubernetes.io/name: redoubt
            topologyKey: kubernetes.io/hostname
      containers:
        - name: redoubt
          image: "redoubt:1.3.0"
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {"name":"ZONE","valueFrom":{"fieldRef":{"fieldPath":"metadata.labels['topology.kubernetes.io/zone']"}}}
            - {"name":"REDOUBT_PASSWORD_FILE","value":"/settings/requirepass"}
            - {"name":"REDOUBT_PASSWORD_KEEP_NEWLINE","value":"yes"}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {"mountPath":"/tmp","name":"redoubt-tmp"}
            - {"mountPath":"/conf","name":"conf","readOnly":true}
            - {"mountPath":"/settings","name":"settings","readOnly":true}
          args:
            - server
            - --config=/conf/redoubt.conf
            - --shutdown-quorum-timeout=1800
            - --standalone-port=6390
            - --config-dir=/settings
            - --node-id=$(POD_NAME)
            - --zone=$(ZONE)
            - --resp-advertise=$(POD_NAME).redoubt-nodes.default.svc.cluster.local:6379
            - --raft-advertise=$(POD_NAME).redoubt-nodes.default.svc.cluster.local:7379
          ports:
            - {name: redis, containerPort: 6379}
            - {name: standalone, containerPort: 6390}
            - {name: nodes, containerPort: 7379}
            - {name: sentinel, containerPort: 26379}
            - {name: http, containerPort: 8080}
          # The leader is ready, and so is a follower that has caught up and is in contact with it.
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            failureThreshold: 2
          # Only a node that needs a restart fails this check. Startup allows time to load a large snapshot.
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 2
            failureThreshold: 1800
            terminationGracePeriodSeconds: 40
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 40
          lifecycle:
            # Give the services time to stop routing clients here. On the SIGTERM that follows, the node waits until the
            # others have a majority without it, transfers leadership, answers in-flight commands and exits.
            preStop:
              sleep: {seconds: 5}
          resources:
            requests:
              cpu: 500m
              memory: 1280Mi
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: "10Gi"
