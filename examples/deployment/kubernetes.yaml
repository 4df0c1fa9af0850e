# Three pods that run service.ts, in any namespace. Create the secret first:
#   kubectl create secret generic billing --from-literal=raft="$(openssl rand -hex 32)"
apiVersion: v1
kind: Service
metadata:
  name: billing
spec:
  clusterIP: None
  publishNotReadyAddresses: true # peers must find each other before they are ready
  selector: { app: billing }
  ports:
    - { name: raft, port: 7001 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: billing
spec:
  minAvailable: 2
  selector:
    matchLabels: { app: billing }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: billing
spec:
  serviceName: billing
  replicas: 3
  podManagementPolicy: Parallel # the first election needs every pod
  # Paces a rollout. Peers may use a pod's old address until their DNS cache expires (30 s in CoreDNS), and a restarted pod may not vote for 5 s.
  minReadySeconds: 45
  selector:
    matchLabels: { app: billing }
  template:
    metadata:
      labels: { app: billing }
    spec:
      # Keep this above handoverMs (5 s) plus your longest scheduled run, or a deploy kills that run.
      terminationGracePeriodSeconds: 300
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000 # the user `node` in the official images
        runAsGroup: 1000
        fsGroup: 1000 # makes the volume writable
        seccompProfile: { type: RuntimeDefault }
      # Two pods on one machine would lose the quorum together. Use DoNotSchedule if you always have three machines.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: billing }
      containers:
        - name: billing
          image: billing
          command: [node, service.js]
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          resources:
            requests: { cpu: 250m, memory: 128Mi } # without them, a busy neighbor can delay heartbeats
          env:
            # Each pod finds itself in this list by its host name.
            - name: RAFTBEAT_MEMBERS
              value: 'billing-0.billing:7001,billing-1.billing:7001,billing-2.billing:7001'
            - { name: RAFTBEAT_DATA_DIR, value: /data }
            - name: RAFTBEAT_SECRET
              valueFrom: { secretKeyRef: { name: billing, key: raft } }
          ports:
            - { name: raft, containerPort: 7001 }
          # Use your service's own probe. Never tie readiness to the election: losing the quorum would take every pod out of service.
          readinessProbe:
            tcpSocket: { port: raft }
            periodSeconds: 2
          volumeMounts:
            - { name: data, mountPath: /data }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 64Mi } }
