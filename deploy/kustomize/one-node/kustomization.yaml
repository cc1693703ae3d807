# For kubectl apply -k: one scheduler, one ingress and one deliverer, for a Kubernetes cluster of one node or for a trial; see
# ../base.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: postrider
resources:
  - postrider.yaml
images:
  - name: postrider
    newTag: 0.7.0
