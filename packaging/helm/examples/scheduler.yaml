# Two pods elect a leader, and only the leader runs its command. docs/operations/kubernetes.md shows how to create the Secret.
# For a service of your own, add conclavectl to its image, and replace `args`. Needs Kubernetes 1.29.
apiVersion: apps/v1
kind: Deployment
metadata: {name: scheduler}
spec:
  replicas: 2
  selector:
    matchLabels: {app: scheduler}
  template:
    metadata:
      labels: {app: scheduler}
    spec:
      terminationGracePeriodSeconds: 40  # longer than --grace, which is 30 s by default
      securityContext: {runAsNonRoot: true, runAsUser: 10001, fsGroup: 10001, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: scheduler
          image: &image registry.example/conclave:0.6.0
          # As the first process, conclavectl cannot die without the rest of the container.
          command: [conclavectl, elect, run, --fast-failover, scheduler, --]
          args: [sh, -c, 'echo "$HOSTNAME leads"; exec sleep infinity']
          env: &env
            # In production, list the members from `helm get notes conclave`. The Service can take longer than the TTL to drop one that is cut off.
            - {name: ETCDCTL_ENDPOINTS, value: "https://conclave:2379"}
            - {name: ETCDCTL_CERTS_DIR, value: /certs}
          volumeMounts: &mounts
            - {name: certs, mountPath: /certs, readOnly: true}
          securityContext: &restricted {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      initContainers:
        # This sidecar revokes the lease as soon as the other container is dead. The two share the pod's /dev/shm.
        - name: failover
          restartPolicy: Always
          image: *image
          command: [conclavectl, elect, --sidecar]
          env: *env
          volumeMounts: *mounts
          securityContext: *restricted
      volumes:
        - name: certs
          secret: {secretName: scheduler, defaultMode: 288}  # 0440
