# Alert rules for Prometheus. `alerts_test.yml` shows when each of them fires:
#   promtool test rules examples/operating/alerts_test.yml
#
# Wake someone for these alerts, because calls fail already or will after one more fault:
# QuorateAllNodesDown, QuorateSingletonWithoutHolder, QuorateActorBlocked, QuorateActorsFail,
# QuorateEntriesFail, QuorateProgramsDisagree, QuorateOverloaded, QuorateNoLossLeft and
# QuorateReplicaStopped.
# The others can usually wait until the morning.
#
# Exclude regions with only one voter from QuorateNoLossLeft, or it will always fire. Exclude the
# names that your backups skip from QuorateBackupMissing.
#
# The rules expect one cluster, which a job named `quorate` scrapes with `honor_labels: true`.
groups:
  - name: quorate
    rules:
      - alert: QuorateAllNodesDown
        # All other rules need the series of a node. This one also fires if discovery finds none.
        expr: absent(up{job="quorate"} == 1)
        for: 2m
        annotations:
          summary: No node can be scraped, so the cluster is down or no other alert can fire.
          action: Run `quorate status`. If the nodes run, check the token and the certificate of [admin].
      - alert: QuorateNodeDown
        expr: up{job="quorate"} == 0
        for: 5m
        annotations:
          summary: The node {{ $labels.instance }} cannot be scraped.
          action: Start it. If it runs, check the token and the certificate of [admin].
      - alert: QuorateProblem
        # This covers each problem that has no rule of its own. A restart is over before `for` is.
        expr: max(quorate_problems) > 0
        for: 10m
        annotations:
          summary: The status has had a problem for 10 minutes.
          action: "`quorate status` says what to do."
      - alert: QuorateNoLossLeft
        # One node may be cut off, so the one that sees most counts.
        expr: max by (region) (quorate_region_losses_survived) == 0
        for: 1m
        annotations:
          summary: Region {{ $labels.region }} would lose its majority with the next voter.
          action: Start its silent voters, or another node, which takes a seat. `quorate status` names them.
      - alert: QuorateSingletonWithoutHolder
        expr: min by (name) (quorate_singletons_without_holder) > 0
        for: 1m
        annotations:
          summary: No node runs {{ $labels.name }}, or {{ $value }} of its shards.
          action: "`quorate status` says what keeps it from starting."
      - alert: QuorateActorBlocked
        expr: sum by (name) (quorate_actor_problems{kind="blocked"}) > 0
        for: 1m
        annotations:
          summary: A handler of {{ $labels.name }} does not yield, and its shard cannot move.
          action: "`quorate status` names the key and the node. Kill that node if the handler never returns."
      - alert: QuorateActorsFail
        # One failure counts for a minute, so a single one is over before `for` is.
        expr: sum by (name, kind) (quorate_actor_problems{kind=~"unknown_state|start_fails|crashes"}) > 0
        for: 3m
        annotations:
          summary: Actors of {{ $labels.name }} do not start or keep failing ({{ $labels.kind }}).
          action: "`quorate status` names a key and the cause. After a deploy, consider the way back."
      - alert: QuorateRemindersStuck
        expr: sum by (name, kind) (quorate_actor_problems{kind=~"reminder_.*"}) > 0
        for: 5m
        annotations:
          summary: Reminders of {{ $labels.name }} hang or keep failing ({{ $labels.kind }}).
          action: "`quorate status` names a key. Mend the cause, or use `quorate cancel-reminder`."
      - alert: QuorateMessagesUndelivered
        expr: sum by (name) (quorate_actor_problems{kind="undelivered"}) > 0
        for: 3m
        annotations:
          summary: Durable messages from {{ $labels.name }} do not arrive.
          action: "`quorate status` names a sender and the cause. Mend its receiver, or use `quorate drop-message`."
      - alert: QuorateWorkflowsStuck
        expr: sum by (name, kind) (quorate_actor_problems{kind=~"workflow_stalled|workflow_failed|call_overdue"}) > 0
        for: 3m
        annotations:
          summary: Workflows of {{ $labels.name }} do not go on ({{ $labels.kind }}).
          action: "`quorate workflows` lists them with the reason. Deploy a repair, or cancel them."
      - alert: QuorateRestoreUnfinished
        expr: sum by (name) (quorate_actor_problems{kind="restore_hold"}) > 0
        for: 5m
        annotations:
          summary: A restore holds the durable messages and reminders of {{ $labels.name }} back.
          action: If its command has ended, run it again, or use `quorate restore --abandon`.
      - alert: QuorateEntriesFail
        expr: sum by (name) (quorate_actor_problems{kind="entries_fail"}) > 0
        for: 3m
        annotations:
          summary: The store keeps failing for the entries of {{ $labels.name }}.
          action: "`quorate status` has the error. Check the disks of the regions, or the database."
      - alert: QuorateProgramsDisagree
        expr: sum by (name, kind) (quorate_actor_problems{kind=~"schema_mismatch|unknown_message"}) > 0
        for: 3m
        annotations:
          summary: Callers of {{ $labels.name }} have other methods or types than its nodes ({{ $labels.kind }}).
          action: "`quorate status` names the method. Finish the deploy, or take it back."
      - alert: QuorateOverloaded
        # A refusal counts for a minute, so one burst is over before `for` is.
        expr: sum by (name) (quorate_actor_problems{kind="overloaded"}) > 0
        for: 3m
        annotations:
          summary: Nodes are overloaded, and refuse calls to {{ $labels.name }}.
          action: "`quorate status` names the nodes. Check their processors, the store and the slowest handlers."
      - alert: QuorateMailboxFull
        # A rate needs two samples in its range. One burst is over before `for` is.
        expr: sum by (actor, instance) (rate(quorate_mailbox_full_total[4m])) > 0
        for: 5m
        annotations:
          summary: Messages to {{ $labels.actor }} on {{ $labels.instance }} find a full mailbox.
          action: Look for its slowest method on the node's live page, or start more actors.
      - alert: QuorateReplicaStopped
        expr: quorate_replica_stopped == 1
        annotations:
          summary: The replica on {{ $labels.instance }} has stopped, and the node does not vote.
          action: Repair its disk, and start the node again. `quorate status` has the reason.
      - alert: QuorateDiskDamaged
        expr: time() - quorate_replica_damage_time_seconds < 86400
        annotations:
          summary: The disk of {{ $labels.instance }} has returned damaged data within the last day.
          action: Check or replace the disk. `quorate status` says if the node has not repaired itself.
      - alert: QuorateScrubOverdue
        expr: quorate_replica_scrub_age_seconds > 7 * 86400
        annotations:
          summary: The files of {{ $labels.instance }} have not been checked for damage for a week.
          action: Check the speed of its disk. A restart of the node checks the files at once.
      - alert: QuorateDiskFills
        expr: quorate_replica_disk_used_ratio >= 0.8
        annotations:
          summary: The records on {{ $labels.instance }} have used most of their room on disk.
          action: Enlarge the volume of its data directory, or delete keys.
      - alert: QuorateCertificateExpires
        expr: quorate_certificate_valid_seconds < 14 * 86400
        annotations:
          summary: A certificate of {{ $labels.instance }} expires within 14 days.
          action: Replace the files of [tls] or [admin], as `quorate status` says. The node needs no restart.
      - alert: QuorateCredentialExpires
        # People often have credentials for a few hours, and the command warns them.
        expr: min by (role) (quorate_credential_valid_seconds{role=~"client|backup"}) < 14 * 86400
        annotations:
          summary: A credential with the role {{ $labels.role }} is in use, and expires within 14 days.
          action: Issue a new one. The logs of the nodes have its name, after "a credential in use".
      - alert: QuorateArchiveBehind
        expr: min(quorate_archive_age_seconds) > 300
        annotations:
          summary: The archive can restore nothing of the last five minutes.
          action: Run `quorate status`, and read the output of `quorate archive run`.
      - alert: QuorateBackupMissing
        # The first two lines find the names that run, and already ran 26 hours ago. A node forgets
        # the time of the last backup when it restarts, so the third line looks back. A cluster with an
        # archive needs no nightly backup.
        expr: |
          max by (name) (max_over_time(quorate_moves_total[1h])) > 0
          and max by (name) (max_over_time(quorate_moves_total[1h] offset 26h)) > 0
          unless max by (name) (max_over_time(quorate_backup_timestamp_seconds[26h])) > time() - 26 * 3600
          unless on () quorate_archive_age_seconds
        annotations:
          summary: There has been no backup of {{ $labels.name }} for 26 hours.
          action: Read the log of the nightly job, and run `quorate backup`.
