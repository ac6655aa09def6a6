/* Reads records of a topic, between offsets that the page knows:
 *
 *   read TOPIC PARTITION:FROM-TO… [find=TEXT] [rows=N] [wait=MS] [whole=1]
 *
 * Without TO the range has no end, and `wait` waits for new records. TEXT is searched in key, value
 * and headers; "$.customer.id=42" is a field of a value of up to 4 MiB. The response comes within a
 * second, with the position reached in each partition, from which the page continues:
 *
 *   {"p":0,"o":4711,"t":1766000000000,"s":17,"k":"order-17","v":"{…}","h":[["name","value"]]}
 *   {"part":0,"next":4712,"end":5000,"error":null,"times":[1765999990000,1766000000000]}
 *
 * `times` has the timestamps of the first and the last record that were read, matching or not.
 *
 * client/reader.h reads ahead, and each response here would wait for that fetch.
 *
 * k, v and header values are text, null, or {"x":"00ff"} if they are binary. `s` is the length of
 * the value, which is cut short unless `whole` is given. Data that the registry has a schema for is
 * {"x":"00ff","json":"{…}","cut":false}, and is searched as that JSON.
 *
 * A record of an aborted transaction has "txn":"aborted". A transactional record beyond the last
 * stable offset has "txn":"pending", since brokers do not tell its outcome yet. Brokers list
 * aborted transactions only in a read_committed response, which ends at that offset. So a partition
 * is read with that isolation level from its first transactional record up to that offset. */
#include "console.h"

#include "tools/admin/fetch.h"
#include "tools/shell/records/filter.h"
#include "tools/shell/schemas/decoder.h"

#include <chronik/base/json.h>
#include <chronik/io/timer.h>
#include <errno.h>

enum {
    READ_MS = 800,   /* time limit of a query */
    READ_ROWS = 200, /* default */
    READ_ROWS_MAX = 1000,
    READ_SHOWN = 2048,      /* bytes of a value or key that are shown */
    READ_ANSWER = 16 << 20, /* bytes after which no record is added to the response */
    READ_FETCH = 8 << 20,   /* bytes of a Fetch response; a larger batch comes whole */
    READ_PART = 1 << 20,    /* of a partition */
    READ_HEADERS = 100,     /* of a record that are shown */
    READ_FIND_MAX = 1000,   /* bytes: a search may compare all of them at each position */
    READ_VISIT_MS = 4000,   /* for one round's responses, which may inflate to gigabytes */
};

struct read_part {
    int32_t partition, leader;
    struct reading *reading;
    struct fetch_cursor cursor;
    int64_t end;                               /* high watermark; -1: unknown */
    const char *error;                         /* static; NULL: none */
    bool is_committed;                         /* the next fetch is read_committed */
    struct fetch_response_partition *response; /* whose records are being visited */
    bool has_times;
    int64_t first_ms, last_ms;
};

struct reading {
    struct shell *shell;
    struct text topic;
    struct uuid topic_id;
    struct read_part *parts;
    size_t n_parts;
    struct record_filter filter;
    int64_t rows_left, wait_ms;
    size_t shown; /* bytes */
    uint64_t until_ns, visit_until_ns;
    struct codec_scratch scratch;
};

static bool read_visit(struct fetch_cursor *cursor, const struct record *record);

/* ---- the query --------------------------------------------------------------------------------*/

/* "PARTITION:FROM-" or "PARTITION:FROM-TO". */
static bool read_take_part(struct reading *r, struct text word)
{
    struct text partition = text_cut(&word, ':'), from = text_cut(&word, '-');
    int64_t index, next, to = INT64_MAX;
    if (!text_to_i64(partition, &index) || !text_to_i64(from, &next) || index < 0 || next < 0 ||
        index > INT32_MAX || (word.len > 0 && !text_to_i64(word, &to))) {
        return false;
    }
    r->parts[r->n_parts++] = (struct read_part){
        .partition = (int32_t)index,
        .leader = -1,
        .reading = r,
        .cursor = { .next = next, .end = to, .with_markers = true, .visit = read_visit },
        .end = -1,
    };
    return true;
}

