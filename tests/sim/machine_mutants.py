"""Planted bugs of concurrent journal writes, for tests/sim/mutants, which explains the format."""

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
}
