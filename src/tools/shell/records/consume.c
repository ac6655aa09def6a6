/* Reads partitions, assigned directly or by a group, and prints their records.
 *
 * Printing may block, and then nothing more is fetched. Offsets are committed only after their
 * records were printed.
 *
 * What can go wrong: the output cannot be written, which ends the program in main.c; brokers are
 * down, and without an end position they are waited for; a batch is damaged, or exceeds the memory
 * limit. */
#include "consume.h"

#include "tools/chronikctl/commands/records/flags.h"

#include <errno.h>

enum { CONSUME_PRINT_BYTES = 256 << 10, CONSUME_TIMEOUT_MS = 30000, CONSUME_POLL_MS = 500 };

/* If its output is closed, a member leaves the group, which would otherwise wait for its session to
 * expire. Records that were not printed are not committed. */
static void consume_offer(struct consume *c, struct bytes bytes)
{
    const struct platform *platform = c->ctl->platform;
    if (c->member == NULL || platform->offer == NULL) {
        platform->print(bytes);
    } else if (!platform->offer(bytes)) {
        c->is_unread = true;
        reader_stop(c->reader);
        member_leave(c->member, false);
    }
}

static void consume_print(struct consume *c)
{
    struct ctl *ctl = c->ctl;
    if (ctl->out.len > 0 && !c->is_unread) {
        consume_offer(c, buf_bytes(&ctl->out));
        ctl->has_printed = true;
    }
    buf_clear(&ctl->out);
}

/* `grep -m 1` may have seen enough long before the next record comes. */
static void consume_poll_output(struct timer *timer)
{
    struct consume *c = container_of(timer, struct consume, look);
    consume_offer(c, bytes_of(NULL, 0));
    if (!c->is_unread) {
        timer_set_in(&c->look, CONSUME_POLL_MS * NS_PER_MS);
    }
}

/* ---- the end ----------------------------------------------------------------------------------*/

/* A member leaves its group, which then need not wait for the session to expire. */
static void consume_end(struct consume *c)
{
    timer_cancel(&c->idle);
    timer_cancel(&c->look);
    consume_print(c);
    if (c->member != NULL && !c->is_unread) {
        member_leave(c->member, true);
    } else if (c->member == NULL) {
        loop_stop(c->ctl->loop);
    }
}

static void consume_left(void *owner)
{
    struct consume *c = owner;
    loop_stop(c->ctl->loop);
}

static void consume_interrupted(void *arg)
{
    struct consume *c = arg;
    if (c->reader != NULL) {
        c->has_signal = true;
        reader_stop(c->reader);
        consume_end(c);
    }
}

static void consume_is_idle(struct timer *timer)
{
    struct consume *c = container_of(timer, struct consume, idle);
    c->is_idle = true;
    reader_stop(c->reader);
    consume_end(c);
}

/* ---- callbacks of the reader ------------------------------------------------------------------*/

static bool consume_has(struct bytes bytes, struct text wanted)
{
    return bytes.len > 0 && memmem(bytes.data, bytes.len, wanted.data, wanted.len) != NULL;
}

static bool consume_record(void *owner, const struct reader_partition *from,
                           const struct batch *batch, const struct record *record)
{
    struct consume *c = owner;
    if (c->grep.len > 0 && !consume_has(record->value, c->grep) &&
        !consume_has(record->key, c->grep)) {
        return true;
    }
    c->put(c->arg, text_of(c->topics.items[from->topic].name), from->partition, batch, record,
           &c->ctl->out);
    if (c->ctl->out.len >= CONSUME_PRINT_BYTES) {
        consume_print(c);
    }
    c->n++;
    return c->most < 0 || c->n < (uint64_t)c->most;
}

static void consume_paused(void *owner)
{
    struct consume *c = owner;
    if (c->idle_ms > 0 && c->n > c->n_before) {
        timer_set_in(&c->idle, c->idle_ms * NS_PER_MS);
        c->n_before = c->n;
    }
    consume_print(c);
}

/* On a terminal, a note explains why nothing more is printed. */
static void consume_caught_up(void *owner)
{
    struct consume *c = owner;
    if (c->ctl->platform->is_screen && c->ctl->platform->has_terminal && !c->span.has_end &&
        c->idle_ms == 0 && !c->is_terse) {
        ctl_note(c->ctl, "(no more records yet; Ctrl-C ends)");
    }
}

