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
    remote/audit.c
    remote/bundle.c
    remote/bundle_format.c
    remote/bundle_purge.c
    remote/cache.c
    remote/commit.c
    remote/find.c
    remote/manifest_load.c
    remote/metrics.c
    remote/mount.c
    remote/owner.c
    remote/partition.c
    remote/purge.c
    remote/read.c
    remote/recall.c
    remote/restart.c
    remote/restore.c
    remote/restore_bundle.c
    remote/restore_manifest.c
    remote/restore_upload.c
    remote/storage.c
    remote/sweep.c
    remote/upload.c
    report/catch_up.c
    report/full_disk.c
    report/replica_status.c
    report/topic_metrics.c
    ${generated}
  USES chronik_bucket chronik_meta chronik_storage)
# Its test has clocks of its own, so it links nothing else of the layer.
set_source_files_properties(trusted_clock.c PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
