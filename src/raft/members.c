/* The set of servers: libraft's encoding of it, and which changes are allowed.
 *
 *   0 format  uint8     1
 *   1 count   uint64    little-endian, as are all numbers here
 *   9 count times: id uint64, address (ended by a zero byte), role uint8
 *     zeros up to a multiple of 8
 *
 * The core decodes it without looking at its length, so everything is checked here first. Roles
 * have the core's numbers.
 *
 * The core checks only that the previous change is committed, and it tracks each server's progress
 * by position in the set. So this file rejects: a change of more than one server, or of their order
 * (L9); a change by a leader that has not yet committed an entry of its own term; a group that
 * shrinks to one voter (L6); the promotion of a server that has not caught up (L10). */
#include "internal.h"

#include <chronik/base/refusal.h>
#include <errno.h>

_Static_assert((int)RAFT_MEMBER_STANDBY == (int)RAFT_STANDBY &&
                   (int)RAFT_MEMBER_VOTER == (int)RAFT_VOTER &&
                   (int)RAFT_MEMBER_SPARE == (int)RAFT_SPARE,
               "roles have the core's numbers");

enum { MEMBERS_HEAD = 9 };

static uint64_t raft_members_load_le64(const uint8_t *at)
{
    return __builtin_bswap64(load_be64(at));
}

/* Returns the encoded size of the member at the start of `left`; 0 if it is malformed. */
static size_t member_len(struct bytes left)
{
    const uint8_t *end = left.len > 8 ? memchr(left.data + 8, 0, left.len - 8) : NULL;
    if (end == NULL) {
        return 0;
    }
    size_t len = (size_t)(end - left.data) + 2;
    bool valid =
        len <= left.len && raft_members_load_le64(left.data) != 0 && end[1] <= RAFT_MEMBER_SPARE;
    return valid ? len : 0;
}

/* Returns false if the core rejects the set, which it does for duplicate ids and addresses. */
static bool members_decode(struct bytes encoded, struct raft_configuration *ret_members)
{
    struct raft_buffer buffer = { .base = (void *)(uintptr_t)encoded.data, .len = encoded.len };
    return raft_configuration_decode(&buffer, ret_members) == 0;
}

bool raft_members_valid(struct bytes encoded)
{
    if (encoded.len < MEMBERS_HEAD || encoded.data[0] != 1) {
        return false;
    }
    uint64_t n = raft_members_load_le64(encoded.data + 1);
    if (n == 0 || n > RAFT_MEMBERS_MAX) {
        return false;
    }
    struct bytes left = bytes_part(encoded, MEMBERS_HEAD, encoded.len - MEMBERS_HEAD);
    for (uint64_t i = 0; i < n; i++) {
        size_t len = member_len(left);
        if (len == 0) {
            return false;
        }
        left = bytes_part(left, len, left.len - len);
    }
    struct raft_configuration members;
    bool valid = members_decode(encoded, &members);
    if (valid) {
        raft_configuration_close(&members);
    }
    return valid;
}

void raft_members_decode(struct bytes encoded, struct raft_configuration *ret_members)
{
    check(members_decode(encoded, ret_members));
}

void raft_configuration_put(const struct raft_configuration *set, struct buf *to)
{
    struct raft_buffer encoded;
    require_memory(raft_configuration_encode(set, &encoded) == 0);
    buf_put(to, encoded.base, encoded.len);
    raft_free(encoded.base);
}

void raft_node_bootstrap(const struct raft_member *members, size_t n, struct buf *to)
{
    struct raft_configuration set;
    raft_configuration_init(&set);
    for (size_t i = 0; i < n; i++) {
        check(raft_configuration_add(&set, members[i].id, members[i].address,
                                     (int)members[i].role) == 0);
    }
    raft_configuration_put(&set, to);
    raft_configuration_close(&set);
}

size_t raft_disk_members(const struct raft_disk_state *disk,
                         struct raft_member to[RAFT_MEMBERS_MAX])
{
    struct bytes encoded = disk->snapshot ? disk->snapshot->members : bytes_of(NULL, 0);
    for (size_t i = 0; i < disk->n_items; i++) {
        if (disk->items[i].kind == RAFT_ENTRY_MEMBERS) {
            encoded = disk->items[i].data;
        }
    }
    if (encoded.data == NULL || !raft_members_valid(encoded)) {
        return 0;
    }
    size_t n = (size_t)raft_members_load_le64(encoded.data + 1);
    struct bytes left = bytes_part(encoded, MEMBERS_HEAD, encoded.len - MEMBERS_HEAD);
    for (size_t i = 0; i < n; i++) {
        size_t len = member_len(left);
        to[i] = (struct raft_member){ .id = raft_members_load_le64(left.data),
                                      .address = (const char *)left.data + 8,
                                      .role = (enum raft_member_role)left.data[len - 1] };
        left = bytes_part(left, len, left.len - len);
    }
    return n;
}

