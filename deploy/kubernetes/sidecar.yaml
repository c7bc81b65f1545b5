# An application with "redoubt proxy" beside it, so that the crash of a node is only a pause (docs/build/PROXY.md).
# It uses the Helm release "redoubt" in the same namespace, and needs Kubernetes 1.29 or later. Put in your two images.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: application
spec:
  replicas: 2
  selector:
    matchLabels: {app: application}
  template:
    metadata:
      # The second label names the release, whose podMonitor.proxies finds the proxy by it.
      labels: {app: application, redoubt-proxy: redoubt}
    spec:
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: application
          image: application
          env:
            - {name: REDIS_ADDR, value: "127.0.0.1:6379"}
            - {name: REDIS_PASSWORD, valueFrom: {secretKeyRef: {name: redoubt, key: password}}}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
      initContainers:
        # With this restartPolicy, it starts before the application and stops after it. As an ordinary container it would
        # stop at the same time, and the application could not finish its work.
        - name: redoubt-proxy
          restartPolicy: Always
          image: "redoubt:1.3.0"
          args:
            - proxy
            # This name always stands for the present nodes, so the proxy needs no --state-dir to remember them in.
            - --nodes=redoubt-nodes.$(NAMESPACE).svc.cluster.local:6390
            - --http=:9122
            - --max-memory-mb=128
          env:
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            # The proxy logs in only to ask for the leader. Restart the pods after a change of the password.
            - {name: REDOUBT_PASSWORD, valueFrom: {secretKeyRef: {name: redoubt, key: password}}}
          ports:
            - {name: proxy-http, containerPort: 9122}
          # No probe asks /readyz, because an outage of the cluster would take all of these pods out of their Services.
          startupProbe:
            httpGet: {path: /healthz, port: proxy-http}
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /healthz, port: proxy-http}
            timeoutSeconds: 5
          # The limit leaves room beside --max-memory-mb. There is none on CPU, since throttling would delay every command.
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            readOnlyRootFilesystem: true
