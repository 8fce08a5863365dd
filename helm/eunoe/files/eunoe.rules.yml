groups:
  - name: eunoe
    rules:
      - alert: EunoeNodeDown
        expr: up{job="eunoe"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A node is not responding. Another failure may cost groups their majority."
      # Uses the control group, which every call needs. If no node is up, the last reported voter count applies.
      - alert: EunoeMajorityDown
        expr: >
          (sum by (job) (eunoe_group_votes{group="0"})
           or 0 * max by (job) (last_over_time(eunoe_group_voters{group="0"}[1d])))
          <= 0.5 * (max by (job) (eunoe_group_voters{group="0"})
                    or max by (job) (last_over_time(eunoe_group_voters{group="0"}[1d])))
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No majority of voters is running ({{ $value }} up). All reads and writes fail."
      # Excludes clusters of one or two voters, which never tolerate a failure.
      - alert: EunoeNoVoterToSpare
        expr: >
          sum by (job) (eunoe_group_votes{group="0"})
          == 1 + floor(max by (job) (eunoe_group_voters{group="0"}) / 2)
          and max by (job) (eunoe_group_voters{group="0"}) > 2
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Only {{ $value }} voters are running. The cluster stops if one more fails."
      - alert: EunoeNotServing
        expr: eunoe_serving == 0 and eunoe_draining == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A node is running but not serving. /readyz on its admin listener gives the reason."
      - alert: EunoeSealed
        expr: eunoe_unsealed == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A node has no root key and cannot encrypt or decrypt."
      # Only a group's replicas report its leader. Every serving node reports `eunoe_group_moving` for each data group.
      - alert: EunoeNoLeader
        expr: (max by (group) (eunoe_group_has_leader) or 0 * max by (group) (eunoe_group_moving)) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No node knows a leader of group {{ $labels.group }}. The group accepts no writes."
      # During a move, a replica runs before its group adds it and after its group removes it.
      - alert: EunoeNoQuorum
        expr: eunoe_group_quorum_silence_seconds > 15 unless on (job, instance, group) eunoe_group_moving == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.instance }} sees no quorum in group {{ $labels.group }}. It is partitioned, or too few voters are running."
      # A link that flaps counts too. A node that no other reaches is down, and has its own alerts.
      - alert: EunoeLinkBroken
        expr: >
          avg_over_time(eunoe_link_up[5m]) < 0.75
          and on (job, node) max by (job, node) (max_over_time(eunoe_link_up[5m])) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Calls or new connections from {{ $labels.instance }} to node {{ $labels.node }} fail. Stopping a third node may stop the cluster."
      - alert: EunoeLinkSlow
        expr: avg_over_time(eunoe_link_round_trip_seconds[5m]) >= 0.15
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A round trip from {{ $labels.instance }} to node {{ $labels.node }} takes {{ $value | humanizeDuration }}. The link is slow or loses packets."
      # Only the longest log counts, because a removed replica may never get the end of the change.
      - alert: EunoeVotersHalfChanged
        expr: >
          max by (job, group) (
            eunoe_group_joint unless on (job, instance, group)
            eunoe_group_last_log_index < on (job, group) group_left max by (job, group) (eunoe_group_last_log_index)
          ) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A voter change in group {{ $labels.group }} was interrupted. The group needs majorities of both its old and its new voters."
      # A replica counts once it votes. `eunoe_replicas_per_group` is 0 without a replica table.
      - alert: EunoeReplicasMissing
        expr: >
          (sum by (job, group) (eunoe_group_votes{group!="0"}) or 0 * max by (job, group) (eunoe_group_moving))
          < on (job) group_left max by (job) (eunoe_replicas_per_group)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} has too few running replicas ({{ $value }} up)."
      # Two hours are enough to copy at most 450 GiB. Raise the time for larger groups.
      - alert: EunoeMoveDoesNotEnd
        expr: max by (job, group) (eunoe_group_moving) == 1
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} has been moving for two hours. A node has not received it, or has not deleted its copy."
      - alert: EunoeLeaseOver
        expr: eunoe_key_lease_left_seconds == 0 and on (job, instance) eunoe_draining == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The key lease of node {{ $labels.instance }} has expired. It cannot encrypt or decrypt until the control group renews the lease."
      # The threshold must be well above `erasure.epoch_period_s` (600 by default). Raise the two together.
      - alert: EunoeErasureDoesNotEnd
        expr: max by (job) (eunoe_oldest_fence_age_seconds) > 3600
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "An erasure has been FENCED for over an hour without being re-keyed."
      # No `for`: the count is exact, and the hold is all the time there is to cancel.
      - alert: EunoeErasuresBraked
        expr: max by (job) (eunoe_erasures_braked) > 0
        labels: {severity: critical}
        annotations:
          summary: "Erasures beyond their tenant's budget are waiting ({{ $value }}). Their keys are destroyed for good when their hold ends, unless a DPO cancels them."
      - alert: EunoeRetentionOverdue
        expr: max by (job) (eunoe_retention_overdue_seconds) > 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Data is still readable more than an hour after its retention period expired."
      - alert: EunoeCaseOverdue
        expr: max by (job) (eunoe_cases_overdue) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The deadline of a data subject's request has passed. Overdue cases: {{ $value }}."
      - alert: EunoeHoldReviewDue
        expr: max by (job) (eunoe_holds_review_due) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The review date of a legal hold has passed. Holds to review: {{ $value }}."
      - alert: EunoeBreachDeadlineNear
        expr: min by (job) (eunoe_breach_deadline_left_seconds) < 24 * 3600 >= 0
        labels: {severity: warning}
        annotations:
          summary: "Less than a day is left to notify the authority of a personal data breach."
      - alert: EunoeBreachDeadlinePassed
        expr: min by (job) (eunoe_breach_deadline_left_seconds) < 0
        labels: {severity: critical}
        annotations:
          summary: "The authority was not notified of a personal data breach within 72 hours."
      - alert: EunoeUnusualReader
        expr: max by (job) (eunoe_unusual_readers) > 0
        labels: {severity: warning}
        annotations:
          summary: "A reader has read the data of far more people than usual."
      - alert: EunoeLedgerBacklog
        expr: eunoe_ledger_pending_entries > 32768
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot store its access ledger fast enough. Reads wait at 65,536 entries."
      - alert: EunoeRestoreUnconfirmed
        expr: max by (job) (eunoe_restores_unconfirmed) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A tenant's calls are refused until its DPO confirms the restore. Tenants waiting: {{ $value }}."
      - alert: EunoeClockSkewed
        expr: abs(eunoe_clock_offset_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is over a minute from the cluster's time."
      - alert: EunoeTimeUnconfirmed
        expr: max by (job) (abs(eunoe_clock_unconfirmed_seconds)) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Most clocks differ from the confirmed time. If they are ahead, data expires by them within a day."
      - alert: EunoeDeadBytesStay
        expr: max by (job) (eunoe_oldest_dead_bytes_age_seconds) > max by (job) (eunoe_purge_deadline_seconds)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Ciphertext of erased data is still on a node's disk after the purge deadline."
      - alert: EunoeOldRootHeld
        expr: >
          min by (job, node) (eunoe_oldest_held_root_epoch)
          < on (job) group_left max by (job) (eunoe_root_epoch)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} has not attested the destruction of an old root key. Erasures from that time cannot reach grade FULL."
      - alert: EunoeKeyTreesNotExported
        expr: max by (job) (eunoe_key_trees_exported) == 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "This epoch's key trees are not in the backup destination. No erasure reaches DESTROYED, and a restore would use an older state."
      - alert: EunoeDecisionsUnsaved
        expr: min by (job) (eunoe_backup_unsaved_decisions_age_seconds) > 30
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A restore would undo the erasures, withdrawals and other decisions of the last {{ $value | humanizeDuration }}."
      # Which nodes lack the export changes with the node that makes it.
      - alert: EunoeBackupDestinationsDiffer
        expr: min by (job) (eunoe_backup_has_last_export) == 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "A node's backup destination lacks the last export of the key trees. The nodes' destinations differ, or files were lost."
      - alert: EunoeScheduledBackupsBehind
        expr: min by (job) (eunoe_backup_data_age_seconds) > 3 * max by (job) (eunoe_backup_interval_seconds) + 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The scheduled backups are behind. A restore would lose the messages since the last one."
      - alert: EunoeDataBackupOld
        expr: min by (job) (eunoe_backup_data_age_seconds) > 2 * 86400
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "No data backup is newer than two days. A restore would lose all messages since then."
      # Only shares on running nodes count. Single-node clusters are excluded: `eunoe cluster status` warns
      # about their only share.
      - alert: EunoeRootOneLossFromTheEnd
        expr: >
          sum by (job) (eunoe_root_share_kept) <= max by (job) (eunoe_root_threshold)
          and on (job) max by (job) (eunoe_root_holders) > 1
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "The root key has no spare share. If one more is lost, stopping all nodes loses all data, unless an absent holder returns with its vault."
      # The series first appears with its first event, which increase() would miss. A restart resets it.
      - alert: EunoeVaultRolledBack
        expr: eunoe_vault_rollbacks_total > 0
        labels: {severity: critical}
        annotations:
          summary: "A destroyed share reappeared in the vault of {{ $labels.instance }}. The vault was rolled back from a copy."
      - alert: EunoeLogNotCosigned
        # The log is signed every 10 seconds while it grows, so a restarting node misses a few checkpoints.
        expr: increase(eunoe_log_cosignatures_missed_total[30m]) > 3
        for: 45m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} is not cosigning the transparency log. It is unreachable or its tree differs; check its log output."
      - alert: EunoeLogNotPublished
        expr: eunoe_log_uncosigned_seconds > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Transparency log entries from the last {{ $value | humanizeDuration }} are in no checkpoint that auditors would accept. Too few nodes or witnesses are signing."
      - alert: EunoeNodeQuarantined
        expr: max by (job) (eunoe_nodes_quarantined) > 0
        labels: {severity: critical}
        annotations:
          summary: "A node is quarantined, because its disk lost acknowledged entries. Add a new node, and remove this one as lost."
      - alert: EunoeNodeTooNear
        expr: max by (job) (eunoe_nodes_too_near) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A node responds faster than light can travel between two sites. A node's declared site or a site's coordinates are wrong."
      - alert: EunoePlacementEnds
        expr: eunoe_placement_left_seconds < 56 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The placement policy's permission for {{ $labels.field }} of node {{ $labels.instance }} expires within eight weeks, or has expired."
      # A 30-day certificate should be renewed by day 20.
      - alert: EunoeCertificateEnds
        expr: eunoe_certificate_left_seconds < 7 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of node {{ $labels.instance }} expires within a week."
      - alert: EunoeCertificateEndsSoon
        expr: eunoe_certificate_left_seconds < 86400
        labels: {severity: critical}
        annotations:
          summary: "The certificate of node {{ $labels.instance }} expires within a day, or has expired. Peers and clients reject an expired certificate."
      # cert-manager renews a 90-day authority when 30 days are left.
      - alert: EunoeAuthorityEnds
        expr: eunoe_authority_left_seconds < 28 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The certificate authority of node {{ $labels.instance }} expires within four weeks."
      - alert: EunoeAuthorityEndsSoon
        expr: eunoe_authority_left_seconds < 7 * 86400
        labels: {severity: critical}
        annotations:
          summary: "The certificate authority of node {{ $labels.instance }} expires within a week, or has expired."
      - alert: EunoeFilesUnusable
        expr: increase(eunoe_reload_failures_total[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }} cannot load its changed files ({{ $labels.files }}). Its log gives the reason."
      # Uses node exporter metrics. Set `mountpoint` to the file system that holds `data_dir`.
      - alert: EunoeDiskFills
        expr: node_filesystem_avail_bytes{mountpoint="/var/lib/eunoe"} < 0.1 * node_filesystem_size_bytes{mountpoint="/var/lib/eunoe"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is over 90% full. A node stops when a write fails for lack of space."
      - alert: EunoeDiskReserveReached
        expr: eunoe_disk_headroom_bytes == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} has reached its reserve, so calls that add data are refused."
      - alert: EunoeDiskTooFullForReplicas
        expr: eunoe_disk_full == 1 and on (job, instance) eunoe_replicas_per_group > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is at least 80% full, so the node gets no more replicas."
      # Uses the group's highest term, because that of a new replica rises without an election.
      - alert: EunoeLeadersFlap
        expr: max by (job, group) (eunoe_group_term) - max by (job, group) (eunoe_group_term offset 15m) > 10
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} held more than ten elections in 15 minutes."
      # A node that receives a group lags until its copy is complete.
      - alert: EunoeFollowerLags
        expr: eunoe_group_follower_lag_entries > 10000 unless on (job, instance, group) eunoe_group_moving == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} is far behind the leader of group {{ $labels.group }}."
      - alert: EunoeLogStalls
        expr: eunoe_log_stalled_seconds > 2
        labels: {severity: critical}
        annotations:
          summary: "A write to the Raft log is hanging. The node exits after 20 seconds."
      - alert: EunoeStateBreaksRules
        expr: eunoe_invariant_violations_total > 0
        labels: {severity: critical}
        annotations:
          summary: "Rows of group {{ $labels.group }} violate the invariant {{ $labels.invariant }}, which means corruption or a bug. Stop the node and run `eunoed fsck`."
      - alert: EunoeOverloaded
        expr: sum by (instance) (rate(eunoe_refusals_total{reason="OVERLOADED"}[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }} gets more than it can handle, and refuses {{ $value | humanize }} messages or calls a second."
      - alert: EunoeErrors
        expr: >
          sum by (instance) (rate(eunoe_call_duration_seconds_count{code=~"INTERNAL|UNKNOWN|DATA_LOSS|UNAVAILABLE"}[5m]))
          > 0.01 * sum by (instance) (rate(eunoe_call_duration_seconds_count[5m]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "More than 1% of calls fail with a server-side error."
      - alert: EunoeSlowAppends
        expr: >
          histogram_quantile(0.99, sum by (le) (rate(eunoe_call_duration_seconds_bucket{method=~".*/AppendMessages?"}[5m])))
          > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The 99th percentile of append latency is above 500 ms."
      - alert: EunoeSpansDropped
        expr: rate(eunoe_telemetry_spans_dropped_total[5m]) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "Spans are being dropped because the trace collector is slow or unreachable. Calls do not wait for it."
