# For kubectl apply -k: three schedulers, two ingresses and two deliverers in the namespace postrider. Write an overlay that sets
# `hostname` and your domains in the ConfigMap, the image and the sizes.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# The host names of the schedulers contain the namespace. To use another namespace, install the Helm chart instead.
namespace: postrider
resources:
  - postrider.yaml
images:
  - name: postrider
    newTag: 0.7.0
