/* A member of the classic protocol: join, sync, ask what is committed, then commit and send
 * heartbeats until an answer says that there is something else to do; one request at a time. The
 * leader shares out the keys, one after the other. Subscriptions and assignments are those of
 * Kafka's ConsumerProtocol, which the coordinator of a consumer group reads and writes. */
#include "groups_internal.h"

enum { SYNC_VERSION = 5, BEAT_VERSION = 4, LEAVE_VERSION = 5 };

/* ---- ConsumerProtocol -------------------------------------------------------------------------*/

static void put_short_string(struct buf *to, const char *string)
{
    buf_put_be16(to, (uint16_t)strlen(string));
    buf_put(to, string, strlen(string));
}

/* The topics of the keys that are `chosen`, with their partitions; NULL: all, without them. The
 * keys of a topic are neighbours. */
static void put_topics(const struct subscribers *group, const bool *chosen, struct buf *to)
{
    const struct history_key *keys = group->history->keys;
    size_t topics_at = to->len, partitions_at = 0;
    const char *last = "";
    buf_put_be32(to, 0);
    for (unsigned k = 0; k < group->n_keys; k++) {
        if (chosen != NULL && !chosen[k]) {
            continue;
        }
        if (strcmp(keys[k].topic, last) != 0) {
            last = keys[k].topic;
            store_be32(to->data + topics_at, load_be32(to->data + topics_at) + 1);
            put_short_string(to, last);
            partitions_at = to->len;
            if (chosen != NULL) {
                buf_put_be32(to, 0);
            }
        }
        if (chosen != NULL) {
            store_be32(to->data + partitions_at, load_be32(to->data + partitions_at) + 1);
            buf_put_be32(to, (uint32_t)keys[k].partition);
        }
    }
}

static void put_subscription(const struct member *m, struct buf *to)
{
    int16_t version = m->classic.protocol_version;
    buf_put_be16(to, (uint16_t)version);
    put_topics(m->group, NULL, to);
    buf_put_be32(to, UINT32_MAX); /* no user data */
    if (version >= 1) {
        put_topics(m->group, m->mine, to);
    }
    if (version >= 2) {
        buf_put_be32(to, (uint32_t)m->generation);
    }
    if (version >= 3) {
        buf_put_be16(to, UINT16_MAX); /* no rack */
    }
}

/* The user data names the generation and the member; a group with user data cannot be converted. */
static void put_share(const struct member *m, unsigned i, struct buf *to)
{
    const char *who = m->classic.shares[i].who;
    bool *chosen = mem_zalloc_array(m->group->n_keys, sizeof *chosen);
    for (unsigned k = i; k < m->group->n_keys; k += m->classic.n_others) {
        chosen[k] = true;
    }
    buf_put_be16(to, 0);
    put_topics(m->group, chosen, to);
    if (m->group->habits.protocols == ONLY_CLASSIC) {
        buf_put_be32(to, (uint32_t)(4 + strlen(who)));
        buf_put_be32(to, (uint32_t)m->generation);
        buf_put(to, who, strlen(who));
    } else {
        buf_put_be32(to, UINT32_MAX);
    }
    free(chosen);
}

/* Takes `n` bytes from the front. Where they are missing, the life fails and they are zeros. */
static const uint8_t *take_bytes(struct bytes *from, size_t n)
{
    static const uint8_t ZEROS[UINT16_MAX];
    if (from->len < n) {
        world_fail("an assignment ends too early");
        return ZEROS;
    }
    *from = bytes_of(from->data + n, from->len - n);
    return from->data - n;
}

/* Makes the keys of an assignment the member's. Returns its user data. */
static struct bytes take_keys(struct member *m, struct bytes in)
{
    const struct subscribers *group = m->group;
    memset(m->mine, 0, group->n_keys * sizeof *m->mine);
    take_bytes(&in, 2);
    for (uint32_t t = load_be32(take_bytes(&in, 4)); t > 0 && !world->failed; t--) {
        uint16_t len = load_be16(take_bytes(&in, 2));
        struct text topic = text_part((const char *)take_bytes(&in, len), len);
        for (uint32_t p = load_be32(take_bytes(&in, 4)); p > 0 && !world->failed; p--) {
            int32_t partition = (int32_t)load_be32(take_bytes(&in, 4));
            unsigned key = history_find(group->history, topic, NULL, partition);
            if (key < group->n_keys) {
                m->mine[key] = true;
            } else if (!excused_for(EXEMPT_OLD_SUBSCRIPTION,
                                    m->instance[0] != 0 &&
                                        group->habits.protocols == BOTH_PROTOCOLS,
                                    "%.*s-%d for member %u of %s", TEXT_ARG(topic), partition,
                                    m->number, group->id)) {
                world_fail("member %u of %s gets %.*s-%" PRId32 ", which it does not subscribe to",
                           m->number, group->id, TEXT_ARG(topic), partition);
            }
        }
    }
    take_bytes(&in, 4);
    return in;
}