static void consume_ended(void *owner)
{
    consume_end(owner);
}

static struct text consume_name(struct consume *c, const struct reader_partition *p)
{
    return arena_printf(&c->ctl->arena, "%s-%d", c->topics.items[p->topic].name, p->partition);
}

static void consume_skipped(void *owner, const struct reader_partition *at, int64_t from)
{
    struct consume *c = owner;
    ctl_note(c->ctl, "%.*s: there is no offset %lld any more: going on at %lld",
             TEXT_ARG(consume_name(c, at)), (long long)from, (long long)at->next);
}

static void consume_failed(void *owner, const struct reader_failure *failure)
{
    struct consume *c = owner;
    const struct reader_partition *p = failure->partition;
    struct text name = p != NULL ? consume_name(c, p) : text_of("the answer of a broker");
    long long next = p != NULL ? p->next : 0;
    if (failure->error != KAFKA_NONE) {
        ctl_refused(c->ctl, "partition", name, failure->error, TEXT_NULL);
    } else if (failure->problem == -EBADMSG) {
        ctl_fail(c->ctl, CTL_FAILED,
                 "%.*s: the batch at offset %lld is damaged: pass over it with --offset, and see "
                 "what the broker's log says",
                 TEXT_ARG(name), next);
    } else if (failure->problem == -EFBIG) {
        ctl_fail(c->ctl, CTL_FAILED, "%.*s needs more than %zu MiB: allow more with --memory",
                 TEXT_ARG(name), c->memory >> 20);
    } else if (failure->problem == -ENOTSUP) {
        ctl_fail(c->ctl, CTL_FAILED,
                 "%.*s: the records at offset %lld have a format from before Kafka 0.11",
                 TEXT_ARG(name), next);
    } else {
        const struct client_call call = { .node = CLIENT_ANY, .error = failure->problem };
        ctl_response(c->ctl, &call);
    }
    consume_end(c);
}

static const struct reader_handler CONSUME_READER = {
    .record = consume_record,
    .paused = consume_paused,
    .caught_up = consume_caught_up,
    .ended = consume_ended,
    .skipped = consume_skipped,

    .failed = consume_failed,
};

/* ---- partitions -------------------------------------------------------------------------------*/

/* Starts reading a partition, at `next` if that is not negative. Returns false if the partition is
 * excluded, or has no leader. */
static bool consume_add(struct consume *c, size_t topic, int32_t partition, int64_t next)
{
    bool is_known = partition < c->topics.items[topic].metadata->n_partitions;
    struct span_range range = { 0, INT64_MAX }; /* of one that was added meanwhile */
    if (is_known) {
        range = c->ranges[topic][partition];
    }
    bool is_wanted = range.from >= 0 && (c->partition < 0 || c->partition == partition ||
                                         flags_has_partition(c->ctl, partition));
    if (is_wanted) {
        reader_add(c->reader, topic, partition, next >= 0 ? next : range.from, range.end);
    }
    return is_wanted;
}

static void consume_assigned(void *owner, const struct member_partition *partitions, size_t n)
{
    struct consume *c = owner;
    for (size_t i = 0; i < n; i++) {
        consume_add(c, partitions[i].topic, partitions[i].partition, partitions[i].next);
    }
    if (n == 0) {
        ctl_note(c->ctl, "%s: other members read all partitions", c->group);
    }
    if (n == 0 && c->span.has_end) {
        consume_end(c);
    }
}

static void consume_positions(void *owner, struct member_partition *partitions, size_t n)
{
    struct consume *c = owner;
    for (size_t i = 0; i < n; i++) {
        partitions[i].next = reader_next(c->reader, partitions[i].topic, partitions[i].partition);
    }
}

static void consume_revoked(void *owner)
{
    struct consume *c = owner;
    reader_clear(c->reader);
}

