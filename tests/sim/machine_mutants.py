"""Planted bugs of the journal, log directories, network threads and the turn's budget, for
tests/sim/mutants."""

DIRECTORIES = "tests/system/disks/directories_test"
LIVES = "500000-500019:drives"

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
        LIVES,
    ),
    "a-log-grows-while-its-copy-is-assigned (27)": (
        "src/replica/dirs/log_move.c",
        "            log_freeze(p->log, true);",
        "            log_freeze(p->log, false);",
        LIVES,
    ),
    "the-old-log-goes-on-after-a-move (27)": (
        "src/replica/partition.c",
        "    } else if (assigned != NULL && assigned != p->dir.store &&",
        "    } else if (assigned != NULL && store_is_offline(p->dir.store) &&",
        LIVES,
    ),
    "a-log-is-made-beside-an-offline-directory (26)": (
        "src/replica/dirs/log_dirs.c",
        "        return replica_assigned_store(p, state);",
        "        return replica_assigned_store(p, state) ?: log_dirs_choose(r);",
        DIRECTORIES, "a_failed_directory_costs_its_own_partitions_until_it_is_back",
    ),
    "one-clean-directory-makes-the-others-clean (26)": (
        "src/broker/lifecycle/directories.c",
        "own->fresh || (own->clean && own->broker_epoch == epoch) ?",
        "own->fresh || own->broker_epoch <= epoch ?",
        "broker-directories_test",
    ),
    "a-hanging-disk-takes-all-memory (disks)": (
        "src/broker/lifecycle/directories.c",
        "max_u64(config->tail_bytes / n, 1);",
        "max_u64(config->tail_bytes, 1);",
        LIVES,
    ),
    "a-hanging-disk-takes-all-threads (disks)": (
        "src/io/loop/pool.c",
        "    if (share->admitted == cap) {",
        "    if (share->admitted == 100 * cap) {",
        "io-pool_test",
    ),
    "a-log-moved-after-a-kill-is-ignored (disks)": (
        "src/storage/recovery/recover.c",
        "error == 0 ? recover_unknown_dirs(r, &needs_checkpoint) : error;",
        "error == 0 ? r->error : error;",
        DIRECTORIES, "a_log_is_moved_by_hand_after_a_clean_stop_or_a_kill",
    ),
    "an-older-log-moved-by-hand-is-believed (disks)": (
        "src/storage/stores.c",
        "to->end == from->end && log_is_prefix_of(from, to)) {",
        "to->damage == NULL) {",
        DIRECTORIES, "a_log_is_moved_by_hand_to_a_new_directory_if_it_is_whole",
    ),
    "a-second-send-begins-beside-the-first (network threads)": (
        "src/io/net/stream.c",
        "if (stream->blocked || stream->handover != NULL) {",
        "if (stream->blocked) {",
        "io-handover_test",
    ),
    "a-socket-is-closed-under-its-thread (network threads)": (
        "src/io/net/stream.c",
        "next client would get. */\n",
        "next client would get. */\n        close(stream->fd);\n",
        "io-handover_test",
    ),
    "a-buffer-is-given-back-under-its-thread (network threads)": (
        "src/io/net/stream.c",
        "next client would get. */\n",
        "next client would get. */\n        stream->handler->closed(stream, error);\n",
        "io-handover_test",
    ),
    "the-queue-is-released-when-the-thread-starts (network threads)": (
        "src/io/net/handover.c",
        "2 * HANDOVER_BYTES, &h->gather);\n",
        "2 * HANDOVER_BYTES, &h->gather);\n"
        "    blob_unref(stream->out.slices[stream->out_first].blob);\n"
        "    stream->out.slices[stream->out_first].blob = NULL;\n",
        "io-handover_test",
    ),
    "the-end-of-the-input-is-handed-over-for-ever (network threads)": (
        "src/io/net/handover.c",
        "    h->at_eof = len == 0;",
        "    h->at_eof = false;",
        "io-handover_test",
    ),
    "a-batch-is-appended-by-the-rights-of-its-arrival (network threads)": (
        "src/api/produce/admit.c",
        "    *ret_error = authorize(",
        "    *ret_error = loop_now_ns(r->loop) > request->received_ns ? KAFKA_NONE : authorize(",
        "api-parked_test",
    ),
    "the-loop-reads-beside-a-thread (network threads)": (
        "src/io/net/stream.c",
        "stream_is_handed_over(stream))) {",
        "stream->received != NULL)) {",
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
    "a-handler-goes-on-by-pointer (turns)": (
        "src/api/handlers/00_produce.c",
        "    produce_admit(state, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);\n",
        "",
        "api-turns_test",
    ),
    "each-request-has-a-budget-of-its-own (turns)": (
        "src/api/dispatch.c",
        "list_empty(&api->waiting) && !loop_is_spent(api->loop)) {",
        "list_empty(&api->waiting)) {",
        "api-turns_test",
    ),
    "links-between-nodes-wait-for-the-budget (turns)": (
        "src/io/net/stream.c",
        "stream->handler->is_budgeted ? SEND_FEW : SIZE_MAX;",
        "SEND_FEW;",
        "io-stream_test",
    ),
    "the-inflated-size-counts-per-batch (turns)": (
        "src/api/produce/validate.c",
        "left = LOOP_INFLATED - used->inflated;",
        "left = LOOP_INFLATED;",
        "api-parked_test",
    ),
    "rights-are-asked-in-the-first-turn-only (turns)": (
        "src/api/handlers/61_describe_producers.c",
        "refused = authorize(request,",
        "refused = request->whole != NULL ? KAFKA_NONE : authorize(request,",
        "api-turns_test",
    ),
}
