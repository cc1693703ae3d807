# Made from deploy/helm/postrider by deploy/kustomize/generate.sh: change the chart, not this file.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: postrider-scheduler
  labels:
    app.kubernetes.io/component: scheduler
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: postrider
      app.kubernetes.io/instance: "postrider"
      app.kubernetes.io/component: scheduler
  # Not Egress: schedulers call webhooks, Kafka, backup storage and the OIDC provider, wherever those are.
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: postrider
              app.kubernetes.io/instance: "postrider"
              app.kubernetes.io/component: ingress
      ports:
        - {port: 7102}
        - {port: 7101}
        - {port: 7105}
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: postrider
              app.kubernetes.io/instance: "postrider"
              app.kubernetes.io/component: deliverer
      ports:
        - {port: 7102}
        - {port: 7101}
        - {port: 7105}
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: postrider
              app.kubernetes.io/instance: "postrider"
              app.kubernetes.io/component: scheduler
      ports:
        - {port: 7102}
        - {port: 7101}
        - {port: 7105}
        - {port: 7103}
        - {port: 7104}
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: postrider
              app.kubernetes.io/instance: "postrider"
              app.kubernetes.io/component: test
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: postrider
              app.kubernetes.io/instance: "postrider"
              app.kubernetes.io/component: customers
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
      ports:
        - {port: 7104}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: postrider-ingress
  labels:
    app.kubernetes.io/component: ingress
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: postrider
      app.kubernetes.io/instance: "postrider"
      app.kubernetes.io/component: ingress
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: 2525}
        - {port: 2587}
        - {port: 2465}
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: postrider
              app.kubernetes.io/instance: "postrider"
              app.kubernetes.io/component: test
        - namespaceSelector: {}
      ports:
        - {port: 2625}
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
      ports:
        - {port: 7105}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: postrider-deliverer
  labels:
    app.kubernetes.io/component: deliverer
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: postrider
      app.kubernetes.io/instance: "postrider"
      app.kubernetes.io/component: deliverer
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
      ports:
        - {port: 7106}
  egress:
    # Ports are those of pods where a Service is called: the name servers of OpenShift have 5353.
    - ports:
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
        - {port: 5353, protocol: UDP}
        - {port: 5353, protocol: TCP}
        - {port: 25}
        - {port: 465}
        - {port: 587}
        - {port: 24}
        - {port: 443}
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: postrider
              app.kubernetes.io/instance: "postrider"
              app.kubernetes.io/component: scheduler
      ports:
        - {port: 7101}
        - {port: 7102}
        - {port: 7105}
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: postrider
              app.kubernetes.io/instance: "postrider"
              app.kubernetes.io/component: test
      ports:
        - {port: 2500}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: postrider-deliverer
  labels:
    app.kubernetes.io/component: deliverer
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
spec:
  maxUnavailable: 25%
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: postrider
      app.kubernetes.io/instance: "postrider"
      app.kubernetes.io/component: deliverer
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: postrider-ingress
  labels:
    app.kubernetes.io/component: ingress
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
spec:
  maxUnavailable: 25%
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: postrider
      app.kubernetes.io/instance: "postrider"
      app.kubernetes.io/component: ingress
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: postrider-scheduler
  labels:
    app.kubernetes.io/component: scheduler
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
spec:
  maxUnavailable: 1
  # A scheduler that is not ready may still vote, so it too may go only while all the others are ready.
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector:
    matchLabels:
      app.kubernetes.io/name: postrider
      app.kubernetes.io/instance: "postrider"
      app.kubernetes.io/component: scheduler
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: postrider
  labels:
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
automountServiceAccountToken: false
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: postrider
  labels:
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
data:
  postrider.yaml: |
    admin:
      deliverer: '[::]:7106'
      ingress: '[::]:7105'
      scheduler: ${env:POSTRIDER_ADMIN:-[::]:7104}
      tokens:
      - content: true
        name: cluster
        role: admin
        token: file:/etc/postrider/keys/admin.token
    cluster:
      address: ${env:POSTRIDER_ADDRESS:-}
      founders:
      - postrider-scheduler-0
      - postrider-scheduler-1
      - postrider-scheduler-2
      join_secrets:
      - name: scheduler
        role: scheduler
        secret: file:/etc/postrider/keys/admin.token
      - name: ingress
        role: ingress
        secret: file:/etc/postrider/keys/ingress.secret
      - name: deliverer
        role: deliverer
        secret: file:/etc/postrider/keys/deliverer.secret
      replace_after: 1m
      seeds:
      - tcp://postrider-scheduler.postrider.svc:7101
      stateful_set: https://kubernetes.default.svc/apis/apps/v1/namespaces/postrider/statefulsets/postrider-scheduler/scale
      zone: ${env:POSTRIDER_ZONE:-}
    data_dir: /var/lib/postrider
    delivery:
      connections: 500
    hostname: mail.example.com
    ingress:
      listeners:
      - address: '[::]:2525'
        name: smtp
        trusted_networks: []
      - address: '[::]:2625'
        name: private
      own_domains: []
      relay_domains: []
      shutdown_delay: 15s
      trusted_networks: []
    log:
      format: json
    queue:
      shards: 12
    reload_on_change: true
    runtime_dir: /run/postrider
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: postrider-customers
  labels:
    app.kubernetes.io/component: customers
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
data:
  tenants.yaml: |
    set: helm
    tenants: []
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: postrider-scheduler
  labels:
    app.kubernetes.io/component: scheduler
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
rules:
  - {apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [postrider-scheduler], verbs: [get]}
