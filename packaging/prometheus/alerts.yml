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
      description: "Start it. The others go on, as long as a majority of the voters is there."
      runbook: docs/operate/troubleshooting.md#a-node-is-down
  - alert: ChronikdAllNodesDown
    for: 1m
    labels: {severity: critical}
    expr: "max by (job) (up{job=\"chronikd\"}) == 0"
    annotations:
      summary: "No node of {{$labels.job}} answers"
      description: "Start the nodes. If they run, check the network between them and Prometheus."
      runbook: docs/operate/troubleshooting.md#a-node-is-down
  - alert: ChronikdNotServing
    for: 10m
    labels: {severity: warning}
    expr: "kafka_server_kafkaserver_brokerstate{job=\"chronikd\"} != 3"
    annotations:
      summary: "{{$labels.instance}} runs, and does not serve"
      description: "Its page /readyz says what it waits for."
      runbook: docs/operate/troubleshooting.md#it-does-not-become-ready
  - alert: ChronikdNoController
    for: 1m
    labels: {severity: critical}
    expr: "sum by (job) (kafka_controller_kafkacontroller_activecontrollercount{job=\"chronikd\"}) != 1"
    annotations:
      summary: "{{$value}} controllers: the metadata cannot change"
      description: "Start nodes that vote until a majority of them is there."
      runbook: docs/operate/troubleshooting.md#a-node-is-down
  - alert: ChronikdCutOff
    for: 1m
    labels: {severity: critical}
    expr: "chronikd_controller_heard{job=\"chronikd\"} == 0"
    annotations:
      summary: "{{$labels.instance}} hears no controller, and takes no writes"
      description: "Look at the network between the nodes."
      runbook: docs/operate/troubleshooting.md#a-node-is-down
  - alert: ChronikdOfflinePartitions
    for: 1m
    labels: {severity: critical}
    expr: "max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount{job=\"chronikd\"}) > 0"
    annotations:
      summary: "{{$value}} partitions have no leader: they can be neither read nor written"
      description: "Start the nodes that hold them: chronikctl partition list."
      runbook: docs/operate/troubleshooting.md#a-node-is-down
  - alert: ChronikdWritesRefused
    for: 2m
    labels: {severity: critical}
    expr: "sum by (job) (kafka_server_replicamanager_underminisrpartitioncount{job=\"chronikd\"}) > 0"
    annotations:
      summary: "{{$value}} partitions refuse writes with acks=all"
      description: "Bring back the nodes that are away, or add replicas."
      runbook: docs/operate/troubleshooting.md#producers-get-not_enough_replicas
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
    expr: "chronikd_moves_stuck{job=\"chronikd\"} > 0 or chronikd_moves_held{job=\"chronikd\"} == 1"
    annotations:
      summary: "Replicas that have to move cannot"
      description: "chronikctl partition list has the reason."
      runbook: docs/operate/troubleshooting.md#replicas-do-not-move
  - alert: ChronikdUncleanElection
    for: 0m
    labels: {severity: critical}
    expr: "increase(kafka_controller_controllerstats_uncleanleaderelections_total{job=\"chronikd\"}[15m]) > 0"
    annotations:
      summary: "A partition got a leader that may lack acknowledged records"
      description: "The log of {{$labels.instance}} names it. Compare it with its sources."
      runbook: docs/operate/troubleshooting.md#damage
  - alert: ChronikdDamage
    for: 0m
    labels: {severity: critical}
    expr: "chronikd_damaged_logs{job=\"chronikd\"} > 0"
    annotations:
      summary: "{{$value}} logs on {{$labels.instance}} are damaged"
      description: "Other replicas repair them. If it comes back, replace the disk."
      runbook: docs/operate/troubleshooting.md#damage
  - alert: ChronikdDiskFailed
    for: 0m
    labels: {severity: critical}
    expr: "kafka_log_logmanager_offlinelogdirectorycount{job=\"chronikd\"} > 0"
    annotations:
      summary: "The log directory of {{$labels.instance}} is offline"
      description: "Check the disk, then start again."
      runbook: docs/operate/troubleshooting.md#a-write-or-a-sync-failed
  - alert: ChronikdDiskFills
    for: 10m
    labels: {severity: warning}
    expr: "chronikd_disk_free_bytes{job=\"chronikd\"} / chronikd_disk_total_bytes{job=\"chronikd\"} < 0.15"
    annotations:
      summary: "Only {{$value | humanizePercentage}} of the disk of {{$labels.instance}} are free"
      description: "Shorten the retention of large topics, delete some, or add a node."
      runbook: docs/operate/troubleshooting.md#the-disk-is-full
  - alert: ChronikdDiskFull
    for: 1m
    labels: {severity: critical}
    expr: "rate(chronikd_appends_refused_total{job=\"chronikd\"}[5m]) > 0"
    annotations:
      summary: "{{$labels.instance}} has no room for what producers send"
      description: "Delete topics, or shorten their retention: writes go on by themselves."
      runbook: docs/operate/troubleshooting.md#the-disk-is-full
  - alert: ChronikdBusy
    for: 15m
    labels: {severity: warning}
    expr: "kafka_network_socketserver_networkprocessoravgidle_percent{job=\"chronikd\"} < 0.1"
    annotations:
      summary: "The event loop of {{$labels.instance}} works all the time: clients wait"
      description: "Have other nodes lead some of its partitions, or bound clients by quotas."
      runbook: docs/operate/troubleshooting.md#a-node-is-busy
  - alert: ChronikdClientMemory
    for: 10m
    labels: {severity: warning}
    expr: "chronikd_client_memory_bytes{job=\"chronikd\"} / chronikd_client_memory_limit_bytes{job=\"chronikd\"} > 0.9"
    annotations:
      summary: "{{$labels.kind}} have used up their memory on {{$labels.instance}}: new ones are refused"
      description: "The log of {{$labels.instance}} says what takes most, and how to make room."
      runbook: docs/operate/troubleshooting.md#new-groups-are-refused
  - alert: ChronikdOpenFiles
    for: 10m
    labels: {severity: warning}
    expr: "process_open_fds{job=\"chronikd\"} / process_max_fds{job=\"chronikd\"} > 0.9"
    annotations:
      summary: "{{$labels.instance}} has nearly as many files and connections open as it may"
      description: "Raise its limit of open files (LimitNOFILE), or close connections."
      runbook: docs/operate/troubleshooting.md#a-node-is-busy
  - alert: ChronikdCertificateExpires
    for: 1h
    labels: {severity: warning}
    expr: "0 < chronikd_certificate_expiry_seconds{job=\"chronikd\"} < time() + 7 * 86400"
    annotations:
      summary: "The certificate of listener {{$labels.listener}} on {{$labels.instance}} ends within a week"
      description: "Put a new one in its place: the node reads it within seconds."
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
    for: 15m
    labels: {severity: warning}
    expr: "sum by (job, consumergroup, topic) (delta(kafka_consumergroup_lag_sum{job=\"chronikd\"}[15m])) > 0 and sum by (job, consumergroup, topic) (changes(kafka_consumergroup_current_offset_sum{job=\"chronikd\"}[15m])) == 0"
    annotations:
      summary: "Group {{$labels.consumergroup}} commits nothing, while records come to {{$labels.topic}}"
      description: "chronikctl group describe shows its members, if there are any."
      runbook: docs/operate/troubleshooting.md#a-group-lags
  - alert: ChronikdTransactionHangs
    for: 5m
    labels: {severity: warning}
    expr: "kafka_server_replicamanager_partitionswithlatetransactionscount{job=\"chronikd\"} > 0"
    annotations:
      summary: "Transactions on {{$labels.instance}} do not end: readers of committed records wait"
      description: "chronikctl transaction list names them."
      runbook: docs/operate/troubleshooting.md#a-consumer-stops-short-of-the-end
  - alert: ChronikdClockDiffers
    for: 10m
    labels: {severity: warning}
    expr: "abs(chronikd_clock_offset_seconds{job=\"chronikd\"}) > 5"
    annotations:
      summary: "The clock of {{$labels.instance}} is off by {{$value | humanizeDuration}}"
      description: "Synchronize it: timedatectl set-ntp true."
      runbook: docs/operate/troubleshooting.md#the-clock-is-wrong
  - alert: ChronikdDiskFullWithinAWeek
    for: 1h
    labels: {severity: warning}
    expr: "chronikd_disk_full_in_seconds{job=\"chronikd\"} < 7 * 86400"
    annotations:
      summary: "The disk of {{$labels.instance}} is full in {{$value | humanizeDuration}} at today's rate"
      description: "Shorten the retention of large topics, or add a node."
      runbook: docs/operate/troubleshooting.md#warnings-of-status
  - alert: ChronikdTwoNodes
    for: 1h
    labels: {severity: warning}
    expr: "chronikd_health_warnings{job=\"chronikd\",check=\"cluster-size\"} > 0"
    annotations:
      summary: "The cluster has two nodes: writes stop while one of them is down"
      description: "Add a third node: chronikctl invite."
      runbook: docs/operate/troubleshooting.md#warnings-of-status
  - alert: ChronikdTokenExpires
    for: 5m
    labels: {severity: warning}
    expr: "chronikd_health_warnings{job=\"chronikd\",check=\"tokens\"} > 0"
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
  - alert: ChronikdSingleReplica
    for: 1h
    labels: {severity: warning}
    expr: "chronikd_health_warnings{job=\"chronikd\",check=\"copies\"} > 0"
    annotations:
      summary: "Topics have no second replica: a lost disk loses their records"
      description: "chronikctl status names them."
      runbook: docs/operate/troubleshooting.md#warnings-of-status
  - alert: ChronikdSettingLost
    for: 1h
    labels: {severity: warning}
    expr: "chronikd_health_warnings{job=\"chronikd\",check=\"defaults\"} > 0"
    annotations:
      summary: "The settings of {{$labels.instance}} lack a retention that the cluster had"
      description: "chronikctl status names it."
      runbook: docs/operate/troubleshooting.md#a-settings-file-is-lost
  - alert: ChronikdRemoteCopyLags
    for: 5m
    labels: {severity: warning}
    expr: "chronikd_remote_copy_lag_seconds{job=\"chronikd\"} > 3600"
    annotations:
      summary: "Records on {{$labels.instance}} have waited {{$value | humanizeDuration}} for the bucket"
      description: "Look for failed requests in its log, and for open transactions. With many slow partitions, lower chronik.remote.flush.interval.ms."
      runbook: docs/operate/tiered-storage.md#when-records-are-copied
  - alert: ChronikdRemoteObjectsMissing
    for: 0m
    labels: {severity: critical}
    expr: "increase(chronikd_remote_missing_total{job=\"chronikd\"}[15m]) > 0 or chronikd_remote_partitions_on_hold{job=\"chronikd\"} > 0"
    annotations:
      summary: "{{$labels.instance}} finds objects in the bucket missing or damaged"
      description: "chronikctl remote audit names them. Put them back, and check the bucket's lifecycle rules."
      runbook: docs/operate/tiered-storage.md#when-the-bucket-fails
  - alert: ChronikdRemoteRequestsFail
    for: 15m
    labels: {severity: warning}
    expr: "rate(kafka_server_brokertopicmetrics_remotecopyerrors_total{job=\"chronikd\",topic=\"\"}[5m]) > 0 or rate(kafka_server_brokertopicmetrics_remotefetcherrors_total{job=\"chronikd\",topic=\"\"}[5m]) > 0 or rate(kafka_server_brokertopicmetrics_remotedeleteerrors_total{job=\"chronikd\",topic=\"\"}[5m]) > 0 or rate(chronikd_remote_list_errors_total{job=\"chronikd\"}[5m]) > 0"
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
      runbook: docs/operate/azure.md#credentials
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
      runbook: docs/operate/restore.md#the-backup
  - alert: ChronikdRemoteTakenOver
    for: 0m
    labels: {severity: critical}
    expr: "chronikd_remote_taken_over{job=\"chronikd\"} > 0"
    annotations:
      summary: "Another cluster has taken over the bucket of {{$labels.instance}}"
      description: "A cluster was restored from this one's bucket. Move the clients to one of the two, and stop the other."
      runbook: docs/operate/restore.md#what-returns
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
      description: "Move their producers here. chronikctl mirror status names the offsets."
      runbook: docs/operate/metrics.md#mirrors
