/* Raft messages as bytes. Numbers are big-endian.
 *
 *   0 version  uint8    1
 *   1 type     uint8    libraft's number, or 64 for a report
 *   2 zero     uint16
 *   4 term     uint64
 *  12 body
 *
 *   AppendEntries         previous index, previous term, commit index  uint64, count uint32,
 *                         count times: term uint64, kind uint8, length uint32, data
 *   AppendEntries result  rejected index (0: none), last index         uint64; see reject_hint.c
 *   RequestVote           last index, last term  uint64, disrupt leader, pre-vote  uint8
 *   RequestVote result    granted, pre-vote      uint8
 *   InstallSnapshot       last index, last term, index of the members  uint64,
 *                         members, data: each a length uint32 and bytes
 *   TimeoutNow            last index, last term  uint64
 *   report                last index, last term, commit index, wanted index  uint64, count uint8,
 *                         count times: a voter's id uint64. Older releases reject it, so it is sent
 *                         only to a server that has asked for a report or has sent a report
 *
 * A frame comes from an authenticated peer, but is validated like any input: its lengths, and
 * everything that the core takes for granted. */
#include "internal.h"

#include <errno.h>

enum { FRAME_VERSION = 1, FRAME_HEAD = 12, ENTRY_HEAD = 13, FRAME_REPORT = 64 };

/* The message version that the core expects; it checks it in vote results only. */
enum { CORE_VERSION = 2 };

/* ---- writing ----------------------------------------------------------------------------------*/

static void put_append(const struct raft_node *node, const struct raft_append_entries *m,
                       uint64_t first, size_t n, struct buf *to)
{
    const struct raft_cached *before = raft_cache_find(&node->cache, first - 1);
    buf_put_be64(to, first - 1);
    buf_put_be64(to, first - 1 == m->prev_log_index ? m->prev_log_term : before->term);
    buf_put_be64(to, m->leader_commit);

    buf_put_be32(to, (uint32_t)n);
}

/* Large entries and snapshots are not copied: a follower that is behind gets megabytes at once. */
static void raft_frame_put_blob(struct blob *blob, struct chain *to)
{
    enum { COPIED_MAX = 4096 };
    if (blob->len <= COPIED_MAX) {
        chain_put(to, blob->data, blob->len);
    } else {
        chain_add(to, blob, bytes_of(blob->data, blob->len));
    }
}

static void put_snapshot(const struct raft_node *node, struct buf *to)
{
    const struct raft_held_snapshot *s = &node->snapshot;
    buf_put_be64(to, s->index);
    buf_put_be64(to, s->term);
    buf_put_be64(to, s->members_index);
    buf_put_be32(to, (uint32_t)s->members.len);
    buf_put(to, s->members.data, s->members.len);
    buf_put_be32(to, (uint32_t)s->data->len);
}

static uint64_t term_of_message(const struct raft_message *m)
{
    switch (m->type) {
    case RAFT_APPEND_ENTRIES:
        return m->append_entries.term;
    case RAFT_APPEND_ENTRIES_RESULT:
        return m->append_entries_result.term;
    case RAFT_REQUEST_VOTE:
        return m->request_vote.term;
    case RAFT_REQUEST_VOTE_RESULT:
        return m->request_vote_result.term;
    case RAFT_INSTALL_SNAPSHOT:
        return m->install_snapshot.term;
    case RAFT_TIMEOUT_NOW:
        return m->timeout_now.term;
    }
    return 0;
}

