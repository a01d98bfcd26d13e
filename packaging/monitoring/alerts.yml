# Alert rules for Prometheus. Each cluster is one job, with "cairn" in its name.
groups:
  - name: cairn
    rules:
      - alert: CairnNoMajority
        expr: max by (job) (etcd_server_is_leader{job=~".*cairn.*"} or 0 * up{job=~".*cairn.*"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No member of {{ $labels.job }} is seen to lead. Writes and linearizable reads fail."
          description: The log of each member says who is missing. If they are gone for good, read docs/operating/recovery.md.

      # The members judge their promises, for these alerts as for cairn status: backups, a standby's lag, quotas,
      # certificates, and whether a restart would work. The label `code` is that of the problem in the status.
      - alert: CairnPromiseBroken
        # Alarms and invalid certificates have alerts of their own.
        expr: >-
          max by (job, promise, code, subject, member)
          (cairn_promise_state{job=~".*cairn.*", promise!="certificates", code!~"no_space|store_alarm"}) == 6
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has the problem {{ $labels.code }}: {{ $labels.subject }} {{ $labels.member }}"
          description: cairn status says what to do; see docs/operating/status.md.

      - alert: CairnPromiseUnproven
        expr: max by (job, promise, code, subject, member) (cairn_promise_state{job=~".*cairn.*"}) >= 4 <= 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has no fresh evidence for its promise {{ $labels.promise }}: {{ $labels.code }}."
          description: cairn status --all shows the last evidence, and what to do; see docs/operating/status.md.

      - alert: CairnPromiseAtRisk
        expr: max by (job, promise, code, subject, member) (cairn_promise_state{job=~".*cairn.*"}) == 3
        for: 10m
        # A cluster may have no backups on purpose.
        labels: {severity: '{{ if eq $labels.code "backup_missing" }}info{{ else }}warning{{ end }}'}
        annotations:
          summary: "{{ $labels.job }} has the note {{ $labels.code }}: {{ $labels.subject }} {{ $labels.member }}"
          description: cairn status says what to do; see docs/operating/status.md.

      - alert: CairnMemberDown
        expr: up{job=~".*cairn.*"} == 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer."
          description: Start it, or replace it as in docs/operating/changing-members.md.

      - alert: CairnMemberWithoutLeader
        expr: |
          etcd_server_has_leader{job=~".*cairn.*"} == 0
          and on (job) etcd_server_is_leader{job=~".*cairn.*"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} knows no leader, although there is one."
          description: Its network or its disk has failed. Its log says which; see docs/operating/monitoring.md.

      - alert: CairnMemberLags
        expr: |
          max by (job) (etcd_server_proposals_committed_total{job=~".*cairn.*"} offset 2m)
          - on (job) group_right () etcd_server_proposals_applied_total{job=~".*cairn.*"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is more than two minutes behind."
          description: Look at its disk and network. It may be fetching a snapshot; see docs/internals/snapshots.md.

      - alert: CairnLeaderChangesOften
        expr: max by (job) (increase(etcd_server_leader_changes_seen_total{job=~".*cairn.*"}[15m])) > 6
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The leader of {{ $labels.job }} changes often."
          description: Look for slow disks or a slow network; see docs/internals/leadership.md.

      - alert: CairnWritesFail
        expr: rate(etcd_server_proposals_failed_total{job=~".*cairn.*"}[5m]) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} fails more than one write a second."
          description: Look for overload or elections; see docs/using/requests.md.

      - alert: CairnNoSpace
        expr: max by (job) (etcd_debugging_server_alarms{job=~".*cairn.*", alarm_type="NOSPACE"}) == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} refuses writes that add data."
          description: Make room and disarm the alarm, as in docs/operating/capacity.md.

      - alert: CairnStatesDiffer
        expr: max by (job) (etcd_debugging_server_alarms{job=~".*cairn.*", alarm_type="CORRUPT"}) == 1
        labels: {severity: critical}
        annotations:
          summary: "The members of {{ $labels.job }} hold different data, and refuse writes."
          description: Find the member whose data is right, as in docs/operating/repair.md.

      - alert: CairnDamageFound
        expr: |
          increase(cairn_scrub_damages_total{job=~".*cairn.*"}[1h]) > 0
          or max_over_time(cairn_store_damaged{job=~".*cairn.*"}[1h]) > 0
          or max_over_time(cairn_log_entries_lost{job=~".*cairn.*"}[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} has returned damaged data."
          description: The member repairs itself, but check its hardware; see docs/operating/repair.md.

      - alert: CairnRepairStuck
        expr: |
          cairn_store_damaged{job=~".*cairn.*"} + cairn_log_entries_lost{job=~".*cairn.*"}
          + cairn_pleading{job=~".*cairn.*"} > 0
          or cairn_copy_damaged{job=~".*cairn.*"} > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is still damaged, or still may not vote."
          description: A repair needs the other members; see docs/operating/repair.md.

      - alert: CairnOneCopy
        expr: rate(cairn_one_copy_seconds_total{job=~".*cairn.*"}[5m]) > 0.2
        labels: {severity: warning}
        annotations:
          summary: "New writes of {{ $labels.job }} are only on {{ $labels.instance }}."
          description: Bring back the other machine, or check its disk and network; see docs/operating/witness.md.

      - alert: CairnStoreWithoutLeader
        expr: max by (job, store) (cairn_copy_has_leader{job=~".*cairn.*"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The store {{ $labels.store }} of {{ $labels.job }} has no leader."
          description: Bring back a majority of its copies; see docs/operating/stores.md.

      - alert: CairnStoreAlarm
        expr: max by (job, store) (cairn_copy_alarms{job=~".*cairn.*"}) > 0
        labels: {severity: critical}
        annotations:
          summary: "An alarm stops writes to the store {{ $labels.store }} of {{ $labels.job }}."
          description: Run cairn store status; see docs/operating/stores.md.

      - alert: CairnCopyStuck
        expr: cairn_copy_serves{job=~".*cairn.*"} == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The copy of the store {{ $labels.store }} on {{ $labels.instance }} still does not serve."
          description: Run cairn store status; see docs/operating/stores.md.

      - alert: CairnObjectsUnreadable
        # A standby gets the records of extents before their bytes.
        expr: >-
          max by (job) (cairn_objects_extents_without_good_copy{job=~".*cairn.*"}) > 0
          unless on (job) cairn_site_role{job=~".*cairn.*"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Some objects of {{ $labels.job }} have no good copy."
          description: Bring back the disks that are away; see docs/operating/objects.md.

      - alert: CairnObjectsLackCopies
        # Repair may put a lost machine's copies beside others. Then none is missing, but fewer machines may fail.
        expr: |
          max by (job) (cairn_objects_missing_copies{job=~".*cairn.*"}) > 0
          or max by (job) (cairn_objects_machines_may_fail{job=~".*cairn.*"})
          < max by (job) (max_over_time(cairn_objects_machines_may_fail{job=~".*cairn.*"}[7d]))
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The objects of {{ $labels.job }} lack copies, or survive fewer lost machines than before."
          description: Run cairn disk ls, and bring back or replace a disk or machine; see docs/operating/disks.md.

      - alert: CairnObjectsDiskLow
        expr: |
          min by (job, member, path) (cairn_objects_disk_free_bytes{job=~".*cairn.*"}
          / (cairn_objects_disk_total_bytes{job=~".*cairn.*"} > 0)) < 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk {{ $labels.path }} of {{ $labels.member }} has little room for objects."
          description: Delete objects, or add a disk; see docs/operating/objects.md.

      - alert: CairnServiceFails
        expr: |
          rate(cairn_service_failures_total{job=~".*cairn.*"}[5m])
          > 0.05 * rate(cairn_service_requests_total{job=~".*cairn.*"}[5m])
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "More than 5% of the requests for {{ $labels.service }} fail at {{ $labels.instance }}."
          description: Run cairn status, and read that member's log; see docs/operating/status.md.

      - alert: CairnMountsWait
        expr: min by (job, store) (cairn_fs_waited_locks{job=~".*cairn.*"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Mounts of {{ $labels.store }} have waited for each other's locks for 30 minutes."
          description: cairn fs status shows the sessions; see docs/operating/file-systems.md.

      - alert: CairnVolumeCommitStuck
        expr: min by (job, store) (cairn_volume_uploading{job=~".*cairn.*"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Large commits have kept other writers out of {{ $labels.store }} for 30 minutes."
          description: Find the program that writes; see docs/operating/volumes.md.

      - alert: CairnJobsWithoutWorkers
        expr: cairn_jobs_running{job=~".*cairn.*"} > 0 and cairn_jobs_slots{job=~".*cairn.*"} == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Jobs of {{ $labels.job }} wait, and no worker runs."
          description: Start a worker; see docs/operating/workers.md.

      - alert: CairnSlowDisk
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~".*cairn.*"}[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The slowest syncs of {{ $labels.instance }} take {{ $value | humanizeDuration }}."
          description: Give the Raft log a faster disk, or one of its own; see docs/operating/operations.md.

      - alert: CairnDiskLow
        expr: |
          cairn_disk_free_bytes{job=~".*cairn.*"} < 20 * 2^30
          and cairn_disk_free_bytes{job=~".*cairn.*"} < cairn_disk_total_bytes{job=~".*cairn.*"} / 10
          or cairn_disk_free_bytes{job=~".*cairn.*"} < 256 * 2^20
          and cairn_disk_free_bytes{job=~".*cairn.*"} < cairn_disk_total_bytes{job=~".*cairn.*"} / 2
          or cairn_disk_free_bytes{job=~".*cairn.*"} < 384 * 2^20
          and cairn_disk_free_bytes{job=~".*cairn.*"} < cairn_disk_total_bytes{job=~".*cairn.*"} / 10 + 128 * 2^20
          and cairn_disk_free_bytes{job=~".*cairn.*"} < cairn_disk_total_bytes{job=~".*cairn.*"} / 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B free for its {{ $labels.dir }}."
          description: Free space or enlarge the disk, before new data is refused; see docs/operating/monitoring.md.

      - alert: CairnCertificateExpiresSoon
        # Only for witnesses, data nodes and workers, which judge no promises.
        expr: |
          cairn_certificate_expiry_timestamp_seconds{job=~".*cairn.*"} - time() > 0 < clamp_max(
            (cairn_certificate_expiry_timestamp_seconds{job=~".*cairn.*"}
            - cairn_certificate_start_timestamp_seconds{job=~".*cairn.*"}) / 10, 30 * 86400)
          unless on (job, instance) cairn_promise_state{job=~".*cairn.*"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A certificate in {{ $labels.flag }} of {{ $labels.instance }} has {{ $value | humanizeDuration }} left."
          description: Renew it and replace the file; see docs/operating/monitoring.md.

      - alert: CairnCertificateInvalid
        expr: |
          max by (job, subject) (cairn_promise_state{job=~".*cairn.*", promise="certificates"}) == 6
          or (cairn_certificate_expiry_timestamp_seconds{job=~".*cairn.*", spare="false"} < time()
          or cairn_certificate_start_timestamp_seconds{job=~".*cairn.*", spare="false"} > time())
          unless on (job, instance) cairn_promise_state{job=~".*cairn.*"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A certificate has expired, or is not yet valid: {{ $labels.instance }} {{ $labels.subject }}"
          description: New connections fail. Renew it and replace the file; see docs/operating/monitoring.md.

      - alert: CairnClocksDiffer
        expr: max by (job) (abs(cairn_clock_ahead_seconds{job=~".*cairn.*"})) >= 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clocks of {{ $labels.job }} differ by {{ $value | humanizeDuration }}."
          description: Synchronise them. cairn status names the member; see docs/operating/monitoring.md.

      - alert: CairnSiteSuperseded
        expr: max by (job) (cairn_site_role{job=~".*cairn.*"}) == 5
        labels: {severity: critical}
        annotations:
          summary: "Another site has taken over from {{ $labels.job }}, which now refuses writes."
          description: Point the clients at the new site; see docs/operating/standby.md.

      - alert: CairnFewDescriptors
        expr: process_open_fds{job=~".*cairn.*"} / process_max_fds{job=~".*cairn.*"} > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is running out of file descriptors."
          description: Find the client with many connections, or raise the limit; see docs/operating/capacity.md.

      - alert: CairnVersionsDiffer
        expr: count by (job) (count by (job, version, formats) (cairn_build_info{job=~".*cairn.*"})) > 1
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "The members of {{ $labels.job }} have run different versions for a day."
          description: Finish the upgrade, as in docs/operating/versions.md.
