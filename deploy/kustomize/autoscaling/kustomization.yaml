# For kubectl apply -k. Like ../base, but the number of ingresses follows their CPU load, and the number of deliverers follows the
# connections that the waiting mail could use. Needs KEDA and Prometheus.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: postrider
resources:
  - postrider.yaml
images:
  - name: postrider
    newTag: 0.7.0