---
# Only the schedulers' pods have a token of this account.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: postrider-scheduler
  labels:
    app.kubernetes.io/component: scheduler
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: postrider-scheduler}
subjects:
  - {kind: ServiceAccount, name: postrider, namespace: postrider}
---
apiVersion: v1
kind: Service
metadata:
  name: postrider-ingress
  labels:
    app.kubernetes.io/component: ingress
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
spec:
  externalTrafficPolicy: Local
  ports:
  - name: smtp
    port: 25
    targetPort: smtp
  selector:
    app.kubernetes.io/component: ingress
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
  type: LoadBalancer
---
# Port for applications in the cluster, and the only one that trusts addresses. The load balancer does not publish it.
apiVersion: v1
kind: Service
metadata:
  name: postrider-private
  labels:
    app.kubernetes.io/component: ingress
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
spec:
  selector:
    app.kubernetes.io/name: postrider
    app.kubernetes.io/instance: "postrider"
    app.kubernetes.io/component: ingress
  ports:
    - {name: smtp, port: 25, targetPort: 2625}
---
# Gives each scheduler a DNS name, even before it is ready: schedulers must connect to each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: postrider-scheduler
  labels:
    app.kubernetes.io/component: scheduler
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: postrider
    app.kubernetes.io/instance: "postrider"
    app.kubernetes.io/component: scheduler
  ports:
    - {name: control, port: 7101}
    - {name: bulk, port: 7102}
    - {name: peer, port: 7103}
    - {name: admin, port: 7104}
    - {name: join, port: 7105}