bool raft_node_is_sole_voter(const struct raft_disk_state *disk, uint64_t id)
{
    struct raft_member members[RAFT_MEMBERS_MAX];
    size_t n = raft_disk_members(disk, members);
    bool votes = false, others = false;
    for (size_t i = 0; i < n; i++) {
        if (members[i].role == RAFT_MEMBER_VOTER) {
            votes |= members[i].id == id;
            others |= members[i].id != id;
        }
    }
    return votes && !others;
}

size_t raft_node_members(const struct raft_node *node, struct raft_member to[RAFT_MEMBERS_MAX])
{
    const struct raft_configuration *set = &node->raft.configuration;
    for (unsigned i = 0; i < set->n; i++) {
        to[i] = (struct raft_member){ .id = set->servers[i].id,
                                      .address = set->servers[i].address,
                                      .role = (enum raft_member_role)set->servers[i].role };
    }
    return set->n;
}

uint64_t raft_node_members_index(const struct raft_node *node)
{
    return max_u64(node->raft.configuration_committed_index,
                   node->raft.configuration_uncommitted_index);
}

bool raft_node_members_committed(const struct raft_node *node)
{
    return node->raft.configuration_uncommitted_index == 0;
}

/* ---- changes ----------------------------------------------------------------------------------*/

static bool raft_members_same(const struct raft_member *a, const struct raft_member *b)
{
    return a->id == b->id && a->role == b->role;
}

/* Returns true if exactly one server is added, removed or given another role, and all others keep
 * their order (L9). */
static bool one_differs(const struct raft_member *now, size_t n_now,
                        const struct raft_member *members, size_t n)
{
    size_t at = 0;
    while (at < n_now && at < n && raft_members_same(&now[at], &members[at])) {
        at++;
    }
    bool one = n != n_now || (at < n && now[at].id == members[at].id);
    size_t old = at + (n <= n_now), new = at + (n >= n_now);
    while (one && old < n_now && new < n) {
        one = raft_members_same(&now[old++], &members[new ++]);
    }
    return one && old == n_now && new == n;
}

static unsigned voters_in(const struct raft_member *members, size_t n)
{
    unsigned voters = 0;
    for (size_t i = 0; i < n; i++) {
        voters += members[i].role == RAFT_MEMBER_VOTER;
    }
    return voters;
}

/* A new voter must already be a member and have the entry that added it, and so everything
 * committed before (L10). */
static int check_new_voter(const struct raft_node *node, const struct raft_member *now,
                           size_t n_now, const struct raft_member *members, size_t n)
{
    uint64_t needed = node->raft.configuration_committed_index;
    for (size_t i = 0; i < n; i++) {
        size_t at = 0;
        while (at < n_now && now[at].id != members[i].id) {
            at++;
        }
        if (members[i].role == RAFT_MEMBER_VOTER && at == n_now) {
            return -EINVAL;
        }
        if (members[i].role == RAFT_MEMBER_VOTER && now[at].role != RAFT_MEMBER_VOTER &&
            raft_node_match(node, members[i].id) < needed) {
            return -EAGAIN;
        }
    }
    return 0;
}

int raft_node_change(struct raft_node *node, uint64_t now_ms, const struct raft_member *members,
                     size_t n)
{
    struct raft_member now[RAFT_MEMBERS_MAX];
    size_t n_now = raft_node_members(node, now);
    unsigned voters_min = voters_in(now, n_now) == 1 ? 1 : 2;
    node->now_ms = max_u64(node->now_ms, now_ms);
    if (n > RAFT_MEMBERS_MAX || !one_differs(now, n_now, members, n) ||
        voters_in(members, n) < voters_min) {
        return -EINVAL;
    }
    bool may = node->vote_ticket == 0 && node->role.ready &&
               node->raft.configuration_uncommitted_index == 0 &&
               node->raft.leader_state.promotee_id == 0;
    int error = may ? check_new_voter(node, now, n_now, members, n) : -EAGAIN;
    if (error != 0) {
        return error;
    }
    struct buf encoded = { 0 };
    raft_node_bootstrap(members, n, &encoded);
    error = raft_node_append(node, RAFT_ENTRY_MEMBERS, buf_bytes(&encoded));
    buf_release(&encoded);
    if (error == 0) {
        error = raft_node_advance(node);
    }
    return error;
}