static bool read_take_word(struct reading *r, char *word)
{
    int64_t n;
    struct text value = text_of(word), name = text_cut(&value, '=');
    if (value.data == NULL) {
        return read_take_part(r, name);
    }
    if (text_is(name, "find")) {
        filter_set_text(&r->filter, value);
        return true;
    }
    if (!text_to_i64(value, &n) || n < 0) {
        return false;
    }
    if (text_is(name, "rows")) {
        r->rows_left = min_i64(n, READ_ROWS_MAX);
    } else if (text_is(name, "wait")) {
        r->wait_ms = min_i64(n, READ_MS);
    } else if (text_is(name, "whole")) {
        r->shown = n > 0 ? SIZE_MAX : READ_SHOWN;
    }
    return true;
}

/* Finds the leaders of the partitions. */
static bool read_find_leaders(struct reading *r, const char *name)
{
    const struct metadata_response *metadata = query_topic(r->shell, name);
    if (metadata == NULL) {
        return false;
    }
    if (r->n_parts > (size_t)max_i64(metadata->topics->n_partitions, READ_ROWS_MAX)) {
        shell_fail(r->shell, CTL_USAGE, "the query has more ranges than the topic has partitions");
        return false;
    }
    r->topic = text_of(name);
    r->topic_id = metadata->topics->topic_id;
    for (size_t i = 0; i < r->n_parts; i++) {
        struct read_part *part = &r->parts[i];
        part->error = kafka_error_name(KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
        for (int32_t k = 0; k < metadata->topics->n_partitions; k++) {
            const struct metadata_response_partition *p = &metadata->topics->partitions[k];
            if (p->partition_index == part->partition) {
                part->leader = p->leader_id;
                part->error =
                    p->leader_id < 0 ? kafka_error_name(KAFKA_LEADER_NOT_AVAILABLE) : NULL;
            }
        }
    }
    return true;
}

/* ---- records ----------------------------------------------------------------------------------*/

static void read_put_data(const struct reading *r, struct json_writer *w, const char *name,
                          struct bytes data)
{
    struct text text = text_part((const char *)data.data, data.len);
    size_t shown = min_u64(data.len, r->shown);
    if (data.data == NULL) {
        json_put_null(w, name);
    } else if (data.len == 0 || (memchr(data.data, '\0', data.len) == NULL && text_is_utf8(text))) {
        json_put_text(w, name, text_head(text, shown));
    } else {
        json_begin_object(w, name);
        json_put_hex(w, "x", bytes_part(data, 0, shown));
        json_end_object(w);
    }
}

static void read_put_decoded(const struct reading *r, struct json_writer *w, const char *name,
                             struct bytes data, struct bytes decoded)
{
    if (decoded.data == data.data) {
        read_put_data(r, w, name, data);
        return;
    }
    json_begin_object(w, name);
    json_put_hex(w, "x", bytes_part(data, 0, min_u64(data.len, r->shown)));
    json_put_text(w, "json",
                  text_head(text_part((const char *)decoded.data, decoded.len), r->shown));
    json_put_bool(w, "cut", max_u64(data.len, decoded.len) > r->shown);
    json_end_object(w);
}

/* Returns the value of "txn" for the record that is being visited, or NULL. */
static const char *read_outcome(const struct read_part *part, int64_t offset)
{
    const struct fetch_response_partition *response = part->response;
    const struct batch *batch = part->cursor.batch;
    if ((batch->attributes & BATCH_TRANSACTIONAL) == 0 || response->last_stable_offset < 0) {
        return NULL;
    }
    for (int32_t i = 0; i < response->n_aborted_transactions; i++) {
        const struct fetch_response_aborted_transaction *txn = &response->aborted_transactions[i];
        if (txn->producer_id == batch->producer_id && txn->first_offset <= offset) {
            return "aborted";
        }
    }
    return offset >= response->last_stable_offset ? "pending" : NULL;
}

/* Removes the transaction that a marker ends from the response's aborted transactions. */
static void read_take_marker(struct read_part *part, int64_t offset)
{
    struct fetch_response_partition *response = part->response;
    struct fetch_response_aborted_transaction *aborted = response->aborted_transactions;
    for (int32_t i = 0; i < response->n_aborted_transactions; i++) {
        if (aborted[i].producer_id == part->cursor.batch->producer_id &&
            aborted[i].first_offset <= offset) {
            aborted[i--] = aborted[--response->n_aborted_transactions];
        }
    }
}

static void read_put_record(const struct reading *r, const struct read_part *part,
                            const struct record *record, const struct record *decoded)
{
    struct bytes headers = record->headers, key, value;
    struct json_writer w = { .out = &r->shell->out };
    json_begin_object(&w, NULL);
    json_put_int(&w, "p", part->partition);
    json_put_int(&w, "o", record->offset);
    json_put_int(&w, "t", record->timestamp);
    json_put_int(&w, "s", (int64_t)record->value.len);
    const char *outcome = read_outcome(part, record->offset);
    if (outcome != NULL) {
        json_put_string(&w, "txn", outcome);
    }
    read_put_decoded(r, &w, "k", record->key, decoded->key);
    read_put_decoded(r, &w, "v", record->value, decoded->value);
    json_begin_array(&w, "h");
    for (size_t n = 0;
         (n < READ_HEADERS || r->shown == SIZE_MAX) && record_header_next(&headers, &key, &value);
         n++) {
        json_begin_array(&w, NULL);
        json_put_text(&w, NULL, text_part((const char *)key.data, min_u64(key.len, r->shown)));
        read_put_data(r, &w, NULL, value);
        json_end_array(&w);
    }
    json_end_array(&w);
    json_end_object(&w);
    json_end_line(&w);
}

static bool read_visit(struct fetch_cursor *cursor, const struct record *record)
{
    struct read_part *part = container_of(cursor, struct read_part, cursor);
    struct reading *r = part->reading;
    if (cursor->batch->attributes & BATCH_CONTROL) {
        read_take_marker(part, record->offset);
        return true;
    }
    if (r->rows_left == 0 || loop_clock_ns(r->shell->admin->loop) >= r->visit_until_ns) {
        return false;
    }
    if ((cursor->batch->attributes & BATCH_TRANSACTIONAL) && !part->is_committed &&
        record->offset < part->response->last_stable_offset) {
        part->is_committed = true;
        return false;
    }
    if (r->shell->is_visitor && r->shown == SIZE_MAX &&
        record->key.len + record->value.len + record->headers.len > READ_ANSWER) {
        shell_fail(r->shell, CTL_FAILED,
                   "a shared console loads records of up to %d MiB: use chronikctl consume",
                   READ_ANSWER >> 20);
        return false;
    }
    part->first_ms = part->has_times ? part->first_ms : record->timestamp;
    part->last_ms = record->timestamp;
    part->has_times = true;
    const struct record decoded = decoder_apply(decoder_of(r->shell), r->topic, record);
    if (filter_accepts(&r->filter, &decoded)) {
        read_put_record(r, part, record, &decoded);
        r->rows_left = r->shell->out.len < READ_ANSWER ? r->rows_left - 1 : 0;
    }
    return true;
}

/* ---- brokers ----------------------------------------------------------------------------------*/

/* Returns NULL if that broker leads no open partition with that isolation level. */
static struct client_call *read_fetch(struct reading *r, int32_t node, bool is_committed)
{
    struct admin *admin = r->shell->admin;
    struct fetch_order order = {
        .topic = r->topic,
        .topic_id = r->topic_id,
        .partitions = admin_items(admin, r->n_parts, fetch_request_partition),
        .max_bytes = READ_FETCH,
        .wait_ms = (int32_t)r->wait_ms,
        .is_committed = is_committed,
    };
    for (size_t i = 0; i < r->n_parts; i++) {
        if (r->parts[i].leader == node && r->parts[i].error == NULL &&
            r->parts[i].is_committed == is_committed &&
            r->parts[i].cursor.next < r->parts[i].cursor.end) {
            order.partitions[order.n_partitions++] =
                fetch_position(r->parts[i].partition, r->parts[i].cursor.next, READ_PART);
        }
    }
    if (order.n_partitions == 0) {
        return NULL;
    }
    struct client_call *call = admin_items(admin, 1, client_call);
    *call = fetch_call(&admin->arena, node, &order);
    call->arena = &admin->responses;
    client_begin(admin->client, call);
    return call;
}

static struct read_part *read_find_part(const struct reading *r, int32_t partition)
{
    for (size_t i = 0; i < r->n_parts; i++) {
        if (r->parts[i].partition == partition) {
            return &r->parts[i];
        }
    }
    return NULL;
}

static void read_take_response(struct reading *r, const struct client_call *call)
{
    const struct fetch_response *response = admin_response(r->shell->admin, call);
    if (response != NULL && response->error != KAFKA_NONE) {
        shell_fail(r->shell, CTL_FAILED, "%s", kafka_error_text(response->error));
    }
    for (int32_t i = 0;
         response != NULL && response->n_topics == 1 && i < response->topics->n_partitions; i++) {
        struct fetch_response_partition *from = &response->topics->partitions[i];
        struct read_part *part = read_find_part(r, from->partition_index);
        if (part != NULL && from->error != KAFKA_NONE) {
            part->error = kafka_error_name(from->error);
        } else if (part != NULL) {
            part->end = from->high_watermark;
            part->response = from;
            enum kafka_error error = fetch_visit(&part->cursor, from->records.view, &r->scratch);
            part->error = error != KAFKA_NONE ? kafka_error_name(error) : NULL;
            part->is_committed &= part->cursor.next < from->last_stable_offset;
        }
    }
}

/* Fetches the partitions with that isolation level, once from each leader. */
static void read_from_leaders(struct reading *r, bool is_committed)
{
    struct client_call **calls =
        arena_zalloc_array(&r->shell->admin->arena, r->n_parts, sizeof *calls);
    for (size_t i = 0; i < r->n_parts; i++) {
        bool is_asked = false;
        for (size_t k = 0; k < i && !is_asked; k++) {
            is_asked = r->parts[k].leader == r->parts[i].leader;
        }
        calls[i] = is_asked ? NULL : read_fetch(r, r->parts[i].leader, is_committed);
    }
    admin_wait(r->shell->admin);
    r->visit_until_ns = loop_clock_ns(r->shell->admin->loop) + READ_VISIT_MS * NS_PER_MS;
    for (size_t i = 0; i < r->n_parts; i++) {
        if (calls[i] != NULL) {
            read_take_response(r, calls[i]);
        }
    }
    arena_reset(&r->shell->admin->responses);
    r->wait_ms = 0;
}

/* Returns the sum of the partitions' positions, which may wrap. */
static uint64_t read_progress(const struct reading *r)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < r->n_parts; i++) {
        sum += (uint64_t)r->parts[i].cursor.next;
    }
    return sum;
}

