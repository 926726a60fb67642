# Three pods of corosync-node. docs/how-to/deploy.md shows how to build the image and create the secret.

# The names by which the nodes find each other.
apiVersion: v1
kind: Service
metadata:
  name: corosync-peers
spec:
  clusterIP: None
  # A pod is ready only after it has reached its peers, so their names must resolve before that.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: corosync
  ports:
    - name: ring
      port: 5405
      protocol: UDP
---
# The name for clients. It resolves to each ready pod, so that a client can move to another one by itself.
apiVersion: v1
kind: Service
metadata:
  name: corosync
spec:
  clusterIP: None
  selector:
    app.kubernetes.io/name: corosync
  ports:
    - name: clients
      port: 5410
---
# A drain evicts one pod at a time, which keeps the majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: corosync
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: corosync
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: corosync
  annotations:
    # update.sh runs this in a ready pod before it replaces that pod.
    corosync-ts/restart-check: |
      corosync-services --ready --timeout 10
spec:
  serviceName: corosync-peers
  replicas: 3
  # A pod's number is its node id.
  ordinals:
    start: 1
  # The default waits for the first pod to be ready, which alone has no majority.
  podManagementPolicy: Parallel
  # update.sh replaces the pods. A rolling update of parallel pods would stop a second pod while one is down.
  updateStrategy:
    type: OnDelete
  # update.sh waits this long, so that clients learn a pod's new address. CoreDNS caches names for up to 30 s.
  minReadySeconds: 30
  selector:
    matchLabels:
      app.kubernetes.io/name: corosync
  template:
    metadata:
      labels:
        app.kubernetes.io/name: corosync
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # Use DoNotSchedule if there are enough hosts: two of three pods on one host are a single point of failure.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: corosync
      containers:
        - name: corosync
          image: corosync-node:0.6.0
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: PEERS
              value: corosync-peers.$(POD_NAMESPACE).svc.cluster.local
            - name: COROSYNC_NODE_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            - name: COROSYNC_NODE_NODES
              value: corosync-1.$(PEERS),corosync-2.$(PEERS),corosync-3.$(PEERS)
            - name: COROSYNC_NODE_LISTEN
              value: 0.0.0.0:5410
            - name: COROSYNC_NODE_SECRETS_DIR
              value: /etc/corosync-node
            - name: COROSYNC_NODE_STATUS
              value: 0.0.0.0:8080
            - name: COROSYNC_NODE_STATUS_TOKEN_FILE
              value: /etc/corosync-node/status.token
            - name: COROSYNC_NODE_STATUS_CERT_FILE
              value: /etc/corosync-node/server.crt
            - name: COROSYNC_NODE_STATUS_KEY_FILE
              value: /etc/corosync-node/server.key
            # The memory must be 256 MiB plus six times this, and the volume 64 MiB plus four times this.
            - name: COROSYNC_NODE_QUOTA
              value: 128MiB
            # In seconds. terminationGracePeriodSeconds must cover it, preStop, and a few more.
            - name: COROSYNC_NODE_HAND_OVER
              value: "45"
          ports:
            - name: ring
              containerPort: 5405
              protocol: UDP
            - name: clients
              containerPort: 5410
            - name: status
              containerPort: 8080
          # The pod keeps serving while it is taken out of the Service.
          lifecycle:
            preStop:
              exec:
                command: [sleep, "5"]
          # Allows five minutes to load the state.
          startupProbe:
            httpGet:
              path: /livez
              port: status
              scheme: HTTPS
            periodSeconds: 2
            failureThreshold: 150
          # Never depends on quorum: restarting the remaining pods cannot bring a majority back.
          livenessProbe:
            httpGet:
              path: /livez
              port: status
              scheme: HTTPS
            timeoutSeconds: 5
            periodSeconds: 10
            failureThreshold: 3
          readinessProbe:
            httpGet:
              path: /readyz
              port: status
              scheme: HTTPS
            timeoutSeconds: 2
            periodSeconds: 2
            failureThreshold: 3
          # No CPU limit: a throttled node delays the whole ring.
          resources:
            requests:
              cpu: 250m
              memory: 1Gi
            limits:
              memory: 1Gi
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: state
              mountPath: /var/lib/corosync
            - name: secrets
              mountPath: /etc/corosync-node
              readOnly: true
      volumes:
        - name: secrets
          secret:
            secretName: corosync-node
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 4Gi
