# Three pods of app.ts, each with an embedded node. docs/how-to/containers.md shows how to create the key, and how to scale.

# The names by which the nodes find each other.
apiVersion: v1
kind: Service
metadata:
  name: app-peers
spec:
  clusterIP: None
  # A pod is ready only after it has reached its peers, so their names must resolve before that.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: app
  ports:
    - name: ring
      port: 5405
      protocol: UDP
---
# The address for clients. It leads to ready pods only.
apiVersion: v1
kind: Service
metadata:
  name: app
spec:
  selector:
    app.kubernetes.io/name: app
  ports:
    - name: http
      port: 8080
      targetPort: http
---
# A drain evicts one pod at a time, which keeps the majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: app
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: app
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: app
  annotations:
    # update.sh runs this in a ready pod before it replaces that pod.
    corosync-ts/restart-check: |
      node -e "fetch('http://127.0.0.1:8080/restart-check').then(async reply => {
        console.log(await reply.text()); process.exitCode = reply.ok ? 0 : 1 })"
spec:
  serviceName: app-peers
  replicas: 3
  # The default waits for app-0 to be ready before it starts app-1, and app-0 alone has no majority.
  podManagementPolicy: Parallel
  # update.sh replaces the pods. A rolling update of parallel pods would stop a second pod while one is down.
  updateStrategy:
    type: OnDelete
  selector:
    matchLabels:
      app.kubernetes.io/name: app
  template:
    metadata:
      labels:
        app.kubernetes.io/name: app
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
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
              app.kubernetes.io/name: app
      containers:
        - name: app
          image: corosync-ts-app:0.6.0
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: PEER_DOMAIN
              value: .app-peers.$(POD_NAMESPACE).svc.cluster.local
            - name: KEY_FILE
              value: /etc/app/authkey
            - name: STATE_DIR
              value: /var/lib/corosync
            # It must fit the memory limit and the volume. See docs/how-to/storage.md.
            - name: QUOTA_MIB
              value: "128"
          ports:
            - name: ring
              containerPort: 5405
              protocol: UDP
            - name: http
              containerPort: 8080
          # Allows five minutes to load the state.
          startupProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 2
            failureThreshold: 150
          # Never depends on quorum: restarting the remaining pods cannot bring a majority back.
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            timeoutSeconds: 5
            periodSeconds: 10
            failureThreshold: 3
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            timeoutSeconds: 2
            periodSeconds: 2
            failureThreshold: 3
          # No CPU limit: a throttled node delays the whole ring.
          resources:
            requests:
              cpu: 250m
              memory: 256Mi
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
            - name: key
              mountPath: /etc/app
              readOnly: true
            - name: tmp
              mountPath: /tmp
      volumes:
        # app.ts notes here that its node was removed, so that a restart of the container does not add it again.
        - name: tmp
          emptyDir: {}
        - name: key
          secret:
            secretName: app-key
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 4Gi