/* Returns false if no partition has advanced. */
static bool read_round(struct reading *r)
{
    uint64_t before = read_progress(r);
    read_from_leaders(r, false);
    if (r->rows_left > 0 && r->shell->code == CTL_OK) {
        read_from_leaders(r, true);
    }
    return read_progress(r) != before && r->shell->code == CTL_OK;
}

void query_read(struct shell *shell, size_t n_words, char *const *words)
{
    struct reading r = {
        .shell = shell,
        .parts = arena_zalloc_array(&shell->admin->arena, n_words, sizeof *r.parts),
        .rows_left = READ_ROWS,
        .shown = READ_SHOWN,
        .until_ns = loop_clock_ns(shell->admin->loop) + READ_MS * NS_PER_MS,
    };
    for (size_t i = 1; i < n_words; i++) {
        if (!read_take_word(&r, words[i])) {
            shell_fail(shell, CTL_USAGE, "'%s' is neither PARTITION:FROM-TO nor NAME=VALUE",
                       words[i]);
            return;
        }
    }
    if (r.filter.find.len > READ_FIND_MAX && shell->is_visitor) {
        shell_fail(shell, CTL_USAGE, "a search text can have at most %d bytes", READ_FIND_MAX);
        return;
    }
    if (n_words == 0 || !read_find_leaders(&r, words[0])) {
        return;
    }
    while (r.rows_left > 0 && loop_clock_ns(shell->admin->loop) < r.until_ns && read_round(&r)) {
    }
    for (size_t i = 0; i < r.n_parts; i++) {
        const struct read_part *part = &r.parts[i];
        struct json_writer w = { .out = &shell->out };
        json_begin_object(&w, NULL);
        json_put_int(&w, "part", part->partition);
        json_put_int(&w, "next", part->cursor.next);
        json_put_int(&w, "end", part->end);
        if (part->error != NULL) {
            json_put_string(&w, "error", part->error);
        } else {
            json_put_null(&w, "error");
        }
        if (part->has_times) {
            json_begin_array(&w, "times");
            json_put_int(&w, NULL, part->first_ms);
            json_put_int(&w, NULL, part->last_ms);
            json_end_array(&w);
        }
        json_end_object(&w);
        json_end_line(&w);
    }
    codec_scratch_release(&r.scratch);
    filter_release(&r.filter);
}
