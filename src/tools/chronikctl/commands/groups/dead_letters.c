/* chronikctl queue dead-letters, replay and move: the dead-letter queue of a share group
 * (KIP-1191).
 *
 * The queue is a topic, which several groups may share. The headers of a dead letter name its group
 * and its original; key and value are there only if the group has them copied, and are otherwise
 * read from the original. A consumer group remembers how far the queue was replayed or moved. It
 * commits after the records are acknowledged, so an interruption can repeat records, but loses
 * none. The end is fixed at the start: a record that fails again stays.
 *
 * With ACLs there are two such groups (chronik/meta/replay.h). A user commits to whichever it may,
 * and the higher offset counts, so that a team and an administrator see each other's progress. */
#include "tools/admin/fetch.h"
#include "tools/admin/polling.h"
#include "tools/admin/requests.h"
#include "tools/shell/records/write.h"
#include "tools/admin/seek.h"
#include "tools/chronikctl/commands/settings.h"

#include <chronik/base/problem.h>
#include <chronik/meta/replay.h>
#include <errno.h>

enum {
    DLQ_CHUNK_RECORDS = 1000, /* written between two commits */
    DLQ_CHUNK_BYTES = 16 << 20,
    DLQ_TOPIC_BYTES = 249, /* of a topic's name */
    DLQ_SHOWN = 100,       /* dead letters, without --number */
    DLQ_SHOWN_BYTES = 200  /* of a key or value */
};

#define DLQ_HEADER "__dlq.errors."

struct dead_letter {
    struct text topic, reason;
    int64_t partition, offset, deliveries; /* -1: the header is missing */
    struct record record;                  /* in the queue */
    struct producer_record content;        /* key, value and headers of the original */
    bool is_done;                          /* written, or skipped */
};

struct dlq {
    struct ctl *ctl;
    struct text group, queue;
    struct topics topics;
    struct topic *topic;
    struct groups progress;                               /* those that the user may describe */
    bool may_commit[REPLAY_GROUPS];                       /* for each of them */
    const struct describe_access_response_replay *hidden; /* the other group; NULL: none */
    int64_t n_left;                                       /* of --number */

    /* One chunk of one partition. */
    struct fetch_cursor cursor;
    struct arena arena;
    struct dead_letter *letters;
    size_t n_letters, n_bytes;
};

/* ---- reading ----------------------------------------------------------------------------------*/

/* Finds the progress groups. Returns false after reporting a failure. */
static bool dlq_find_progress(struct dlq *q, bool commits)
{
    struct admin *admin = &q->ctl->admin;
    const struct describe_access_response *access = admin_access(admin);
    const struct text names[REPLAY_GROUPS] = {
        replay_group_id(&admin->arena, q->group, REPLAY_GROUP_COMMON),
        replay_group_id(&admin->arena, q->group, REPLAY_GROUP_TEAM),
    };
    const char *visible[countof(names)];
    size_t n = 0, n_names = access != NULL && access->has_authorizer ? countof(names) : 1;
    for (size_t i = 0; i < n_names; i++) {
        if (admin_may(admin, ACL_GROUP, names[i], ACL_DESCRIBE)) {
            q->may_commit[n] = commits && admin_may(admin, ACL_GROUP, names[i], ACL_READ);
            visible[n++] = names[i].data;
        }
    }
    struct rights needed = { .n = 0 };
    rights_add(admin, &needed, ACL_TOPIC, q->queue, ACL_READ);
    if (commits ? !q->may_commit[0] && !q->may_commit[1] : n == 0) {
        rights_add(admin, &needed, ACL_GROUP, names[n_names - 1],
                   commits ? ACL_READ : ACL_DESCRIBE);
    }
    return rights_require(admin, &needed, commits ? &wire_offset_commit : &wire_fetch) &&
           groups_find(admin, visible, n, &q->progress);
}

/* Reads the progress group that the user may not describe, if there is such a group. The user may
 * not look up its coordinator either, so every node is asked. Returns false after reporting a
 * failure. */
