apiVersion: v1
kind: Namespace
metadata:
  name: medulla
  labels:
    pod-security.kubernetes.io/enforce: restricted