static void raft_frame_put_head(const struct raft_node *node, const struct raft_message *message,
                                uint64_t first, size_t n, struct buf *to)
{
    buf_put_u8(to, FRAME_VERSION);
    buf_put_u8(to, (uint8_t)message->type);
    buf_put_be16(to, 0);
    buf_put_be64(to, term_of_message(message));
    switch (message->type) {
    case RAFT_APPEND_ENTRIES:
        put_append(node, &message->append_entries, first, n, to);
        break;
    case RAFT_APPEND_ENTRIES_RESULT:
        buf_put_be64(to, message->append_entries_result.rejected);
        buf_put_be64(to, message->append_entries_result.last_log_index);
        break;
    case RAFT_REQUEST_VOTE:
        buf_put_be64(to, message->request_vote.last_log_index);
        buf_put_be64(to, message->request_vote.last_log_term);
        buf_put_u8(to, message->request_vote.disrupt_leader);
        buf_put_u8(to, message->request_vote.pre_vote);
        break;
    case RAFT_REQUEST_VOTE_RESULT:
        buf_put_u8(to, message->request_vote_result.vote_granted);
        buf_put_u8(to, message->request_vote_result.pre_vote);
        break;
    case RAFT_INSTALL_SNAPSHOT:
        put_snapshot(node, to);
        break;
    case RAFT_TIMEOUT_NOW:
        buf_put_be64(to, message->timeout_now.last_log_index);
        buf_put_be64(to, message->timeout_now.last_log_term);
        break;
    }
}

void raft_frame_put(const struct raft_node *node, const struct raft_message *message,
                    uint64_t first, size_t n, struct chain *to)
{
    struct buf head = { 0 };
    raft_frame_put_head(node, message, first, n, &head);
    chain_put(to, head.data, head.len);
    buf_release(&head);
    for (size_t i = 0; i < n; i++) {
        const struct raft_cached *e = raft_cache_find(&node->cache, first + i);
        check(e != NULL);
        uint8_t *at = chain_reserve(to, ENTRY_HEAD);
        store_be64(at, e->term);
        at[8] = (uint8_t)e->kind;
        store_be32(at + 9, e->len);
        raft_frame_put_blob(e->blob, to);
    }
    if (message->type == RAFT_INSTALL_SNAPSHOT) {
        raft_frame_put_blob(node->snapshot.data, to);
    }
}

void raft_report_put(const struct raft_report *report, struct chain *to)
{
    struct buf frame = { 0 };
    buf_put_u8(&frame, FRAME_VERSION);
    buf_put_u8(&frame, FRAME_REPORT);
    buf_put_be16(&frame, 0);
    buf_put_be64(&frame, report->term);
    buf_put_be64(&frame, report->last.index);
    buf_put_be64(&frame, report->last.term);
    buf_put_be64(&frame, report->committed);
    buf_put_be64(&frame, report->wanted);
    buf_put_u8(&frame, (uint8_t)report->n_voters);
    for (size_t i = 0; i < report->n_voters; i++) {
        buf_put_be64(&frame, report->voters[i]);
    }
    chain_put(to, frame.data, frame.len);
    buf_release(&frame);
}

/* ---- reading ----------------------------------------------------------------------------------*/

/* Once `failed`, everything read is zero. */
struct reader {
    struct bytes left;
    bool failed;
};

static const uint8_t *raft_frame_take(struct reader *r, size_t len)
{
    if (r->failed || len > r->left.len) {
        r->failed = true;
        return NULL;
    }
    const uint8_t *at = r->left.data;
    r->left = bytes_of(at + len, r->left.len - len);
    return at;
}

static uint64_t take_u64(struct reader *r)
{
    const uint8_t *at = raft_frame_take(r, 8);
    return at ? load_be64(at) : 0;
}

static uint32_t take_u32(struct reader *r)
{
    const uint8_t *at = raft_frame_take(r, 4);
    return at ? load_be32(at) : 0;
}

static uint8_t take_u8(struct reader *r)
{
    const uint8_t *at = raft_frame_take(r, 1);
    return at ? *at : 0;
}

static bool take_bool(struct reader *r)
{
    uint8_t n = take_u8(r);
    r->failed |= n > 1;
    return n == 1;
}

static struct bytes raft_frame_take_bytes(struct reader *r)
{
    uint32_t len = take_u32(r);
    const uint8_t *at = raft_frame_take(r, len);
    return bytes_of(at, at ? len : 0);
}