static bool dlq_read_hidden(struct dlq *q)
{
    struct admin *admin = &q->ctl->admin;
    const struct describe_access_response *access = admin_access(admin);
    if (access == NULL || !access->has_authorizer || q->progress.n != 1) {
        return true;
    }
    const struct text common = replay_group_id(&admin->arena, q->group, REPLAY_GROUP_COMMON);
    const enum replay_group which =
        text_equal(q->progress.items->id, common) ? REPLAY_GROUP_TEAM : REPLAY_GROUP_COMMON;
    struct describe_access_request request = describe_access_request_default;
    request.replayed_group = q->group;
    request.replayed_queue = q->queue;
    struct polling polling = polling_begin(
        admin, (struct polling_rule){ .pause_ms = 100, .limit_ms = q->ctl->shell.timeout_ms });
    bool has_older_node = false;
    do {
        for (int32_t i = 0; i < q->topics.metadata->n_brokers; i++) {
            const struct client_call *call = admin_begin(
                admin, &wire_describe_access, 0, q->topics.metadata->brokers[i].node_id, &request);
            const struct describe_access_response *response = admin_try(admin, call);
            has_older_node |= call->error == -EPROTONOSUPPORT;
            for (int32_t k = 0; response != NULL && k < response->n_replays; k++) {
                if (response->replays[k].group == (int8_t)which) {
                    q->hidden = &response->replays[k];
                    return true;
                }
            }
        }
    } while (!has_older_node && polling_pause(&polling));
    const char *id = replay_group_id(&admin->arena, q->group, which).data;
    if (has_older_node && which == REPLAY_GROUP_TEAM) { /* older versions need no such right */
        ctl_note(q->ctl, "Until the upgrade is finished, any progress in the group %s is ignored.",
                 id);
        return true;
    }
    ctl_fail(q->ctl, CTL_FAILED,
             "the progress in the group %s is unknown, because its coordinator is unavailable or "
             "runs an older version: see chronikctl status",
             id);
    return false;
}

/* Returns the offset up to which the partition was replayed or moved. */
static int64_t dlq_progress(const struct dlq *q, int32_t partition)
{
    const struct partition_stats *stats = &q->topic->stats[partition];
    int64_t offset = stats->start;
    for (size_t i = 0; i < q->progress.n; i++) {
        const struct group_commit *commit =
            group_committed(&q->progress.items[i], q->topic->metadata->name, partition);
        if (commit != NULL && commit->offset <= stats->end) {
            offset = max_i64(offset, commit->offset);
        }
    }
    if (q->hidden != NULL && partition < q->hidden->n_offsets &&
        q->hidden->offsets[partition] <= stats->end) {
        offset = max_i64(offset, q->hidden->offsets[partition]);
    }
    return offset;
}

/* Finds the queue of the group that was typed. Returns false after reporting a failure. */
static bool dlq_open(struct dlq *q, struct ctl *ctl, bool transfers)
{
    *q = (struct dlq){ .ctl = ctl,
                       .group = text_of(ctl->args.names[0]),
                       .n_left =
                           args_number(&ctl->args, FLAG_NUMBER, transfers ? INT32_MAX : DLQ_SHOWN),
                       .letters = ctl_items(ctl, DLQ_CHUNK_RECORDS, dead_letter) };
    arena_init(&q->arena, 0);
    struct text name = settings_group_value(ctl, q->group, "errors.deadletterqueue.topic.name");
    if (ctl->shell.code != CTL_OK || !topics_read_all(&ctl->admin, &q->topics)) {
        return false;
    }
    if (name.len == 0) {
        ctl_fail(ctl, CTL_FAILED,
                 "%.*s has no dead-letter queue: create a topic dlq.NAME with "
                 "errors.deadletterqueue.group.enable=true, then chronikctl group alter GROUP "
                 "errors.deadletterqueue.topic.name=dlq.NAME",
                 TEXT_ARG(q->group));
        return false;
    }
    q->queue = name;
    if (!dlq_find_progress(q, transfers && !args_has(&ctl->args, FLAG_PLAN))) {
        return false;
    }
    q->topic = topics_find(&q->topics, name);
    if (q->topic == NULL) {
        struct remedy advice = ADVISE(ADVICE_CREATE_QUEUE, &ctl->admin.arena, .topic = name);
        ctl_refused(ctl, "topic", name, KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                    arena_printf(&ctl->admin.arena, "the dead-letter queue does not exist; %s",
                                 admin_offer(&ctl->admin, advice).data));
        return false;
    }
    topics_measure(&ctl->admin, &(struct topics){ q->topics.metadata, q->topic, 1 });
    for (int32_t i = 0; i < q->topic->metadata->n_partitions; i++) {
        if (q->topic->stats[i].start < 0 || q->topic->stats[i].end < 0) {
            ctl_fail(ctl, CTL_FAILED, "%s-%d has no leader", q->topic->name, i);
        }
    }
    if (ctl->shell.code != CTL_OK || !groups_read(&ctl->admin, &q->topics, &q->progress)) {
        return false;
    }
    for (const struct group *g = q->progress.items; g < q->progress.items + q->progress.n; g++) {
        if (g->error != KAFKA_NONE) { /* its progress is unknown */
            ctl_refused(ctl, "group", g->id, g->error, TEXT_NULL);
        }
    }
    return ctl->shell.code == CTL_OK && dlq_read_hidden(q);
}