---
# Leads to any scheduler that is ready, for the dashboard and other users of the admin API.
apiVersion: v1
kind: Service
metadata:
  name: postrider-admin
  labels:
    app.kubernetes.io/component: scheduler
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
spec:
  selector:
    app.kubernetes.io/name: postrider
    app.kubernetes.io/instance: "postrider"
    app.kubernetes.io/component: scheduler
  ports:
    - {name: http, port: 80, targetPort: admin}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: postrider-deliverer
  labels:
    app.kubernetes.io/component: deliverer
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
spec:
  replicas: 2
  strategy: {rollingUpdate: {maxUnavailable: 0, maxSurge: 25%}}
  selector:
    matchLabels:
      app.kubernetes.io/name: postrider
      app.kubernetes.io/instance: "postrider"
      app.kubernetes.io/component: deliverer
  template:
    metadata:
      labels:
        app.kubernetes.io/component: deliverer
        app.kubernetes.io/instance: postrider
        app.kubernetes.io/name: postrider
      annotations:
        checksum/restart-settings: 1f4ae99024cd6f4b10d9c40b83c63c3c88b7b5d258d76c3a7c385dc85931c110
        kubectl.kubernetes.io/default-container: deliverer
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      serviceAccountName: postrider
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      # Stores no mail: after SIGTERM it finishes the messages in progress and ends.
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: postrider
              app.kubernetes.io/instance: "postrider"
              app.kubernetes.io/component: deliverer
      containers:
        - name: deliverer
          command: [postrider-deliverer, -c, /etc/postrider/config/postrider.yaml]
          image: postrider:0.7.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            
            - {name: config, mountPath: /etc/postrider/config, readOnly: true}
            - {name: keys, mountPath: /etc/postrider/keys, readOnly: true}
            - {name: run, mountPath: /run/postrider}
            - {name: data, mountPath: /var/lib/postrider}
          env:
            - name: POSTRIDER_CONFIG
              value: /etc/postrider/config/postrider.yaml
            # With these variables `config check` warns if a trusted network contains pods or nodes.
            - name: POSTRIDER_POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: POSTRIDER_NODE_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
          ports:
            - {name: admin, containerPort: 7106}
          startupProbe: {httpGet: {path: /startupz, port: admin}, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 720}
          livenessProbe: {httpGet: {path: /livez, port: admin}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: "/readyz?exclude=not-stopping", port: admin}, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 2}
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 250m
              memory: 256Mi
      volumes:
        
        - name: config
          configMap: {name: postrider}
        - name: data
          emptyDir: {}
        - name: run
          emptyDir: {}
        - name: keys
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: postrider-keys
                  items:
                    - {key: no.token, path: admin.token}
                    - {key: no.secret, path: ingress.secret}
                    - {key: deliverer.secret, path: deliverer.secret}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: postrider-ingress
  labels:
    app.kubernetes.io/component: ingress
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
spec:
  replicas: 2
  strategy: {rollingUpdate: {maxUnavailable: 0, maxSurge: 25%}}
  selector:
    matchLabels:
      app.kubernetes.io/name: postrider
      app.kubernetes.io/instance: "postrider"
      app.kubernetes.io/component: ingress
  template:
    metadata:
      labels:
        app.kubernetes.io/component: ingress
        app.kubernetes.io/instance: postrider
        app.kubernetes.io/name: postrider
      annotations:
        checksum/restart-settings: 1f4ae99024cd6f4b10d9c40b83c63c3c88b7b5d258d76c3a7c385dc85931c110
        kubectl.kubernetes.io/default-container: ingress
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      serviceAccountName: postrider
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      # Stores no mail: after SIGTERM it finishes the messages in progress and ends.
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: postrider
              app.kubernetes.io/instance: "postrider"
              app.kubernetes.io/component: ingress
      containers:
        - name: ingress
          command: [postrider-ingress, -c, /etc/postrider/config/postrider.yaml]
          image: postrider:0.7.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            
            - {name: config, mountPath: /etc/postrider/config, readOnly: true}
            - {name: keys, mountPath: /etc/postrider/keys, readOnly: true}
            - {name: run, mountPath: /run/postrider}
            - {name: data, mountPath: /var/lib/postrider}
          env:
            - name: POSTRIDER_CONFIG
              value: /etc/postrider/config/postrider.yaml
            # With these variables `config check` warns if a trusted network contains pods or nodes.
            - name: POSTRIDER_POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: POSTRIDER_NODE_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
          ports:
            - {name: admin, containerPort: 7105}
            - {name: smtp, containerPort: 2525}
            - {name: submission, containerPort: 2587}
            - {name: submissions, containerPort: 2465}
          startupProbe: {httpGet: {path: /startupz, port: admin}, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 720}
          livenessProbe: {httpGet: {path: /livez, port: admin}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: "/readyz?exclude=not-stopping", port: admin}, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 2}
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 250m
              memory: 256Mi
      volumes:
        
        - name: config
          configMap: {name: postrider}
        - name: data
          emptyDir: {}
        - name: run
          emptyDir: {}
        - name: keys
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: postrider-keys
                  items:
                    - {key: no.token, path: admin.token}
                    - {key: ingress.secret, path: ingress.secret}
                    - {key: no.secret, path: deliverer.secret}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: postrider-scheduler
  labels:
    app.kubernetes.io/component: scheduler
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
spec:
  replicas: 3
  serviceName: postrider-scheduler
  # With OrderedReady a cluster could not start after a full outage: the first pod would wait for a majority that is not started yet.
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: postrider
      app.kubernetes.io/instance: "postrider"
      app.kubernetes.io/component: scheduler
  template:
    metadata:
      labels:
        app.kubernetes.io/component: scheduler
        app.kubernetes.io/instance: postrider
        app.kubernetes.io/name: postrider
      annotations:
        checksum/restart-settings: 91a4d30f5ea0d2bb8ef920be1353e1741951d60735708b1894845878b17b73d3
        kubectl.kubernetes.io/default-container: scheduler
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      serviceAccountName: postrider
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      # A pod that the StatefulSet no longer wants first gives its replicas to the others. Any other one ends within seconds.
      terminationGracePeriodSeconds: 3600
      # Two schedulers on one node could have two of a shard's three replicas.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: postrider
                  app.kubernetes.io/instance: "postrider"
                  app.kubernetes.io/component: scheduler
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          minDomains: 3 # or two would be "spread" over one node
          nodeTaintsPolicy: Honor # where no scheduler may run, none is missing
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: postrider
              app.kubernetes.io/instance: "postrider"
              app.kubernetes.io/component: scheduler
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: postrider
              app.kubernetes.io/instance: "postrider"
              app.kubernetes.io/component: scheduler
      initContainers:
        - name: check
          command: [postrider, config, check]
          image: postrider:0.7.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            
            - {name: config, mountPath: /etc/postrider/config, readOnly: true}
            - {name: keys, mountPath: /etc/postrider/keys, readOnly: true}
            - {name: run, mountPath: /run/postrider}
            - {name: data, mountPath: /var/lib/postrider}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
          env:
            - name: POSTRIDER_CONFIG
              value: /etc/postrider/config/postrider.yaml
            # With these variables `config check` warns if a trusted network contains pods or nodes.
            - name: POSTRIDER_POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: POSTRIDER_NODE_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            - name: POSTRIDER_POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POSTRIDER_ADDRESS
              value: tcp://$(POSTRIDER_POD_NAME).postrider-scheduler.postrider.svc:7101
            # Kubernetes copies this label from the node since 1.35. Without it the variable is empty.
            - name: POSTRIDER_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 1Gi
      containers:
        - name: scheduler
          command: [postrider-scheduler, -c, /etc/postrider/config/postrider.yaml]
          image: postrider:0.7.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            
            - {name: config, mountPath: /etc/postrider/config, readOnly: true}
            - {name: keys, mountPath: /etc/postrider/keys, readOnly: true}
            - {name: run, mountPath: /run/postrider}
            - {name: data, mountPath: /var/lib/postrider}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
          env:
            - name: POSTRIDER_CONFIG
              value: /etc/postrider/config/postrider.yaml
            # With these variables `config check` warns if a trusted network contains pods or nodes.
            - name: POSTRIDER_POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: POSTRIDER_NODE_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            - name: POSTRIDER_POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POSTRIDER_ADDRESS
              value: tcp://$(POSTRIDER_POD_NAME).postrider-scheduler.postrider.svc:7101
            # Kubernetes copies this label from the node since 1.35. Without it the variable is empty.
            - name: POSTRIDER_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
          ports:
            - {name: control, containerPort: 7101}
            - {name: bulk, containerPort: 7102}
            - {name: peer, containerPort: 7103}
            - {name: admin, containerPort: 7104}
            - {name: join, containerPort: 7105}
          startupProbe: {httpGet: {path: /startupz, port: admin}, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 720}
          livenessProbe: {httpGet: {path: /livez, port: admin}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: "/readyz?exclude=not-stopping", port: admin}, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 2}
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 1Gi
      volumes:
        
        - name: config
          configMap: {name: postrider}
        - name: run
          emptyDir: {}
        - name: keys
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: postrider-keys
                  items:
                    - {key: admin.token, path: admin.token}
                    - {key: ingress.secret, path: ingress.secret}
                    - {key: deliverer.secret, path: deliverer.secret}
              - secret:
                  name: postrider-keys
                  optional: true
                  items:
                    - {key: recovery.key, path: recovery.key}
        - name: account
          projected:
            sources:
              # The kubelet renews the token when a fifth of its life is left, but no longer once the pod is to end.
              - serviceAccountToken: {path: token, expirationSeconds: 86400}
              - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 20Gi}}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: postrider-keys
  labels:
    app.kubernetes.io/component: keys
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
    helm.sh/hook-weight: "-3"
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: postrider-keys
  labels:
    app.kubernetes.io/component: keys
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
    helm.sh/hook-weight: "-3"