/* Validates the entries and returns their total size, or SIZE_MAX. copy_entries() then reads them
 * again, into the single block of memory that the core expects. */
static size_t check_entries(struct reader r, size_t n, uint64_t term_min, uint64_t term_max)
{
    size_t len = 0;
    for (size_t i = 0; i < n; i++) {
        uint64_t term = take_u64(&r);
        uint8_t kind = take_u8(&r);
        struct bytes data = raft_frame_take_bytes(&r);
        bool valid = !r.failed && term >= term_min && term <= term_max &&
                     kind >= RAFT_ENTRY_COMMAND && kind <= RAFT_ENTRY_MEMBERS &&
                     (kind != RAFT_ENTRY_MEMBERS || raft_members_valid(data));
        if (!valid) {
            return SIZE_MAX;
        }
        term_min = term;
        len += data.len;
    }
    return r.left.len == 0 ? len : SIZE_MAX;
}

static void copy_entries(struct reader *r, struct raft_append_entries *m, size_t len)
{
    uint8_t *batch = raft_malloc(len + 1);
    m->entries = raft_malloc(m->n_entries * sizeof *m->entries);
    check(batch != NULL && m->entries != NULL);
    uint8_t *to = batch;
    for (unsigned i = 0; i < m->n_entries; i++) {
        struct raft_entry *e = &m->entries[i];
        *e = (struct raft_entry){ .term = take_u64(r), .batch = batch };
        e->type = take_u8(r);
        struct bytes data = raft_frame_take_bytes(r);
        e->buf = (struct raft_buffer){ .base = to, .len = data.len };
        if (data.len > 0) {
            memcpy(to, data.data, data.len);
        }
        to += data.len;
    }
}

static void parse_append(struct reader *r, struct raft_append_entries *m)
{
    m->prev_log_index = take_u64(r);
    m->prev_log_term = take_u64(r);
    m->leader_commit = take_u64(r);
    uint32_t n = take_u32(r);
    bool valid = !r->failed && (m->prev_log_index == 0) == (m->prev_log_term == 0) &&
                 m->prev_log_term <= m->term && n <= r->left.len / ENTRY_HEAD &&
                 m->prev_log_index <= UINT64_MAX / 2;
    size_t len = valid ? check_entries(*r, n, max_u64(m->prev_log_term, 1), m->term) : SIZE_MAX;
    if (len == SIZE_MAX) {
        r->failed = true;
        return;
    }
    m->n_entries = n;
    if (n > 0) {
        copy_entries(r, m, len);
    }
}

static void raft_frame_parse_snapshot(struct reader *r, struct raft_install_snapshot *m)
{
    m->last_index = take_u64(r);
    m->last_term = take_u64(r);
    m->conf_index = take_u64(r);
    struct bytes members = raft_frame_take_bytes(r), data = raft_frame_take_bytes(r);
    r->failed |= m->last_index == 0 || m->last_index > UINT64_MAX / 2 || m->last_term == 0 ||
                 m->last_term > m->term || m->conf_index == 0 || m->conf_index > m->last_index ||
                 !raft_members_valid(members) || r->left.len > 0;
    if (r->failed) {
        return;
    }
    raft_members_decode(members, &m->conf);
    m->data = (struct raft_buffer){ .base = raft_malloc(data.len + 1), .len = data.len };
    check(m->data.base != NULL);
    if (data.len > 0) {
        memcpy(m->data.base, data.data, data.len);
    }
}