static struct bytes dlq_copy(struct dlq *q, struct bytes bytes)
{
    q->n_bytes += bytes.len;
    return bytes.len > 0 ? bytes_of(arena_dup(&q->arena, bytes.data, bytes.len), bytes.len)
                         : bytes_of(bytes.data != NULL ? "" : NULL, 0);
}

/* Keeps key, value and headers, but for the headers of the queue. */
static void dlq_take_content(struct dlq *q, struct dead_letter *letter, const struct record *record)
{
    struct buf kept = { 0 };
    struct bytes headers = record->headers, key, value;
    letter->content = (struct producer_record){ .key = dlq_copy(q, record->key),
                                                .value = dlq_copy(q, record->value) };
    while (record_header_next(&headers, &key, &value)) {
        if (!text_starts_with(text_part((const char *)key.data, key.len), DLQ_HEADER)) {
            record_header_put(&kept, key, value);
            letter->content.n_headers++;
        }
    }
    letter->content.headers = dlq_copy(q, buf_bytes(&kept));
    buf_release(&kept);
}

/* The value of the last header with this name; null if there is none. */
static struct text dlq_header(const struct record *record, const char *name)
{
    struct bytes headers = record->headers, key, value;
    struct text found = TEXT_NULL;
    while (record_header_next(&headers, &key, &value)) {
        if (text_is(text_part((const char *)key.data, key.len), name)) {
            found = text_part((const char *)value.data, value.len);
        }
    }
    return found;
}

static int64_t dlq_header_number(const struct record *record, const char *name)
{
    int64_t n;
    return text_to_i64(dlq_header(record, name), &n) && n >= 0 ? n : -1;
}

struct dlq_original {
    struct fetch_cursor cursor;
    struct dlq *q;
    struct dead_letter *letter;
    const struct topic *topic;
};

/* Returns false if another record has taken the offset: the topic was created again, or its log has
 * lost its tail. Letters of Apache Kafka have no topic id, so only the time can tell. */
static bool dlq_is_original(const struct dlq_original *original, const struct record *record)
{
    const struct record *letter = &original->letter->record;
    struct text topic_id = dlq_header(letter, DLQ_HEADER "topic.id");
    int64_t epoch = dlq_header_number(letter, DLQ_HEADER "leader.epoch");
    char id[UUID_TEXT_LEN + 1];
    if (topic_id.data == NULL) {
        return record->timestamp <= letter->timestamp;
    }
    return text_is(topic_id, uuid_format(&original->topic->metadata->topic_id, id)) &&
           (epoch < 0 || epoch == original->cursor.batch->leader_epoch);
}

static bool dlq_visit_original(struct fetch_cursor *cursor, const struct record *record)
{
    struct dlq_original *original = container_of(cursor, struct dlq_original, cursor);
    if (!dlq_is_original(original, record)) {
        return true;
    }
    dlq_take_content(original->q, original->letter, record);
    return false;
}

static bool dlq_is_copy(const struct dead_letter *letter)
{
    return letter->content.key.data != NULL || letter->content.value.data != NULL;
}

/* Returns false if the dead letter is no copy, and its original was deleted or cannot be read. Only
 * the latter is reported. */
static bool dlq_read_original(struct dlq *q, struct dead_letter *letter)
{
    if (dlq_is_copy(letter)) {
        return true;
    }
    const struct topic *topic = topics_find(&q->topics, letter->topic);
    if (topic == NULL || letter->partition < 0 ||
        letter->partition >= topic->metadata->n_partitions || letter->offset < 0 ||
        letter->offset == INT64_MAX) {
        return false;
    }
    struct dlq_original original = {
        { .next = letter->offset, .end = letter->offset + 1, .visit = dlq_visit_original },
        q,
        letter,
        topic,
    };
    enum kafka_error error = fetch_range(
        &q->ctl->admin, fetch_source_of(topic, (int32_t)letter->partition), &original.cursor);
    if (error != KAFKA_NONE && error != KAFKA_OFFSET_OUT_OF_RANGE) {
        ctl_refused(q->ctl, "topic", topic->metadata->name, error, TEXT_NULL);
    }
    return original.cursor.is_stopped;
}

