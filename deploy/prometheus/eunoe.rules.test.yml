# Checks that the most important alerts fire when they should, and only then. `scripts/chart/alerts.sh` runs this
# file with `promtool test rules`.
rule_files:
  - eunoe.rules.yml
evaluation_interval: 15s
tests:
  # No alert fires in a healthy cluster, even while a node drains.
  - interval: 15s
    input_series:
      - series: 'up{job="eunoe", instance="one"}'
        values: '1x480'
      - series: 'eunoe_serving{job="eunoe", instance="one"}'
        values: '0x480'
      - series: 'eunoe_draining{job="eunoe", instance="one"}'
        values: '1x480'
      - series: 'eunoe_unsealed{job="eunoe", instance="one"}'
        values: '1x480'
      - series: 'eunoe_key_lease_left_seconds{job="eunoe", instance="one"}'
        values: '0x480'
      - series: 'eunoe_group_quorum_silence_seconds{job="eunoe", instance="one", group="0"}'
        values: '0 1 0 14 0x476'
      - series: 'eunoe_group_has_leader{job="eunoe", instance="one", group="0"}'
        values: '1x480'
      - series: 'eunoe_oldest_fence_age_seconds{job="eunoe", instance="one"}'
        values: '0+15x40 0x440'
      - series: 'eunoe_root_epoch{job="eunoe", instance="one"}'
        values: '7x480'
      - series: 'eunoe_oldest_held_root_epoch{job="eunoe", instance="one", node="1"}'
        values: '7x480'
      # Node 9 has left permanently.
      - series: 'eunoe_oldest_held_root_epoch{job="eunoe", instance="one", node="9"}'
        values: '18446744073709551615x480'
      - series: 'eunoe_certificate_left_seconds{job="eunoe", instance="one"}'
        values: '2592000-15x480'
      - series: 'eunoe_authority_left_seconds{job="eunoe", instance="one"}'
        values: '2592000-15x480'
      - series: 'eunoe_log_stalled_seconds{job="eunoe", instance="one"}'
        values: '0x480'
    promql_expr_test:
      - expr: count(ALERTS) or vector(0)
        eval_time: 2h
        exp_samples:
          - labels: '{}'
            value: 0

  # Three voters stop one after another. A learner and a brief restart trigger no alert.
  - interval: 15s
    input_series:
      - series: 'eunoe_group_voters{job="eunoe", instance="one", group="0"}'
        values: '3x200 stale'
      - series: 'eunoe_group_votes{job="eunoe", instance="one", group="0"}'
        values: '1x200 stale'
      - series: 'eunoe_group_votes{job="eunoe", instance="two", group="0"}'
        values: '1x20 stale _x8 1x50 stale'
      - series: 'eunoe_group_votes{job="eunoe", instance="three", group="0"}'
        values: '1x160 stale'
      - series: 'eunoe_group_votes{job="eunoe", instance="four", group="0"}'
        values: '0x220 stale'
      - series: 'eunoe_group_voters{job="alone", instance="one", group="0"}'
        values: '1x400'
      - series: 'eunoe_group_votes{job="alone", instance="one", group="0"}'
        values: '1x400'
    alert_rule_test:
      - alertname: EunoeNoVoterToSpare
        eval_time: 19m
        exp_alerts: []
      - alertname: EunoeNoVoterToSpare
        eval_time: 32m
        exp_alerts:
          - exp_labels: {job: eunoe, severity: critical}
            exp_annotations:
              summary: "Only 2 voters are running. The cluster stops if one more fails."
      - alertname: EunoeMajorityDown
        eval_time: 39m
        exp_alerts: []
      - alertname: EunoeMajorityDown
        eval_time: 42m
        exp_alerts:
          - exp_labels: {job: eunoe, severity: critical}
            exp_annotations:
              summary: "No majority of voters is running (1 up). All reads and writes fail."
      - alertname: EunoeMajorityDown
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: eunoe, severity: critical}
            exp_annotations:
              summary: "No majority of voters is running (0 up). All reads and writes fail."

  # One voter change completes, and one is interrupted.
  - interval: 15s
    input_series:
      - series: 'eunoe_group_joint{job="eunoe", instance="one", group="1"}'
        values: '0 1 1 0x40'
      - series: 'eunoe_group_joint{job="eunoe", instance="one", group="2"}'
        values: '0 1x42'
    alert_rule_test:
      - alertname: EunoeVotersHalfChanged
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job: eunoe, group: "2", severity: warning}
            exp_annotations:
              summary: "A voter change in group 2 was interrupted. The group needs majorities of both its old and its new voters."

  # A node is partitioned.
  - interval: 15s
    input_series:
      - series: 'eunoe_group_quorum_silence_seconds{job="eunoe", instance="two", group="3"}'
        values: '0 0+15x20'
      - series: 'eunoe_key_lease_left_seconds{job="eunoe", instance="two"}'
        values: '30 15 0x20'
      - series: 'eunoe_draining{job="eunoe", instance="two"}'
        values: '0x22'
    alert_rule_test:
      - alertname: EunoeNoQuorum
        eval_time: 30s
        exp_alerts: []
      - alertname: EunoeNoQuorum
        eval_time: 90s
        exp_alerts:
          - exp_labels: {job: eunoe, instance: two, group: "3", severity: critical}
            exp_annotations:
              summary: "Node two sees no quorum in group 3. It is partitioned, or too few voters are running."
      - alertname: EunoeLeaseOver
        eval_time: 60s
        exp_alerts: []
      - alertname: EunoeLeaseOver
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: eunoe, instance: two, severity: critical}
            exp_annotations:
              summary: "The key lease of node two has expired. It cannot encrypt or decrypt until the control group renews the lease."

  # An erasure is never re-keyed, and a node does not destroy an old root key.
  - interval: 1m
    input_series:
      - series: 'eunoe_oldest_fence_age_seconds{job="eunoe", instance="one"}'
        values: '0+60x120'
      - series: 'eunoe_root_epoch{job="eunoe", instance="one"}'
        values: '7 8x120'
      - series: 'eunoe_oldest_held_root_epoch{job="eunoe", instance="one", node="1"}'
        values: '7 7 8x119'
      - series: 'eunoe_oldest_held_root_epoch{job="eunoe", instance="one", node="2"}'
        values: '7x121'
    alert_rule_test:
      - alertname: EunoeErasureDoesNotEnd
        eval_time: 60m
        exp_alerts: []
      - alertname: EunoeErasureDoesNotEnd
        eval_time: 75m
        exp_alerts:
          - exp_labels: {job: eunoe, severity: critical}
            exp_annotations:
              summary: "An erasure has been FENCED for over an hour without being re-keyed."
      - alertname: EunoeOldRootHeld
        eval_time: 75m
        exp_alerts:
          - exp_labels: {job: eunoe, node: "2", severity: warning}
            exp_annotations:
              summary: "Node 2 has not attested the destruction of an old root key. Erasures from that time cannot reach grade FULL."

  # The brake holds one erasure and then 40, until a DPO decides. One node lags, and all raise only one alert.
  - interval: 1m
    input_series:
      - series: 'eunoe_erasures_braked{job="eunoe", instance="one"}'
        values: '0 0 1 40 40 0 0'
      - series: 'eunoe_erasures_braked{job="eunoe", instance="two"}'
        values: '0 0 0 40 40 0 0'
    alert_rule_test:
      - alertname: EunoeErasuresBraked
        eval_time: 1m
        exp_alerts: []
      - alertname: EunoeErasuresBraked
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: eunoe, severity: critical}
            exp_annotations:
              summary: "Erasures beyond their tenant's budget are waiting (1). Their keys are destroyed for good when their hold ends, unless a DPO cancels them."
      - alertname: EunoeErasuresBraked
        eval_time: 4m
        exp_alerts:
          - exp_labels: {job: eunoe, severity: critical}
            exp_annotations:
              summary: "Erasures beyond their tenant's budget are waiting (40). Their keys are destroyed for good when their hold ends, unless a DPO cancels them."
      - alertname: EunoeErasuresBraked
        eval_time: 5m
        exp_alerts: []

  # A node returns from a snapshot, and is removed later.
  - interval: 1m
    input_series:
      - series: 'eunoe_nodes_quarantined{job="eunoe", instance="one"}'
        values: '1x5 0x5'
    alert_rule_test:
      - alertname: EunoeNodeQuarantined
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: eunoe, severity: critical}
            exp_annotations:
              summary: "A node is quarantined, because its disk lost acknowledged entries. Add a new node, and remove this one as lost."
      - alertname: EunoeNodeQuarantined
        eval_time: 9m
        exp_alerts: []

  # Node 3 is cut off from node 1 only, and node 4 is down. The link to node 2 becomes slow.
  - interval: 1m
    input_series:
      - series: 'eunoe_link_up{job="eunoe", instance="one", node="3"}'
        values: '1x10 0x30'
      - series: 'eunoe_link_up{job="eunoe", instance="two", node="3"}'
        values: '1x41'
      - series: 'eunoe_link_up{job="eunoe", instance="one", node="4"}'
        values: '1x10 0x30'
      - series: 'eunoe_link_up{job="eunoe", instance="two", node="4"}'
        values: '1x10 0x30'
      - series: 'eunoe_link_round_trip_seconds{job="eunoe", instance="one", node="2"}'
        values: '0.024x10 0.5x30'
    alert_rule_test:
      - alertname: EunoeLinkBroken
        eval_time: 20m
      - alertname: EunoeLinkBroken
        eval_time: 24m
        exp_alerts:
          - exp_labels: {job: eunoe, instance: one, node: "3", severity: warning}
            exp_annotations:
              summary: "Calls or new connections from one to node 3 fail. Stopping a third node may stop the cluster."
      - alertname: EunoeLinkSlow
        eval_time: 14m
      - alertname: EunoeLinkSlow
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: eunoe, instance: one, node: "2", severity: warning}
            exp_annotations:
              summary: "A round trip from one to node 2 takes 500ms. The link is slow or loses packets."

  # A node is not at its site's recorded coordinates.
  - interval: 1m
    input_series:
      - series: 'eunoe_nodes_too_near{job="eunoe", instance="one"}'
        values: '0x10 1x60'
    alert_rule_test:
      - alertname: EunoeNodeTooNear
        eval_time: 20m
        exp_alerts: []
      - alertname: EunoeNodeTooNear
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: eunoe, severity: warning}
            exp_annotations:
              summary: "A node responds faster than light can travel between two sites. A node's declared site or a site's coordinates are wrong."

  # The clocks jump back by an hour.
  - interval: 1m
    input_series:
      - series: 'eunoe_clock_offset_seconds{job="eunoe", instance="one"}'
        values: '0x10 -3600x20'
      - series: 'eunoe_clock_unconfirmed_seconds{job="eunoe", instance="one"}'
        values: '0x10 -3600x20'
    alert_rule_test:
      - alertname: EunoeClockSkewed
        eval_time: 10m
        exp_alerts: []
      - alertname: EunoeClockSkewed
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: eunoe, instance: one, severity: warning}
            exp_annotations:
              summary: "The clock of one is over a minute from the cluster's time."
      - alertname: EunoeTimeUnconfirmed
        eval_time: 10m
        exp_alerts: []
      - alertname: EunoeTimeUnconfirmed
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: eunoe, severity: critical}
            exp_annotations:
              summary: "Most clocks differ from the confirmed time. If they are ahead, data expires by them within a day."

  # Retention expiry and a purge are overdue.
  - interval: 1m
    input_series:
      - series: 'eunoe_retention_overdue_seconds{job="eunoe", instance="one"}'
        values: '0+60x120'
      - series: 'eunoe_oldest_dead_bytes_age_seconds{job="eunoe", instance="one"}'
        values: '0+60x120'
      - series: 'eunoe_purge_deadline_seconds{job="eunoe", instance="one"}'
        values: '3600x120'
    alert_rule_test:
      - alertname: EunoeRetentionOverdue
        eval_time: 60m
        exp_alerts: []
      - alertname: EunoeRetentionOverdue
        eval_time: 75m
        exp_alerts:
          - exp_labels: {job: eunoe, severity: warning}
            exp_annotations:
              summary: "Data is still readable more than an hour after its retention period expired."
      - alertname: EunoeDeadBytesStay
        eval_time: 60m
        exp_alerts: []
      - alertname: EunoeDeadBytesStay
        eval_time: 75m
        exp_alerts:
          - exp_labels: {job: eunoe, severity: warning}
            exp_annotations:
              summary: "Ciphertext of erased data is still on a node's disk after the purge deadline."

  # Corruption, a hung disk, a nearly full disk, expiring certificates and failed reloads.
  - interval: 15s
    input_series:
      - series: 'eunoe_invariant_violations_total{job="eunoe", instance="one", group="2", invariant="no-gaps"}'
        values: '_ _ _ 1 1x40'
      - series: 'eunoe_log_stalled_seconds{job="eunoe", instance="one"}'
        values: '0 0 0 12 0x40'
      - series: 'node_filesystem_avail_bytes{instance="one", mountpoint="/var/lib/eunoe"}'
        values: '9x60'
      - series: 'node_filesystem_size_bytes{instance="one", mountpoint="/var/lib/eunoe"}'
        values: '100x60'
      - series: 'eunoe_certificate_left_seconds{job="eunoe", instance="one"}'
        values: '604800-15x60'
      - series: 'eunoe_certificate_left_seconds{job="eunoe", instance="two"}'
        values: '-5-15x60'
      - series: 'eunoe_authority_left_seconds{job="eunoe", instance="one"}'
        values: '604830-15x60'
      - series: 'eunoe_reload_failures_total{job="eunoe", instance="one", files="certificates"}'
        values: '0+3x60'
    alert_rule_test:
      - alertname: EunoeStateBreaksRules
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: eunoe, instance: one, group: "2", invariant: no-gaps, severity: critical}
            exp_annotations:
              summary: "Rows of group 2 violate the invariant no-gaps, which means corruption or a bug. Stop the node and run `eunoed fsck`."
      - alertname: EunoeLogStalls
        eval_time: 45s
        exp_alerts:
          - exp_labels: {job: eunoe, instance: one, severity: critical}
            exp_annotations:
              summary: "A write to the Raft log is hanging. The node exits after 20 seconds."
      - alertname: EunoeDiskFills
        eval_time: 12m
        exp_alerts:
          - exp_labels: {instance: one, mountpoint: /var/lib/eunoe, severity: warning}
            exp_annotations:
              summary: "The disk of one is over 90% full. A node stops when a write fails for lack of space."
      - alertname: EunoeCertificateEnds
        eval_time: 5m
        exp_alerts: []
      - alertname: EunoeCertificateEnds
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: eunoe, instance: one, severity: warning}
            exp_annotations:
              summary: "The certificate of node one expires within a week."
          - exp_labels: {job: eunoe, instance: two, severity: warning}
            exp_annotations:
              summary: "The certificate of node two expires within a week."
      - alertname: EunoeCertificateEndsSoon
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: eunoe, instance: two, severity: critical}
            exp_annotations:
              summary: "The certificate of node two expires within a day, or has expired. Peers and clients reject an expired certificate."
      - alertname: EunoeAuthorityEnds
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: eunoe, instance: one, severity: warning}
            exp_annotations:
              summary: "The certificate authority of node one expires within four weeks."
      - alertname: EunoeAuthorityEndsSoon
        eval_time: 15s
        exp_alerts: []
      - alertname: EunoeAuthorityEndsSoon
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: eunoe, instance: one, severity: critical}
            exp_annotations:
              summary: "The certificate authority of node one expires within a week, or has expired."
      - alertname: EunoeFilesUnusable
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job: eunoe, instance: one, files: certificates, severity: warning}
            exp_annotations:
              summary: "Node one cannot load its changed files (certificates). Its log gives the reason."

  # Three shares are healthy and two trigger the alert. A single-node cluster does not trigger it.
  # Also covers vault rollback and transparency log signing.
  - interval: 15s
    input_series:
      - series: 'eunoe_root_share_kept{job="eunoe", instance="one"}'
        values: '1x480'
      - series: 'eunoe_root_share_kept{job="eunoe", instance="two"}'
        values: '1x240 0x240'
      - series: 'eunoe_root_share_kept{job="eunoe", instance="three"}'
        values: '1x480'
      - series: 'eunoe_root_threshold{job="eunoe", instance="one"}'
        values: '2x480'
      - series: 'eunoe_root_holders{job="eunoe", instance="one"}'
        values: '3x480'
      - series: 'eunoe_root_share_kept{job="alone", instance="one"}'
        values: '1x480'
      - series: 'eunoe_root_threshold{job="alone", instance="one"}'
        values: '1x480'
      - series: 'eunoe_root_holders{job="alone", instance="one"}'
        values: '1x480'
      - series: 'eunoe_vault_rollbacks_total{job="eunoe", instance="one"}'
        values: '_x240 1x240'
      - series: 'eunoe_log_cosignatures_missed_total{job="eunoe", instance="one", node="3"}'
        values: '0x240 1+1x240'
      - series: 'eunoe_log_uncosigned_seconds{job="eunoe", instance="one"}'
        values: '0x240 15+15x240'
    alert_rule_test:
      - alertname: EunoeLogNotPublished
        eval_time: 1h8m
      - alertname: EunoeLogNotPublished
        eval_time: 1h15m
        exp_alerts:
          - exp_labels: {severity: warning, job: eunoe, instance: one}
            exp_annotations:
              summary: "Transparency log entries from the last 15m 0s are in no checkpoint that auditors would accept. Too few nodes or witnesses are signing."
      - alertname: EunoeLogNotCosigned
        eval_time: 1h30m
      - alertname: EunoeLogNotCosigned
        eval_time: 1h50m
        exp_alerts:
          - exp_labels: {severity: warning, job: eunoe, instance: one, node: "3"}
            exp_annotations:
              summary: "Node 3 is not cosigning the transparency log. It is unreachable or its tree differs; check its log output."
      - alertname: EunoeRootOneLossFromTheEnd
        eval_time: 1h
      - alertname: EunoeRootOneLossFromTheEnd
        eval_time: 1h20m
        exp_alerts:
          - exp_labels: {severity: critical, job: eunoe}
            exp_annotations:
              summary: "The root key has no spare share. If one more is lost, stopping all nodes loses all data, unless an absent holder returns with its vault."
      - alertname: EunoeVaultRolledBack
        eval_time: 59m
      - alertname: EunoeVaultRolledBack
        eval_time: 1h5m
        exp_alerts:
          - exp_labels: {severity: critical, job: eunoe, instance: one}
            exp_annotations:
              summary: "A destroyed share reappeared in the vault of one. The vault was rolled back from a copy."
  # Every node reports the same counts, which give one alert each. The alerts end when the DPO has acted.
  - interval: 1m
    input_series:
      - series: 'eunoe_cases_overdue{job="eunoe", instance="one"}'
        values: '0x20 2x20 0x20'
      - series: 'eunoe_cases_overdue{job="eunoe", instance="two"}'
        values: '0x20 2x20 0x20'
      - series: 'eunoe_holds_review_due{job="eunoe", instance="one"}'
        values: '0x20 2x20 0x20'
      - series: 'eunoe_holds_review_due{job="eunoe", instance="two"}'
        values: '0x20 2x20 0x20'
      - series: 'eunoe_restores_unconfirmed{job="eunoe", instance="one"}'
        values: '0x20 2x20 0x20'
      - series: 'eunoe_restores_unconfirmed{job="eunoe", instance="two"}'
        values: '0x20 2x20 0x20'
    alert_rule_test:
      - alertname: EunoeCaseOverdue
        eval_time: 20m
      - alertname: EunoeCaseOverdue
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, job: eunoe}
            exp_annotations:
              summary: "The deadline of a data subject's request has passed. Overdue cases: 2."
      - alertname: EunoeCaseOverdue
        eval_time: 45m
      - alertname: EunoeHoldReviewDue
        eval_time: 20m
      - alertname: EunoeHoldReviewDue
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, job: eunoe}
            exp_annotations:
              summary: "The review date of a legal hold has passed. Holds to review: 2."
      - alertname: EunoeHoldReviewDue
        eval_time: 45m
      - alertname: EunoeRestoreUnconfirmed
        eval_time: 20m
      - alertname: EunoeRestoreUnconfirmed
        eval_time: 23m
        exp_alerts:
          - exp_labels: {severity: critical, job: eunoe}
            exp_annotations:
              summary: "A tenant's calls are refused until its DPO confirms the restore. Tenants waiting: 2."
      - alertname: EunoeRestoreUnconfirmed
        eval_time: 45m

  - interval: 1m
    input_series:
      - series: 'eunoe_backup_unsaved_decisions_age_seconds{job="eunoe", instance="one"}'
        values: '0 2 1 60 120 180 0'
    alert_rule_test:
      - alertname: EunoeDecisionsUnsaved
        eval_time: 3m
      - alertname: EunoeDecisionsUnsaved
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, job: eunoe}
            exp_annotations:
              summary: "A restore would undo the erasures, withdrawals and other decisions of the last 3m 0s."
      - alertname: EunoeDecisionsUnsaved
        eval_time: 6m

  - interval: 1m
    input_series:
      - series: 'eunoe_refusals_total{job="eunoe", instance="one", reason="OVERLOADED"}'
        values: '0+600x10 6000x5'
    alert_rule_test:
      - alertname: EunoeOverloaded
        eval_time: 4m
      - alertname: EunoeOverloaded
        eval_time: 9m
        exp_alerts:
          - exp_labels: {severity: warning, instance: one}
            exp_annotations:
              summary: "Node one gets more than it can handle, and refuses 10 messages or calls a second."
      - alertname: EunoeOverloaded
        eval_time: 15m

  - interval: 1h
    input_series:
      - series: 'eunoe_breach_deadline_left_seconds{job="eunoe", instance="one"}'
        values: '259200-3600x74'
    alert_rule_test:
      - alertname: EunoeBreachDeadlineNear
        eval_time: 48h
      - alertname: EunoeBreachDeadlineNear
        eval_time: 49h
        exp_alerts:
          - exp_labels: {severity: warning, job: eunoe}
            exp_annotations:
              summary: "Less than a day is left to notify the authority of a personal data breach."
      - alertname: EunoeBreachDeadlinePassed
        eval_time: 72h
      - alertname: EunoeBreachDeadlineNear
        eval_time: 73h
      - alertname: EunoeBreachDeadlinePassed
        eval_time: 73h
        exp_alerts:
          - exp_labels: {severity: critical, job: eunoe}
            exp_annotations:
              summary: "The authority was not notified of a personal data breach within 72 hours."

  - interval: 1m
    input_series:
      - series: 'eunoe_unusual_readers{job="eunoe", instance="one"}'
        values: '0x10 1x10'
      - series: 'eunoe_ledger_pending_entries{job="eunoe", instance="one"}'
        values: '100x10 40000x10'
    alert_rule_test:
      - alertname: EunoeUnusualReader
        eval_time: 10m
      - alertname: EunoeUnusualReader
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, job: eunoe}
            exp_annotations:
              summary: "A reader has read the data of far more people than usual."
      - alertname: EunoeLedgerBacklog
        eval_time: 12m
      - alertname: EunoeLedgerBacklog
        eval_time: 18m
        exp_alerts:
          - exp_labels: {severity: warning, job: eunoe, instance: one}
            exp_annotations:
              summary: "one cannot store its access ledger fast enough. Reads wait at 65,536 entries."

  # Two nodes with different destinations export in turn.
  - interval: 1m
    input_series:
      - series: 'eunoe_backup_has_last_export{job="eunoe", instance="one"}'
        values: '1x10 0x10'
      - series: 'eunoe_backup_has_last_export{job="eunoe", instance="two"}'
        values: '1x4 0x5 1x10'
    alert_rule_test:
      - alertname: EunoeBackupDestinationsDiffer
        eval_time: 14m
      - alertname: EunoeBackupDestinationsDiffer
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: critical, job: eunoe}
            exp_annotations:
              summary: "A node's backup destination lacks the last export of the key trees. The nodes' destinations differ, or files were lost."

  # The backups of one cluster stop, and the other has no schedule.
  - interval: 1m
    input_series:
      - series: 'eunoe_backup_data_age_seconds{job="eunoe", instance="one"}'
        values: '60+60x20'
      - series: 'eunoe_backup_interval_seconds{job="eunoe", instance="one"}'
        values: '60x20'
      - series: 'eunoe_backup_data_age_seconds{job="other", instance="one"}'
        values: '6000+60x20'
    alert_rule_test:
      - alertname: EunoeScheduledBackupsBehind
        eval_time: 10m
      - alertname: EunoeScheduledBackupsBehind
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: eunoe}
            exp_annotations:
              summary: "The scheduled backups are behind. A restore would lose the messages since the last one."

  # One node has not seen the latest backup.
  - interval: 1m
    input_series:
      - series: 'eunoe_backup_data_age_seconds{job="eunoe", instance="one"}'
        values: '172000+60x40'
      - series: 'eunoe_backup_data_age_seconds{job="eunoe", instance="two"}'
        values: '900000+60x40'
    alert_rule_test:
      - alertname: EunoeDataBackupOld
        eval_time: 20m
      - alertname: EunoeDataBackupOld
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: eunoe}
            exp_annotations:
              summary: "No data backup is newer than two days. A restore would lose all messages since then."

  # No alert fires during a move of an hour. Node four waits, is added and lags. Node three is removed, and its log
  # ends within that change of voters.
  - interval: 1m
    input_series:
      - series: 'eunoe_replicas_per_group{job="eunoe", instance="one"}'
        values: '3x60'
      - series: 'eunoe_group_moving{job="eunoe", instance="one", group="1"}'
        values: '1x60'
      - series: 'eunoe_group_moving{job="eunoe", instance="three", group="1"}'
        values: '1x60'
      - series: 'eunoe_group_moving{job="eunoe", instance="four", group="1"}'
        values: '1x60'
      - series: 'eunoe_group_votes{job="eunoe", instance="one", group="1"}'
        values: '1x60'
      - series: 'eunoe_group_votes{job="eunoe", instance="two", group="1"}'
        values: '1x60'
      - series: 'eunoe_group_votes{job="eunoe", instance="three", group="1"}'
        values: '1x60'
      - series: 'eunoe_group_votes{job="eunoe", instance="four", group="1"}'
        values: '0x60'
      - series: 'eunoe_group_has_leader{job="eunoe", instance="one", group="1"}'
        values: '1x60'
      - series: 'eunoe_group_has_leader{job="eunoe", instance="four", group="1"}'
        values: '0x60'
      - series: 'eunoe_group_quorum_silence_seconds{job="eunoe", instance="three", group="1"}'
        values: '0+60x60'
      - series: 'eunoe_group_quorum_silence_seconds{job="eunoe", instance="four", group="1"}'
        values: '0+60x50 0x9'
      - series: 'eunoe_group_term{job="eunoe", instance="one", group="1"}'
        values: '40x60'
      - series: 'eunoe_group_term{job="eunoe", instance="four", group="1"}'
        values: '0x50 40x9'
      - series: 'eunoe_group_follower_lag_entries{job="eunoe", instance="one", group="1", node="4"}'
        values: '_x50 900000x10'
      - series: 'eunoe_group_joint{job="eunoe", instance="one", group="1"}'
        values: '0x60'
      - series: 'eunoe_group_joint{job="eunoe", instance="three", group="1"}'
        values: '1x60'
      - series: 'eunoe_group_last_log_index{job="eunoe", instance="one", group="1"}'
        values: '900000+10x60'
      - series: 'eunoe_group_last_log_index{job="eunoe", instance="three", group="1"}'
        values: '899999x60'
    promql_expr_test:
      - expr: count(last_over_time(ALERTS{alertstate="firing"}[1h])) or vector(0)
        eval_time: 1h
        exp_samples:
          - labels: '{}'
            value: 0

  # A group that is not moving has a follower that lags, and many elections.
  - interval: 1m
    input_series:
      - series: 'eunoe_group_moving{job="eunoe", instance="one", group="1"}'
        values: '0x20'
      - series: 'eunoe_group_follower_lag_entries{job="eunoe", instance="one", group="1", node="2"}'
        values: '900000x20'
      - series: 'eunoe_group_term{job="eunoe", instance="one", group="1"}'
        values: '1+1x20'
    alert_rule_test:
      - alertname: EunoeFollowerLags
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: eunoe, instance: one, group: "1", node: "2", severity: warning}
            exp_annotations:
              summary: "Node 2 is far behind the leader of group 1."
      - alertname: EunoeLeadersFlap
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: eunoe, group: "1", severity: warning}
            exp_annotations:
              summary: "Group 1 held more than ten elections in 15 minutes."

  # Group 1 loses one replica, and its replacement does not vote yet. No node of group 2 runs.
  - interval: 1m
    input_series:
      - series: 'eunoe_replicas_per_group{job="eunoe", instance="one"}'
        values: '3x20'
      - series: 'eunoe_group_moving{job="eunoe", instance="one", group="1"}'
        values: '0x5 1x15'
      - series: 'eunoe_group_moving{job="eunoe", instance="one", group="2"}'
        values: '0x20'
      - series: 'eunoe_group_has_leader{job="eunoe", instance="one", group="1"}'
        values: '1x20'
      - series: 'eunoe_group_votes{job="eunoe", instance="one", group="0"}'
        values: '1x20'
      - series: 'eunoe_group_votes{job="eunoe", instance="one", group="1"}'
        values: '1x20'
      - series: 'eunoe_group_votes{job="eunoe", instance="two", group="1"}'
        values: '1x20'
      - series: 'eunoe_group_votes{job="eunoe", instance="three", group="1"}'
        values: '1x4 stale'
      - series: 'eunoe_group_votes{job="eunoe", instance="four", group="1"}'
        values: '_x6 0x14'
    alert_rule_test:
      - alertname: EunoeReplicasMissing
        eval_time: 9m
      - alertname: EunoeReplicasMissing
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: eunoe, group: "1", severity: warning}
            exp_annotations:
              summary: "Group 1 has too few running replicas (2 up)."
          - exp_labels: {job: eunoe, group: "2", severity: warning}
            exp_annotations:
              summary: "Group 2 has too few running replicas (0 up)."
      - alertname: EunoeNoLeader
        eval_time: 1m
        exp_alerts:
          - exp_labels: {group: "2", severity: critical}
            exp_annotations:
              summary: "No node knows a leader of group 2. The group accepts no writes."

  # Without a replica table, no number of replicas is wanted and no disk receives one.
  - interval: 1m
    input_series:
      - series: 'eunoe_replicas_per_group{job="eunoe", instance="one"}'
        values: '0x20'
      - series: 'eunoe_group_moving{job="eunoe", instance="one", group="1"}'
        values: '0x20'
      - series: 'eunoe_group_votes{job="eunoe", instance="one", group="1"}'
        values: '1x20'
      - series: 'eunoe_disk_full{job="eunoe", instance="one"}'
        values: '1x20'
    alert_rule_test:
      - alertname: EunoeReplicasMissing
        eval_time: 20m
      - alertname: EunoeDiskTooFullForReplicas
        eval_time: 20m

  # A disk reaches its reserve.
  - interval: 1m
    input_series:
      - series: 'eunoe_disk_headroom_bytes{job="eunoe", instance="one"}'
        values: '4096x4 0x4'
    alert_rule_test:
      - alertname: EunoeDiskReserveReached
        eval_time: 4m
      - alertname: EunoeDiskReserveReached
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: eunoe, instance: one, severity: critical}
            exp_annotations:
              summary: "The disk of one has reached its reserve, so calls that add data are refused."

  # One move ends and one does not, and a disk fills.
  - interval: 1m
    input_series:
      - series: 'eunoe_replicas_per_group{job="eunoe", instance="one"}'
        values: '3x130'
      - series: 'eunoe_group_moving{job="eunoe", instance="one", group="1"}'
        values: '1x100 0x29'
      - series: 'eunoe_group_moving{job="eunoe", instance="one", group="2"}'
        values: '1x130'
      - series: 'eunoe_disk_full{job="eunoe", instance="one"}'
        values: '0x100 1x29'
    alert_rule_test:
      - alertname: EunoeMoveDoesNotEnd
        eval_time: 119m
      - alertname: EunoeMoveDoesNotEnd
        eval_time: 121m
        exp_alerts:
          - exp_labels: {job: eunoe, group: "2", severity: warning}
            exp_annotations:
              summary: "Group 2 has been moving for two hours. A node has not received it, or has not deleted its copy."
      - alertname: EunoeDiskTooFullForReplicas
        eval_time: 105m
      - alertname: EunoeDiskTooFullForReplicas
        eval_time: 115m
        exp_alerts:
          - exp_labels: {job: eunoe, instance: one, severity: warning}
            exp_annotations:
              summary: "The disk of one is at least 80% full, so the node gets no more replicas."
