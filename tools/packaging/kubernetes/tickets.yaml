# A sample application: examples/tickets.cpp. Its pods host a singleton, and hand it over on SIGTERM.
apiVersion: apps/v1
kind: Deployment
metadata: {name: tickets, namespace: paxtor}
spec:
  # No `replicas`: each `kubectl apply` would undo what an autoscaler or `kubectl scale` has set.
  strategy: # A new host is ready before an old one drains.
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels: {app.kubernetes.io/name: tickets}
  template:
    metadata:
      labels: {app.kubernetes.io/name: tickets}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: tickets
          image: registry.example/tickets:0.10.0
          # `paxtor run` keeps the container up until the guardian has reported a crash.
          command: [paxtor, run, "--", tickets]
          # The program sets `listen` in its code, so only a flag overrides it.
          args: [--count=2000000000, "--paxtor.listen=$(POD_IP):4800"]
          envFrom:
            - configMapRef: {name: paxtor}
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: PAXTOR_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: PAXTOR_HEALTH, value: "0.0.0.0:4881"}
            - {name: PAXTOR_TLS_CERTIFICATE, value: /run/paxtor/node.pem}
            - {name: PAXTOR_TLS_KEY, value: /run/paxtor/node.key}
          ports:
            - {name: peers, containerPort: 4800}
            - {name: health, containerPort: 4881}
          readinessProbe:
            httpGet: {path: /readyz, port: health}
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet: {path: /livez, port: health}
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: 100m, memory: 64Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: certificates, mountPath: /run/paxtor, readOnly: true}
      volumes:
        - name: certificates
          secret: {secretName: tickets, defaultMode: 0440}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: tickets, namespace: paxtor}
spec:
  maxUnavailable: 1
  # No pod is ready while the voters have no majority, and that must not block `kubectl drain`.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: tickets}
