# An autoscaled Deployment with one leader and no volumes. The pods run `examples/deployment/replica.ts`.
# First: kubectl create secret generic billing-database --from-literal=url=postgres://...
apiVersion: apps/v1
kind: Deployment
metadata:
  name: billing
spec:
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
          command: [node, replica.ts] # not `npm start`, which does not pass SIGTERM on
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          lifecycle:
            # Keeps serving until load balancers have dropped the pod. Needs Kubernetes 1.30.
            preStop: { sleep: { seconds: 5 } }
          env:
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            - name: DATABASE_URL
              valueFrom: { secretKeyRef: { name: billing-database, key: url } }
          ports:
            - { name: http, containerPort: 3000 }
          readinessProbe:
            httpGet: { path: /ready, port: http }
            periodSeconds: 2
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
---
apiVersion: v1
kind: Service
metadata:
  name: billing
spec:
  selector: { app: billing }
  ports:
    - { name: http, port: 80, targetPort: http }
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: billing
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: billing }
  minReplicas: 2
  maxReplicas: 20 # besides its pool, each pod opens up to two database connections, or four with schedules
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: { type: Utilization, averageUtilization: 70 }
