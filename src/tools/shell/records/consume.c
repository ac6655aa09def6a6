/* Reads partitions, assigned directly or by a group, and prints their records.
 *
 * Printing may block, and then nothing more is fetched. Offsets are committed only after their
 * records were printed.
 *
 * What can go wrong: the output cannot be written, which ends the program in main.c; brokers are
 * down, and without an end position they are waited for; a batch is damaged, or exceeds the memory
 * limit. */
#include "consume.h"

#include <errno.h>

enum { CONSUME_PRINT_BYTES = 256 << 10, CONSUME_TIMEOUT_MS = 30000, CONSUME_POLL_MS = 500 };

/* If its output is closed, a member leaves the group, which would otherwise wait for its session to
 * expire. Records that were not printed are not committed. */
static void consume_offer(struct consume *c, struct bytes bytes)
{
    const struct platform *platform = c->shell->platform;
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
    struct shell *shell = c->shell;
    if (shell->out.len > 0 && !c->is_unread) {
        consume_offer(c, buf_bytes(&shell->out));
        shell->has_printed = true;
    }
    buf_clear(&shell->out);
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
        loop_stop(c->shell->admin->loop);
    }
}

static void consume_left(void *owner)
{
    struct consume *c = owner;
    loop_stop(c->shell->admin->loop);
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

/* A field is searched in the decoded form, even if the bytes are printed. */
static bool consume_accepts(struct consume *c, size_t topic, const struct record *record)
{
    bool accepts = filter_accepts(&c->filter, record);
    if (accepts || c->decoder != NULL || c->filter.path.data == NULL) {
        return accepts;
    }
    struct record decoded =
        decoder_apply(decoder_of(c->shell), text_of(c->topics.items[topic].name), record);
    return (decoded.key.data != record->key.data || decoded.value.data != record->value.data) &&
           filter_accepts(&c->filter, &decoded);
}

static bool consume_record(void *owner, const struct reader_partition *from,
                           const struct batch *batch, const struct record *record)
{
    struct consume *c = owner;
    struct record decoded;
    if (c->decoder != NULL) {
        decoded = decoder_apply(c->decoder, text_of(c->topics.items[from->topic].name), record);
        record = &decoded;
    }
    if (!consume_accepts(c, from->topic, record)) {
        return true;
    }
    c->put(c->arg, text_of(c->topics.items[from->topic].name), from->partition, batch, record,
           &c->shell->out);
    if (c->shell->out.len >= CONSUME_PRINT_BYTES) {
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
    if (c->shell->platform->is_screen && c->shell->platform->has_terminal && !c->span.has_end &&
        c->idle_ms == 0 && !c->is_terse) {
        shell_note(c->shell, "(no more records yet; Ctrl-C ends)");
    }
}

static void consume_ended(void *owner)
{
    consume_end(owner);
}

static struct text consume_name(struct consume *c, const struct reader_partition *p)
{
    return arena_printf(&c->shell->admin->arena, "%s-%d", c->topics.items[p->topic].name,
                        p->partition);
}

static void consume_skipped(void *owner, const struct reader_partition *at, int64_t from)
{
    struct consume *c = owner;
    if (c->is_copy && at->next < from) {
        shell_fail(c->shell, CTL_FAILED, "%.*s has lost records, or was created again",
                   TEXT_ARG(consume_name(c, at)));
        reader_stop(c->reader);
        consume_end(c);
        return;
    }
    shell_note(c->shell, "%.*s: there is no offset %lld any more: going on at %lld",
               TEXT_ARG(consume_name(c, at)), (long long)from, (long long)at->next);
}

static void consume_failed(void *owner, const struct reader_failure *failure)
{
    struct consume *c = owner;
    const struct reader_partition *p = failure->partition;
    struct text name = p != NULL ? consume_name(c, p) : text_of("the answer of a broker");
    long long next = p != NULL ? p->next : 0;
    if (failure->error != KAFKA_NONE) {
        shell_refused(c->shell, "partition", name, failure->error, TEXT_NULL);
    } else if (failure->problem == -EBADMSG) {
        shell_fail(c->shell, CTL_FAILED,
                   "%.*s: the batch at offset %lld is damaged: pass over it with --offset, and see "
                   "what the broker's log says",
                   TEXT_ARG(name), next);
    } else if (failure->problem == -EFBIG) {
        shell_fail(c->shell, CTL_FAILED, "%.*s needs more than %zu MiB: allow more with --memory",
                   TEXT_ARG(name), c->memory >> 20);
    } else if (failure->problem == -ENOTSUP) {
        shell_fail(c->shell, CTL_FAILED,
                   "%.*s: the records at offset %lld have a format from before Kafka 0.11",
                   TEXT_ARG(name), next);
    } else {
        const struct client_call call = { .node = CLIENT_ANY, .error = failure->problem };
        admin_response(c->shell->admin, &call);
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
                                         partition_is_listed(c->partitions, partition));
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
        shell_note(c->shell, "%s: other members read all partitions", c->group);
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
        shell_refused(
            c->shell, "group", text_of(c->group), error,
            admin_offer(
                c->shell->admin,
                REMEDY("the group has another type or assignor, see chronikctl group list; "
                       "a share group is read by: `chronikctl queue consume {topics} -g {value}`",
                       &c->shell->admin->arena, .topic = text_of(c->topics.items->name),
                       .value = text_of(c->group))));
    } else if (error != KAFKA_NONE) {
        shell_refused(c->shell, "group", text_of(c->group), error, TEXT_NULL);
    } else {
        admin_response(c->shell->admin, &call);
    }
    consume_print(c);
    loop_stop(c->shell->admin->loop);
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
        .timeout_ms = shell_retry_ms(c->shell, CONSUME_TIMEOUT_MS),
        .memory = c->memory,
    };
    c->reader =
        reader_new(c->shell->admin->client, names, c->topics.n, &options, &CONSUME_READER, c);
    if (c->group != NULL) {
        c->members_client = client_clone(c->shell->admin->client, MEMBER_CALL_MS);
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
            shell_fail(c->shell, CTL_FAILED, "%s has no partition %d: it has 0 to %d",
                       c->topics.items[i].name, c->partition, n - 1);
            return false;
        }
    }
    return true;
}

