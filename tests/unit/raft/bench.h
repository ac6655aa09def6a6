/* One Raft replica with a host that keeps everything it is asked for, driven by hand. */
#ifndef CHRONIK_TESTS_UNIT_RAFT_BENCH_H
#define CHRONIK_TESTS_UNIT_RAFT_BENCH_H

#include "../../support/test.h"

#include <chronik/base/random.h>
#include <chronik/raft/node.h>
#include <errno.h>

enum { FRAMES_MAX = 64, WRITES_MAX = 64 };
enum { APPEND = 1, APPEND_RESULT, VOTE, VOTE_RESULT, INSTALL, TIMEOUT_NOW };

/* A node with a host that keeps everything it is asked for. */
struct bench {
    struct raft_node *node;
    uint64_t now_ms;
    struct sent {
        uint64_t peer;
        struct buf frame;
    } sent[FRAMES_MAX];
    size_t n_sent;
    struct asked_write {
        uint64_t ticket, first, index; /* of entries; of a snapshot */
        size_t n;
        bool is_vote, is_log, install;
        uint64_t term, vote;
    } writes[WRITES_MAX];
    size_t n_writes, n_done; /* asked for; reported as done */
    uint64_t applied, restored;
    struct raft_role role;
    unsigned snapshots_taken;
};

static inline struct asked_write *new_write(struct bench *b, uint64_t ticket)
{
    assert_true(b->n_writes < WRITES_MAX);
    b->writes[b->n_writes] = (struct asked_write){ .ticket = ticket };
    return &b->writes[b->n_writes++];
}

static inline void on_save_vote(void *host, uint64_t ticket, uint64_t term, uint64_t vote)
{
    struct asked_write *w = new_write(host, ticket);
    w->is_vote = true;
    w->term = term;
    w->vote = vote;
}

static inline void on_write_log(void *host, uint64_t ticket, uint64_t first,
                                const struct raft_item *items, size_t n)
{
    struct asked_write *w = new_write(host, ticket);
    (void)items;
    w->is_log = true;
    w->first = first;
    w->n = n;
}

static inline void on_write_snapshot(void *host, uint64_t ticket, const struct raft_image *snapshot,
                                     uint64_t keep_from, bool install)
{
    struct asked_write *w = new_write(host, ticket);
    (void)keep_from;
    w->index = snapshot->index;
    w->install = install;
}

static inline void on_send(void *host, uint64_t peer, struct chain *frame)
{
    struct bench *b = host;
    assert_true(b->n_sent < FRAMES_MAX);
    struct sent *s = &b->sent[b->n_sent++];
    s->peer = peer;
    chain_copy(frame, buf_reserve(&s->frame, frame->len));
    s->frame.len = frame->len;
}

static inline void on_apply(void *host, uint64_t index, const struct raft_item *item)
{
    struct bench *b = host;
    (void)item;
    assert_int_equal(index, b->applied + 1);
    b->applied = index;
}

static inline void on_restore(void *host, const struct raft_image *snapshot)
{
    struct bench *b = host;
    b->applied = snapshot->index;
    b->restored++;
}

static inline bool on_take_snapshot(void *host, struct buf *to)
{
    ((struct bench *)host)->snapshots_taken++;
    buf_put(to, "state", 5);
    return true;
}

static inline void on_role_changed(void *host, const struct raft_role *role)
{
    ((struct bench *)host)->role = *role;
}

static const struct raft_host HOST = {
    .save_vote = on_save_vote,
    .write_log = on_write_log,
    .write_snapshot = on_write_snapshot,
    .send = on_send,
    .apply = on_apply,
    .restore = on_restore,
    .take_snapshot = on_take_snapshot,
    .role_changed = on_role_changed,
};

/* ---- opening ----------------------------------------------------------------------------------*/

static inline struct buf members_of(const char *roles)
{
    static const char *const names[] = { "1", "2", "3", "4", "5" };
    struct raft_member members[5];
    struct buf encoded = { 0 };
    size_t n = 0;
    for (; roles[n] != '\0'; n++) {
        members[n] =
            (struct raft_member){ .id = n + 1,
                                  .address = names[n],
                                  .role = roles[n] == 'v' ? RAFT_MEMBER_VOTER : RAFT_MEMBER_SPARE };
    }
    raft_node_bootstrap(members, n, &encoded);
    return encoded;
}

static const char PAYLOAD[] = "command";

/* Opens node 2 of a group with `roles` ("vvv"), with entries 1 to `last` of term `log_term`. */
static inline void open_bench(struct bench *b, const char *roles, uint64_t term, uint64_t vote,
                              uint64_t last, uint64_t log_term)
{
    struct buf members = members_of(roles);
    struct raft_item items[100];
    struct raft_node_config config = {
        .id = 2, .seed = 3, .snapshot_entries = 1000, .trailing = 10
    };
    *b = (struct bench){ .now_ms = 1000 };
    items[0] = (struct raft_item){ 1, RAFT_ENTRY_MEMBERS, buf_bytes(&members) };
    for (uint64_t i = 1; i < last; i++) {
        items[i] = (struct raft_item){ log_term, RAFT_ENTRY_COMMAND, bytes_of(PAYLOAD, 7) };
    }
    struct raft_disk_state disk = {
        .term = term, .vote = vote, .first = 1, .items = items, .n_items = last
    };
    assert_int_equal(raft_node_open(&config, &HOST, b, &disk, b->now_ms, &b->node), 0);
    buf_release(&members);
}

