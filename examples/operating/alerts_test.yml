rule_files: [alerts.yml]
# The defaults of Prometheus.
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      # The last spare voter of us-east is lost after 12 min. Node b is cut off all the time.
      - series: quorate_region_losses_survived{region="us-east", instance="a"}
        values: 1x11 0x60
      - series: quorate_region_losses_survived{region="us-east", instance="b"}
        values: 0x72
      - series: quorate_region_losses_survived{region="us-west", instance="a"}
        values: 1x72
      # A fail-over that one scrape sees, and then a singleton that nobody runs.
      - series: quorate_singletons_without_holder{name="global/billing", instance="a"}
        values: 0 0 1 0x20 1x48
      # One burst, and later a mailbox that stays full.
      - series: quorate_mailbox_full_total{actor="shop::Cart", instance="a"}
        values: 0x5 3x14 3+10x50
      - series: quorate_actor_problems{name="global/carts", kind="blocked", instance="a"}
        values: 0x20 1x20
      # One failed start, and later a deploy after which no key starts.
      - series: quorate_actor_problems{name="global/carts", kind="start_fails", instance="a"}
        values: 0 1 1 0x40
      - series: quorate_actor_problems{name="global/carts", kind="unknown_state", instance="b"}
        values: 0x20 64x20
      - series: quorate_actor_problems{name="global/carts", kind="reminder_late", instance="b"}
        values: 0x20 1x20
      - series: quorate_actor_problems{name="shop::Cart", kind="schema_mismatch", instance="a"}
        values: 0x20 1x20
      - series: quorate_actor_problems{name="global/carts", kind="undelivered", instance="a"}
        values: 0 1 1 0x17 1x20
      - series: quorate_actor_problems{name="global/orders", kind="workflow_stalled", instance="a"}
        values: 0 1 1 0x17 1x20
      - series: quorate_actor_problems{name="global/carts", kind="restore_hold", instance="a"}
        values: 0 1 1 0x17 1x20
      - series: quorate_actor_problems{name="global/carts", kind="entries_fail", instance="a"}
        values: 0 1 1 0x17 1x20
      - series: quorate_actor_problems{name="global/carts", kind="overloaded", instance="a"}
        values: 0 1 1 0x17 1x20
      - series: quorate_replica_stopped{instance="c"}
        values: 0x50 1x20
      - series: quorate_replica_disk_used_ratio{instance="c"}
        values: 0.79x10 0.8x10
      - series: quorate_certificate_valid_seconds{instance="c"}
        values: 1210200-60x30
      - series: quorate_credential_valid_seconds{role="backup", instance="c"}
        values: 1210200-60x30
      - series: quorate_credential_valid_seconds{role="operator", instance="c"}
        values: 3600-60x30
    alert_rule_test:
      - eval_time: 2m
        alertname: QuorateWorkflowsStuck
      - eval_time: 30m
        alertname: QuorateWorkflowsStuck
        exp_alerts:
          - exp_labels: { name: global/orders, kind: workflow_stalled }
            exp_annotations:
              summary: Workflows of global/orders do not go on (workflow_stalled).
              action: "`quorate workflows` lists them with the reason. Deploy a repair, or cancel them."
      - eval_time: 12m
        alertname: QuorateNoLossLeft
      - eval_time: 30m
        alertname: QuorateNoLossLeft
        exp_alerts:
          - exp_labels: { region: us-east }
            exp_annotations:
              summary: Region us-east would lose its majority with the next voter.
              action: Start its silent voters, or another node, which takes a seat. `quorate status` names them.
      - eval_time: 2m
        alertname: QuorateSingletonWithoutHolder
      - eval_time: 40m
        alertname: QuorateSingletonWithoutHolder
        exp_alerts:
          - exp_labels: { name: global/billing }
            exp_annotations:
              summary: No node runs global/billing, or 1 of its shards.
              action: "`quorate status` says what keeps it from starting."
      - eval_time: 2m
        alertname: QuorateActorBlocked
      - eval_time: 30m
        alertname: QuorateActorBlocked
        exp_alerts:
          - exp_labels: { name: global/carts }
            exp_annotations:
              summary: A handler of global/carts does not yield, and its shard cannot move.
              action: "`quorate status` names the key and the node. Kill that node if the handler never returns."
      - eval_time: 2m
        alertname: QuorateActorsFail
      - eval_time: 30m
        alertname: QuorateActorsFail
        exp_alerts:
          - exp_labels: { name: global/carts, kind: unknown_state }
            exp_annotations:
              summary: Actors of global/carts do not start or keep failing (unknown_state).
              action: "`quorate status` names a key and the cause. After a deploy, consider the way back."
      - eval_time: 2m
        alertname: QuorateRemindersStuck
      - eval_time: 30m
        alertname: QuorateRemindersStuck
        exp_alerts:
          - exp_labels: { name: global/carts, kind: reminder_late }
            exp_annotations:
              summary: Reminders of global/carts hang or keep failing (reminder_late).
              action: "`quorate status` names a key. Mend the cause, or use `quorate cancel-reminder`."
      - eval_time: 2m
        alertname: QuorateProgramsDisagree
      - eval_time: 30m
        alertname: QuorateProgramsDisagree
        exp_alerts:
          - exp_labels: { name: "shop::Cart", kind: schema_mismatch }
            exp_annotations:
              summary: Callers of shop::Cart have other methods or types than its nodes (schema_mismatch).
              action: "`quorate status` names the method. Finish the deploy, or take it back."
      - eval_time: 2m
        alertname: QuorateMessagesUndelivered
      - eval_time: 30m
        alertname: QuorateMessagesUndelivered
        exp_alerts:
          - exp_labels: { name: global/carts }
            exp_annotations:
              summary: Durable messages from global/carts do not arrive.
              action: "`quorate status` names a sender and the cause. Mend its receiver, or use `quorate drop-message`."
      - eval_time: 2m
        alertname: QuorateRestoreUnfinished
      - eval_time: 30m
        alertname: QuorateRestoreUnfinished
        exp_alerts:
          - exp_labels: { name: global/carts }
            exp_annotations:
              summary: A restore holds the durable messages and reminders of global/carts back.
              action: If its command has ended, run it again, or use `quorate restore --abandon`.
      - eval_time: 2m
        alertname: QuorateEntriesFail
      - eval_time: 30m
        alertname: QuorateEntriesFail
        exp_alerts:
          - exp_labels: { name: global/carts }
            exp_annotations:
              summary: The store keeps failing for the entries of global/carts.
              action: "`quorate status` has the error. Check the disks of the regions, or the database."
      - eval_time: 2m
        alertname: QuorateOverloaded
      - eval_time: 30m
        alertname: QuorateOverloaded
        exp_alerts:
          - exp_labels: { name: global/carts }
            exp_annotations:
              summary: Nodes are overloaded, and refuse calls to global/carts.
              action: "`quorate status` names the nodes. Check their processors, the store and the slowest handlers."
      - eval_time: 8m
        alertname: QuorateMailboxFull
      - eval_time: 40m
        alertname: QuorateMailboxFull
        exp_alerts:
          - exp_labels: { actor: "shop::Cart", instance: a }
            exp_annotations:
              summary: Messages to shop::Cart on a find a full mailbox.
              action: Look for its slowest method on the node's live page, or start more actors.
      - eval_time: 60m
        alertname: QuorateReplicaStopped
        exp_alerts:
          - exp_labels: { instance: c }
            exp_annotations:
              summary: The replica on c has stopped, and the node does not vote.
              action: Repair its disk, and start the node again. `quorate status` has the reason.
      - eval_time: 10m
        alertname: QuorateCertificateExpires
      - eval_time: 11m
        alertname: QuorateCertificateExpires
        exp_alerts:
          - exp_labels: { instance: c }
            exp_annotations:
              summary: A certificate of c expires within 14 days.
              action: Replace the files of [tls] or [admin], as `quorate status` says. The node needs no restart.
      - eval_time: 10m
        alertname: QuorateCredentialExpires
      - eval_time: 11m
        alertname: QuorateCredentialExpires
        exp_alerts:
          - exp_labels: { role: backup }
            exp_annotations:
              summary: A credential with the role backup is in use, and expires within 14 days.
              action: Issue a new one. The logs of the nodes have its name, after "a credential in use".
      - eval_time: 10m
        alertname: QuorateDiskFills
      - eval_time: 12m
        alertname: QuorateDiskFills
        exp_alerts:
          - exp_labels: { instance: c }
            exp_annotations:
              summary: The records on c have used most of their room on disk.
              action: Enlarge the volume of its data directory, or delete keys.
  # A cluster with an archive, whose command stops after 27 h. Node b is cut off from it earlier.
  - interval: 30m
    input_series:
      - series: quorate_moves_total{name="global/carts", cause="first-start", instance="a"}
        values: 64x60
      - series: quorate_archive_age_seconds{instance="a"}
        values: 2x54 1802+1800x5
      - series: quorate_archive_age_seconds{instance="b"}
        values: 2x50 1802+1800x9
    alert_rule_test:
      - eval_time: 27h
        alertname: QuorateBackupMissing
      - eval_time: 27h
        alertname: QuorateArchiveBehind
      - eval_time: 28h
        alertname: QuorateArchiveBehind
        exp_alerts:
          - exp_annotations:
              summary: The archive can restore nothing of the last five minutes.
              action: Run `quorate status`, and read the output of `quorate archive run`.
  # A cluster that never had a backup.
  - interval: 30m
    input_series:
      - series: quorate_moves_total{name="global/carts", cause="first-start", instance="a"}
        values: 64x60
      # A regional name outside of its home regions, and a name that the program has dropped.
      - series: quorate_moves_total{name="region:eu-central/patients", cause="first-start", instance="c"}
        values: 0x60
      - series: quorate_moves_total{name="global/jobs", cause="first-start", instance="a"}
        values: 64x10 stale
    alert_rule_test:
      - eval_time: 25h
        alertname: QuorateBackupMissing
      - eval_time: 27h
        alertname: QuorateBackupMissing
        exp_alerts:
          - exp_labels: { name: global/carts }
            exp_annotations:
              summary: There has been no backup of global/carts for 26 hours.
              action: Read the log of the nightly job, and run `quorate backup`.
  # Backups after 3 h and after 31 h.
  - interval: 30m
    input_series:
      # Node b replaces node a after 10 h, and knows nothing of the first backup.
      - series: quorate_moves_total{name="global/carts", cause="first-start", instance="a"}
        values: 64x20 stale
      - series: quorate_moves_total{name="global/carts", cause="drain", instance="b"}
        values: _x21 64x45
      - series: quorate_backup_timestamp_seconds{name="global/carts", instance="a"}
        values: _x6 10800x14 stale
      - series: quorate_backup_timestamp_seconds{name="global/carts", instance="b"}
        values: _x62 111600x4
      # The second backup leaves this name out.
      - series: quorate_moves_total{name="global/billing", cause="first-start", instance="c"}
        values: 1x66
      - series: quorate_backup_timestamp_seconds{name="global/billing", instance="c"}
        values: _x6 10800x60
      # Both backups leave this name out.
      - series: quorate_moves_total{name="global/jobs", cause="first-start", instance="c"}
        values: 64x66
    alert_rule_test:
      - eval_time: 28h
        alertname: QuorateBackupMissing
        exp_alerts:
          - exp_labels: { name: global/jobs }
            exp_annotations:
              summary: There has been no backup of global/jobs for 26 hours.
              action: Read the log of the nightly job, and run `quorate backup`.
      - eval_time: 30h
        alertname: QuorateBackupMissing
        exp_alerts:
          - exp_labels: { name: global/carts }
            exp_annotations:
              summary: There has been no backup of global/carts for 26 hours.
              action: Read the log of the nightly job, and run `quorate backup`.
          - exp_labels: { name: global/billing }
            exp_annotations:
              summary: There has been no backup of global/billing for 26 hours.
              action: Read the log of the nightly job, and run `quorate backup`.
          - exp_labels: { name: global/jobs }
            exp_annotations:
              summary: There has been no backup of global/jobs for 26 hours.
              action: Read the log of the nightly job, and run `quorate backup`.
      - eval_time: 32h
        alertname: QuorateBackupMissing
        exp_alerts:
          - exp_labels: { name: global/billing }
            exp_annotations:
              summary: There has been no backup of global/billing for 26 hours.
              action: Read the log of the nightly job, and run `quorate backup`.
          - exp_labels: { name: global/jobs }
            exp_annotations:
              summary: There has been no backup of global/jobs for 26 hours.
              action: Read the log of the nightly job, and run `quorate backup`.
  - interval: 1m
    input_series:
      # The damage is found after an hour, and the scrub passes a week after 30 min.
      - series: quorate_replica_damage_time_seconds{instance="a"}
        values: _x60 3600x1500
      - series: quorate_replica_scrub_age_seconds{instance="b"}
        values: 603000+60x60
    alert_rule_test:
      - eval_time: 59m
        alertname: QuorateDiskDamaged
      - eval_time: 61m
        alertname: QuorateDiskDamaged
        exp_alerts:
          - exp_labels: { instance: a }
            exp_annotations:
              summary: The disk of a has returned damaged data within the last day.
              action: Check or replace the disk. `quorate status` says if the node has not repaired itself.
      - eval_time: 25h1m
        alertname: QuorateDiskDamaged
      - eval_time: 30m
        alertname: QuorateScrubOverdue
      - eval_time: 31m
        alertname: QuorateScrubOverdue
        exp_alerts:
          - exp_labels: { instance: b }
            exp_annotations:
              summary: The files of b have not been checked for damage for a week.
              action: Check the speed of its disk. A restart of the node checks the files at once.
  - interval: 1m
    input_series:
      # Node a restarts once, and is lost after 10 min. Node b follows, and then leaves discovery.
      - series: up{job="quorate", instance="a"}
        values: 1 0 0 1x6 0x29 stale
      - series: up{job="quorate", instance="b"}
        values: 1x19 0x19 stale
      - series: quorate_problems{instance="b"}
        values: 0 1 1 0 1x15
    alert_rule_test:
      - eval_time: 14m
        alertname: QuorateNodeDown
      - eval_time: 15m
        alertname: QuorateNodeDown
        exp_alerts:
          - exp_labels: { job: quorate, instance: a }
            exp_annotations:
              summary: The node a cannot be scraped.
              action: Start it. If it runs, check the token and the certificate of [admin].
      - eval_time: 21m
        alertname: QuorateAllNodesDown
      - eval_time: 22m
        alertname: QuorateAllNodesDown
        exp_alerts: &all_down
          - exp_annotations:
              summary: No node can be scraped, so the cluster is down or no other alert can fire.
              action: Run `quorate status`. If the nodes run, check the token and the certificate of [admin].
      - eval_time: 60m
        alertname: QuorateAllNodesDown
        exp_alerts: *all_down
      - eval_time: 13m
        alertname: QuorateProblem
      - eval_time: 14m
        alertname: QuorateProblem
        exp_alerts:
          - exp_annotations:
              summary: The status has had a problem for 10 minutes.
              action: "`quorate status` says what to do."
