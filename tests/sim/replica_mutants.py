"""Planted bugs in the work that replicas leave to later turns, and in the timing of elections, for
tests/sim/mutants."""

PARTITION = "src/replica/partition.c"
REPLICAS = "src/replica/replicas.c"
FETCHER = "src/replica/follow/fetcher.c"

MUTANTS = {
    "a-deposed-leader-leads-until-its-turn (8)": (
        PARTITION,
        "leave_role(p, PARTITION_PENDING);",
        "if (p->role != PARTITION_LEADER) leave_role(p, PARTITION_PENDING);",
    ),
    "an-old-in-sync-set-counts-until-its-turn (6)": (
        PARTITION,
        "isr_follow(p, state, false);",
        "p->isr.n_committed = state->n_isr;",
        "replica-turns_test",
    ),
    "a-small-in-sync-set-is-noticed-late (5)": (
        PARTITION,
        "} else if (p->role != PARTITION_FOLLOWER) {",
        "} else if (false) {",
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
    ),
    "only-the-first-fetch-is-sent (turns)": (
        FETCHER,
        "loop_defer(fetcher->replicas->loop, LOOP_NEXT, &fetcher->resume);",
        "",
        "replica-turns_test",
    ),
    "a-deletion-during-the-start-leaves-logs (29)": (
        REPLICAS,
        "if (r->loading.is_running) {",
        "if (false) {",
        "replica-turns_test",
    ),
    "a-replica-misses-the-return-of-a-directory (26)": (
        "src/replica/dirs/log_dirs.c",
        "r->log_dirs.has_unplaced = true;",
        "",
        "replica-log_dirs_test",
    ),
    "any-follower-joins-after-an-unclean-election (14)": (
        "src/replica/isr.c",
        "f->durable_end >= p->high_watermark && f->durable_end >= p->epoch_start",
        "(p->recovering || f->durable_end >= max_i64(p->high_watermark, p->epoch_start))",
    ),
    "a-candidate-yields-for-ever (elections)": (
        "src/raft/election.c",
        "node->yielded_term != term && ",
        "",
        "raft-election_test",
    ),
}
