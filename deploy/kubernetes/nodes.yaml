# Three nodes with the same configuration, started together. The node with the certificate for id 1
# forms the cluster, and the others join in the order of their ids.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: medulla
spec:
  replicas: 3
  ordinals: { start: 1 }
  serviceName: medulla-nodes
  # After an outage, no node becomes ready until a majority is running.
  podManagementPolicy: Parallel
  # A rolling update waits until the restarted node has had time to take over shards.
  minReadySeconds: 15
  selector:
    matchLabels: { app.kubernetes.io/name: medulla, app.kubernetes.io/component: node }
  template:
    metadata:
      labels: { app.kubernetes.io/name: medulla, app.kubernetes.io/component: node }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      # Covers the preStop delay below, plus drain_ms and grace_ms.
      terminationGracePeriodSeconds: 50
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: { app.kubernetes.io/name: medulla, app.kubernetes.io/component: node }
      containers:
        - name: node
          image: medulla
          args:
            - --authority=/etc/medulla/common/authority.pem
            - --identity=/etc/medulla/common/client-joining.pem
            - serve
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: MEDULLA_SERVE_CLUSTER_ZONE
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - { name: MEDULLA_SERVE_RUNTIME_NODE, value: "$(POD)" }
            - { name: MEDULLA_SERVE_DATA, value: "/var/lib/medulla/data" }
            - { name: MEDULLA_SERVE_STORE, value: "tcp://medulla-store:7400" }
            - { name: MEDULLA_SERVE_HTTP, value: "0.0.0.0:8443" }
            - { name: MEDULLA_SERVE_MLLP, value: "0.0.0.0:2575" }
            - { name: MEDULLA_SERVE_TLS_CERTIFICATE, value: "/etc/medulla/common/server.pem" }
            - { name: MEDULLA_SERVE_TLS_PRIVATE_KEY, value: "/etc/medulla/common/server.key" }
            - { name: MEDULLA_SERVE_TLS_CLIENT_AUTHORITIES, value: "/etc/medulla/common/authority.pem" }
            - { name: MEDULLA_SERVE_IDENTITY_DIRECTORY, value: "/etc/medulla/common/identities.toml" }
            - { name: MEDULLA_SERVE_IDENTITY_SESSION_KEY, value: "/etc/medulla/common/session.key" }
            - { name: MEDULLA_SERVE_CLUSTER_FORM, value: "true" }
            - { name: MEDULLA_SERVE_CLUSTER_JOIN, value: "https://medulla:8443" }
            - { name: MEDULLA_SERVE_CLUSTER_HOST, value: "$(POD).medulla-nodes" }
            - { name: MEDULLA_SERVE_CLUSTER_PEER, value: "0.0.0.0:7101" }
            - { name: MEDULLA_SERVE_CLUSTER_RAFT, value: "0.0.0.0:7201" }
            - { name: MEDULLA_SERVE_CLUSTER_AUTHORITIES, value: "/etc/medulla/common/authority.pem" }
            - { name: MEDULLA_SERVE_CLUSTER_CERTIFICATE, value: "/etc/medulla/own.pem" }
            - { name: MEDULLA_SERVE_CLUSTER_PRIVATE_KEY, value: "/etc/medulla/own.key" }
          ports:
            - { name: https, containerPort: 8443 }
            - { name: mllp, containerPort: 2575 }
            - { name: peer, containerPort: 7101 }
            - { name: raft, containerPort: 7201 }
          # A node responds once it has obtained its id and opened its store.
          startupProbe:
            httpGet: { path: /health, port: https, scheme: HTTPS }
            periodSeconds: 2
            failureThreshold: 150
          # Fails only if a restart would help, not if the store or the quorum is unavailable.
          livenessProbe:
            httpGet: { path: /health, port: https, scheme: HTTPS }
            periodSeconds: 10
            timeoutSeconds: 5
          # Fails while the node is drained or disconnected from the store, or the store is full.
          readinessProbe:
            httpGet: { path: /ready, port: https, scheme: HTTPS }
            periodSeconds: 1
            timeoutSeconds: 2
            failureThreshold: 2
          lifecycle:
            # Waits until the Service stops routing new connections to this pod.
            preStop: { sleep: { seconds: 5 } }
          resources:
            requests: { cpu: "2", memory: 4Gi }
            limits: { memory: 4Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/medulla }
            - { name: common, mountPath: /etc/medulla/common, readOnly: true }
            # Each node mounts only its own key.
            - { name: nodes, mountPath: /etc/medulla/own.pem, subPathExpr: $(POD).pem, readOnly: true }
            - { name: nodes, mountPath: /etc/medulla/own.key, subPathExpr: $(POD).key, readOnly: true }
      volumes:
        - { name: common, secret: { secretName: medulla-common, defaultMode: 0440 } }
        - { name: nodes, secret: { secretName: medulla-nodes, defaultMode: 0440 } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
---
# The Service for clients. It routes to nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: medulla
spec:
  selector: { app.kubernetes.io/name: medulla, app.kubernetes.io/component: node }
  ports:
    - { name: https, port: 8443, targetPort: https }
    - { name: mllp, port: 2575, targetPort: mllp }
---
# The Service for node-to-node traffic. Each node has a DNS name, even before it is ready.
apiVersion: v1
kind: Service
metadata:
  name: medulla-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: medulla, app.kubernetes.io/component: node }
  ports:
    - { name: peer, port: 7101, targetPort: peer }
    - { name: raft, port: 7201, targetPort: raft }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: medulla
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: medulla, app.kubernetes.io/component: node }
