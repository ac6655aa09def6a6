"""Planted bugs of replication, elections and request handlers, for tests/sim/mutants."""

PARTITION = "src/replica/partition.c"
REPLICAS = "src/replica/replicas.c"
FETCHER = "src/replica/follow/fetcher.c"

MUTANTS = {
    "leader-acks-before-durable (6)": (
        "src/replica/isr.c",
        "int64_t end = log_durable_end(p->log);",
        "int64_t end = log_end(p->log);",
        "replica-isr_test", "no_follower_counts_for_more_than_the_leader_has_durably",
    ),
    "follower-says-written-for-durable (7)": (
        "src/replica/follow/fetcher.c",
        "p->following.reported_durable = log_durable_end(p->log);",
        "p->following.reported_durable = log_end(p->log);",
    ),
    "one-follower-does-not-count (6)": (
        "src/replica/isr.c",
        "        if (counts(p, f)) {",
        "        if (i > 0 && counts(p, f)) {",
        "replica-isr_test", "committed_is_what_all_in_sync_replicas_have_durably",
    ),
    "silent-members-do-not-count (9)": (
        "src/replica/isr.c",
        "return f->in_isr ||",
        "return (f->in_isr && f->broker_epoch >= 0) ||",
        "replica-isr_test", "committed_is_what_all_in_sync_replicas_have_durably",
    ),
    "commits-below-min-isr (5)": (
        "src/replica/isr.c",
        "    if (!isr_is_large_enough(p)) {\n        return p->high_watermark;",
        "    if (p->isr.n_committed == 0) {\n        return p->high_watermark;",
        "replica-isr_test", "nothing_is_committed_while_the_set_is_too_small",
    ),
    "follower-keeps-what-differs (13)": (
        "src/replica/follow/feed_compare.c",
        "    bool fits = epoch == entry->last_epoch && end >= entry->offset;",
        "    bool fits = epoch == entry->last_epoch || end >= 0;",
        "replica-feed_test", "diverging_logs_are_told_where",
    ),
    "follower-cuts-at-its-high-watermark (13)": (
        "src/replica/follow/fetcher_truncate.c",
        "    return own_epoch == epoch ? min_i64(end, own_end) : own_end;",
        "    return min_i64(p->high_watermark, end);",
        "replica-follow_test",
        "logs_of_a_table_do_not_part_where_epochs_were_compacted_away",
        "hangs",
    ),
    "a-table-keeps-what-was-never-committed (13)": (
        "src/replica/follow/feed_compare.c",
        "    if (fits && !may_have_diverged(p, entry)) {",
        "    if (fits && (end >= 0 || !may_have_diverged(p, entry))) {",
        "replica-follow_test", "a_table_has_nothing_that_was_never_committed",
    ),
    "duplicate-is-answered-at-once (11)": (
        "src/replica/partition_produce.c",
        "        return wait_or_answer(p, produce);\n    case SEQUENCE_VERIFY",
        "        return (produce->error = KAFKA_NONE), PRODUCE_DONE;\n    case SEQUENCE_VERIFY",
        "replica-produce_test", "a_duplicate_waits_for_the_original",
    ),
    "an-earlier-life-s-end-counts (7)": (
        "src/replica/isr.c",
        "    if (broker_epoch != f->broker_epoch) { /*",
        "    if (f->broker_epoch < 0) { /*",
        "replica-isr_test", "what_an_earlier_life_had_does_not_count",
    ),
    "other-lives-join-the-in-sync-set (4)": (
        "src/replica/isr.c",
        "           broker->epoch == f->broker_epoch &&",
        "           broker->epoch >= 0 &&",
        "replica-isr_test", "what_an_earlier_life_had_does_not_count",
    ),
    "a-deposed-leader-acknowledges (8)": (
        "src/replica/partition.c",
        "        fail_waits(p, KAFKA_NOT_LEADER_OR_FOLLOWER);\n",
        "        fail_waits(p, KAFKA_NONE);\n",
        "replica-produce_test", "waits_are_answered_at_once_when_the_leader_changes",
    ),
    "a-second-batch-comes-before-the-first (11)": (
        "src/replica/sequence_rule.c",
        "return f->standing == STANDING_UNKNOWN || f->standing ==",
        "return f->standing ==",
        "replica-produce_test", "an_unknown_producer_begins_with_its_oldest_batch",
    ),
    "sequence-ignores-a-failover (11)": (
        "src/replica/partition_produce.c",
        "follows_failover = p->leader_epoch > 0",
        "follows_failover = p->leader_epoch < 0",
        "replica-produce_test", "an_orderly_client_rewinds_only_after_a_failover",
    ),
    "sequence-of-a-copy-is-activity (11)": (
        "src/replica/follow/fetcher_receive.c",
        ".history_end = high_watermark",
        ".history_end = 0 * high_watermark",
        "replica-producer_pool_test", "copied_history_is_no_activity",
    ),
    "sequence-history-has-no-bound (11)": (
        "src/storage/producer_pool.c",
        "if (age != BATCH_FRESH && table->map.n > n_before",
        "if (false && table->map.n > n_before",
        "replica-producer_pool_test", "history_after_a_restart_leaves_room_for_new_producers",
    ),
    "sequence-memory-has-no-bound (11)": (
        "src/replica/sequence_rule.c",
        "if (f->lacks_room) {",
        "if (false) {",
        "replica-producer_pool_test", "new_producers_wait_while_all_producers_may_retry",
    ),
    "sequence-eviction-ignores-idle-times (11)": (
        "src/storage/producer_pool.c",
        "heap_insert(&pooled->pool->tables, &pooled->node, pool_active_ms(table));",
        "heap_insert(&pooled->pool->tables, &pooled->node, pool_now_ms(pooled->pool));",
        "replica-producer_pool_test", "the_longest_idle_producers_of_the_node_go_first",
    ),
    "no-question-before-the-first-batch (transactions)": (
        "src/replica/partition_produce.c",
        ".lacks_permit = (b->attributes & BATCH_TRANSACTIONAL) != 0 &&",
        ".lacks_permit = false &&",
    ),
    "an-answer-counts-after-a-marker (transactions)": (
        "src/replica/partition_produce.c",
        "leader_epoch == p->leader_epoch && permit->n_markers == n_markers)) {",
        "leader_epoch == p->leader_epoch && permit->n_markers <= n_markers)) {",
        "replica-produce_test",
    ),
    "a-late-marker-ends-the-next-transaction (transactions)": (
        "src/replica/partition_produce.c",
        "    return marker->raised && p->role == PARTITION_LEADER &&",
        "    return marker->epoch < 0 && p->role == PARTITION_LEADER &&",
        "replica-produce_test",
    ),
    "old-is-what-one-wrong-clock-says (days)": (
        "src/replica/trusted_clock.c",
        "    *ret_ms = min_i64(now.wall_ms, believed);",
        "    *ret_ms = now.wall_ms;",
        "replica-trusted_clock_test", "a_jump_ahead_does_not_count_for_a_day",
    ),
    "missed-deletions-are-not-noticed (tables)": (
        "src/replica/follow/fetcher_receive.c",
        "    return purged > max_i64(log_end(p->log), p->following.purged_when_empty);",
        "    return purged == INT64_MAX;",
        "replica-retention_test", "a_replica_that_missed_a_forgotten_deletion_is_fetched_again",
    ),
    "a-fetch-that-has-waited-is-not-asked-again (access)": (
        "src/api/handlers/01_fetch.c",
        "    return name.data != NULL ? authorize(",
        "    return name.data != NULL && fetch->session->used_ns ==\n"
        "        loop_now_ns(request->api->loop) ? authorize(",
        "api-access_test", "a_fetch_that_waits_obeys_the_newest_rules",
    ),
    "topics-are-shown-to-all (access)": (
        "src/api/handlers/03_metadata.c",
        "    if (permits(request, ACL_TOPIC, state->name, ACL_DESCRIBE)) {",
        "    if (permits(request, ACL_TOPIC, state->name, ACL_DESCRIBE) || state->name.len > 0) {",
        "api-access_test", "topics_of_others_do_not_show",
    ),
    "a-fetch-goes-on-in-the-new-topic (lists)": (
        "src/replica/consume/fetch.c",
        "    entry->next = entry->offset;\n    return p;",
        "    return p;",
        "replica-fetch_test", "nothing_of_a_topic_is_shown_as_of_one_that_has_its_name_since",
    ),
    "a-damaged-log-goes-at-once (damage)": (
        "src/replica/follow/refetch.c",
        "    } else if (image_has(state->isr, state->n_isr, self) && log_damage(p->log) == NULL) {",
        "    } else {",
        "replica-refetch_test", "two_damaged_replicas_mend_each_other", "hangs",
    ),
    "a-later-batch-counts-as-a-rewind (11)": (
        "src/api/produce/rewinds.c",
        "back < INT32_MAX / 2;",
        "back <= INT32_MAX;",
        "api-rewinds_test",
    ),
    "a-pipelined-batch-passes-another (11)": (
        "src/api/dispatch.c",
        "    request_hold(request, true);\n    list_push_back(is_served",
        "    list_push_back(is_served",
        "api-turns_test",
    ),
    "a-deposed-leader-leads-until-its-turn (8)": (
        PARTITION,
        "leave_role(p, PARTITION_PENDING);",
        "if (p->role != PARTITION_LEADER) leave_role(p, PARTITION_PENDING);",
        "replica-turns_test", "an_old_role_ends_at_once_and_the_new_one_follows",
    ),
    "an-old-in-sync-set-counts-until-its-turn (6)": (
        PARTITION,
        "isr_follow(p, state, false);",
        "p->isr.n_committed = state->n_isr;",
        "replica-turns_test", "a_new_in_sync_set_counts_at_once",
    ),
    "a-small-in-sync-set-is-noticed-late (5)": (
        PARTITION,
        "} else if (p->role != PARTITION_FOLLOWER) {",
        "} else if (false) {",
        "replica-turns_test", "a_new_in_sync_set_counts_at_once",
    ),
    "a-pending-role-is-never-taken (turns)": (
        PARTITION,
        "loop_defer(r->loop, LOOP_NEXT, &r->take_roles);",
        "",
    ),
    "a-new-stream-lacks-its-partitions (turns)": (
        FETCHER,
        "list_splice_back(&fetcher->stale, &fetcher->partitions);",
        "",
        "replica-follow_test", "a_broken_link_loses_nothing", "hangs",
    ),
    "only-the-first-fetch-is-sent (turns)": (
        FETCHER,
        "loop_defer(fetcher->replicas->loop, LOOP_NEXT, &fetcher->resume);",
        "",
        "replica-turns_test", "a_stream_takes_up_and_drops_partitions_in_parts",
    ),
    "a-deletion-during-the-start-leaves-logs (29)": (
        REPLICAS,
        "if (r->loading.is_running) {",
        "if (false) {",
        "replica-turns_test", "a_deletion_during_the_start_takes_its_logs",
    ),
    "a-replica-misses-the-return-of-a-directory (26)": (
        "src/replica/dirs/log_dirs.c",
        "r->log_dirs.has_unplaced = true;",
        "",
        "replica-log_dirs_test", "an_eligible_replica_gets_its_log_when_the_directory_returns",
    ),
    "any-follower-joins-after-an-unclean-election (14)": (
        "src/replica/isr.c",
        "f->durable_end >= p->high_watermark && f->durable_end >= p->epoch_start",
        "(p->recovering || f->durable_end >= max_i64(p->high_watermark, p->epoch_start))",
        "replica-isr_test", "a_follower_must_catch_up_after_an_unclean_election_too",
    ),
    "a-candidate-yields-for-ever (elections)": (
        "src/raft/election.c",
        "node->yielded_term != term && ",
        "",
        "raft-election_test", "a_candidate_yields_once_to_a_better_rival",
    ),
    "uncommitted-batches-cannot-be-repaired (18)": (
        "src/api/handlers/32122_repair_partition.c",
        "in->gives_up && other >= 0",
        "in->gives_up && (other >= 0 || p->high_watermark < log_end(p->log))",
        "scripted", "damaged_uncommitted_batch",
    ),
}
