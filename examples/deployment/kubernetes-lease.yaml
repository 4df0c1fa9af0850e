# A Deployment with one leader, and neither volumes nor a database. The pods pass inKubernetes('billing') to
# startJobs. They create the Leases billing and billing-schedules, so do not add those to this file.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: billing
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: billing-leases
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [billing, billing-schedules]
    verbs: [get, update, create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: billing-leases
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: billing-leases }
subjects:
  - { kind: ServiceAccount, name: billing }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: billing
spec:
  replicas: 2
  # Keeps the old pods if a new one crashes within this time. Set it above your startup time.
  minReadySeconds: 30
  strategy:
    # Start a new pod before stopping an old one, so that the leader always has a successor.
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: { app: billing }
  template:
    metadata:
      labels: { app: billing }
    spec:
      serviceAccountName: billing
      # Keep this above the preStop pause, handoverMs, leaderTimeoutMs and your longest scheduled run together.
      terminationGracePeriodSeconds: 300
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000 # the user `node` in the official images
        runAsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: billing
          image: billing
          command: [node, service.js] # not `npm start`, which does not pass SIGTERM on
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          lifecycle:
            # Keeps serving until load balancers have dropped the pod. Needs Kubernetes 1.30.
            preStop: { sleep: { seconds: 5 } }
          resources:
            requests: { cpu: 250m, memory: 128Mi }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: billing
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: billing }
