apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: medulla
resources:
  - namespace.yaml
  - nodes.yaml
  - network.yaml
  # For evaluation. To use FoundationDB, remove this entry and change MEDULLA_SERVE_STORE.
  - store.yaml
images:
  - name: medulla
    newName: medulla
    newTag: 0.1.0