rules:
  - {apiGroups: [""], resources: [secrets], resourceNames: ["postrider-keys"], verbs: [get, patch]}
  # Kubernetes cannot limit this right to a name.
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: postrider-keys
  labels:
    app.kubernetes.io/component: keys
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
    helm.sh/hook-weight: "-3"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: postrider-keys}
subjects:
  - {kind: ServiceAccount, name: postrider-keys, namespace: postrider}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: postrider-customers
  labels:
    app.kubernetes.io/component: customers
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
    helm.sh/hook-weight: "0"
spec:
  # A scheduler may be replaced just then. Mistakes in the file (2) and conflicts (4) do not go away.
  backoffLimit: 6
  podFailurePolicy:
    rules:
      - {action: FailJob, onExitCodes: {containerName: apply, operator: In, values: [2, 4]}}
  ttlSecondsAfterFinished: 300
  template:
    metadata:
      labels:
        app.kubernetes.io/component: customers
        app.kubernetes.io/instance: postrider
        app.kubernetes.io/name: postrider
    spec:
      restartPolicy: Never
      
      automountServiceAccountToken: false
      enableServiceLinks: false
      serviceAccountName: postrider
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        - name: wait
          command: [postrider, wait, leaders, --timeout, 10m]
          image: postrider:0.7.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            
            - {name: config, mountPath: /etc/postrider/config, readOnly: true}
            - {name: keys, mountPath: /etc/postrider/keys, readOnly: true}
            - {name: run, mountPath: /run/postrider}
            - {name: data, mountPath: /var/lib/postrider}
            - {name: customers, mountPath: /etc/postrider/customers, readOnly: true}
          env:
            - name: POSTRIDER_CONFIG
              value: /etc/postrider/config/postrider.yaml
            # With these variables `config check` warns if a trusted network contains pods or nodes.
            - name: POSTRIDER_POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: POSTRIDER_NODE_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            # The command asks any scheduler, and the others through that one.
            - {name: POSTRIDER_ADMIN, value: "postrider-scheduler.postrider.svc:7104"}
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 256Mi}}
      containers:
        - name: apply
          # Names only: other forms of output have the secrets of new credentials.
          command: [postrider, apply, -f, /etc/postrider/customers/tenants.yaml, -o, name, --keep]
          image: postrider:0.7.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            
            - {name: config, mountPath: /etc/postrider/config, readOnly: true}
            - {name: keys, mountPath: /etc/postrider/keys, readOnly: true}
            - {name: run, mountPath: /run/postrider}
            - {name: data, mountPath: /var/lib/postrider}
            - {name: customers, mountPath: /etc/postrider/customers, readOnly: true}
          env:
            - name: POSTRIDER_CONFIG
              value: /etc/postrider/config/postrider.yaml
            # With these variables `config check` warns if a trusted network contains pods or nodes.
            - name: POSTRIDER_POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: POSTRIDER_NODE_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            # The command asks any scheduler, and the others through that one.
            - {name: POSTRIDER_ADMIN, value: "postrider-scheduler.postrider.svc:7104"}
          terminationMessagePolicy: FallbackToLogsOnError
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 256Mi}}
      volumes:
        
        - name: config
          configMap: {name: postrider}
        - name: customers
          configMap: {name: postrider-customers}
        - name: data
          emptyDir: {}
        - name: run
          emptyDir: {}
        - name: keys
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: postrider-keys
                  items:
                    - {key: admin.token, path: admin.token}
                    - {key: ingress.secret, path: ingress.secret}
                    - {key: deliverer.secret, path: deliverer.secret}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: postrider-keys
  labels:
    app.kubernetes.io/component: keys
    app.kubernetes.io/instance: postrider
    app.kubernetes.io/name: postrider
    app.kubernetes.io/version: 0.7.0
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
    helm.sh/hook-weight: "-2"
spec:
  backoffLimit: 3
  ttlSecondsAfterFinished: 300
  template:
    metadata:
      labels:
        app.kubernetes.io/component: keys
        app.kubernetes.io/instance: postrider
        app.kubernetes.io/name: postrider
    spec:
      restartPolicy: Never
      
      automountServiceAccountToken: false
      enableServiceLinks: false
      serviceAccountName: postrider-keys
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: keys
          command: ["postrider","keys","secret","https://kubernetes.default.svc/api/v1/namespaces/postrider/secrets/postrider-keys","admin.token","no.token","ingress.secret","deliverer.secret","no.secret","recovery.key"]
          image: postrider:0.7.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
          terminationMessagePolicy: FallbackToLogsOnError
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 256Mi}}
      volumes:
        - name: account
          projected:
            sources:
              - serviceAccountToken: {path: token, expirationSeconds: 600}
              - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
