"""Planted bugs of retention and tiered storage, for tests/sim/mutants. The numbers are the rules of
docs/develop/tiered-storage.md."""

LIVES = "3000000-3000599"
SYSTEM = "tests/system/remote/run"

MUTANTS = {
    "retention-deletes-what-is-not-committed (days)": (
        "src/storage/truncate/retention.c",
        "min_i64(limits->below, log->high_watermark)",
        "limits->below",
    ),
    "retention-deletes-too-early (days)": (
        "src/storage/truncate/retention.c",
        "age_ms > limits->ms,",
        "age_ms > limits->ms / 2,",
    ),
    "a-key-is-used-twice (T1)": (
        "src/replica/remote/upload.c",
        "    loop_random(rp->storage->loop, &segment->name.mark, sizeof segment->name.mark);",
        "    segment->name.epoch = 0;",
        LIVES,
    ),
    "uncommitted-records-are-uploaded (T2)": (
        "src/replica/remote/upload.c",
        "int64_t below = partition_visible_end(rp->partition, true);",
        "int64_t below = log_end(rp->log);",
        LIVES,
    ),
    "open-transactions-are-uploaded (T2)": (
        "src/replica/remote/upload.c",
        "int64_t below = partition_visible_end(rp->partition, true);",
        "int64_t below = partition_visible_end(rp->partition, false);",
        LIVES,
    ),
    "a-disk-drops-what-the-bucket-lacks (T3)": (
        "src/replica/remote/partition.c",
        "        .below = rp->range.end,",
        "        .below = INT64_MAX,",
        LIVES,
    ),
    "a-manifest-lists-an-upload-in-flight (T4)": (
        "src/replica/remote/commit.c",
        "->state != UPLOAD_STORED) {",
        "->state == UPLOAD_READING) {",
        LIVES,
    ),
    "objects-are-deleted-without-the-delay (T5)": (
        "src/replica/remote/audit.c",
        "    return is_aged;",
        "    return true;",
        LIVES,
    ),
    "a-replica-skips-without-producers (T6)": (
        "src/replica/remote/restart.c",
        "manifest ? buf_bytes(&manifest->producers) : bytes_of(NULL, 0)",
        "bytes_of(NULL, 0)",
        LIVES,
    ),
    "a-leader-lacks-the-end-of-its-range (T7)": (
        "src/replica/remote/restart.c",
        "    return !rp->restart.is_wanted;",
        "    return true;",
        LIVES,
    ),
    "a-pending-upload-is-garbage (T8)": (
        "src/replica/remote/audit.c",
        "name.epoch > leader->epoch || audit_is_pending(leader, &name)",
        "name.epoch > leader->epoch || (audit_is_pending(leader, &name) && name.is_manifest)",
        LIVES,
    ),
    "a-former-leader's-objects-stay (T8)": (
        "src/replica/remote/audit.c",
        "name.epoch > leader->epoch ||",
        "name.epoch != leader->epoch ||",
        LIVES,
    ),
    "retention-counts-both-copies (T9)": (
        "src/replica/remote/commit.c",
        "uint64_t bytes = log_bytes_from(rp->log, rp->range.end);",
        "uint64_t bytes = log_size(rp->log);",
        SYSTEM, "a_new_leader_counts_nothing_twice",
    ),
    "a-download-is-not-verified (T11)": (
        "src/storage/remote/remote_segment.c",
        "row.len > batches.len || crc32c(0, batches.data, row.len) != row.crc",
        "row.len > batches.len",
        LIVES,
    ),
    "aborted-transactions-of-the-bucket-are-left-out (T11)": (
        "src/replica/remote/read.c",
        "if (txn.first < to && txn.last >= from) {",
        "if (txn.first < to && txn.last < from) {",
        LIVES,
    ),
}
