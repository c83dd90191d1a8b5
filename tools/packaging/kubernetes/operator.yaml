# The pod operator-0 has an operator's certificate, for `kubectl exec`. Delete it when you are done.
# `kubectl drain` refuses a pod without a controller. Unlike a Deployment, this one gives it a fixed name.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: operator, namespace: paxtor}
spec:
  serviceName: operator
  # Otherwise a pod that never becomes ready, as with a wrong image, is not replaced.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: paxtor-operator}
  template:
    metadata:
      labels: {app.kubernetes.io/name: paxtor-operator}
    spec:
      terminationGracePeriodSeconds: 1
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: operator
          image: registry.example/paxtor:0.10.0
          command: [paxtor, run, "--", sleep, infinity]
          envFrom:
            - configMapRef: {name: paxtor}
          env:
            - {name: PAXTOR_TLS_CERTIFICATE, value: /run/paxtor/node.pem}
            - {name: PAXTOR_TLS_KEY, value: /run/paxtor/node.key}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: certificates, mountPath: /run/paxtor, readOnly: true}
      volumes:
        - name: certificates
          secret: {secretName: paxtor-operator, defaultMode: 0440}