/* ---- joining ----------------------------------------------------------------------------------*/

static int compare_shares(const void *a, const void *b)
{
    return strcmp(((const struct share *)a)->id, ((const struct share *)b)->id);
}

static void learn_members(struct classic_state *c, const struct join_group_response *in)
{
    free(c->shares);
    c->shares = mem_zalloc_array((size_t)in->n_members + 1, sizeof *c->shares);
    c->n_others = 0;
    for (int32_t i = 0; i < in->n_members && !in->skip_assignment; i++) {
        const struct join_group_response_member *from = &in->members[i];
        struct share *to = &c->shares[c->n_others++];
        member_set_id(to->id, from->member_id);
        if (c->join_version >= 5) {
            member_set_id(to->who, from->group_instance_id.data != NULL ? from->group_instance_id
                                                                        : from->member_id);
        }
    }
    qsort(c->shares, c->n_others, sizeof *c->shares, compare_shares);
}

static void joined(void *arg, const void *response)
{
    struct member *m = arg;
    const struct join_group_response *in = response;
    int16_t error = in != NULL ? in->error : KAFKA_REQUEST_TIMED_OUT;
    if (!member_hear(m)) {
        return;
    }
    if (error == KAFKA_MEMBER_ID_REQUIRED) {
        member_set_id(m->id, in->member_id);
    } else if (member_is_fine(m, "joins", error) && in != NULL) {
        member_set_id(m->id, in->member_id);
        m->generation = in->generation;
        m->phase = SYNCING;
        m->settled = false;
        learn_members(&m->classic, in);
        detail("member %u of %s is %s in generation %" PRId32 " led by %.*s, %" PRId32 " members",
               m->number, m->group->id, m->id, m->generation, TEXT_ARG(in->leader), in->n_members);
    }
}

static void join(struct member *m)
{
    struct buf said = { 0 };
    member_release_keys(m);
    if (!m->classic.cooperative || m->id[0] == 0) {
        memset(m->mine, 0, m->group->n_keys * sizeof *m->mine);
    }
    put_subscription(m, &said);
    struct join_group_request_protocol protocol = { text_of("one-by-one"), buf_bytes(&said) };
    struct join_group_request request = join_group_request_default;
    request.group_id = text_of(m->group->id);
    request.session_timeout_ms = m->group->habits.session_ms;
    request.rebalance_timeout_ms = m->group->habits.rebalance_ms;
    request.member_id = text_of(m->id);
    request.group_instance_id = member_instance(m);
    request.protocol_type = text_of("consumer");
    request.protocols = &protocol;
    request.n_protocols = 1;
    member_ask(m, &wire_join_group, m->classic.join_version, &request, joined);
    buf_release(&said);
}

/* ---- shares -----------------------------------------------------------------------------------*/

/* In a group that is never converted, generations rise, and shares are those of the leader. */
static void judge_share(struct member *m, struct bytes user_data)
{
    struct subscribers *group = m->group;
    struct text me = text_of(m->instance[0] != 0 ? m->instance : m->id);
    int32_t generation = (int32_t)load_be32(take_bytes(&user_data, 4));
    struct text who = text_part((const char *)user_data.data, user_data.len);
    if (generation != m->generation || (who.len > 0 && !text_equal(who, me))) {
        world_fail("member %u of %s gets a share that is not its own, of generation %" PRId32,
                   m->number, group->id, m->generation);
    }
    if (m->generation < m->classic.newest) {
        world_fail("member %u of %s gets a share of generation %" PRId32
                   ", behind one of generation %" PRId32,
                   m->number, group->id, m->generation, m->classic.newest);
    }
    group->generation = (int32_t)max_i64(group->generation, m->generation);
    for (unsigned k = 0; k < group->n_keys; k++) {
        if (m->mine[k]) {
            judge_own(subscribers_judge(group), m->owner, group->name, m->generation, k);
        }
    }
}

