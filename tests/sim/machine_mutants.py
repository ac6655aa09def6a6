"""Planted bugs of the journal, log directories and network threads, for tests/sim/mutants."""

MUTANTS = {
    "a-later-group-is-reported-first (20)": (
        "src/storage/journal/journal_write.c",
        "while ((group = first_group(&j->in_flight)) != NULL && group->written) {",
        "for (bool once = true; once; once = false) {",
        "storage-depth_test",
    ),
    "a-group-after-a-gap-is-adopted (22)": (
        "src/storage/journal/journal_read.c",
        "if (!here && !(r->salvage && skip_damage(r))) {",
        "if (!here && !skip_damage(r)) {",
        "storage-depth_test",
    ),
    "a-gap-is-not-voided (22)": (
        "src/storage/journal/journal_read.c",
        "limit = min_u64(limit, r->chunks[i].header.first_lsn);",
        "limit = min_u64(limit, r->chunks[i].header.first_lsn + 2);",
        "storage-depth_test",
    ),
    "a-pending-group-proves-a-gap (20)": (
        "src/storage/journal/journal_write.c",
        "        .pending = group->pending,",
        "        .pending = 0,",
        "storage-depth_test",
    ),
    "a-chunk-is-begun-beside-groups-in-flight (20)": (
        "src/storage/journal/journal_write.c",
        "            if (j->n_in_flight == 0) {",
        "            if (j->beginning == NULL) {",
        "storage-depth_test",
    ),
    "a-failed-write-in-the-middle-counts (19)": (
        "src/storage/journal/journal_write.c",
        "        if (!j->failed) {\n            journal_report(j, group);",
        "        if (!j->stopped || j->failed) {\n            journal_report(j, group);",
        "storage-depth_test",
    ),
    "a-checkpoint-passes-a-group-in-flight (21)": (
        "src/storage/journal/journal.c",
        "    return j->durable_lsn;",
        "    return j->durable_lsn + j->n_in_flight;",
        "storage-depth_test",
    ),
    "a-failed-directory-stays-in-sync (26)": (
        "src/meta/controller/elector_directories.c",
        "    if (!online) {",
        "    if (!online && plan->now->n_replicas == 1) {",
        "meta-directories_test",
    ),
    "a-mount-point-is-filled (26)": (
        "src/meta/controller/controller_directories.c",
        "at > 0 && (is_unmounted || loses) &&",
        "at > 0 && loses &&",
        "meta-directories_test",
    ),
    "a-stale-assignment-counts (27)": (
        "src/meta/controller/controller_directories.c",
        "p->epoch == a->partition_epoch &&",
        "p->epoch >= a->partition_epoch &&",
        "meta-directories_test",
    ),
    "a-move-keeps-its-leader-epoch (27)": (
        "src/meta/controller/elector_directories.c",
        "before != NULL && before != directory;",
        "before != NULL && before == directory;",
        "meta-directories_test",
    ),
    "a-copy-is-assigned-before-it-is-durable (27)": (
        "src/replica/dirs/log_move.c",
        "} else if (durable_end < end || !log_start_is_durable(move->copy)) {",
        "} else if (!log_start_is_durable(move->copy)) {",
    ),
    "a-log-grows-while-its-copy-is-assigned (27)": (
        "src/replica/dirs/log_move.c",
        "            log_freeze(p->log, true);",
        "            log_freeze(p->log, false);",
    ),
    "a-second-send-begins-beside-the-first (network threads)": (
        "src/io/net/stream.c",
        "if (stream->blocked || stream->handover != NULL) {",
        "if (stream->blocked) {",
        "io-handover_test",
    ),
    "a-socket-is-closed-under-its-thread (network threads)": (
        "src/io/net/stream.c",
        "    if (stream->handover == NULL) {\n        stream_release",
        "    if (stream->fd >= 0) {\n        stream_release",
        "io-handover_test",
    ),
    "the-loop-reads-beside-a-thread (network threads)": (
        "src/io/net/stream.c",
        "stream_is_handed_over(stream)) {",
        "stream->received != NULL) {",
        "io-handover_test",
    ),
    "what-was-not-sent-is-dropped (network threads)": (
        "src/io/net/handover.c",
        "stream_drop_sent(stream, h->len);",
        "stream_drop_sent(stream, stream->tls != NULL ? h->len : h->gather.len);",
        "io-handover_test",
    ),
    "encrypted-bytes-are-sent-twice (network threads)": (
        "src/io/net/handover.c",
        "h->cipher.data + sent, h->cipher.len - sent);",
        "h->cipher.data, h->cipher.len);",
        "io-handover_test",
    ),
    "a-paused-stream-delivers (network threads)": (
        "src/io/net/handover.c",
        "if (stream->paused || stream->state != STREAM_OPEN) {",
        "if (stream->state != STREAM_OPEN) {",
        "io-handover_test",
    ),
}
