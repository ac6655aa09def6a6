/* The range assignor, run by the group's leader. For each topic, its subscribers get consecutive
 * partitions in the order of their ids; the first ones get the remainder. */
#include "member.h"

#include <chronik/wire/codec.h>

enum { MEMBER_VERSION = 3 }; /* of what members write about themselves */

struct assign_member {
    struct text id;
    struct text *topics;
    int32_t n_topics;
    struct member_assignment gets;
};

static int assign_compare(const void *a, const void *b)
{
    return text_compare(((const struct assign_member *)a)->id,
                        ((const struct assign_member *)b)->id);
}

/* A member with an unreadable subscription gets nothing. */
static void assign_read(const struct join_group_response_member *from, struct arena *arena,
                        struct assign_member *to)
{
    struct member_subscription says;
    struct bytes text = from->metadata;
    int16_t version = text.len >= 2 ? (int16_t)load_be16(text.data) : -1;
    to->id = from->member_id;
    if (version >= 0 &&
        wire_decode(client_member_subscription.request, (int16_t)min_i64(version, MEMBER_VERSION),
                    false, bytes_part(text, 2, text.len - 2), arena, &says, NULL)
                .result == WIRE_OK) {
        to->topics = says.topics;
        to->n_topics = says.n_topics;
    }
}

static struct assign_member *assign_read_all(const struct join_group_response *joined,
                                             struct arena *arena)
{
    size_t n = (size_t)joined->n_members;
    struct assign_member *members = arena_zalloc_array(arena, n, sizeof *members);
    for (size_t i = 0; i < n; i++) {
        assign_read(&joined->members[i], arena, &members[i]);
    }
    qsort(members, n, sizeof *members, assign_compare);
    return members;
}

static bool assign_wants(const struct assign_member *member, struct text topic)
{
    for (int32_t i = 0; i < member->n_topics; i++) {
        if (text_equal(member->topics[i], topic)) {
            return true;
        }
    }
    return false;
}

struct client_metadata member_topics(const struct join_group_response *joined, struct arena *arena)
{
    struct assign_member *members = assign_read_all(joined, arena);
    int32_t most = 0, n = 0;
    for (int32_t i = 0; i < joined->n_members; i++) {
        most += members[i].n_topics;
    }
    const char **topics = arena_zalloc_array(arena, (size_t)most, sizeof *topics);
    for (int32_t i = 0; i < joined->n_members; i++) {
        for (int32_t t = 0; t < members[i].n_topics; t++) {
            int32_t k = 0;
            while (k < n && !text_is(members[i].topics[t], topics[k])) {
                k++;
            }
            if (k == n) {
                topics[n++] = arena_printf(arena, "%.*s", TEXT_ARG(members[i].topics[t])).data;
            }
        }
    }
    return (struct client_metadata){ .names = topics, .n_names = (size_t)n };
}

static void assign_topic(struct assign_member *members, int32_t n_members,
                         const struct metadata_response_topic *topic, struct arena *arena)
{
    int32_t n_wanting = 0, nth = 0, next = 0;
    for (int32_t i = 0; i < n_members; i++) {
        n_wanting += assign_wants(&members[i], topic->name);
    }
    for (int32_t i = 0; i < n_members; i++) {
        if (!assign_wants(&members[i], topic->name)) {
            continue;
        }
        struct member_assignment *gets = &members[i].gets;
        int32_t n = topic->n_partitions / n_wanting + (nth++ < topic->n_partitions % n_wanting);
        int32_t *run = arena_zalloc_array(arena, (size_t)n, sizeof *run);
        for (int32_t p = 0; p < n; p++) {
            run[p] = next++;
        }
        if (n > 0 && gets->n_topics < members[i].n_topics) { /* a broker may repeat a topic */
            gets->topics[gets->n_topics++] =
                (struct member_assignment_topic){ topic->name, run, n };
        }
    }
}

void member_assign(const struct join_group_response *joined,
                   const struct metadata_response *metadata, struct arena *arena,
                   struct sync_group_request *request)
{
    struct assign_member *members = assign_read_all(joined, arena);
    int32_t n = joined->n_members;
    for (int32_t i = 0; i < n; i++) {
        members[i].gets = member_assignment_default;
        members[i].gets.topics =
            arena_zalloc_array(arena, (size_t)members[i].n_topics, sizeof *members[i].gets.topics);
    }
    for (int32_t t = 0; t < metadata->n_topics; t++) {
        assign_topic(members, n, &metadata->topics[t], arena);
    }
    request->assignments = arena_zalloc_array(arena, (size_t)n, sizeof *request->assignments);
    request->n_assignments = n;
    for (int32_t i = 0; i < n; i++) {
        struct chain out = { 0 };
        uint8_t version[2] = { 0, 0 };
        chain_put(&out, version, sizeof version);
        wire_encode(client_member_assignment.request, 0, false, &members[i].gets, &out);
        uint8_t *text = arena_alloc(arena, out.len);
        chain_copy(&out, text);
        request->assignments[i] =
            (struct sync_group_request_assignment){ members[i].id, bytes_of(text, out.len) };
        chain_release(&out);
    }
}
