# Rules for Prometheus (rule_files), made by chronikctl generate alerts.
groups:
- name: chronikd
  rules:
  - alert: ChronikdNodeDown
    for: 2m
    labels: {severity: warning}
    expr: "up{job=\"chronikd\"} == 0"
    annotations:
      summary: "{{$labels.instance}} does not answer"
      description: "Start the node; the end of its log says why it has stopped. If it runs, check the network between it and Prometheus."
      runbook: docs/operate/troubleshooting.md#a-node-is-down
  - alert: ChronikdAllNodesDown
    for: 1m
    labels: {severity: critical}
    expr: "max by (job) (up{job=\"chronikd\"}) == 0 or absent(up{job=\"chronikd\"})"
    annotations:
      summary: "No node of {{$labels.job}} answers"
      description: "Start the nodes. If they run, check that Prometheus has them as targets of this job, and can reach them."
      runbook: docs/operate/troubleshooting.md#a-node-is-down
  - alert: ChronikdNodeOffline
    for: 5m
    labels: {severity: warning}
    expr: "max by (job) (kafka_controller_kafkacontroller_fencedbrokercount{job=\"chronikd\"}) > sum by (job) (1 - up{job=\"chronikd\"})"
    annotations:
      summary: "{{$value}} nodes of {{$labels.job}} are offline or fenced"
      description: "chronikctl status names them. Start them, or remove the cause that /readyz names."
      runbook: docs/operate/troubleshooting.md#a-node-is-down
  - alert: ChronikdNotServing
    for: 10m
    labels: {severity: warning}
    expr: "kafka_server_kafkaserver_brokerstate{job=\"chronikd\"} != 3"
    annotations:
      summary: "{{$labels.instance}} runs, and does not serve"
      description: "Its page /readyz says what it waits for."
      runbook: docs/operate/troubleshooting.md#it-does-not-become-ready
  - alert: ChronikdNoNodeServes
    for: 1m
    labels: {severity: critical}
    expr: "max by (job) (kafka_server_kafkaserver_brokerstate{job=\"chronikd\"} == bool 3) == 0"
    annotations:
      summary: "Nodes of {{$labels.job}} run, but none of them serves"
      description: "The page /readyz of each node says what it waits for."
      runbook: docs/operate/troubleshooting.md#it-does-not-become-ready
  - alert: ChronikdNoController
    for: 1m
    labels: {severity: critical}
    expr: "sum by (job) (kafka_controller_kafkacontroller_activecontrollercount{job=\"chronikd\"}) != 1 or 0 * absent(kafka_controller_kafkacontroller_activecontrollercount{job=\"chronikd\"})"
    annotations:
      summary: "Prometheus sees {{$value}} controllers of {{$labels.job}} instead of one"
      description: "Start voters until a majority of them runs, and check the network between them. With several controllers, check that the job has the nodes of only one cluster."
      runbook: docs/operate/troubleshooting.md#a-node-is-down
  - alert: ChronikdCutOff
    for: 1m
    labels: {severity: critical}
    expr: "chronikd_controller_heard{job=\"chronikd\"} == 0"
    annotations:
      summary: "{{$labels.instance}} hears no controller, and takes no writes"
      description: "Start voters until a majority of them runs, and check the network between the nodes."
      runbook: docs/operate/troubleshooting.md#a-node-is-fenced
  - alert: ChronikdNodeSetAside
    for: 2m
    labels: {severity: warning}
    expr: "max by (job, id, cause) (chronikd_node_set_aside{job=\"chronikd\"}) > 0"
    annotations:
      summary: "Node {{$labels.id}} is set aside ({{$labels.cause}}), so its partitions lack a replica"
      description: "Apply the remedy that chronikctl status prints. The node then returns by itself."
      runbook: docs/operate/recovery.md#node-impaired
  - alert: ChronikdNotHealthy
    for: 5m
    labels: {severity: warning}
    expr: "max by (job, check) (chronikd_health_faults{job=\"chronikd\",check!~\"commits|coordinators|damage|disk-writes|impairments|limits|log-directories|strays\"} or chronikd_health_faults{job=\"chronikd\",check=\"impairments\"} unless on (job, instance) chronikd_node_set_aside{job=\"chronikd\"} > 0 or chronikd_health_faults{job=\"chronikd\",check=\"log-directories\"} unless on (job, instance) kafka_log_logmanager_offlinelogdirectorycount{job=\"chronikd\"} > 0) > 0"
    annotations:
      summary: "The check {{$labels.check}} of chronikctl status has found a fault"
      description: "Apply the remedy that chronikctl status prints."
      runbook: docs/operate/troubleshooting.md#healthy
  - alert: ChronikdOfflinePartitions
    for: 1m
    labels: {severity: critical}
    expr: "max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount{job=\"chronikd\"}) > 0"
    annotations:
      summary: "{{$value}} partitions have no leader: they can be neither read nor written"
      description: "Start the nodes that chronikctl status names. If they run or are lost, run chronikctl recover."
      runbook: docs/operate/troubleshooting.md#a-partition-waits-for-a-node
  - alert: ChronikdWritesRefused
    for: 2m
    labels: {severity: critical}
    expr: "sum by (job) (kafka_server_replicamanager_underminisrpartitioncount{job=\"chronikd\"}) > 0"
    annotations:
      summary: "{{$value}} partitions refuse writes with acks=all"
      description: "Bring back the nodes that are away, or add replicas."
      runbook: docs/operate/troubleshooting.md#producers-get-not_enough_replicas
  - alert: ChronikdHighWatermarkStalled
    for: 1m
    labels: {severity: critical}
    expr: "chronikd_health_faults{job=\"chronikd\",check=\"commits\"} > 0"
    annotations:
      summary: "Partitions that {{$labels.instance}} leads cannot commit their records"
      description: "Repair the follower, disk or link that chronikctl status names."
      runbook: docs/operate/recovery.md#partition-stalled
  - alert: ChronikdCoordinatorNotLoaded
    for: 1m
    labels: {severity: critical}
    expr: "chronikd_health_faults{job=\"chronikd\",check=\"coordinators\"} > 0"
    annotations:
      summary: "{{$labels.instance}} has not loaded its groups or transactions: their clients wait"
      description: "Repair any damage that chronikctl status reports. Otherwise, the node's log has the reason."
      runbook: docs/operate/recovery.md#partition-stalled
  - alert: ChronikdReplicasMissing
    for: 15m
    labels: {severity: warning}
    expr: "sum by (job) (kafka_server_replicamanager_underreplicatedpartitions{job=\"chronikd\"}) > 0"
    annotations:
      summary: "{{$value}} partitions lack replicas in sync"
      description: "chronikctl status names the node, or the reason."
      runbook: docs/operate/troubleshooting.md#a-node-is-down
  - alert: ChronikdReplicasStuck
    for: 10m
    labels: {severity: warning}
    expr: "max by (job) (chronikd_moves_stuck{job=\"chronikd\"} + chronikd_moves_held{job=\"chronikd\"}) > 0"
    annotations:
      summary: "Replicas that have to move cannot"
      description: "Start, uncordon or add nodes. The controller's log has the reason."
      runbook: docs/operate/troubleshooting.md#replicas-do-not-move
  - alert: ChronikdUncleanElection
    for: 0m
    labels: {severity: critical}
    expr: "increase(kafka_controller_controllerstats_uncleanleaderelections_total{job=\"chronikd\"}[15m]) > 0 or kafka_controller_controllerstats_uncleanleaderelections_total{job=\"chronikd\"} > 0 and on (job, instance) time() - process_start_time_seconds{job=\"chronikd\"} < 900"
    annotations:
      summary: "A partition got a leader that may lack acknowledged records"
      description: "The log of {{$labels.instance}} names the partition. When its former leader returns, chronikctl kept list shows the records that were given up."
      runbook: docs/operate/recovery.md#partition-offline
  - alert: ChronikdCommittedRecordsStray
    for: 5m
    labels: {severity: critical}
    expr: "chronikd_health_faults{job=\"chronikd\",check=\"strays\"} > 0"
    annotations:
      summary: "Stray logs on {{$labels.instance}} have records that may have been committed"
      description: "No consumer gets these records. List the logs with chronikctl kept list, and restore or drop them."
      runbook: docs/operate/recovery.md#records-kept
  - alert: ChronikdDamage
    for: 0m
    labels: {severity: critical}
    expr: "chronikd_damaged_logs{job=\"chronikd\"} > 0"
    annotations:
      summary: "{{$value}} logs on {{$labels.instance}} are damaged"
      description: "The node fetches a log again if another replica has it. Otherwise, run chronikctl recover. If damage recurs, replace the disk."
      runbook: docs/operate/troubleshooting.md#damage
  - alert: ChronikdDiskFailed
    for: 0m
    labels: {severity: critical}
    expr: "kafka_log_logmanager_offlinelogdirectorycount{job=\"chronikd\"} > 0"
    annotations:
      summary: "A log directory of {{$labels.instance}} is offline"
      description: "Repair, mount or replace its disk, then restart the node."
      runbook: docs/operate/troubleshooting.md#a-write-or-a-sync-failed
  - alert: ChronikdDiskHangs
    for: 1m
    labels: {severity: critical}
    expr: "chronikd_health_faults{job=\"chronikd\",check=\"disk-writes\"} > 0 unless on (job, instance) chronikd_disk_full{job=\"chronikd\"} > 0"
    annotations:
      summary: "Writes to a disk of {{$labels.instance}} do not finish"
      description: "Repair or replace the disk that chronikctl status names."
      runbook: docs/operate/recovery.md#disk-failed
  - alert: ChronikdDiskFills
    for: 10m
    labels: {severity: warning}
    expr: "chronikd_disk_free_bytes{job=\"chronikd\"} / chronikd_disk_total_bytes{job=\"chronikd\"} < 0.15"
    annotations:
      summary: "Only {{$value | humanizePercentage}} of the disk of {{$labels.instance}} are free"
      description: "Enlarge the disk, shorten the retention of large topics, or delete topics."
      runbook: docs/operate/troubleshooting.md#the-disk-is-full
  - alert: ChronikdDiskFull
    for: 1m
    labels: {severity: critical}
    expr: "max_over_time(chronikd_disk_full{job=\"chronikd\"}[5m]) > 0"
    annotations:
      summary: "{{$labels.directory}} on {{$labels.instance}} has no room for what producers send"
      description: "Free space or inodes, delete topics, or shorten their retention. Writes then resume."
      runbook: docs/operate/troubleshooting.md#the-disk-is-full
  - alert: ChronikdDiskFullWithinAWeek
    for: 1h
    labels: {severity: warning}
    expr: "chronikd_disk_full_in_seconds{job=\"chronikd\"} < 7 * 86400"
    annotations:
      summary: "The disk of {{$labels.instance}} is full in {{$value | humanizeDuration}} at today's rate"
      description: "Enlarge the disk, or shorten the retention of large topics."
      runbook: docs/operate/troubleshooting.md#warnings-of-status
  - alert: ChronikdBusy
    for: 15m
    labels: {severity: warning}
    expr: "rate(chronikd_loop_cpu_seconds_total{job=\"chronikd\"}[5m]) > 0.9 or rate(chronikd_turn_seconds_sum{job=\"chronikd\"}[5m]) > 0.9"
    annotations:
      summary: "The event loop of {{$labels.instance}} works all the time: clients wait"
      description: "Have other nodes lead some of its partitions, or bound clients by quotas."
      runbook: docs/operate/troubleshooting.md#a-node-is-busy
  - alert: ChronikdLimitReached
    for: 1m
    labels: {severity: critical}
    expr: "chronikd_health_faults{job=\"chronikd\",check=\"limits\"} > 0"
    annotations:
      summary: "{{$labels.instance}} refuses new clients, because a limit is reached"
      description: "chronikctl status names the limit, and how to raise it."
      runbook: docs/operate/recovery.md#limit-reached
  - alert: ChronikdClientMemory
    for: 10m
    labels: {severity: warning}
    expr: "chronikd_client_memory_bytes{job=\"chronikd\",kind=~\"members|groups|transactional_ids\"} / chronikd_client_memory_limit_bytes{job=\"chronikd\"} > 0.9"
    annotations:
      summary: "{{$labels.kind}} use {{$value | humanizePercentage}} of their memory on {{$labels.instance}}; at the limit, new ones are refused"
      description: "Apply the remedy that chronikctl status prints, or raise chronik.memory.bytes and restart the node."
      runbook: docs/operate/troubleshooting.md#new-groups-are-refused
  - alert: ChronikdOpenFiles
    for: 10m
    labels: {severity: warning}
    expr: "process_open_fds{job=\"chronikd\"} / process_max_fds{job=\"chronikd\"} > 0.9 or sum without (listener) (kafka_server_socket_server_metrics_connection_count{job=\"chronikd\"}) / (process_max_fds{job=\"chronikd\"} / 2) > 0.9"
    annotations:
      summary: "{{$labels.instance}} has nearly as many files or connections open as it may"
      description: "Close connections, or raise the limit on open files (LimitNOFILE) and restart the node."
      runbook: docs/operate/recovery.md#limit-reached
  - alert: ChronikdCertificateExpires
    for: 1h
    labels: {severity: warning}
    expr: "0 < chronikd_certificate_expiry_seconds{job=\"chronikd\"} < time() + 7 * 86400"
    annotations:
      summary: "The certificate of listener {{$labels.listener}} on {{$labels.instance}} ends within a week"
      description: "Replace the key store, which the node reads within seconds. If the cluster has issued the certificate, run chronikctl authority renew."
      runbook: docs/operate/troubleshooting.md#a-certificate-is-missing-or-ends
  - alert: ChronikdNoCertificate
    for: 5m
    labels: {severity: warning}
    expr: "chronikd_listener_waits_for_certificate{job=\"chronikd\"} == 1"
    annotations:
      summary: "Clients cannot connect to listener {{$labels.listener}} on {{$labels.instance}}"
      description: "The log of the node says why it has no certificate."
      runbook: docs/operate/troubleshooting.md#a-certificate-is-missing-or-ends
  - alert: ChronikdGroupStands
    for: 10m
    labels: {severity: warning}
    expr: "sum by (job, consumergroup, topic, verdict) (chronikd_consumergroup_partitions{job=\"chronikd\",warning=\"true\",verdict=~\"stalled|never-committed\"}) > 0"
    annotations:
      summary: "Group {{$labels.consumergroup}} commits nothing in {{$value}} partitions of {{$labels.topic}}, while records wait"
      description: "chronikctl group describe names the member, the record, and how to skip it."
      runbook: docs/operate/troubleshooting.md#a-group-lags
  - alert: ChronikdGroupFallsBehind
    for: 10m
    labels: {severity: warning}
    expr: "sum by (job, consumergroup, topic, verdict) (chronikd_consumergroup_partitions{job=\"chronikd\",warning=\"true\",verdict=~\"falling-behind\"}) > 0"
    annotations:
      summary: "The lag of group {{$labels.consumergroup}} in {{$labels.topic}} keeps growing"
      description: "Speed up its consumers, or start more of them."
      runbook: docs/operate/troubleshooting.md#a-group-lags
  - alert: ChronikdGroupRewound
    for: 1m
    labels: {severity: warning}
    expr: "sum by (job, consumergroup, topic, verdict) (chronikd_consumergroup_partitions{job=\"chronikd\",warning=\"true\",verdict=~\"rewound\"}) > 0"
    annotations:
      summary: "Group {{$labels.consumergroup}} reads records of {{$labels.topic}} again"
      description: "If that is not intended, chronikctl group describe names the offset that it had reached."
      runbook: docs/operate/troubleshooting.md#a-group-lags
  - alert: ChronikdGroupSkipsRecords
    for: 1m
    labels: {severity: warning}
    expr: "sum by (job, consumergroup, topic, verdict) (chronikd_consumergroup_partitions{job=\"chronikd\",warning=\"true\",verdict=~\"below-start|beyond-end\"}) > 0"
    annotations:
      summary: "Offsets of group {{$labels.consumergroup}} lie outside {{$labels.topic}}: it misses records"
      description: "chronikctl group describe names the partitions, and the next step."
      runbook: docs/operate/troubleshooting.md#a-group-lags
  - alert: ChronikdGroupNearsRetention
    for: 5m
    labels: {severity: warning}
    expr: "sum by (job, consumergroup, topic) (chronikd_consumergroup_expiring_partitions{job=\"chronikd\"}) > 0"
    annotations:
      summary: "The retention of {{$labels.topic}} will soon delete records that group {{$labels.consumergroup}} has not read"
      description: "Let the consumers catch up, or raise the retention. Ordinary expiry cannot be undone."
      runbook: docs/operate/troubleshooting.md#a-group-lags
  - alert: ChronikdGroupRebalances
    for: 5m
    labels: {severity: warning}
    expr: "max by (job, consumergroup) (chronikd_consumergroup_recent_rebalances{job=\"chronikd\",warning=\"true\"}) > 0"
    annotations:
      summary: "Group {{$labels.consumergroup}} has rebalanced {{$value}} times in ten minutes"
      description: "chronikctl group describe names the last member that left, and the cause."
      runbook: docs/operate/groups.md#why-a-group-rebalanced
  - alert: ChronikdTransactionHangs
    for: 1m
    labels: {severity: warning}
    expr: "chronikd_transaction_overdue_seconds{job=\"chronikd\"} > 120 or chronikd_last_stable_offset_stalled_seconds{job=\"chronikd\"} - on (job) group_left () max by (job) (chronikd_transaction_open_seconds{job=\"chronikd\"}) > 120"
    annotations:
      summary: "Transactions on {{$labels.instance}} do not end: readers of committed records wait"
      description: "chronikctl status names their partitions, and how to abort them."
      runbook: docs/operate/troubleshooting.md#a-consumer-stops-short-of-the-end
  - alert: ChronikdTokenExpires
    for: 5m
    labels: {severity: warning}
    expr: "max by (job, check) (chronikd_health_warnings{job=\"chronikd\",check=\"tokens\"}) > 0"
    annotations:
      summary: "Delegation tokens expire soon"
      description: "Renew or replace them: chronikctl token list."
      runbook: docs/operate/troubleshooting.md#warnings-of-status
  - alert: ChronikdClientHammers
    for: 10m
    labels: {severity: warning}
    expr: "chronikd_health_warnings{job=\"chronikd\",check=\"clients\"} > 0"
    annotations:
      summary: "A client floods {{$labels.instance}} with requests or connections"
      description: "chronikctl status names it, and the quota that limits it."
      runbook: docs/operate/troubleshooting.md#warnings-of-status
  - alert: ChronikdClockDiffers
    for: 10m
    labels: {severity: warning}
    expr: "abs(chronikd_clock_offset_seconds{job=\"chronikd\"}) > 5"
    annotations:
      summary: "The clock of {{$labels.instance}} is off by {{$value | humanizeDuration}}"
      description: "Synchronize it: timedatectl set-ntp true."
      runbook: docs/operate/troubleshooting.md#the-clock-is-wrong
  - alert: ChronikdTwoNodes
    for: 1h
    labels: {severity: warning}
    expr: "max by (job, check) (chronikd_health_warnings{job=\"chronikd\",check=\"cluster-size\"}) > 0"
    annotations:
      summary: "The cluster has two nodes: writes stop while one of them is down"
      description: "Add a third node: chronikctl invite."
      runbook: docs/operate/troubleshooting.md#warnings-of-status
  - alert: ChronikdSingleReplica
    for: 1h
    labels: {severity: warning}
    expr: "max by (job, check) (chronikd_health_warnings{job=\"chronikd\",check=\"copies\"}) > 0"
    annotations:
      summary: "Topics have no second replica: a lost disk loses their records"
      description: "chronikctl status names them, and how to add replicas."
      runbook: docs/operate/troubleshooting.md#warnings-of-status
  - alert: ChronikdSettingLost
    for: 1h
    labels: {severity: warning}
    expr: "chronikd_health_warnings{job=\"chronikd\",check=\"defaults\"} > 0"
    annotations:
      summary: "The settings of {{$labels.instance}} lack a retention that the cluster had"
      description: "chronikctl status names the setting, and how to keep its value."
      runbook: docs/operate/troubleshooting.md#a-settings-file-is-lost
  - alert: ChronikdRemoteCopyLags
    for: 5m
    labels: {severity: warning}
    expr: "chronikd_remote_copy_lag_seconds{job=\"chronikd\"} > chronikd_remote_copy_round_seconds{job=\"chronikd\"} + 3600"
    annotations:
      summary: "Records on {{$labels.instance}} have waited {{$value | humanizeDuration}} for the bucket"
      description: "Look for failed requests in its log, and for open transactions in chronikctl remote list."
      runbook: docs/operate/tiered-storage.md#when-records-are-copied
  - alert: ChronikdRemoteObjectsMissing
    for: 0m
    labels: {severity: critical}
    expr: "increase(chronikd_remote_missing_total{job=\"chronikd\"}[15m]) > 0 or chronikd_remote_missing_total{job=\"chronikd\"} > 0 and on (job, instance) time() - process_start_time_seconds{job=\"chronikd\"} < 900 or chronikd_remote_partitions_on_hold{job=\"chronikd\"} > 0"
    annotations:
      summary: "{{$labels.instance}} finds objects in the bucket missing or damaged"
      description: "chronikctl remote audit names them. Put them back, and check the bucket's lifecycle rules."
      runbook: docs/operate/tiered-storage.md#when-the-bucket-fails
  - alert: ChronikdRemoteRequestsFail
    for: 15m
    labels: {severity: warning}
    expr: "rate(kafka_server_brokertopicmetrics_remotecopyerrors_total{job=\"chronikd\",topic=\"\"}[5m]) / rate(kafka_server_brokertopicmetrics_remotecopyrequests_total{job=\"chronikd\",topic=\"\"}[5m]) > 0.1 or rate(kafka_server_brokertopicmetrics_remotefetcherrors_total{job=\"chronikd\",topic=\"\"}[5m]) / rate(kafka_server_brokertopicmetrics_remotefetchrequests_total{job=\"chronikd\",topic=\"\"}[5m]) > 0.1 or rate(kafka_server_brokertopicmetrics_remotedeleteerrors_total{job=\"chronikd\",topic=\"\"}[5m]) / rate(kafka_server_brokertopicmetrics_remotedeleterequests_total{job=\"chronikd\",topic=\"\"}[5m]) > 0.1 or rate(chronikd_remote_list_errors_total{job=\"chronikd\"}[5m]) / rate(chronikd_remote_list_requests_total{job=\"chronikd\"}[5m]) > 0.1"
    annotations:
      summary: "Requests of {{$labels.instance}} to the bucket keep failing"
      description: "Its log names the response and the remedy; chronikctl remote check tries the bucket."
      runbook: docs/operate/tiered-storage.md#when-the-bucket-fails
  - alert: ChronikdRemoteCredentialsExpire
    for: 1m
    labels: {severity: warning}
    expr: "chronikd_remote_credentials_expire_seconds{job=\"chronikd\"} < 120 and on (job, instance) rate(kafka_server_brokertopicmetrics_remotecopyrequests_total{job=\"chronikd\",topic=\"\"}[5m]) + rate(kafka_server_brokertopicmetrics_remotefetchrequests_total{job=\"chronikd\",topic=\"\"}[5m]) > 0"
    annotations:
      summary: "The temporary credentials of {{$labels.instance}} for the bucket are not renewed"
      description: "Its log says why the service that issues them fails."
      runbook: docs/operate/object-stores.md#credentials
  - alert: ChronikdRemoteSasExpires
    for: 5m
    labels: {severity: warning}
    expr: "chronikd_remote_sas_expire_seconds{job=\"chronikd\"} < 7 * 86400"
    annotations:
      summary: "The SAS of {{$labels.instance}} for the container expires in {{$value | humanizeDuration}}"
      description: "Make a new one, and restart the nodes with it, one by one."
      runbook: docs/operate/object-stores.md#azure-credentials
  - alert: ChronikdRemoteBucketOnHold
    for: 1m
    labels: {severity: critical}
    expr: "chronikd_remote_bucket_on_hold{job=\"chronikd\"} > 0"
    annotations:
      summary: "The store of {{$labels.instance}} is not the bucket that the metadata knows"
      description: "Nothing is copied, and the disks fill. chronikctl status names the case and the remedy."
      runbook: docs/operate/tiered-storage.md#when-the-bucket-does-not-match
  - alert: ChronikdRemoteBackupLags
    for: 5m
    labels: {severity: warning}
    expr: "chronikd_remote_backup_lag_seconds{job=\"chronikd\"} > 600"
    annotations:
      summary: "The backup of the metadata is {{$value | humanizeDuration}} behind"
      description: "A restore would lack the changes since then. chronikctl status names the reason."
      runbook: docs/operate/backups.md#the-backup
  - alert: ChronikdRemoteTakenOver
    for: 0m
    labels: {severity: critical}
    expr: "chronikd_remote_taken_over{job=\"chronikd\"} > 0"
    annotations:
      summary: "Another cluster has taken over the bucket of {{$labels.instance}}"
      description: "A cluster was restored from this one's bucket. Move the clients to one of the two, and stop the other."
      runbook: docs/operate/backups.md#what-returns
  - alert: ChronikdMirrorSilent
    for: 5m
    labels: {severity: warning}
    expr: "chronikd_mirror_partitions{job=\"chronikd\",condition=\"silent\"} > 0"
    annotations:
      summary: "{{$labels.instance}} hears nothing from the source of {{$value}} mirrored partitions"
      description: "Their lag is unknown. chronikctl mirror status names the reason."
      runbook: docs/operate/metrics.md#mirrors
  - alert: ChronikdMirrorFailed
    for: 1m
    labels: {severity: warning}
    expr: "chronikd_mirror_partitions{job=\"chronikd\",condition=~\"failed|stale\"} > 0"
    annotations:
      summary: "{{$value}} mirrored partitions on {{$labels.instance}} are {{$labels.condition}}"
      description: "They keep their records. chronikctl mirror status names the next step."
      runbook: docs/operate/metrics.md#mirrors
  - alert: ChronikdMirrorLags
    for: 15m
    labels: {severity: warning}
    expr: "chronikd_mirror_max_lag_seconds{job=\"chronikd\"} > 300"
    annotations:
      summary: "A mirrored topic on {{$labels.instance}} is {{$value | humanizeDuration}} behind"
      description: "A failover would lack that much. Look at the mirror's rate, and at the source's quotas."
      runbook: docs/operate/metrics.md#mirrors
  - alert: ChronikdMirrorLateWrites
    for: 1m
    labels: {severity: critical}
    expr: "chronikd_mirror_partitions{job=\"chronikd\",condition=\"late\"} > 0"
    annotations:
      summary: "The source has further records in {{$value}} partitions that are no longer mirrored"
      description: "Move their producers here, and save the offsets that chronikctl mirror status names. Then chronikctl mirror delete --force ends this alert."
      runbook: docs/operate/metrics.md#mirrors
