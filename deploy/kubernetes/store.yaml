# `medulla store`: one process with one volume. The cluster is unavailable while it is down.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: medulla-store
spec:
  replicas: 1
  serviceName: medulla-store
  selector:
    matchLabels: { app.kubernetes.io/name: medulla, app.kubernetes.io/component: store }
  template:
    metadata:
      labels: { app.kubernetes.io/name: medulla, app.kubernetes.io/component: store }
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
      containers:
        - name: store
          image: medulla
          args:
            - store
            - --data=/var/lib/medulla/data
            - --listen=0.0.0.0:7400
            - --authorities=/etc/medulla/store/authority.pem
            - --certificate=/etc/medulla/store/store.pem
            - --private-key=/etc/medulla/store/store.key
          ports:
            - { name: store, containerPort: 7400 }
          # The store listens once recovery is complete, and exits on a disk error.
          readinessProbe:
            tcpSocket: { port: store }
            periodSeconds: 2
          resources:
            requests: { cpu: "1", memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/medulla }
            - { name: store, mountPath: /etc/medulla/store, readOnly: true }
      volumes:
        - { name: store, secret: { secretName: medulla-store, defaultMode: 0440 } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 100Gi } }
---
apiVersion: v1
kind: Service
metadata:
  name: medulla-store
spec:
  selector: { app.kubernetes.io/name: medulla, app.kubernetes.io/component: store }
  ports:
    - { name: store, port: 7400, targetPort: store }
