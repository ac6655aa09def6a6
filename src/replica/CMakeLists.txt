chronik_schemas(replica/progress generated FILES schema/progress.api)

chronik_layer(replica
  SOURCES
    trusted_clock.c
    isr.c
    partition.c
    partition_produce.c
    refusals.c
    replicas.c
    stray_copy.c
    strays.c
    consume/fetch.c
    consume/session.c
    dirs/balance.c
    dirs/log_dirs.c
    dirs/log_move.c
    follow/feed.c
    follow/feed_compare.c
    follow/feed_entries.c
    follow/feed_receive.c
    follow/feed_send.c
    follow/fetcher.c
    follow/fetcher_receive.c
    follow/fetcher_truncate.c
    follow/refetch.c
    follow/throttle.c
    remote/findings.c
    remote/metrics.c
    remote/partition.c
    remote/range.c
    remote/storage.c
    remote/access/owner.c
    remote/access/stamp.c
    remote/gc/bundle_purge.c
    remote/gc/discard.c
    remote/gc/purge.c
    remote/gc/sweep.c
    remote/leader/audit.c
    remote/leader/bundle.c
    remote/leader/commit.c
    remote/leader/mount.c
    remote/leader/reconcile.c
    remote/leader/upload.c
    remote/local/recall.c
    remote/local/restart.c
    remote/read/cache.c
    remote/read/find.c
    remote/read/manifest_load.c
    remote/read/read.c
    report/catch_up.c
    report/full_disk.c
    report/replica_status.c
    report/topic_metrics.c
    ${generated}
  USES chronik_bucket chronik_meta chronik_storage)
# Its test has clocks of its own, so it links nothing else of the layer.
set_source_files_properties(trusted_clock.c PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
