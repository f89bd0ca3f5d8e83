# Alert rules for Prometheus: one for each kind of problem in docs/reference/problems.md. Give each cluster a job of its own.
# Nodes of earlier releases have no foxmq_problems. For them, FoxMQPoolNearlyFull and FoxMQQueuesNearlyFull assume the default limits.
groups:
  - name: foxmq-cluster
    rules:
      - alert: FoxMQDown
        expr: |
          up == 0 and on (job, instance) last_over_time(foxmq_ready[1d])
          or up{job=~"foxmq.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: Check the process, and the token with which Prometheus asks.
      - alert: FoxMQNotReady
        expr: foxmq_ready == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: foxmq status gives the reason.
      - alert: FoxMQNoQuorum
        expr: foxmq_node_quorum == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no quorum"
          description: Nothing that its clients publish is ordered. Bring the missing members back.
      - alert: FoxMQNodeWithdrawn
        expr: foxmq_problems{kind="withdrawn"} > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has closed its clients and admits none"
          description: It does not keep up, or has no quorum. Check its disk, processor and network.
      - alert: FoxMQAlone
        expr: foxmq_alone == 1 and on (job) count by (job) (foxmq_alone unless foxmq_following_number) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} runs alone beside other nodes"
          description: It has no address book. Check its configuration directory.
      - alert: FoxMQPeerDisconnected
        expr: foxmq_peer_connected == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no connection to member {{ $labels.peer }}"
          description: The cluster survives one failure fewer.
      - alert: FoxMQPeerUnresponsive
        expr: foxmq_node_peer_unresponsive == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} finds that member {{ $labels.peer }} is connected but takes no part in consensus"
          description: The cluster survives one failure fewer. Check that member's disk, processor and log.
      - alert: FoxMQOrderStalled
        expr: changes(foxmq_node_applied_index[2m]) == 0 and min_over_time(foxmq_node_pool_transactions[2m]) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} applies nothing although transactions wait"
          description: See foxmq status and the log.
      - alert: FoxMQNodeLags
        expr: |
          foxmq_node_applied_index < on (job) group_left max by (job) (foxmq_node_applied_index offset 2m)
          or on (job, instance) foxmq_problems{kind="behind"} > 0
          or on (job, instance) foxmq_problems{kind="disk_too_slow"} > 0
          or on (job, instance) foxmq_problems{kind="feed_too_slow"} > 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has been behind other nodes for minutes"
          description: Check its processor, disk and network.
      - alert: FoxMQProcessorTooSlow
        expr: avg_over_time(foxmq_problems{kind="processor_too_slow"}[5m]) > 0.5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The processor of {{ $labels.instance }} is too slow for its load"
          description: Publish less, raise the node's CPU limit, or move it to a faster machine.
      - alert: FoxMQLinkTooSlow
        expr: avg_over_time(foxmq_problems{kind="link_too_slow"}[5m]) > 0.5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The link of {{ $labels.instance }} is too slow for its load"
          description: Publish less, or give the node a faster link. foxmq status -v shows its traffic.
      - alert: FoxMQPoolNearlyFull
        expr: |
          foxmq_problems{kind="pool_nearly_full"} > 0
          or foxmq_node_pool_bytes > 0.8 * 32 * 2^20 unless on (job, instance) foxmq_problems
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} slows its publishers"
          description: The pool is near --max-pending-bytes. Clients publish more than the cluster orders.
      - alert: FoxMQNodeDeclaredDead
        expr: |
          increase(foxmq_node_deaths_total[10m]) > 0
          or increase(foxmq_node_own_deaths_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} saw a member declared dead"
          description: If none was down, one hung or was cut off for longer than --node-timeout. Its clients' wills were sent.
      - alert: FoxMQClockWrong
        expr: abs(foxmq_clock_offset_seconds) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has a clock that is {{ $value | humanizeDuration }} off"
          description: Correct it by NTP.
      - alert: FoxMQClusterTimeAhead
        expr: foxmq_time_offset_seconds > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The cluster of {{ $labels.instance }} dates messages {{ $value | humanizeDuration }} ahead"
          description: If the system clocks are right, run foxmq set-time.
      - alert: FoxMQClusterTimeBehind
        expr: foxmq_time_offset_seconds < -10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The cluster of {{ $labels.instance }} has not followed a correction of its clocks"
          description: Finish the upgrade of all members, and reboot no machine until then.
  - name: foxmq-members
    rules:
      - alert: FoxMQMemberMisbehaves
        expr: |
          increase(foxmq_peer_breaches_total[10m]) > 0
          or increase(foxmq_peer_malformed_total[10m]) > 0
          or increase(foxmq_node_peer_forks_total[10m]) > 0
          or increase(foxmq_node_peer_bad_signatures_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} saw member {{ $labels.peer }} break the protocol"
          description: Examine that machine.
      - alert: FoxMQMemberThrottled
        expr: foxmq_problems{kind="member_throttled"} > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} slows or blocks a member that connects or asks too often"
          description: foxmq status names it. Check whether it keeps crashing.
      - alert: FoxMQKeyUsedTwice
        expr: foxmq_gossip_doubles_total > 0 or foxmq_node_double_event > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} shares its key with another process"
          description: Stop the other process, then restart this node.
      - alert: FoxMQStateDisputed
        expr: increase(foxmq_node_disputes_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} saw members disagree on the state"
          description: Some node has a wrong state, or lies. Compare the hashes in foxmq status.
      - alert: FoxMQFileRefused
        expr: foxmq_problems{kind="file_refused"} > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has refused a changed file"
          description: The old content stays in force, and a restart may fail. foxmq status names the file.
      - alert: FoxMQRestartNeeded
        expr: foxmq_problems{kind="restart_needed"} > 0
        for: 30m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} runs with other settings than its file has"
          description: foxmq status names them. Test them with foxmq check, and restart the node.
      - alert: FoxMQRemovedUserDiffers
        expr: foxmq_problems{kind="removed_user_differs"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} knows different last entries of a removed user"
          description: Its devices may do only what all entries allow. foxmq status names the user.
      - alert: FoxMQRemovedUsersUnsaved
        expr: foxmq_problems{kind="removed_users_unsaved"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the cluster has no room for the removed users of {{ $labels.instance }}"
          description: They may gain rights on a new or wiped node. Forget some, or add memory.
      - alert: FoxMQCertificateExpires
        expr: foxmq_problems{kind="certificate_expires"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has a certificate that expires soon, or has expired"
          description: foxmq status names the file and the date.
      - alert: FoxMQCertificateExpired
        expr: (foxmq_certificate_expiry_timestamp_seconds > 0) < time()
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has an expired certificate"
          description: New connections that depend on it fail. foxmq status names the file.
      - alert: FoxMQMemberAccessDiffers
        expr: max by (job) (foxmq_problems{kind="member_access_differs"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A member may allow what other members refuse"
          description: Give all members the same files and flags. foxmq status says which differ.
      - alert: FoxMQUserHidden
        expr: max by (job) (foxmq_problems{kind="user_hidden"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "users.toml hides a user of the cluster"
          description: Its password and rules in the cluster do not apply. foxmq status names it. Remove one of the two.
      - alert: FoxMQTrustNotInForce
        expr: foxmq_problems{kind=~"trust_not_in_force|trust_file_refused"} > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The trust.toml of {{ $labels.instance }} is not in force"
          description: foxmq trust names the mistake, or the missing votes or level.
      - alert: FoxMQTrustUnnamed
        expr: foxmq_problems{kind="trust_unnamed"} > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no name in trust.toml"
          description: It serves nobody. foxmq status prints the missing line.
      - alert: FoxMQTrustRefuses
        expr: foxmq_problems{kind="trust_refuses"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "trust.toml refuses clients of {{ $labels.instance }}"
          description: The permissions allow more than the scopes. foxmq trust names user and right.
      - alert: FoxMQSharedSecrets
        expr: foxmq_problems{kind="shared_secrets"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has secrets that work for other nodes"
          description: trust.toml cannot contain a thief of this node. foxmq status names the secrets.
      - alert: FoxMQTrustInvitation
        expr: max by (job) (foxmq_problems{kind="trust_invitation_unnamed"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "An invitation has no name in trust.toml"
          description: Its holder can read everything. Revoke or name it; foxmq status says which.
      - alert: FoxMQTrustInvitationExposed
        expr: max by (job) (foxmq_problems{kind="trust_invitation_exposed"}) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "A member that is no administrator has made a named invitation"
          description: Replace it if that member may have been captured. foxmq status says which.
      - alert: FoxMQTrustBridges
        expr: max by (job) (foxmq_problems{kind="trust_bridges_no_failover"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Bridges cannot fail over"
          description: Only administrators run bridges. Name two in trust.toml.
      - alert: FoxMQFollowerHasProblems
        expr: max by (job) (foxmq_problems{kind="follower_has_problems"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A follower has problems"
          description: foxmq status lists them.
      - alert: FoxMQFollowerFails
        expr: max by (job, follower) (foxmq_follower_severity) >= 3
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Follower {{ $labels.follower }} has a critical problem"
          description: foxmq follower show names it.
      - alert: FoxMQFollowerAccessDiffers
        expr: max by (job) (foxmq_problems{kind=~"follower_access_differs|follower_will_refuse"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A follower may allow what the members refuse"
          description: Give it the members' files and flags. foxmq status says which.
      - alert: FoxMQFollowerLags
        expr: max by (job) (foxmq_problems{kind=~"follower_lags|follower_missing"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A follower is behind, or does not reach every member"
          description: foxmq follower list shows which.
      - alert: FoxMQFollowerDead
        expr: max by (job) (foxmq_problems{kind="follower_dead"}) > 0
        for: 2m
        labels: {severity: info}
        annotations:
          summary: "A follower was declared dead"
          description: Its clients' wills were sent. foxmq follower list shows which.
      - alert: FoxMQBatchesForged
        expr: max by (job) (foxmq_problems{kind="batches_forged"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "A member has carried forged batches of followers"
          description: They had no effect. Check whether a member is compromised or faulty.
      - alert: FoxMQStrangersAtClusterPort
        expr: |
          increase(foxmq_gossip_strangers_total[5m]) > 0
          or (increase(foxmq_gossip_turned_away_total[5m]) > 0 unless on (job, instance) foxmq_machine_followers > 0)
        for: 30m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} is contacted at the cluster's port by somebody without a key"
          description: A firewall keeps them out.
  - name: foxmq-disk
    rules:
      - alert: FoxMQDiskFails
        expr: |
          foxmq_store_log_failing_since_timestamp_seconds > 0 or foxmq_store_log_unsafe > 0
          or on (job, instance) foxmq_problems{kind="disk_fails"} > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write or sync its log"
          description: Free or replace the disk.
      - alert: FoxMQDiskNearlyFull
        expr: >-
          foxmq_store_disk_free_bytes >= 0 and foxmq_store_disk_free_bytes < 4 * 2^30
          unless foxmq_store_disk_free_bytes >= (foxmq_store_disk_size_bytes > 0) / 4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B free on its disk"
          description: A node that cannot write takes no part.
      - alert: FoxMQDiskLimitNear
        expr: foxmq_problems{kind="disk_reached"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The stored data of {{ $labels.instance }} is near its limit on the disk"
          description: At the limit, messages are refused or dropped. See foxmq limits.
      - alert: FoxMQNoCheckpoint
        expr: |
          time() - foxmq_store_checkpoint_timestamp_seconds > 600
          and delta(foxmq_node_round[10m]) > 64
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} makes no checkpoints although it orders"
          description: Restarts take longer and the log grows. The log says why.
      - alert: FoxMQBacklogUnreadable
        expr: foxmq_problems{kind="backlog_unreadable"} > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} closes clients whose messages wait in the history"
          description: It runs without --keep-stream, or cannot get a missing part from the members.
      - alert: FoxMQBacklogStalled
        expr: foxmq_problems{kind="backlog_stalled"} > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has clients whose backlog in the history does not move"
          description: They acknowledge nothing, or there is no room for their next message. The log names them.
      - alert: FoxMQHistoryIncomplete
        expr: foxmq_problems{kind="history_incomplete"} > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} gives up a part of its history"
          description: Its disk is nearly full, slow or damaged.
      - alert: FoxMQHistoryFetching
        expr: foxmq_problems{kind="history_fetching"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} still fetches the history"
          description: Before you stop or wipe another member, ask it with foxmq health --spare.
      - alert: FoxMQDiskCorrupt
        expr: foxmq_store_scrub_corrupt_records > 0 or on (job, instance) foxmq_problems{kind="disk_corrupt"} > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has found damaged records"
          description: Replace the disk.
  - name: foxmq-messages
    rules:
      - alert: FoxMQMessagesDropped
        expr: max by (job, kind) (foxmq_problems{kind=~"dropped_.+"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "Acknowledged messages were dropped: {{ $labels.kind }}"
          description: foxmq status and the overview say whose they were, and what prevents it.
      - alert: FoxMQMessagesDiscarded
        expr: max by (job, kind) (foxmq_problems{kind=~"discarded_.+"}) > 0
        labels: {severity: info}
        annotations:
          summary: "Acknowledged messages expired or were discarded on request: {{ $labels.kind }}"
          description: foxmq status and the overview say whose they were.
      - alert: FoxMQWorkQueueNearlyFull
        expr: max by (job) (foxmq_problems{kind="queue_nearly_full"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A queue is full or nearly full"
          description: foxmq status names it. Add workers, or raise its limits.
      - alert: FoxMQSharedDiverted
        expr: max by (job) (foxmq_problems{kind="shared_diverted"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "A group's messages lose their order, or stay with a subscriber that has left"
          description: foxmq status names the group. Add subscribers, or let them acknowledge faster. One that has left passes its messages on when it next disconnects.
      - alert: FoxMQWorkQueueRefuses
        expr: max by (job) (foxmq_problems{kind="queue_refuses"}) > 0
        labels: {severity: critical}
        annotations:
          summary: "A full queue refuses publishers"
          description: foxmq status names it. Add workers, or raise its limits.
      - alert: FoxMQDeadLettersNearlyFull
        expr: max by (job) (foxmq_problems{kind="dead_letters_nearly_full"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "A queue has little room for further dead letters"
          description: foxmq status names it. Read or remove them.
  - name: foxmq-clients
    rules:
      - alert: FoxMQMemoryFull
        expr: foxmq_problems{kind="memory_refuses"} > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses clients for lack of memory"
          description: Give it more memory, or see what takes it with foxmq limits.
      - alert: FoxMQMemoryNearlyFull
        expr: foxmq_problems{kind=~"memory_nearly_full|memory_bound_near"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports that memory or disk space is running out"
          description: Give the nodes more memory, or see what takes it with foxmq limits.
      - alert: FoxMQMemoryTooSmall
        expr: foxmq_problems{kind="memory_too_small"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has less memory than the other nodes"
          description: It can run out before the cluster stops storing. foxmq limits says how much it needs.
      - alert: FoxMQSessionNearlyFull
        expr: max by (job) (foxmq_problems{kind="session_nearly_full"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "A session is full or nearly full"
          description: foxmq status names the client, and the setting to raise.
      - alert: FoxMQUserNearLimit
        expr: max by (job, kind) (foxmq_problems{kind=~"quota_near|share_near"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A user is near its quota or share"
          description: foxmq status names the user, and what to raise.
      - alert: FoxMQLimitsNotApplied
        expr: max by (job, kind) (foxmq_problems{kind=~"limits_differ|limits_need_level"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A value under [limits] does not apply"
          description: foxmq status says which, and why.
      - alert: FoxMQLimitNear
        expr: foxmq_problems{kind=~"cluster_limit_near|connections_near_limit|node_limit_near"} > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is near a limit"
          description: foxmq status says which.
      - alert: FoxMQLimitReached
        expr: |
          increase(label_replace({__name__=~"foxmq_.+_refused_total", __name__!="foxmq_source_refused_total"}, "metric", "$1", "__name__", "(.+)")[10m:1m]) > 0
          or on (job, instance) foxmq_problems{kind=~"cluster_limit_reached|node_limit_reached|share_reached|quota_reached|memory_reached"} > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has reached a limit"
          description: foxmq status says which{{ with $labels.metric }}, and so does the help text of {{ . }}{{ end }}.
      - alert: FoxMQBackupOverdue
        expr: foxmq_problems{kind="backup_overdue"} > 0
        labels: {severity: warning}
        annotations:
          summary: "A scheduled backup of {{ $labels.instance }} is overdue"
          description: foxmq status says why.
      - alert: FoxMQStateUnloadable
        expr: foxmq_problems{kind="state_unloadable"} > 0
        labels: {severity: critical}
        annotations:
          summary: "The state of {{ $labels.instance }} does not load"
          description: Restart no node. foxmq status names the record.
      - alert: FoxMQClientBug
        expr: foxmq_problems{kind="client_bug"} > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: a bug in FoxMQ has closed a client"
          description: foxmq status names the client, and the log has the stack.
      - alert: FoxMQClientStuck
        expr: foxmq_problems{kind="client_stuck"} > 0
        labels: {severity: warning}
        annotations:
          summary: "A client of {{ $labels.instance }} gets no messages because it does not acknowledge"
          description: foxmq status names it.
      - alert: FoxMQWorkerHoldsJobs
        expr: foxmq_problems{kind="worker_holds_jobs"} > 0
        for: 10m
        labels: {severity: info}
        annotations:
          summary: "A worker of {{ $labels.instance }} acknowledges no job while others wait"
          description: foxmq status names it.
      - alert: FoxMQClaimVacant
        expr: max by (job) (foxmq_problems{kind="claim_vacant"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Clients wait for a claim that stays vacant for long
          description: foxmq claims lists it, and can release it.
      - alert: FoxMQSlowReaders
        expr: |
          increase(foxmq_broker_slow_readers_total[10m]) > 0
          or increase(foxmq_broker_queue_dropped_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} drops messages or closes clients that read too slowly"
          description: Sort /v1/clients by the length of their queues.
      - alert: FoxMQQueuesNearlyFull
        expr: |
          foxmq_problems{kind="client_queues_nearly_full"} > 0
          or (foxmq_broker_queued_bytes > 0.8 * 2^30 or increase(foxmq_broker_queue_total_full_total[10m]) > 0)
          unless on (job, instance) foxmq_problems
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is near --max-queued-bytes-total"
          description: Many clients read too slowly, or some on purpose.
      - alert: FoxMQLoginsThrottled
        expr: |
          increase(foxmq_logins_slowed_total[10m]) > 0
          or increase(foxmq_logins_refused_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} slows or refuses logins"
          description: Passwords are being guessed, or very many clients log in at once.
      - alert: FoxMQUserSourceFails
        expr: foxmq_source_failing == 1
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} gets no answer from user source {{ $labels.source }}"
          description: Soon none of its users can log in.
      - alert: FoxMQBridgeHalfFull
        expr: max by (job, bridge) (foxmq_bridge_backlog_bytes / (foxmq_bridge_room_bytes > 0 or foxmq_bridge_limit_bytes > 0)) > 0.5
        labels: {severity: warning}
        annotations:
          summary: "Bridge {{ $labels.bridge }} has used half of its limit, or of its room on a disk"
          description: Bring the other side back, or raise the limit.
      - alert: FoxMQBridgeLoses
        expr: max by (job, bridge) (increase(foxmq_bridge_skipped_indexes_total[10m]) + foxmq_bridge_refusing) > 0
        labels: {severity: critical}
        annotations:
          summary: "Bridge {{ $labels.bridge }} has skipped messages or refuses publishers"
          description: foxmq bridge list has the indexes and the cause.
      - alert: FoxMQBridgeCannotRun
        expr: max by (job, bridge) (foxmq_bridge_owned) == 0 or foxmq_bridge_unfit == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Bridge {{ $labels.bridge }} has no owner, or a node cannot take it"
          description: foxmq bridge list says what each node lacks.
      - alert: FoxMQBridgeBehind
        expr: (foxmq_bridge_lag_seconds > 60 or foxmq_bridge_failing == 1) unless foxmq_bridge_paused == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Bridge {{ $labels.bridge }} is behind or failing"
          description: foxmq bridge list has the error.
      - alert: FoxMQBridgeRefused
        expr: foxmq_bridge_set_aside_messages > 0
        labels: {severity: warning}
        annotations:
          summary: "Bridge {{ $labels.bridge }} has set refused messages aside"
          description: They are retained below $foxmq/refused/ for 7 days.
      - alert: FoxMQHandshakesFail
        expr: |
          rate(foxmq_tls_failed_handshakes_total[5m]) > 1
          or rate(foxmq_proxy_refused_connections_total[5m]) > 1
          or rate(foxmq_websocket_refused_connections_total[5m]) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} loses more than one connection a second before MQTT begins"
          description: Check the certificate and --trusted-proxies. Probes and health checks count too.
      - alert: FoxMQRevocationList
        expr: foxmq_problems{kind=~"revocation_list_invalid|revocation_list_old"} > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} needs a new revocation list"
          description: foxmq status names the authority and the date.
      - alert: FoxMQUploadUnread
        expr: increase(foxmq_broker_unread_uploads_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A client of {{ $labels.instance }} is far ahead of its rate limit, and may lose messages at QoS 0"
          description: foxmq status and the log name it.
      - alert: FoxMQUnorderedUnreachable
        expr: foxmq_problems{kind="unordered_unreachable"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no route for unordered messages to a living node"
          description: Subscribers there miss them. foxmq status names the node.
      - alert: FoxMQUnorderedDropped
        expr: foxmq_problems{kind="unordered_dropped"} > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} drops unordered messages on their way to other nodes"
          description: A link is too slow, or has ended. Publish less, or narrow the subscriptions.
      - alert: FoxMQUnorderedRefused
        expr: foxmq_problems{kind="unordered_refused"} > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} gets invalid or forbidden unordered messages"
          description: Unless trust.toml or the list of nodes has just changed, another node is faulty.
      - alert: FoxMQUnsafeText
        expr: foxmq_problems{kind="unsafe_text"} > 0
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} sees messages with control characters"
          description: Some subscribers disconnect when they get one. foxmq status names the topic.
      - alert: FoxMQClientClosedRepeatedly
        expr: foxmq_problems{kind="client_closed_repeatedly"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A client of {{ $labels.instance }} is closed again and again"
          description: foxmq status names the client, the cause and the remedy.
      - alert: FoxMQClientRefusedRepeatedly
        expr: foxmq_problems{kind="client_refused_repeatedly"} > 0
        for: 5m
        labels: {severity: info}
        annotations:
          summary: "A client of {{ $labels.instance }} is refused again and again"
          description: foxmq status names the client, the cause and the remedy.
      - alert: FoxMQProbed
        expr: |
          increase(foxmq_broker_bad_logins_total[10m]) > 10
          or increase(foxmq_broker_banned_connects_total[10m]) > 10
          or increase(foxmq_broker_banned_connections_total[10m]) > 10
          or increase(foxmq_peer_malformed_total[10m]) > 0
          or increase(foxmq_node_bad_signatures_total[10m]) > 0
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} is being probed"
          description: The log has the addresses.
