# Alert rules for corosync-ts daemons and embedded nodes. Add this file to `rule_files` of Prometheus, and scrape every
# node at least once a minute. Clusters are told apart by job, namespace and totem.cluster_name. If all nodes are down
# there are no metrics, so also alert on `up == 0`.
groups:
  - name: corosync
    rules:
      # Only nodes with a majority are asked, because a partitioned node sees all others as lost.
      - alert: CorosyncNodeLost
        expr: |
          max by (job, namespace, cluster_name, node_id) (
            corosync_node_member and on (job, namespace, instance) corosync_ring_has_majority == 1
          ) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.node_id }} is missing from its cluster.
          description: The cluster works, but tolerates fewer failures. See /explain/why-not-joining on another node.

      # While a new ring forms, a node still reports the majority of its previous ring.
      - alert: CorosyncQuorumLost
        expr: corosync_ring_has_majority == 0 or corosync_ring_forming_seconds > 60
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is not in a ring with a majority."
          description: This node cannot commit writes. See /readyz and /explain on it.

      # Four failures in 15 minutes; the threshold is lower because `increase` extrapolates. A restart of the peer also
      # takes its links down, so restarts are subtracted. udp and udpu measure no links: there, the peer leaves the ring.
      - alert: CorosyncLinkFlapping
        expr: |
          (
              increase(corosync_link_failures_total[15m])
            - on (job, namespace, instance, node_id) group_left ()
              increase(corosync_node_stops_total[15m])
          ) > 3.5
          or on (job, namespace, instance, node_id)
          increase(corosync_node_losses_total[15m]) > 3.5
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The network from {{ $labels.instance }} to node {{ $labels.node_id }} keeps failing.
          description: See /explain/membership on both nodes. With knet, the label `link` names the link.

      # All members name the same node, so their reports are merged.
      - alert: CorosyncNodeSick
        expr: max by (job, namespace, cluster_name, node_id, reason) (corosync_node_sick) == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node_id }} slows its cluster down or keeps failing: {{ $labels.reason }}."
          description: /explain on another node shows its loss, the stall that it caused, and whether it is kept out.

      - alert: CorosyncPathSick
        expr: max by (job, namespace, cluster_name, from_node_id, node_id, reason) (corosync_path_sick) == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The ring is slow from node {{ $labels.from_node_id }} to node {{ $labels.node_id }}: {{ $labels.reason }}."
          description: The fault is at one of these nodes, or between them. See /explain on both.

      - alert: CorosyncLinkAvoided
        expr: corosync_link_avoided == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: Link {{ $labels.link }} from {{ $labels.instance }} to node {{ $labels.node_id }} loses packets.
          description: Traffic uses another link. /explain shows the loss.

      # Only for a member that another link still reaches: all links to a missing node are down.
      - alert: CorosyncLinkDown
        expr: |
          corosync_link_up == 0
          and on (job, namespace, instance, node_id) corosync_link_up == 1
          and on (job, namespace, instance, node_id) corosync_node_member == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Link {{ $labels.link }} from {{ $labels.instance }} to node {{ $labels.node_id }} is down.
          description: Traffic uses another link, which may have no spare. See `corosync-cfgtool -n` on both nodes.

      # The redundant rings of the protocols 1.4 and 2.4.
      - alert: CorosyncRingFaulty
        expr: corosync_ring_faulty == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Ring {{ $labels.ring }} is faulty on {{ $labels.instance }}.
          description: The fault may be on any node's path. See `corosync-cfgtool -s`; after the repair, `-r` re-enables the ring.

      # A working device withholds its vote from the losing side of a split, for which CorosyncQuorumLost fires.
      - alert: CorosyncQuorumDeviceDown
        expr: corosync_quorum_device_voting == 0 and corosync_ring_has_majority == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The quorum device does not vote for {{ $labels.instance }}.
          description: The loss of a node may now end quorum. See /explain/quorum, and `corosync-qdevice-tool -s` on that node.

      - alert: CorosyncReplicaDiskError
        expr: max without (name) (corosync_replica_disk_error) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot write replicated state to disk."
          description: Its disk does not count toward a majority. /readyz on this node shows the error.

      - alert: CorosyncReplicaDiverged
        expr: max without (name) (corosync_replica_diverged) == 1
        labels:
          severity: critical
        annotations:
          summary: The replicated state on {{ $labels.instance }} differs from that of another node.
          description: Either side may have acknowledged writes that the other lacks. Keep all directories, and see /explain/health on this node.

      - alert: CorosyncInvariantViolated
        expr: corosync_replica_invariant_violations_total > 0 or corosync_amf_invariant_violations_total > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has found a bug in a lock, a session or the availability manager."
          description: A grant or a start may be refused. Search the log for "invariant", and report that line.

      - alert: CorosyncNodeNotReady
        expr: corosync_ready == 0 and corosync_ring_has_majority == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is in the cluster, but not ready."
          description: Do not stop another node. /readyz on this node shows the reason.

      - alert: CorosyncReplicaLagging
        expr: corosync_replica_lag_entries > 1000 or corosync_replica_pending_call_seconds > 10
        for: 6m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.name }} on {{ $labels.instance }} does not keep up with its log."
          description: Its reads are out of date. Compare corosync_replica_apply_seconds between the nodes.

      - alert: CorosyncSnapshotFailing
        expr: corosync_replica_snapshot_error == 1
        for: 6m
        labels:
          severity: warning
        annotations:
          summary: "snapshot() of {{ $labels.name }} fails on {{ $labels.instance }}."
          description: Its log grows, and it cannot send its state to a new replica. The node's log has the error.

      # A server that was stopped has no series, like a host that never had one.
      - alert: CorosyncServerDown
        expr: |
          corosync_services_up == 0
          or (corosync_ready and max_over_time(corosync_services_up[1d]) unless corosync_services_up)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The coordination server on {{ $labels.instance }} is not running, or does not respond.
          description: This node does not store the state. Restart corosync-services.

      # Remove this rule if the state is meant to be in memory only.
      - alert: CorosyncStateInMemoryOnly
        expr: count without (name) (corosync_replica_durable{name!~"replica:.*"} == 0 and corosync_replica_ready == 1)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The state on {{ $labels.instance }} is lost if all nodes stop.
          description: corosync-services or cluster.serviceStatus() names the voter that has no directory.

      - alert: CorosyncStateNearLimit
        expr: |
          sum without (name) (corosync_replica_state_bytes) > 0.8 * corosync_state_quota_bytes
          or corosync_replica_state_bytes > 0.8 * corosync_replica_state_limit_bytes
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The state on {{ $labels.instance }} has reached 80 % of its quota or size limit.
          description: Delete data, or raise the quota.

      - alert: CorosyncVolumeNearlyFull
        expr: sum without (name) (corosync_replica_state_bytes) >= 0.8 * corosync_state_volume_limit_bytes
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is running out of disk space to compact its state."
          description: Delete data, remove other files, or enlarge the volume.

      - alert: CorosyncWritesRefused
        expr: sum without (name) (increase(corosync_replica_refused_writes_total[5m])) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} refuses writes that add data."
          description: Its log names the quota, the volume or the node without a directory. Deletes still work.

      # Lower the threshold for certificates that are renewed later than a week before their expiry.
      - alert: CorosyncCertificateExpiring
        expr: corosync_listener_certificate_expiry_seconds - time() < 7 * 86400
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The server certificate of {{ $labels.instance }} expires within a week, or has expired.
          description: Clients then cannot connect. Renew it, for example with `corosync-services init DIR --renew`.

      - alert: CorosyncOverloaded
        expr: max_over_time(corosync_listener_overloaded[1m]) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Clients overload the service {{ $labels.name }} on {{ $labels.instance }}.
          description: Their calls wait, and may time out. The busiest credential is '{{ $labels.credential }}'; see also the node's log.

      - alert: CorosyncDiskSlow
        expr: histogram_quantile(0.99, sum without (name) (rate(corosync_replica_sync_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.instance }} takes more than 0.5 s for 1 % of the writes.
          description: Commits slow down if a majority needs this disk.

      - alert: CorosyncCommitsSlow
        expr: histogram_quantile(0.99, sum without (name) (rate(corosync_replica_commit_seconds_bucket[5m]))) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 1 % of the commands on {{ $labels.instance }} take more than 1 s to commit.
          description: Compare the sync latency of the nodes, and see /explain.

  # Services that fail over. Only nodes with quorum export their state.
  - name: corosync-amf
    rules:
      - alert: CorosyncServiceDown
        expr: |
          max by (job, namespace, cluster_name, application, name) (
            corosync_amf_service_active_units unless corosync_amf_service_locked == 1
          ) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The service {{ $labels.name }} runs on no node.
          description: "`corosync-amf check` names the cause, and the command that helps."

      - alert: CorosyncMaintenanceLeftOn
        expr: max by (job, namespace, cluster_name, application, name) (corosync_amf_service_maintenance) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The service {{ $labels.name }} has been in maintenance mode for an hour.
          description: It is not monitored, and does not fail over, until `corosync-amf maintenance off`.

      - alert: CorosyncStandbyMissing
        expr: |
          min by (job, namespace, cluster_name, application, name) (
            corosync_amf_service_missing_units and corosync_amf_service_active_units > 0
            unless corosync_amf_service_maintenance == 1
          ) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The service {{ $labels.name }} lacks a standby.
          description: The next failure may be an outage. See `corosync-amf check`.

      - alert: CorosyncServiceFailing
        expr: |
          max by (job, namespace, cluster_name, application, name) (
            increase(corosync_amf_service_failures_total[15m])
          ) > 3.5
        labels:
          severity: warning
        annotations:
          summary: The service {{ $labels.name }} fails repeatedly.
          description: See `corosync-amf watch`.

      - alert: CorosyncCleanupFailed
        expr: max by (job, namespace, cluster_name, node_name) (corosync_amf_node_failed_cleanups) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A component on {{ $labels.node_name }} cannot be stopped.
          description: It blocks a takeover, or runs twice. See `corosync-amf check`.

      - alert: CorosyncStrayCopy
        expr: max by (job, namespace, cluster_name, node_name) (corosync_amf_node_copies) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The node {{ $labels.node_name }} may have a copy of a service or its address.
          description: The service may run twice, and no other node can take over. See `corosync-amf check`.

      - alert: CorosyncFenceDeviceFailing
        expr: min by (job, namespace, cluster_name, node_name) (corosync_amf_fence_device_up) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The fence device of {{ $labels.node_name }} fails its test.
          description: If that node is lost, its services may not move. `corosync-amf check` shows the agent's output.

      - alert: CorosyncServicesUnknown
        expr: corosync_amf_up == 0 and corosync_ring_has_majority == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The availability manager does not work on {{ $labels.instance }}.
          description: The services may be down without another alert. See the log of that node.