static void take_share(struct member *m, struct bytes assignment)
{
    const struct subscribers *group = m->group;
    bool *before = mem_dup(m->mine, group->n_keys * sizeof *before);
    struct bytes user_data = take_keys(m, assignment);
    if (group->habits.protocols == ONLY_CLASSIC) {
        judge_share(m, user_data);
    }
    m->phase = ASKING;
    for (unsigned k = 0; k < group->n_keys; k++) {
        m->phase = before[k] && !m->mine[k] ? JOINING : m->phase;
    }
    member_renew_lease(m, group->habits.session_ms);
    free(before);
}

static void synced(void *arg, const void *response)
{
    struct member *m = arg;
    const struct sync_group_response *in = response;
    int16_t error = in != NULL ? in->error : KAFKA_REQUEST_TIMED_OUT;
    if (member_hear(m) && member_is_fine(m, "syncs", error) && in != NULL) {
        take_share(m, in->assignment);
    }
}

static void sync_up(struct member *m)
{
    struct classic_state *c = &m->classic;
    c->newest = m->group->generation; /* the answer may be on its way for long */
    struct sync_group_request_assignment *to = mem_zalloc_array(c->n_others + 1, sizeof *to);
    struct buf *shares = mem_zalloc_array(c->n_others + 1, sizeof *shares);
    struct sync_group_request request = sync_group_request_default;
    for (unsigned i = 0; i < c->n_others; i++) {
        put_share(m, i, &shares[i]);
        to[i].member_id = text_of(c->shares[i].id);
        to[i].assignment = buf_bytes(&shares[i]);
    }
    request.group_id = text_of(m->group->id);
    request.generation = m->generation;
    request.member_id = text_of(m->id);
    request.group_instance_id = member_instance(m);
    request.protocol_type = text_of("consumer");
    request.protocol_name = text_of("one-by-one");
    request.assignments = to;
    request.n_assignments = (int32_t)c->n_others;
    member_begin_beat(m);
    member_ask(m, &wire_sync_group, SYNC_VERSION, &request, synced);
    for (unsigned i = 0; i < c->n_others; i++) {
        buf_release(&shares[i]);
    }
    free(shares);
    free(to);
}

/* ---- working, leaving -------------------------------------------------------------------------*/

/* Only a sync gives a lease: a coordinator that is loading accepts any heartbeat. */
static void beaten(void *arg, const void *response)
{
    struct member *m = arg;
    const struct heartbeat_response *in = response;
    int16_t error = in != NULL ? in->error : KAFKA_REQUEST_TIMED_OUT;
    if (member_hear(m) && member_is_fine(m, "sends a heartbeat", error)) {
        m->settled = m->settled || (m->group->settling && !member_has_keys(m));
    }
}

static void send_heartbeat(struct member *m)
{
    const struct heartbeat_request request = {
        .group_id = text_of(m->group->id),
        .generation = m->generation,
        .member_id = text_of(m->id),
        .group_instance_id = member_instance(m),
    };
    member_begin_beat(m);
    member_ask(m, &wire_heartbeat, BEAT_VERSION, &request, beaten);
}

void classic_step(struct member *m)
{
    if (m->phase == JOINING) {
        join(m);
    } else if (m->phase == SYNCING) {
        sync_up(m);
    } else if (m->phase == WORKING && member_has_keys(m) && chance(60)) {
        member_commit(m);
    } else if (m->phase == ASKING || (member_has_keys(m) && chance(20))) {
        member_fetch_offsets(m);
    } else {
        send_heartbeat(m);
    }
}

void classic_leave(struct member *m)
{
    struct leave_group_request_member who = { .member_id = text_of(m->id),
                                              .group_instance_id = member_instance(m),
                                              .reason = TEXT_NULL };
    const struct leave_group_request request = { .group_id = text_of(m->group->id),
                                                 .members = &who,
                                                 .n_members = 1 };
    member_ask(m, &wire_leave_group, LEAVE_VERSION, &request, member_left);
}

void classic_appear(struct member *m)
{
    struct classic_state *c = &m->classic;
    c->join_version = m->instance[0] != 0 ? (chance(50) ? 5 : 9) : (int16_t)between(2, 9);
    c->protocol_version = (int16_t)between(0, 3);
    c->cooperative =
        m->group->habits.protocols == BOTH_PROTOCOLS && c->protocol_version >= 1 && chance(50);
}
