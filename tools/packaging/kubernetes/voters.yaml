# Three voters. They need the Secret paxtor-voters: docs/operate/kubernetes.md has the steps.
apiVersion: v1
kind: ConfigMap
metadata: {name: paxtor, namespace: paxtor}
data: # for every node of the cluster
  PAXTOR_VOTERS: |
    paxtor-0=paxtor-0.paxtor.paxtor.svc.cluster.local.:4800
    paxtor-1=paxtor-1.paxtor.paxtor.svc.cluster.local.:4800
    paxtor-2=paxtor-2.paxtor.paxtor.svc.cluster.local.:4800
  PAXTOR_TLS_CA: /run/paxtor/ca.pem
  PAXTOR_TLS_CRL: /run/paxtor/crl.pem
---
apiVersion: v1
kind: Service
metadata: {name: paxtor, namespace: paxtor}
spec:
  clusterIP: None
  # Voters must find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: paxtor}
  ports:
    - {name: peers, port: 4800}
    - {name: https, port: 4880}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: paxtor, namespace: paxtor}
spec:
  # An unready voter can be evicted while the other two are ready. Otherwise it stays: with a stalled disk, for
  # example, it still helps to renew all leases.
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: paxtor}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: paxtor, namespace: paxtor}
spec:
  replicas: 3 # Scaling does not change the voters: use `paxtor members`.
  serviceName: paxtor
  # No voter is ready alone, so all must start at once.
  podManagementPolicy: Parallel
  # Update with restart.sh. A rolling update ignores the disruption budget: it would stop a second voter while one is
  # down. The null clears the default of a StatefulSet that had rolling updates.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  selector:
    matchLabels: {app.kubernetes.io/name: paxtor}
  template:
    metadata:
      labels: {app.kubernetes.io/name: paxtor}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: paxtor}
      automountServiceAccountToken: false
      # Otherwise a Service whose name begins with "paxtor" sets PAXTOR_ variables.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: paxtor
          image: registry.example/paxtor:0.10.0
          # `paxtor run` keeps the container up until the guardian has reported a crash.
          command: [paxtor, run, "--", paxtor, node]
          # A voter that gave up would wait out the kubelet's back-off while the others need it.
          args: [--join-timeout=24h]
          envFrom:
            - configMapRef: {name: paxtor}
          env:
            - name: PAXTOR_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: PAXTOR_LISTEN, value: "0.0.0.0:4800"}
            - {name: PAXTOR_HTTP, value: "0.0.0.0:4880"}
            - {name: PAXTOR_HEALTH, value: "0.0.0.0:4881"}
            - {name: PAXTOR_DATA_DIR, value: /var/lib/paxtor/node}
            - {name: PAXTOR_TLS_CERTIFICATE, value: /run/paxtor/$(PAXTOR_NAME).pem}
            - {name: PAXTOR_TLS_KEY, value: /run/paxtor/$(PAXTOR_NAME).key}
            - {name: PAXTOR_REQUIRE_OPERATOR, value: "on"}
            - {name: PAXTOR_REBALANCE_AFTER, value: 60s} # New hosts get their share of the singletons.
          ports:
            - {name: peers, containerPort: 4800}
            - {name: https, containerPort: 4880}
            - {name: health, containerPort: 4881}
          readinessProbe:
            httpGet: {path: /readyz, port: health}
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet: {path: /livez, port: health}
            timeoutSeconds: 5
            failureThreshold: 6
          resources: # No CPU limit: throttling delays the renewal of leases.
            requests: {cpu: 250m, memory: 640Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/paxtor}
            - {name: certificates, mountPath: /run/paxtor, readOnly: true}
      volumes:
        - name: certificates
          secret: {secretName: paxtor-voters, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi} # twice the quota of saved state, and the log
