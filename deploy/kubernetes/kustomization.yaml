apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: medulla
resources:
  - namespace.yaml
  - nodes.yaml
  - network.yaml
  # For a trial. With FoundationDB leave it out, and change MEDULLA_SERVE_STORE.
  - store.yaml
images:
  - name: medulla
    newName: medulla
    newTag: 0.1.0