static bool dlq_visit(struct fetch_cursor *cursor, const struct record *record)
{
    struct dlq *q = container_of(cursor, struct dlq, cursor);
    if (q->n_left == 0 || q->n_letters == DLQ_CHUNK_RECORDS || q->n_bytes >= DLQ_CHUNK_BYTES) {
        return false;
    }
    if (text_equal(dlq_header(record, DLQ_HEADER "group"), q->group)) {
        struct dead_letter *letter = &q->letters[q->n_letters++];
        const struct record kept = { .offset = record->offset,
                                     .timestamp = record->timestamp,
                                     .headers = dlq_copy(q, record->headers) };
        *letter = (struct dead_letter){
            .topic = dlq_header(&kept, DLQ_HEADER "topic"),
            .reason = dlq_header(&kept, DLQ_HEADER "message"),
            .partition = dlq_header_number(&kept, DLQ_HEADER "partition"),
            .offset = dlq_header_number(&kept, DLQ_HEADER "offset"),
            .deliveries = dlq_header_number(&kept, DLQ_HEADER "delivery.count"),
            .record = kept,
        };
        dlq_take_content(q, letter, record);
        q->n_left--;
    }
    return true;
}

/* Reads the dead letters that are not replayed yet, chunk by chunk, and calls `take` for each
 * chunk. It may put back the last ones with dlq_put_back(). */
static void dlq_scan(struct dlq *q, void (*take)(struct dlq *q, int32_t partition, void *arg),
                     void *arg)
{
    struct ctl *ctl = q->ctl;
    for (int32_t i = 0; i < q->topic->metadata->n_partitions; i++) {
        const struct partition_stats *stats = &q->topic->stats[i];
        int64_t next = args_has(&ctl->args, FLAG_ALL) ? stats->start : dlq_progress(q, i);
        q->cursor = (struct fetch_cursor){
            .next = next, .end = stats->end, .visit = dlq_visit, .is_stopped = true
        };
        while (q->cursor.is_stopped && q->cursor.next < stats->end && q->n_left > 0 &&
               ctl->shell.code == CTL_OK) {
            q->cursor.is_stopped = false;
            q->n_letters = q->n_bytes = 0;
            enum kafka_error error =
                fetch_range(&ctl->admin, fetch_source_of(q->topic, i), &q->cursor);
            if (error != KAFKA_NONE) {
                ctl_refused(ctl, "topic", q->topic->metadata->name, error, TEXT_NULL);
            } else {
                take(q, i, arg);
            }
            arena_reset(&q->arena);
        }
    }
}

/* Ends the chunk after `n` dead letters if their originals have filled its memory. */
static void dlq_put_back(struct dlq *q, size_t n)
{
    if (n < q->n_letters && q->n_bytes >= 2 * DLQ_CHUNK_BYTES) {
        q->cursor.next = q->letters[n].record.offset;
        q->cursor.is_stopped = true;
        q->n_left += (int64_t)(q->n_letters - n);
        q->n_letters = n;
    }
}

/* ---- dead-letters -----------------------------------------------------------------------------*/

static void dlq_put_bytes(struct ctl *ctl, struct bytes bytes)
{
    struct text text = text_part((const char *)bytes.data, bytes.len);
    output_text(&ctl->output,
                bytes.len == 0 || text_is_utf8(text)
                    ? (bytes.len > DLQ_SHOWN_BYTES ? text_head(text, DLQ_SHOWN_BYTES) : text)
                    : arena_printf(&ctl->admin.arena, "(%zu bytes)", bytes.len));
}

static void dlq_put_letters(struct dlq *q, int32_t partition, void *arg)
{
    struct output *output = &q->ctl->output;
    (void)arg;
    for (size_t i = 0; i < q->n_letters && q->ctl->shell.code == CTL_OK; i++) {
        struct dead_letter *letter = &q->letters[i];
        dlq_read_original(q, letter);
        output_text(output, letter->topic);
        output_number(output, letter->partition);
        output_number(output, letter->offset);
        output_number(output, letter->deliveries);
        output_number(output,
                      max_i64(0, loop_wall_ms(q->ctl->admin.loop) - letter->record.timestamp));
        dlq_put_bytes(q->ctl, letter->content.key);
        dlq_put_bytes(q->ctl, letter->content.value);
        output_text(output, letter->reason);
        output_text(output, q->topic->metadata->name);
        output_number(output, partition);
        output_number(output, letter->record.offset);
        dlq_put_back(q, i + 1);
    }
}