void consume_run(struct consume *c)
{
    struct shell *shell = c->shell;
    const char **names = arena_zalloc_array(&shell->admin->arena, c->topics.n, sizeof *names);
    for (size_t i = 0; i < c->topics.n; i++) {
        names[i] = c->topics.items[i].name;
    }
    if (c->topics.n == 0 || c->most == 0 || !consume_check_partition(c) ||
        (c->group != NULL && !admin_may_change(shell->admin))) { /* a member commits offsets */
        return;
    }
    if (c->ranges == NULL) {
        c->ranges = span_locate(shell->admin, &c->topics, &c->span, c->is_committed);
    }
    timer_init(&c->idle, shell->admin->loop, consume_is_idle);
    timer_init(&c->look, shell->admin->loop, consume_poll_output);
    if (c->idle_ms > 0) {
        timer_set_in(&c->idle, c->idle_ms * NS_PER_MS);
    }
    if (consume_begin(c, names)) {
        if (!c->is_copy) {
            shell_on_interrupt(shell, consume_interrupted, c,
                               "the last offsets may not have been committed");
        }
        if (c->begun != NULL) {
            c->begun(c->arg);
        }
        if (!shell->platform->is_screen) {
            timer_set_in(&c->look, CONSUME_POLL_MS * NS_PER_MS);
        }
        loop_run(shell->admin->loop);
    }
    reader_stop(c->reader);
    timer_cancel(&c->idle);
    timer_cancel(&c->look);
    if (c->members_client != NULL) { /* first: the loop runs on while the other client ends */
        client_free(c->members_client);
        member_free(c->member);
        c->member = NULL;
    }
    admin_disconnect(shell->admin);
    reader_free(c->reader);
    c->reader = NULL;
}
