# The number of ingresses follows their CPU load. The number of deliverers follows the connections that the waiting mail could use,
# which needs KEDA and Prometheus. Schedulers can be added automatically too: scheduler.autoscaling.
# It only sizes the release: add it to your values.
ingress:
  autoscaling: {enabled: true, minReplicas: 2, maxReplicas: 10, cpu: 70}
deliverer:
  autoscaling: {enabled: true, minReplicas: 2, maxReplicas: 20, prometheus: "http://prometheus.monitoring.svc:9090"}
