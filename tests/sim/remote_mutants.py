"""Planted bugs of retention and tiered storage, for tests/sim/mutants. The numbers are the rules of
docs/develop/tiered-storage.md."""

LIVES = "sim/tiered"
SYSTEM = "tests/system/remote/run"
COPIES = "tests/system/remote/copies_test"

MUTANTS = {
    "retention-deletes-what-is-not-committed (days)": (
        "src/storage/truncate/retention.c",
        "min_i64(limits->below, log->high_watermark)",
        "limits->below",
        "storage-retain_test", "nothing_above_the_high_watermark_goes",
    ),
    "retention-deletes-too-early (days)": (
        "src/storage/truncate/retention.c",
        "age_ms > limits->ms,",
        "age_ms > limits->ms / 2,",
        "storage-retain_test", "old_segments_go",
    ),
    "a-key-is-used-twice (T1)": (
        "src/replica/remote/leader/upload.c",
        "    loop_random(rp->storage->loop, &segment->name.mark, sizeof segment->name.mark);",
        "    segment->name.epoch = 0;",
        LIVES,
    ),
    "uncommitted-records-are-uploaded (T2)": (
        "src/replica/remote/leader/upload.c",
        "int64_t below = partition_visible_end(rp->partition, true);",
        "int64_t below = log_end(rp->log);",
        LIVES,
    ),
    "open-transactions-are-uploaded (T2)": (
        "src/replica/remote/leader/upload.c",
        "int64_t below = partition_visible_end(rp->partition, true);",
        "int64_t below = partition_visible_end(rp->partition, false);",
        LIVES,
    ),
    "a-disk-drops-what-the-bucket-lacks (T3)": (
        "src/replica/remote/local/drop.c",
        "        .below = rp->range.end,",
        "        .below = INT64_MAX,",
        LIVES,
    ),
    "tiering-ends-before-followers-have-all (T3)": (
        "src/replica/remote/leader/commit.c",
        "isr->followers[i].in_isr && isr->followers[i].recalled == rp->range.version;",
        "true;",
        "scripted", "tiering_ends_without_a_follower",
    ),
    "tiering-ends-after-it-was-turned-on-again (T3)": (
        "src/meta/image/image_remote.c",
        "range->version += 2;",
        "range->version += 0;",
        "meta-remote_test", "turning_tiering_on_voids_a_proposal_to_turn_it_off",
    ),
    "a-former-leader-changes-the-range (T4)": (
        "src/meta/image/image_remote.c",
        "from->leader_epoch != p->leader_epoch || ",
        "",
        "meta-remote_test", "a_range_moves_forwards_by_its_leader_only",
    ),
    "a-range-changes-from-any-version (T4)": (
        "src/meta/image/image_remote.c",
        "after.version != (before != NULL ? before->version : 0) + 1",
        "false",
        "meta-remote_test", "a_range_moves_forwards_by_its_leader_only",
    ),
    "a-range-names-a-manifest-that-was-not-written (T4)": (
        "src/replica/remote/leader/commit.c",
        "result, 0) != 0 || range.start >= range.end",
        "result, 0) > 0 || range.start >= range.end",
        LIVES,
    ),
    "a-manifest-lists-an-upload-in-flight (T4)": (
        "src/replica/remote/leader/commit.c",
        "->state != UPLOAD_STORED) {",
        "->state == UPLOAD_READING) {",
        LIVES,
    ),
    "objects-are-deleted-without-the-delay (T5)": (
        "src/replica/remote/leader/audit.c",
        "    return audit_mark(audit, text, sweep->size);",
        "    return audit_mark(audit, text, sweep->size) || true;",
        LIVES,
    ),
    "a-replica-skips-without-producers (T6)": (
        "src/replica/remote/local/restart.c",
        "    buf_put(&restart->producers, producers.data, producers.len);",
        "    (void)producers;",
        "scripted", "follower_skips_a_producer",
    ),
    "a-replica-skips-beyond-the-range (T6)": (
        "src/replica/remote/local/restart.c",
        "restart->offset = offset <= rp->range.end ? offset : -1;",
        "restart->offset = offset + 1;",
        LIVES,
    ),
    "a-leader-compares-ends-and-not-epochs (T7)": (
        "src/replica/remote/local/restart.c",
        "rp->range.last_epoch >= 0 &&",
        "rp->range.last_epoch < -1 &&",
        COPIES, "the_bucket_wins_over_a_longer_log_of_another_history",
    ),
    "a-leader-lacks-the-end-of-its-range (T7)": (
        "src/replica/remote/local/restart.c",
        "    return !rp->restart.is_wanted;",
        "    return true;",
        SYSTEM, "an_unclean_election_loses_nothing_that_was_copied",
    ),
    "a-pending-upload-is-garbage (T8)": (
        "src/replica/remote/leader/audit.c",
        "name.epoch > leader->epoch || audit_is_pending(leader, &name)",
        "name.epoch > leader->epoch || (audit_is_pending(leader, &name) && name.is_manifest)",
        LIVES,
    ),
    "a-former-leader's-objects-stay (T8)": (
        "src/replica/remote/leader/audit.c",
        "name.epoch > leader->epoch ||",
        "name.epoch != leader->epoch ||",
        LIVES,
    ),
    "retention-counts-both-copies (T9)": (
        "src/replica/remote/leader/commit.c",
        "uint64_t bytes = log_bytes_from(rp->log, rp->range.end);",
        "uint64_t bytes = log_size(rp->log);",
        SYSTEM, "a_new_leader_counts_nothing_twice",
    ),
    "objects-are-deleted-without-asking-for-the-owner (T10)": (
        "src/replica/remote/access/owner.c",
        "if (owner_is_known(owner) && owner->read_ns >= since_ns)",
        "if (owner->was_read && owner->read_ns >= since_ns)",
        "replica-owner_test", "an_old_read_of_the_owner_permits_no_deletion",
    ),
    "a-log-that-cannot-be-compared-is-accepted (T12)": (
        "src/replica/follow/feed_compare.c",
        "return range != NULL && entry->offset == log_local_start(p->log) &&",
        "return range != NULL && entry->offset < 0 &&",
        COPIES, "a_follower_that_cannot_be_compared_begins_anew",
    ),
    "a-new-leader-serves-below-its-range (T9)": (
        "src/replica/partition.c",
        "remote_wake(p->remote); /* before any request",
        "/* before any request",
        "scripted", "elected_after_a_missed_deletion",
    ),
    "an-orphan-below-the-log-is-adopted (T14)": (
        "src/replica/remote/leader/reconcile.c",
        "is_orphan && rp->range.manifest == 0 &&",
        "is_orphan && rp->range.manifest < 0 &&",
        "scripted", "an_orphan_ends_below_the_log",
    ),
    "a-leader-uploads-past-what-a-follower-has (T15)": (
        "src/replica/remote/leader/loss.c",
        "return loss_judge(rp, rp->range.end, log_local_start(rp->log));",
        "return loss_judge(rp, rp->range.end, 0);",
        "scripted", "elected_after_an_undone_deletion",
    ),
    "a-balance-undoes-a-handover (T15)": (
        "src/meta/controller/controller_duties.c",
        "elector_balance(&e, &c->balance.handovers,",
        "elector_balance(&e, NULL,",
        "scripted", "leadership_stays_with_a_successor_that_cannot_upload",
    ),
    "a-gap-is-dropped-without-a-copy (T18)": (
        "src/replica/remote/local/verify.c",
        "if (only_copy_is_kept(rp->partition, verify->end, base)) {",
        "if (true) {",
        "scripted", "local_retention_keeps_a_gap",
    ),
    "a-gap-is-kept-only-before-a-drop (T18)": (
        "src/replica/remote/partition.c",
        "            verify_keep_gaps(rp);\n",
        "",
        "scripted", "a_damaged_replica_keeps_a_gap",
    ),
    "every-log-start-counts-as-a-deletion (T18)": (
        "src/replica/only_copy.c",
        "range->manifest_epoch <= log_last_epoch(p->log));",
        "true);",
        "scripted", "a_follower_keeps_what_an_unclean_leader_lacks",
    ),
    "a-removed-replica-ignores-a-gap (T18)": (
        "src/replica/remote/local/removal.c",
        "has_gap ? -ENOENT : error",
        "has_gap ? 0 : error",
        "scripted", "a_removed_replica_keeps_a_gap",
    ),
    "a-removed-replica-trusts-an-old-manifest (T18)": (
        "src/replica/remote/local/removal.c",
        "range->end) ? -EAGAIN : 0;",
        "range->end) ? 0 : 0;",
        "scripted", "a_removed_replica_reads_the_newest_manifest",
    ),
    "a-deletion-passes-a-gap (T18)": (
        "src/replica/remote/leader/commit.c",
        "waits ? 0 : leader->wanted_start",
        "waits ? leader->wanted_start : leader->wanted_start",
        "scripted", "an_ignored_handover_loses_nothing",
    ),
    "a-read-skips-records-before-a-gap (T6)": (
        "src/replica/remote/read/read.c",
        "    cache_note_reader(rp);\n",
        "    read->offset = max_i64(read->offset, 10);\n    cache_note_reader(rp);\n",
        "scripted", "a_removed_replica_keeps_a_gap",
    ),
    "a-kept-range-is-trimmed (T18)": (
        "src/storage/strays/stray_trim.c",
        "discard_is_kept_range(dir) || ",
        "",
        "storage-discard_test", "a_range_has_the_markers_of_its_transactions",
    ),
    "a-download-is-not-verified (T11)": (
        "src/storage/remote/remote_segment.c",
        "row.len > batches.len || crc32c(0, batches.data, row.len) != row.crc",
        "row.len > batches.len",
        "storage-remote_test", "every_flipped_bit_of_a_segment_is_noticed",
    ),
    "aborted-transactions-of-the-bucket-are-left-out (T11)": (
        "src/replica/remote/read/read.c",
        "if (txn.first < to && txn.last >= from) {",
        "if (txn.first < to && txn.last < from) {",
        SYSTEM, "an_aborted_record_is_not_read_from_the_bucket",
    ),
    "a-diverged-replica-waits-for-the-bucket (T6)": (
        "src/replica/remote/local/restart.c",
        "is_verifying = !restart_may_have_diverged(p) && ",
        "is_verifying = ",
        "scripted", "late_tiered_replica",
    ),
}
