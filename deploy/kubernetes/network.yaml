# All traffic is denied except as listed below. Add a rule for every other service that a node is
# configured to use: FoundationDB, Vault, an object store, HL7 receivers, a paging system.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: medulla-closed
spec:
  podSelector: { matchLabels: { app.kubernetes.io/name: medulla } }
  policyTypes: [Ingress, Egress]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: medulla-nodes
spec:
  podSelector: &nodes
    matchLabels: { app.kubernetes.io/name: medulla, app.kubernetes.io/component: node }
  policyTypes: [Ingress, Egress]
  ingress:
    - from: [{ podSelector: *nodes }]
      ports: [{ port: 7101 }, { port: 7201 }, { port: 8443 }]
    # Clients and Prometheus. Allow with `kubectl label namespace NAME medulla-caller=true`.
    - from: [{ namespaceSelector: { matchLabels: { medulla-caller: "true" } } }]
      ports: [{ port: 8443 }, { port: 2575 }]
  egress:
    - to: [{ podSelector: *nodes }]
      ports: [{ port: 7101 }, { port: 7201 }, { port: 8443 }]
    - to:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: medulla, app.kubernetes.io/component: store }
      ports: [{ port: 7400 }]
    - to: [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: kube-system } } }]
      ports: [{ port: 53, protocol: UDP }, { port: 53, protocol: TCP }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: medulla-store
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: medulla, app.kubernetes.io/component: store }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: medulla, app.kubernetes.io/component: node }
      ports: [{ port: 7400 }]
