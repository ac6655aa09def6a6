"""Planted bugs of hidden records (docs/develop/hidden-records.md), for tests/sim/mutants."""

HIDING = "src/replica/hidden/hiding.c"

MUTANTS = {
    "hidden-trim-answered-before-the-commit (H1)": (
        "src/api/handlers/21_delete_records.c",
        "if (error != KAFKA_NONE || partition_deleted_end(p) >= trim->offset) {",
        "if (error != KAFKA_NONE || partition_deleted_end(p) >= 0) {",
        "scripted", "a_trim_outlives_its_leader",
    ),
    "hidden-version-is-ignored (H2)": (
        "src/meta/image/image_hidden.c",
        "after->version == before->version + 1 &&",
        "after->version >= before->version &&",
        "scripted", "a_late_drop_follows_an_undo",
    ),
    "hidden-epoch-is-ignored (H3)": (
        "src/storage/truncate/log_hidden.c",
        "return min_i64(log->hidden.end, end >= 0 ? end : log->end);",
        "return min_i64(log->hidden.end, log->end);",
        "scripted", "a_later_epoch_reuses_hidden_offsets",
    ),
    "hidden-deleted-without-a-release (H4)": (
        HIDING,
        "        return hiding_restorable_start(p);",
        "        return log_visible_start(p->log);",
        "scripted", "a_trim_outlives_its_leader",
    ),
    "hidden-follower-awaits-its-leader (H4)": (
        HIDING,
        "bool may_go_ahead = p->role == PARTITION_FOLLOWER &&",
        "bool may_go_ahead = false &&",
        "scripted", "a_full_follower_frees_hidden_records",
    ),
    "hidden-space-counts-only-until-the-deletion (H4)": (
        "src/storage/strays/grace.c",
        "FREEING_S = 3",
        "FREEING_S = 0",
        "scripted", "a_full_leader_frees_hidden_records",
    ),
    "hidden-step-takes-the-latest-time (H4)": (
        "src/meta/hidden.c",
        "joins && fresh_ms >= 0 ? last_ms : now_ms",
        "now_ms",
        "replica/hidden_test", "steps_keep_their_first_times",
    ),
    "hidden-plan-precedes-the-metadata (H7)": (
        "src/api/handlers/hidden_records.c",
        "wait->end = error == KAFKA_NONE ? quorum->committed : INT64_MAX;",
        "wait->end = 0, (void)error, (void)quorum;",
        "scripted", "a_plan_awaits_the_corrected_retention",
    ),
    "added-table-is-always-distrusted (rule 14)": (
        "src/replica/follow/fetcher_truncate.c",
        "return epoch < state->recovered_epoch ||",
        "return true ||",
        "replica/diverge_test", "an_added_table_is_fetched_again_only_after_a_missed_election",
    ),
    "added-table-ignores-an-elected-disk (rule 14)": (
        "src/replica/follow/fetcher_truncate.c",
        "|| epoch < state->disk_epoch;",
        "|| (p->empty_epoch < 0 && epoch < state->disk_epoch);",
        "replica/diverge_test", "an_added_table_is_fetched_again_only_after_a_missed_election",
    ),
    "hidden-records-count-for-retention (H5)": (
        "src/storage/truncate/retention.c",
        ".from = start,",
        ".from = 0,",
        "storage-retain_test", "young_hidden_records_delay_no_expiry",
    ),
    "hidden-lowered-retention-deletes (H5)": (
        "src/replica/kept_logs.c",
        "if (now_ms < ends_ms || spares_hidden || hidden_is_held(p)) {",
        "if (spares_hidden || hidden_is_held(p)) {",
        "scripted", "a_lowered_retention_hides_records",
    ),
    "hidden-replicated-records-are-deleted-without-a-release (H6)": (
        HIDING,
        " || !(hiding_is_alone(p) || hiding_is_ignored(h))) {",
        ") {",
        "scripted", "a_full_isolated_leader_keeps_hidden_records",
    ),
    "hidden-replicated-trim-deletes-at-once (H6)": (
        HIDING,
        ": has_no_grace && hiding_metadata(p)->n_steps == 0;",
        ": has_no_grace || is_urgent;",
        "scripted", "a_full_leader_releases_before_it_deletes",
    ),
    "hidden-trim-awaits-stalled-metadata (H6)": (
        HIDING,
        "HIDING_IGNORED_S = 5,",
        "HIDING_IGNORED_S = 2000,",
        "scripted", "a_trim_frees_disks_that_stall_the_metadata",
    ),
    "hidden-old-lease-counts-as-renewed (H6)": (
        HIDING,
        "r->lease_until_ns >= due_ns + session_ns;",
        "r->lease_until_ns >= due_ns + session_ns / 4;",
        "scripted", "a_long_lease_lets_no_isolated_leader_delete",
    ),
    "hidden-deletions-mask-a-full-disk": (
        "src/storage/strays/grace.c",
        "store_is_full(store) && since_ns > 0 &&",
        "store_is_full(store) && since_ns == 1 &&",
        "scripted", "a_disk_that_stays_full_despite_deletions_is_set_aside",
    ),
    "hidden-nearly-full-disk-keeps-files (H6)": (
        "src/storage/truncate/log_ops.c",
        "|| store_is_nearly_full(store) ||",
        "||",
        "scripted", "a_trim_frees_a_nearly_full_disk",
    ),
    "hidden-delayed-removals-refuse-appends (H4)": (
        "src/storage/space.c",
        "        grace_expect_room(store);",
        "",
        "scripted", "appends_await_the_removal_of_dropped_records",
    ),
    "hidden-end-rolls-each-batch-of-a-copy": (
        "src/storage/append.c",
        "log->hidden.end == log->end &&",
        "log->hidden.end >= log->end &&",
        "storage-retain_test", "a_copy_of_hidden_records_has_whole_segments",
    ),
    "hidden-trim-counts-as-a-remainder (H7)": (
        "src/replica/hidden/hiding_plan.c",
        "if (is_trimmed || kept_now_ms",
        "if ((is_trimmed && start < 0) || kept_now_ms",
        "scripted", "a_trim_after_a_lowering_is_undone",
    ),
    "hidden-segments-are-merged-with-visible-segments": (
        "src/storage/compaction/cleaning.c",
        "if (c->plan->base < c->hidden_end && next->end > c->hidden_end) {",
        "if (c->hidden_end < 0) {",
        "storage-clean_test", "hidden_segments_stay_apart",
    ),
    "hidden-plan-ignores-a-pending-deletion (H7)": (
        "src/replica/hidden/hiding_plan.c",
        "if (remote_next_start(p->remote) > start) {",
        "if (remote_next_start(p->remote) < 0) {",
        "scripted", "a_plan_awaits_a_deletion",
    ),
    "hidden-start-is-confirmed-without-a-lease (H8)": (
        HIDING,
        "return p->hiding != NULL && p->replicas->facts.has_quorum_elsewhere &&",
        "return false && p->replicas->facts.has_quorum_elsewhere &&",
        "scripted", "an_isolated_leader_misses_an_undo",
    ),
}