void run_queue_dead_letters(struct ctl *ctl)
{
    struct dlq q;
    if (dlq_open(&q, ctl, false)) {
        dlq_scan(&q, dlq_put_letters, NULL);
    }
    if (q.n_left == 0 && !args_has(&ctl->args, FLAG_NUMBER) && !ctl->output.json) {
        ctl_note(ctl, "At most %d dead letters are read; --number reads more.", DLQ_SHOWN);
    }
    arena_release(&q.arena);
}

/* ---- replay and move --------------------------------------------------------------------------*/

struct dlq_transfer {
    const struct topic *target; /* NULL: the topic of each original */
    int64_t *counts;            /* of dead letters, for each of the cluster's topics */
    struct rights needed;       /* on the topics, each right once */
    int64_t n_written, n_lost;
};

static void dlq_need(struct dlq *q, struct rights *needed, struct text topic,
                     enum acl_operation operation)
{
    struct admin *admin = &q->ctl->admin;
    for (size_t i = 0; i < needed->n; i++) {
        if (needed->items[i].operation == operation && text_equal(needed->items[i].name, topic)) {
            return;
        }
    }
    rights_add(admin, needed, ACL_TOPIC, arena_text(&admin->arena, topic), operation);
}

static void dlq_count(struct dlq *q, int32_t partition, void *arg)
{
    struct dlq_transfer *transfer = arg;
    (void)partition;
    for (size_t i = 0; i < q->n_letters; i++) {
        const struct dead_letter *letter = &q->letters[i];
        const struct topic *topic = topics_find(&q->topics, letter->topic);
        transfer->counts[topic != NULL ? (size_t)(topic - q->topics.items) : q->topics.n]++;
        if (letter->topic.len == 0 || letter->topic.len > DLQ_TOPIC_BYTES) {
            continue;
        }
        if (!dlq_is_copy(letter)) {
            dlq_need(q, &transfer->needed, letter->topic, ACL_READ);
        }
        if (transfer->target == NULL) {
            dlq_need(q, &transfer->needed, letter->topic, ACL_WRITE);
        }
    }
}

/* The listing lacks a hidden topic as it lacks a deleted topic, but only the letters of a deleted
 * topic may be skipped. Returns true if a broker confirms the deletion. */
static bool dlq_is_deleted(struct dlq *q, struct text topic)
{
    struct ctl *ctl = q->ctl;
    if (topics_find(&q->topics, topic) != NULL ||
        !admin_may(&ctl->admin, ACL_TOPIC, topic, ACL_DESCRIBE)) {
        return false;
    }
    const char *name = arena_printf(&ctl->admin.arena, "%.*s", TEXT_ARG(topic)).data;
    const struct metadata_response *response = admin_metadata(&ctl->admin, &name, 1);
    if (response != NULL && response->n_topics == 1 &&
        response->topics->error == KAFKA_TOPIC_AUTHORIZATION_FAILED) {
        ctl_refused(ctl, "topic", topic, response->topics->error, TEXT_NULL);
    }
    return ctl->shell.code == CTL_OK;
}

/* Returns false after reporting a right that the transfer lacks. */
static bool dlq_require(struct dlq *q, struct dlq_transfer *transfer)
{
    struct rights *needed = &transfer->needed;
    size_t n = 0;
    for (size_t i = 0; i < needed->n && q->ctl->shell.code == CTL_OK; i++) {
        needed->items[n] = needed->items[i];
        n += !dlq_is_deleted(q, needed->items[i].name);
    }
    needed->n = n;
    return q->ctl->shell.code == CTL_OK && rights_require(&q->ctl->admin, needed, &wire_produce);
}

static void dlq_commit(struct dlq *q, int32_t partition, int64_t offset)
{
    struct seek_item item = { .topic = q->topic, .partition = partition, .then = offset };
    for (size_t i = 0; i < q->progress.n && q->ctl->shell.code == CTL_OK; i++) {
        if (q->may_commit[i]) {
            seek_commit(&q->ctl->admin, &q->progress.items[i], &(struct seek){ &item, 1 });
        }
    }
}