static void parse_body(struct reader *r, uint64_t term, struct raft_message *m)
{
    switch (m->type) {
    case RAFT_APPEND_ENTRIES:
        m->append_entries.term = term;
        parse_append(r, &m->append_entries);
        break;
    case RAFT_APPEND_ENTRIES_RESULT:
        m->append_entries_result.term = term;
        m->append_entries_result.rejected = take_u64(r);
        m->append_entries_result.last_log_index = take_u64(r);
        break;
    case RAFT_REQUEST_VOTE:
        m->request_vote.version = CORE_VERSION;
        m->request_vote.term = term;
        m->request_vote.last_log_index = take_u64(r);
        m->request_vote.last_log_term = take_u64(r);
        m->request_vote.disrupt_leader = take_bool(r);
        m->request_vote.pre_vote = take_bool(r);
        break;
    case RAFT_REQUEST_VOTE_RESULT:
        m->request_vote_result.version = CORE_VERSION;
        m->request_vote_result.term = term;
        m->request_vote_result.vote_granted = take_bool(r);
        m->request_vote_result.pre_vote = take_bool(r);
        break;
    case RAFT_INSTALL_SNAPSHOT:
        m->install_snapshot.term = term;
        raft_frame_parse_snapshot(r, &m->install_snapshot);
        break;
    case RAFT_TIMEOUT_NOW:
        m->timeout_now.term = term;
        m->timeout_now.last_log_index = take_u64(r);
        m->timeout_now.last_log_term = take_u64(r);
        break;
    default:
        r->failed = true;
    }
}

int raft_frame_parse(struct bytes frame, struct raft_message *ret_message)
{
    if (frame.len < FRAME_HEAD || frame.data[0] != FRAME_VERSION ||
        load_be16(frame.data + 2) != 0) {
        return -EBADMSG;
    }
    struct raft_message m = { .type = frame.data[1], .server_address = "" };
    uint64_t term = load_be64(frame.data + 4);
    struct reader r = { .left = bytes_part(frame, FRAME_HEAD, frame.len - FRAME_HEAD) };
    if (term == 0 || term > UINT64_MAX / 2) {
        return -EBADMSG;
    }
    parse_body(&r, term, &m);
    if (r.failed || r.left.len > 0) {
        raft_message_release(&m);
        return -EBADMSG;
    }
    *ret_message = m;
    return 0;
}

bool raft_report_parse(struct bytes frame, struct raft_report *ret_report)
{
    struct reader r = { .left = frame };
    if (take_u32(&r) != (FRAME_VERSION << 24 | FRAME_REPORT << 16)) {
        return false;
    }
    struct raft_report report = { .term = take_u64(&r) };
    report.last.index = take_u64(&r);
    report.last.term = take_u64(&r);
    report.committed = take_u64(&r);
    report.wanted = take_u64(&r);
    report.n_voters = take_u8(&r);
    r.failed |= report.term == 0 || report.term > UINT64_MAX / 2 ||
                report.last.term > report.term || report.last.index > UINT64_MAX / 2 ||
                report.n_voters > RAFT_MEMBERS_MAX;
    for (size_t i = 0; i < report.n_voters && !r.failed; i++) {
        report.voters[i] = take_u64(&r);
        r.failed |= report.voters[i] == 0;
    }
    if (r.failed || r.left.len > 0) {
        return false;
    }
    *ret_report = report;
    return true;
}

void raft_message_release(struct raft_message *message)
{
    if (message->type == RAFT_APPEND_ENTRIES && message->append_entries.n_entries > 0) {
        raft_free(message->append_entries.entries[0].batch);
        raft_free(message->append_entries.entries);
    }
    if (message->type == RAFT_INSTALL_SNAPSHOT) {
        raft_configuration_close(&message->install_snapshot.conf);
        raft_free(message->install_snapshot.data.base);
    }
}

enum raft_sender raft_frame_sender(struct bytes frame)
{
    switch (frame.len >= FRAME_HEAD ? frame.data[1] : 0) {
    case RAFT_APPEND_ENTRIES:
    case RAFT_INSTALL_SNAPSHOT:
        return RAFT_SENDER_LEADER;
    case RAFT_APPEND_ENTRIES_RESULT:
        return RAFT_SENDER_FOLLOWER;
    default:
        return RAFT_SENDER_OTHER;
    }
}

uint64_t raft_frame_term(struct bytes frame)
{
    return frame.len >= FRAME_HEAD ? load_be64(frame.data + 4) : 0;
}