static void consume_not_member(void *owner, enum kafka_error error, int problem)
{
    struct consume *c = owner;
    const struct client_call call = { .node = CLIENT_ANY, .error = problem };
    if (error == KAFKA_INCONSISTENT_GROUP_PROTOCOL) {
        ctl_refused(
            c->ctl, "group", text_of(c->group), error,
            arena_printf(&c->ctl->arena,
                         "the group has another type or assignor, see chronikctl group list; "
                         "a share group is read by: chronikctl queue consume %s -g %s",
                         c->topics.items->name, c->group));
    } else if (error != KAFKA_NONE) {
        ctl_refused(c->ctl, "group", text_of(c->group), error, TEXT_NULL);
    } else {
        ctl_response(c->ctl, &call);
    }
    consume_print(c);
    loop_stop(c->ctl->loop);
}

static const struct member_handler CONSUME_MEMBER = {
    .assigned = consume_assigned,
    .positions = consume_positions,
    .revoked = consume_revoked,
    .left = consume_left,
    .failed = consume_not_member,
};

/* ---- running ----------------------------------------------------------------------------------*/

/* Returns false if there is nothing that could be read. */
static bool consume_begin(struct consume *c, const char *const *names)
{
    const struct reader_options options = {
        .is_committed = c->is_committed,
        .is_growing = !c->span.has_end && c->group == NULL && c->partition < 0,
        .retries_forever = !c->span.has_end && c->idle_ms == 0,
        .timeout_ms = CONSUME_TIMEOUT_MS,
        .memory = c->memory,
    };
    c->reader = reader_new(c->ctl->client, names, c->topics.n, &options, &CONSUME_READER, c);
    if (c->group != NULL) {
        c->members_client = client_clone(c->ctl->client, MEMBER_CALL_MS);
        c->member = member_new(c->members_client,
                               &(struct member_options){ c->group, c->instance, c->session_ms },
                               names, c->topics.n, &CONSUME_MEMBER, c);
        return true;
    }
    size_t n = 0;
    for (size_t i = 0; i < c->topics.n; i++) {
        for (int32_t p = 0; p < c->topics.items[i].metadata->n_partitions; p++) {
            n += consume_add(c, i, p, -1);
        }
    }
    return n > 0;
}

/* Returns false, after reporting it, if the partition of --partition does not exist. */
static bool consume_check_partition(struct consume *c)
{
    for (size_t i = 0; i < c->topics.n; i++) {
        int32_t n = c->topics.items[i].metadata->n_partitions;
        if (c->partition >= n) {
            ctl_fail(c->ctl, CTL_FAILED, "%s has no partition %d: it has 0 to %d",
                     c->topics.items[i].name, c->partition, n - 1);
            return false;
        }
    }
    return true;
}

void consume_run(struct consume *c)
{
    struct ctl *ctl = c->ctl;
    const char **names = arena_zalloc_array(&ctl->arena, c->topics.n, sizeof *names);
    for (size_t i = 0; i < c->topics.n; i++) {
        names[i] = c->topics.items[i].name;
    }
    if (c->topics.n == 0 || c->most == 0 || !consume_check_partition(c) ||
        (c->group != NULL && !ctl_may_change(ctl))) { /* a member commits offsets */
        return;
    }
    c->ranges = span_locate(ctl, &c->topics, &c->span, c->is_committed);
    timer_init(&c->idle, ctl->loop, consume_is_idle);
    timer_init(&c->look, ctl->loop, consume_poll_output);
    if (c->idle_ms > 0) {
        timer_set_in(&c->idle, c->idle_ms * NS_PER_MS);
    }
    if (consume_begin(c, names)) {
        ctl_on_interrupt(ctl, consume_interrupted, c,
                         "the last offsets may not have been committed");
        if (c->begun != NULL) {
            c->begun(c->arg);
        }
        if (!ctl->platform->is_screen) {
            timer_set_in(&c->look, CONSUME_POLL_MS * NS_PER_MS);
        }
        loop_run(ctl->loop);
    }
    reader_stop(c->reader);
    timer_cancel(&c->idle);
    timer_cancel(&c->look);
    if (c->members_client != NULL) { /* first: the loop runs on while the other client ends */
        client_free(c->members_client);
        member_free(c->member);
        c->member = NULL;
    }
    client_free(ctl->client);
    ctl->client = NULL;
    reader_free(c->reader);
    c->reader = NULL;
}