static void dlq_write(struct dlq *q, int32_t partition, void *arg)
{
    struct dlq_transfer *transfer = arg;
    struct ctl *ctl = q->ctl;
    struct producer_record *records = arena_zalloc_array(&q->arena, q->n_letters, sizeof *records);
    for (size_t i = 0; i < q->n_letters && ctl->shell.code == CTL_OK; i++) {
        struct dead_letter *letter = &q->letters[i];
        const struct topic *home = topics_find(&q->topics, letter->topic);
        bool goes_home = transfer->target == NULL && home != NULL;
        letter->is_done = !dlq_read_original(q, letter) || (transfer->target == NULL && !goes_home);
        letter->content.partition = goes_home && letter->partition < home->metadata->n_partitions
                                        ? (int32_t)letter->partition
                                        : -1;
        transfer->n_lost += letter->is_done && ctl->shell.code == CTL_OK;
        dlq_put_back(q, i + 1);
    }
    for (size_t i = 0; i < q->n_letters && ctl->shell.code == CTL_OK; i++) {
        size_t n = 0; /* the records for one topic are written together */
        for (size_t k = i; k < q->n_letters && (k == i || n > 0); k++) {
            struct dead_letter *letter = &q->letters[k];
            if (!letter->is_done &&
                (transfer->target != NULL || text_equal(letter->topic, q->letters[i].topic))) {
                records[n++] = letter->content;
                letter->is_done = true;
            }
        }
        const struct topic *target = transfer->target != NULL
                                         ? transfer->target
                                         : topics_find(&q->topics, q->letters[i].topic);
        transfer->n_written +=
            n > 0 && write_records(&ctl->shell, target->name, records, n) ? (int64_t)n : 0;
    }
    dlq_commit(q, partition, q->cursor.next);
}

static void dlq_transfer(struct dlq *q, const struct topic *target)
{
    struct ctl *ctl = q->ctl;
    struct dlq_transfer transfer = { .target = target,
                                     .counts = arena_zalloc_array(
                                         &ctl->admin.arena, q->topics.n + 1, sizeof(int64_t)) };
    int64_t n_wanted = q->n_left;
    dlq_scan(q, dlq_count, &transfer);
    int64_t n = n_wanted - q->n_left;
    for (size_t i = 0; i <= q->topics.n; i++) {
        struct text from = i < q->topics.n ? q->topics.items[i].metadata->name : TEXT_NULL;
        if (transfer.counts[i] > 0) {
            output_text(&ctl->output, from);
            output_number(&ctl->output, transfer.counts[i]);
            output_text(&ctl->output, target != NULL ? target->metadata->name : from);
        }
    }
    if (ctl->shell.code != CTL_OK || n == 0 ||
        (!args_has(&ctl->args, FLAG_PLAN) &&
         (!admin_may_change(&ctl->admin) || !dlq_require(q, &transfer))) ||
        !ctl_confirm(ctl, "write these records%s",
                     target != NULL ? "" : " again, for every reader of their topics")) {
        return;
    }
    if (admin_access(&ctl->admin) == NULL) { /* only a commit shows that the user may commit */
        dlq_commit(q, 0, dlq_progress(q, 0));
    }
    q->n_left = n_wanted;
    dlq_scan(q, dlq_write, &transfer);
    if (transfer.n_lost > 0 || ctl->shell.code != CTL_OK) {
        ctl_fail(ctl, CTL_FAILED,
                 "%lld of %lld records were written; %lld were skipped because their originals are "
                 "deleted",
                 (long long)transfer.n_written, (long long)n, (long long)transfer.n_lost);
    }
}

void run_queue_replay(struct ctl *ctl)
{
    struct dlq q;
    if (dlq_open(&q, ctl, true)) {
        dlq_transfer(&q, NULL);
    }
    arena_release(&q.arena);
}

void run_queue_move(struct ctl *ctl)
{
    struct text name = text_of(args_value(&ctl->args, FLAG_TOPIC));
    struct dlq q;
    if (name.len == 0) {
        ctl_fail(ctl, CTL_USAGE, "the destination is missing: --topic TOPIC");
        return;
    }
    if (dlq_open(&q, ctl, true) &&
        ctl_require_one(ctl, ACL_TOPIC, name, ACL_WRITE, &wire_produce)) {
        const struct topic *target = topics_find(&q.topics, name);
        if (target == NULL) {
            ctl_refused(ctl, "topic", name, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, TEXT_NULL);
        } else {
            dlq_transfer(&q, target);
        }
    }
    arena_release(&q.arena);
}
