"""Planted bugs of the journal, log directories, network threads and the turn's budget, for
tests/sim/mutants."""

DIRECTORIES = "tests/system/disks/directories_test"
LIVES = "sim/drives"

MUTANTS = {
    "a-later-group-is-reported-first (20)": (
        "src/storage/journal/journal_write.c",
        "while ((group = first_group(&j->in_flight)) != NULL && group->written) {",
        "for (bool once = true; once; once = false) {",
        "storage-depth_test", "groups_are_reported_in_order",
    ),
    "a-group-after-a-gap-is-adopted (22)": (
        "src/storage/journal/journal_read.c",
        "if (!here && !(r->salvage && skip_damage(r))) {",
        "if (!here && !skip_damage(r)) {",
        "storage-depth_test", "a_gap_among_pending_groups_is_a_torn_tail",
    ),
    "a-gap-is-not-voided (22)": (
        "src/storage/journal/journal_read.c",
        "limit = min_u64(limit, r->chunks[i].header.first_lsn);",
        "limit = min_u64(limit, r->chunks[i].header.first_lsn + 2);",
        "storage-depth_test", "a_group_after_a_gap_never_comes_back",
    ),
    "a-pending-group-proves-a-gap (20)": (
        "src/storage/journal/journal_seal.c",
        "        .pending = group->pending,",
        "        .pending = 0,",
        "storage-depth_test", "a_gap_among_pending_groups_is_a_torn_tail",
    ),
    "a-group-is-written-before-its-seal (20)": (
        "src/storage/journal/journal_write.c",
        "    group_seal(container_of(req, struct group, write));",
        "    (void)req;",
        "storage-depth_test", "a_group_that_is_sealed_on_a_thread_keeps_its_place",
    ),
    "a-frame-passes-without-its-check": (
        "src/replica/follow/fetcher.c",
        "is_intact = batches_continue(in.topics[t].partitions[i].records.view, 0, false);",
        "is_intact = in.topics[t].partitions[i].records.view.len > 0;",
        "replica-follow_test", "a_damaged_batch_fails_the_early_check_and_is_refused",
    ),
    "a-chunk-is-begun-beside-groups-in-flight (20)": (
        "src/storage/journal/journal_write.c",
        "            if (j->n_in_flight == 0) {",
        "            if (j->beginning == NULL) {",
        "storage-depth_test", "a_chunk_is_begun_when_all_groups_are_durable",
    ),
    "a-failed-write-in-the-middle-counts (19)": (
        "src/storage/journal/journal_write.c",
        "        if (!j->failed) {\n            journal_report(j, group);",
        "        if (!j->stopped || j->failed) {\n            journal_report(j, group);",
        "storage-depth_test", "a_gap_among_pending_groups_is_a_torn_tail",
    ),
    "a-checkpoint-passes-a-group-in-flight (21)": (
        "src/storage/journal/journal.c",
        "    return j->durable_lsn;",
        "    return j->durable_lsn + j->n_in_flight;",
        "storage-depth_test", "a_checkpoint_waits_for_every_group_before_it",
    ),
    "a-failed-directory-stays-in-sync (26)": (
        "src/meta/controller/elections/elector_directories.c",
        "    if (!online) {",
        "    if (!online && plan->now->n_replicas == 1) {",
        "meta-directories_test", "a_failed_directory_takes_only_its_replicas_out_of_sync",
    ),
    "a-mount-point-is-filled (26)": (
        "src/meta/controller/brokers/controller_plan.c",
        "f->lost_mount = found != NULL &&",
        "f->lost_mount = registered == x->broker->directories && found != NULL &&",
        "meta-directories_test", "a_directory_that_cannot_be_opened_or_is_not_mounted_is_offline",
    ),
    "a-stale-assignment-counts (27)": (
        "src/meta/controller/brokers/controller_directories.c",
        "p->epoch == a->partition_epoch &&",
        "p->epoch >= a->partition_epoch &&",
        "meta-directories_test", "a_move_is_conditional_and_begins_a_leader_epoch",
    ),
    "a-move-keeps-its-leader-epoch (27)": (
        "src/meta/controller/elections/elector_directories.c",
        "before != NULL && before != directory;",
        "before != NULL && before == directory;",
        "meta-directories_test", "a_move_is_conditional_and_begins_a_leader_epoch",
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
        "broker-directories_test", "a_stop_was_clean_only_if_it_was_for_every_directory",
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
        "io-pool_test", "a_disk_that_hangs_holds_up_nothing_else",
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
    "a-socket-is-closed-under-its-thread (network threads)": (
        "src/io/net/stream.c",
        "pump_recall(stream->pump); /*",
        "close(stream->fd); pump_recall(stream->pump); /*",
        "io-pump_test", "a_stream_keeps_its_descriptor_and_its_queue_until_the_thread_is_back",
    ),
    "a-slow-frame-is-hidden-from-the-timeouts (network threads)": (
        "src/io/net/net_thread.c",
        "(pump->io.order.is_tick && pump->io.is_frame_old)",
        "false",
        "io-pump_test", "the_owner_sees_the_progress_of_a_slow_frame", "hangs",
    ),
    "a-returning-socket-loses-a-partial-frame (network threads)": (
        "src/io/net/net_thread.c",
        "if (report->is_last || (pump",
        "if ((pump",
        "io-pump_test", "a_stream_may_move_back_and_forth_at_any_byte", "hangs",
    ),
    "a-reset-looks-like-a-hang-up (network threads)": (
        "src/io/net/pump_io.c",
        "pump->io.report.error = -errno;",
        "pump->io.report.has_ended = true;",
        "io-pump_test", "a_reset_is_not_taken_for_a_hang_up",
    ),
    "a-batch-is-appended-by-the-rights-of-its-arrival (network threads)": (
        "src/api/produce/admit.c",
        "    *ret_error = authorize(",
        "    *ret_error = loop_now_ns(r->loop) > request->received_ns ? KAFKA_NONE : authorize(",
        "api-parked_test",
    ),
    "a-batch-passes-an-offloaded-batch (network threads)": (
        "src/api/produce/validation_queue.c",
        "bool validation_queue_add(struct produce_state *state)\n{",
        "static void no_hold(struct request *request, bool on) { (void)request, (void)on; }\n"
        "bool validation_queue_add(struct produce_state *state)\n{ state->request->hold = no_hold;",
    ),
    "input-is-read-ahead-beyond-the-budget (network threads)": (
        "src/io/net/pump_io.c",
        "thread->all->memory + PUMP_READ > thread->all->memory_max",
        "false",
        "io-pump_test", "a_stream_returns_to_the_loop_when_the_memory_is_used_up", "hangs",
    ),
    "encrypted-bytes-are-sent-twice (network threads)": (
        "src/io/tls/tls_link.c",
        "cipher.data + sent_len, cipher.len - sent_len);",
        "cipher.data, cipher.len);",
        "io-pump_test", "bytes_arrive_whole_and_in_order_both_ways",
    ),
    "a-paused-stream-delivers (network threads)": (
        "src/io/net/pump.c",
        "!stream->paused && !list_empty(&pump->inbox)",
        "(stream->paused = false, !list_empty(&pump->inbox))",
        "io-pump_test", "a_paused_stream_reads_a_bounded_amount_ahead", "hangs",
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
        "io-stream_test", "a_stream_without_a_budget_sends_in_a_turn_that_has_none_left",
    ),
    "the-inflated-size-counts-per-batch (turns)": (
        "src/api/produce/validate.c",
        "left = min_u64(share->inflated, share->batch_inflated);",
        "left = share->batch_inflated;",
        "api-parked_test",
    ),
    "rights-are-asked-in-the-first-turn-only (turns)": (
        "src/api/handlers/61_describe_producers.c",
        "refused = authorize(request,",
        "refused = request->whole != NULL ? KAFKA_NONE : authorize(request,",
        "api-turns_test",
    ),
}