/* Opens node 2 with a snapshot at `index` and the entries behind `first - 1`, all of term 1. */
static inline void open_compacted(struct bench *b, uint64_t index, uint64_t first, uint64_t last)
{
    struct buf members = members_of("vvv");
    struct raft_item items[100];
    struct raft_node_config config = { .id = 2, .seed = 3 };
    struct raft_image snapshot = { .index = index,
                                   .term = 1,
                                   .members_index = 1,
                                   .members = buf_bytes(&members),
                                   .data = bytes_of("state", 5) };
    *b = (struct bench){ .now_ms = 1000 };
    for (uint64_t i = first; i <= last; i++) {
        items[i - first] = (struct raft_item){ 1, RAFT_ENTRY_COMMAND, bytes_of(PAYLOAD, 7) };
    }
    struct raft_disk_state disk = { .term = 1,
                                    .snapshot = &snapshot,
                                    .first = first,
                                    .items = items,
                                    .n_items = last + 1 - first };
    assert_int_equal(raft_node_open(&config, &HOST, b, &disk, b->now_ms, &b->node), 0);
    buf_release(&members);
}

static inline void forget_sent(struct bench *b)
{
    for (size_t i = 0; i < b->n_sent; i++) {
        buf_release(&b->sent[i].frame);
    }
    memset(b->sent, 0, sizeof b->sent);
    b->n_sent = 0;
}

static inline void close_bench(struct bench *b)
{
    raft_node_close(b->node);
    forget_sent(b);
}

/* Reports the next write as durable. */
static inline void written(struct bench *b)
{
    assert_true(b->n_done < b->n_writes);
    assert_int_equal(raft_node_written(b->node, b->now_ms, b->writes[b->n_done++].ticket), 0);
}

static inline void all_written(struct bench *b)
{
    while (b->n_done < b->n_writes) {
        written(b);
    }
}

/* ---- frames -----------------------------------------------------------------------------------*/

static inline struct buf frame_of(uint8_t type, uint64_t term)
{
    struct buf f = { 0 };
    buf_put_u8(&f, 1);
    buf_put_u8(&f, type);
    buf_put_be16(&f, 0);
    buf_put_be64(&f, term);
    return f;
}

static inline struct buf append_frame(uint64_t term, uint64_t prev, uint64_t prev_term,
                                      uint64_t commit, uint32_t n)
{
    struct buf f = frame_of(APPEND, term);
    buf_put_be64(&f, prev);
    buf_put_be64(&f, prev_term);
    buf_put_be64(&f, commit);
    buf_put_be32(&f, n);
    return f;
}

static inline void put_entry(struct buf *f, uint64_t term, uint8_t kind, struct bytes data)
{
    buf_put_be64(f, term);
    buf_put_u8(f, kind);
    buf_put_be32(f, (uint32_t)data.len);
    buf_put(f, data.data, data.len);
}

static inline void put_commands(struct buf *f, uint64_t term, uint32_t n)
{
    while (n-- > 0) {
        put_entry(f, term, RAFT_ENTRY_COMMAND, bytes_of(PAYLOAD, 7));
    }
}

static inline struct buf vote_frame(uint64_t term, uint64_t last, uint64_t last_term, bool pre_vote)
{
    struct buf f = frame_of(VOTE, term);
    buf_put_be64(&f, last);
    buf_put_be64(&f, last_term);
    buf_put_u8(&f, 0);
    buf_put_u8(&f, pre_vote);
    return f;
}

static inline struct buf install_frame(uint64_t term, uint64_t index, uint64_t index_term)
{
    struct buf f = frame_of(INSTALL, term), members = members_of("vvv");
    buf_put_be64(&f, index);
    buf_put_be64(&f, index_term);
    buf_put_be64(&f, 1);
    buf_put_be32(&f, (uint32_t)members.len);
    buf_put(&f, members.data, members.len);
    buf_put_be32(&f, 5);
    buf_put(&f, "state", 5);
    buf_release(&members);
    return f;
}

/* Hands a frame over, and frees it. */
static inline int receive_on(struct bench *b, uint64_t peer, uint64_t connection, struct buf f)
{
    int error = raft_node_receive(b->node, b->now_ms, peer, connection, buf_bytes(&f));
    buf_release(&f);
    return error;
}

static inline void receive(struct bench *b, uint64_t peer, struct buf f)
{
    assert_int_equal(receive_on(b, peer, 1, f), 0);
}

static inline uint8_t type_of(const struct bench *b, size_t i)
{
    assert_true(i < b->n_sent);
    return b->sent[i].frame.data[1];
}

/* The k-th number of a frame behind its head. */
static inline uint64_t number_of(const struct bench *b, size_t i, unsigned k)
{
    return load_be64(b->sent[i].frame.data + 12 + 8 * k);
}

static inline uint64_t term_of(const struct bench *b, size_t i)
{
    return load_be64(b->sent[i].frame.data + 4);
}

static inline bool uses_members(const struct bench *b, const char *roles)
{
    struct raft_member members[RAFT_MEMBERS_MAX];
    size_t n = raft_node_members(b->node, members);
    for (size_t i = 0; i < n && n == strlen(roles); i++) {
        if (members[i].role != (roles[i] == 'v' ? RAFT_MEMBER_VOTER : RAFT_MEMBER_SPARE)) {
            return false;
        }
    }
    return n == strlen(roles);
}

#endif
