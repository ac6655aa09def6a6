/* The state of a consumer group: its members, their timers, the holders of each partition, and the
 * row of the kind. */
#include "consumer.h"

#include <strings.h>

const struct consumer_member_value NO_METADATA = { .rebalance_timeout_ms = -1 };

/* ---- finding ----------------------------------------------------------------------------------*/

struct consumer_group *consumer_find(const struct groups *groups, struct text id)
{
    const struct group *base = groups_find_kind(groups, id, &CONSUMER_GROUP);
    return base != NULL ? base->consumer : NULL;
}

static bool consumer_member_is(const struct map_node *node, const void *id)
{
    return text_equal(container_of(node, struct consumer_member, node)->id,
                      *(const struct text *)id);
}

struct consumer_member *consumer_member(const struct consumer_group *group, struct text id)
{
    struct map_node *node =
        map_find(&group->members, groups_hash_text(group->groups, id), consumer_member_is, &id);
    return node ? container_of(node, struct consumer_member, node) : NULL;
}

static bool consumer_instance_is(const struct map_node *node, const void *id)
{
    return text_equal(container_of(node, struct consumer_member, by_instance)->metadata.instance_id,
                      *(const struct text *)id);
}

struct consumer_member *consumer_instance(const struct consumer_group *group, struct text id)
{
    struct map_node *node = id.data != NULL
                                ? map_find(&group->instances, groups_hash_text(group->groups, id),
                                           consumer_instance_is, &id)
                                : NULL;
    return node ? container_of(node, struct consumer_member, by_instance) : NULL;
}

/* ---- settings ---------------------------------------------------------------------------------*/

const struct group_settings *consumer_settings(struct consumer_group *group)
{
    static const struct group_setting_keys KEYS = {
        .session = GROUP_SETTING_CONSUMER_SESSION_TIMEOUT_MS,
        .heartbeat = GROUP_SETTING_CONSUMER_HEARTBEAT_INTERVAL_MS,
        .assignment_interval = GROUP_SETTING_CONSUMER_ASSIGNMENT_INTERVAL_MS,
        .size_max = SETTING_GROUP_CONSUMER_MAX_SIZE,
    };
    group_settings_refresh(&group->settings, group->base, &KEYS);
    return &group->settings;
}

int consumer_assignor_index(struct text name)
{
    int i = N_ASSIGNORS - 1;
    while (i >= 0 && !text_is(name, ASSIGNORS[i].name)) {
        i--;
    }
    return i;
}

/* The next built-in assignor of group.consumer.assignors, which may name Kafka's classes
 * ("….RangeAssignor"); -1: there is none. */
static int consumer_next_assignor(struct text *list)
{
    while (list->data != NULL) {
        struct text word = text_trim(text_cut(list, ','));
        const char *dot = memrchr(word.data, '.', word.len);
        for (int i = 0; i < N_ASSIGNORS; i++) {
            size_t len = strlen(ASSIGNORS[i].name);
            bool is_class = dot != NULL &&
                            (size_t)(word.data + word.len - dot) == len + strlen(".Assignor") &&
                            strncasecmp(dot + 1, ASSIGNORS[i].name, len) == 0;
            if (is_class || text_is(word, ASSIGNORS[i].name)) {
                return i;
            }
        }
    }
    return -1;
}

bool consumer_offers_assignor(struct groups *groups, struct text name)
{
    struct config_layers config = coord_config(groups->log);
    struct text list = config_text(&config, SETTING_GROUP_CONSUMER_ASSIGNORS);
    int i;
    while ((i = consumer_next_assignor(&list)) >= 0) {
        if (text_is(name, ASSIGNORS[i].name)) {
            return true;
        }
    }
    return false;
}

const struct assignor *consumer_assignor(struct groups *groups, const size_t n_votes[N_ASSIGNORS])
{
    struct config_layers config = coord_config(groups->log);
    struct text list = config_text(&config, SETTING_GROUP_CONSUMER_ASSIGNORS);
    int best = (int)max_i64(consumer_next_assignor(&list), 0), i;
    while ((i = consumer_next_assignor(&list)) >= 0) {
        best = n_votes[i] > n_votes[best] ? i : best;
    }
    return &ASSIGNORS[best];
}

/* ---- memory -----------------------------------------------------------------------------------*/

void consumer_charge(struct consumer_group *group, size_t bytes)
{
    account_charge(&group->base->joined, bytes);
    group->metadata_bytes += bytes;
}

void consumer_refund(struct consumer_group *group, size_t bytes)
{
    account_refund(&group->base->joined, bytes);
    group->metadata_bytes -= bytes;
}

size_t consumer_member_cost(struct text id, const struct consumer_member_value *value)
{
    size_t bytes = mem_cost(sizeof(struct consumer_member)) + mem_cost(id.len) +
                   mem_cost(value->instance_id.len) + mem_cost(value->rack_id.len) +
                   mem_cost(value->client_id.len) + mem_cost(value->client_host.len) +
                   mem_cost(value->server_assignor.len);
    for (int32_t i = 0; value->classic != NULL && i < value->classic->n_protocols; i++) {
        const struct consumer_member_value_protocol *protocol = &value->classic->protocols[i];
        bytes += sizeof *protocol + mem_cost(protocol->name.len) + mem_cost(protocol->metadata.len);
    }
    return bytes;
}

/* ---- holders of partitions --------------------------------------------------------------------*/

static bool holding_is(const struct map_node *node, const void *id)
{
    return uuid_equal(&container_of(node, struct topic_holding, node)->id, id);
}

static uint64_t holding_hash(const struct consumer_group *group, const struct uuid *topic_id)
{
    return hash_bytes(group->groups->seed, topic_id->bytes, sizeof topic_id->bytes);
}

const struct topic_holding *consumer_holding(const struct consumer_group *group,
                                             const struct uuid *topic_id)
{
    struct map_node *node =
        map_find(&group->holdings, holding_hash(group, topic_id), holding_is, topic_id);
    return node ? container_of(node, struct topic_holding, node) : NULL;
}

/* The holding of the partition's topic, with room for the partition. `last` is the previous
 * result, which is most often the same. */
static struct topic_holding *holding_make(struct consumer_group *group, struct topic_holding *last,
                                          const struct assigned *partition)
{
    struct topic_holding *topic = last;
    if (topic == NULL || !uuid_equal(&topic->id, &partition->topic_id)) {
        topic = (struct topic_holding *)consumer_holding(group, &partition->topic_id);
    }
    if (topic == NULL) {
        topic = mem_zalloc(sizeof *topic);
        topic->id = partition->topic_id;
        map_insert(&group->holdings, &topic->node, holding_hash(group, &topic->id));
        account_charge(&group->base->joined, mem_cost(sizeof *topic));
    }
    size_t had = topic->n, size = sizeof *topic->partitions;
    if ((size_t)partition->partition >= had) {
        topic->n = max_u64((size_t)partition->partition + 1, had + had / 2);
        topic->partitions = mem_realloc_array(topic->partitions, topic->n, size);
        memset(topic->partitions + had, 0, (topic->n - had) * size);
        account_charge(&group->base->joined, (topic->n - had) * size);
    }
    return topic;
}

/* Returns a copy of the set, whose partitions the member now holds or has as its target. */
static struct assignment holding_add(struct consumer_member *member, const struct assignment *set,
                                     bool is_target)
{
    struct topic_holding *topic = NULL;
    for (size_t i = 0; i < set->n; i++) {
        topic = holding_make(member->group, topic, &set->at[i]);
        topic->n_uses++;
        if (is_target) {
            topic->partitions[set->at[i].partition].target = member;
        } else {
            topic->partitions[set->at[i].partition].n_holders++;
        }
    }
    size_t bytes = set->n * sizeof *set->at;
    account_charge(&member->group->base->joined, bytes);
    return (struct assignment){ .at = set->n > 0 ? mem_dup(set->at, bytes) : NULL, .n = set->n };
}

/* Undoes holding_add(). A partition that becomes free wakes the member that waits for it. */
static void holding_remove(struct consumer_member *member, struct assignment *set, bool is_target)
{
    struct consumer_group *group = member->group;
    struct topic_holding *topic = NULL;
    for (size_t i = 0; i < set->n; i++) {
        topic = holding_make(group, topic, &set->at[i]);
        struct partition_holding *partition = &topic->partitions[set->at[i].partition];
        if (is_target) {
            partition->target = partition->target != member ? partition->target : NULL;
        } else if (--partition->n_holders == 0 && partition->target != NULL) {
            parking_wake(&partition->target->parking);
        }
        if (--topic->n_uses == 0) {
            account_refund(&group->base->joined,
                           mem_cost(sizeof *topic) + topic->n * sizeof *topic->partitions);
            map_remove(&group->holdings, &topic->node);
            free(topic->partitions);
            free(topic);
            topic = NULL;
        }
    }
    account_refund(&group->base->joined, set->n * sizeof *set->at);
    free(set->at);
    *set = (struct assignment){ 0 };
}

/* ---- timers -----------------------------------------------------------------------------------*/

static void consumer_member_expire(struct consumer_member *member, struct timer *timer,
                                   const char *what)
{
    if (group_member_expires(member->group->base, member->id, timer, what)) {
        consumer_remove(member);
    }
}

static void consumer_session_expired(struct timer *timer)
{
    consumer_member_expire(container_of(timer, struct consumer_member, session), timer,
                           "its session has timed out");
}

static void consumer_rebalance_expired(struct timer *timer)
{
    consumer_member_expire(container_of(timer, struct consumer_member, rebalance), timer,
                           "it has not rebalanced within its max.poll.interval.ms");
}

void consumer_member_touch(struct consumer_member *member)
{
    int32_t ms = member_is_classic(member) ? member->metadata.classic->session_timeout_ms
                                           : consumer_settings(member->group)->session_ms;
    timer_set_in(&member->session, ms_to_ns(ms));
}

/* The requests of a classic member drive its timer (mixed.c). */
static void consumer_member_time_revocation(struct consumer_member *member)
{
    if (member_is_classic(member) || !member->group->groups->is_serving) {
        return;
    }
    if (member->position.state != MEMBER_UNREVOKED) {
        timer_cancel(&member->rebalance);
    } else if (!timer_is_set(&member->rebalance)) {
        timer_set_in(&member->rebalance, ms_to_ns(member->metadata.rebalance_timeout_ms));
    }
}

/* ---- members ----------------------------------------------------------------------------------*/

static void consumer_member_clear_metadata(struct consumer_member *member)
{
    struct consumer_group *group = member->group;
    struct consumer_member_value *metadata = &member->metadata;
    int vote = consumer_assignor_index(metadata->server_assignor);
    if (vote >= 0) {
        group->n_votes[vote]--;
    }
    if (consumer_instance(group, metadata->instance_id) == member) {
        map_remove(&group->instances, &member->by_instance);
    }
    if (metadata->classic != NULL) {
        for (int32_t i = 0; i < metadata->classic->n_protocols; i++) {
            text_drop(&metadata->classic->protocols[i].name);
            free((uint8_t *)metadata->classic->protocols[i].metadata.data);
        }
        free(metadata->classic->protocols);
        free(metadata->classic);
        group->n_classic--;
    }
    text_drop(&metadata->instance_id);
    text_drop(&metadata->rack_id);
    text_drop(&metadata->client_id);
    text_drop(&metadata->client_host);
    text_drop(&metadata->server_assignor);
    name_set_unref(member->names);
    if (member->regex != NULL) {
        member->regex->n_members--;
        consumer_regex_drop_if_unused(group, member->regex);
    }
    consumer_refund(group, member->metadata_bytes);
}

static struct consumer_member_value_classic *
consumer_copy_classic(const struct consumer_member_value_classic *from)
{
    struct consumer_member_value_classic *to = mem_dup(from, sizeof *from);
    to->protocols = mem_zalloc_array((size_t)from->n_protocols, sizeof *to->protocols);
    for (int32_t i = 0; i < from->n_protocols; i++) {
        struct bytes metadata = from->protocols[i].metadata;
        to->protocols[i].name = text_keep(from->protocols[i].name);
        to->protocols[i].metadata = bytes_of(mem_dup(metadata.data, metadata.len), metadata.len);
    }
    return to;
}

void consumer_member_set_metadata(struct consumer_member *member,
                                  const struct consumer_member_value *value)
{
    struct consumer_group *group = member->group;
    struct name_set *names =
        name_set_get(&group->subscriptions, value->topic_names, (size_t)value->n_topic_names);
    struct consumer_regex *regex =
        value->topic_regex.len > 0 ? consumer_regex_make(group, value->topic_regex) : NULL;
    if (regex != NULL) {
        regex->n_members++;
    }
    if (member_is_classic(member) != (value->classic != NULL)) {
        timer_cancel(&member->rebalance);
    }
    consumer_member_clear_metadata(member);
    member->names = names;
    member->regex = regex;
    member->metadata = (struct consumer_member_value){
        .instance_id = text_keep(value->instance_id),
        .rack_id = text_keep(value->rack_id),
        .client_id = text_keep(value->client_id),
        .client_host = text_keep(value->client_host),
        .topic_names = names->names,
        .n_topic_names = (int32_t)names->n,
        .topic_regex = regex != NULL ? regex->source : text_of(""),
        .rebalance_timeout_ms = value->rebalance_timeout_ms,
        .server_assignor = text_keep(value->server_assignor),
        .classic = value->classic != NULL ? consumer_copy_classic(value->classic) : NULL,
    };
    member->metadata_bytes = consumer_member_cost(member->id, value);
    consumer_charge(group, member->metadata_bytes);
    group->n_classic += member_is_classic(member);

    int vote = consumer_assignor_index(value->server_assignor);
    if (vote >= 0) {
        group->n_votes[vote]++;
    }
    struct consumer_member *twin = consumer_instance(group, value->instance_id);
    if (twin != NULL) { /* only in a damaged log */
        map_remove(&group->instances, &twin->by_instance);
    }
    if (value->instance_id.data != NULL) {
        map_insert(&group->instances, &member->by_instance,
                   groups_hash_text(group->groups, value->instance_id));
    }
    if (group->groups->is_serving) {
        consumer_member_touch(member);
        consumer_member_time_revocation(member);
    }
}

void consumer_member_set_target(struct consumer_member *member, const struct assignment *target)
{
    holding_remove(member, &member->target, true);
    member->target = holding_add(member, target, true);
}

/* The new partitions are added first, so that those which stay are never free. */
void consumer_member_set_position(struct consumer_member *member,
                                  const struct member_position *position)
{
    struct member_position before = member->position;
    member->position = *position;
    member->position.assigned = holding_add(member, &position->assigned, false);
    member->position.revoking = holding_add(member, &position->revoking, false);
    if (!member_is_classic(member) && !assignment_overlaps(&before.revoking, &position->revoking)) {
        timer_cancel(&member->rebalance); /* each revocation has the whole timeout */
    }
    holding_remove(member, &before.assigned, false);
    holding_remove(member, &before.revoking, false);
    consumer_member_time_revocation(member);
}

struct consumer_member *consumer_member_new(struct consumer_group *group, struct text id)
{
    struct groups *groups = group->groups;
    struct consumer_member *member = mem_zalloc(sizeof *member);
    member->group = group;
    member->id = text_keep(id);
    member->index = NO_MEMBER;
    timer_init(&member->session, groups->log->loop, consumer_session_expired);
    timer_init(&member->rebalance, groups->log->loop, consumer_rebalance_expired);
    parking_init(&member->parking, groups, NULL);
    map_insert(&group->members, &member->node, groups_hash_text(groups, member->id));
    consumer_member_set_metadata(member, &NO_METADATA);
    return member;
}

void consumer_member_free(struct consumer_member *member)
{
    parking_release(&member->parking);
    holding_remove(member, &member->target, true);
    holding_remove(member, &member->position.assigned, false);
    holding_remove(member, &member->position.revoking, false);
    consumer_member_clear_metadata(member);
    timer_cancel(&member->session);
    timer_cancel(&member->rebalance);
    map_remove(&member->group->members, &member->node);
    text_drop(&member->id);
    free(member);
}

/* ---- the row of the kind ----------------------------------------------------------------------*/

static void consumer_init(struct group *base)
{
    struct consumer_group *group = base->consumer = mem_zalloc(sizeof *group);
    group->base = base;
    group->groups = base->groups;
    group->epoch = group->target_epoch = 1;
    map_init(&group->members);
    map_init(&group->instances);
    map_init(&group->regexes);
    name_sets_init(&group->subscriptions, base);
    group->subscriptions.may_lag = true;
    map_init(&group->holdings);
    consumer_target_init(group);
    consumer_regex_init(group);
    account_charge(&base->kept, mem_cost(sizeof *group));
}

static void consumer_free(struct group *base)
{
    struct consumer_group *group = base->consumer;
    consumer_target_cancel(group);
    map_each (node, &group->members) {
        consumer_member_free(container_of(node, struct consumer_member, node));
    }
    consumer_regex_release(group);
    check(group->holdings.n + group->metadata_bytes == 0);
    map_release(&group->members);
    map_release(&group->instances);
    map_release(&group->regexes);
    name_sets_release(&group->subscriptions);
    map_release(&group->holdings);
    account_refund(&base->kept, mem_cost(sizeof *group));
    free(group);
}

static void consumer_loaded(struct group *base)
{
    struct consumer_group *group = base->consumer;
    map_each (node, &group->members) {
        struct consumer_member *member = container_of(node, struct consumer_member, node);
        consumer_member_touch(member);
        consumer_member_time_revocation(member);
    }
    group->target_is_partial = group->members.n > 0 && group->epoch > group->target_epoch;
    consumer_target_schedule(group); /* topics may have changed, too */
}

static void consumer_topics_changed(struct group *base)
{
    consumer_regex_refresh(base->consumer);
    consumer_target_schedule(base->consumer);
}

static enum group_state consumer_state(const struct group *base)
{
    const struct consumer_group *group = base->consumer;
    if (group->members.n == 0) {
        return GROUP_EMPTY;
    }
    if (group->epoch > group->target_epoch) {
        return GROUP_ASSIGNING;
    }
    map_each (node, &group->members) {
        const struct member_position *at =
            &container_of(node, struct consumer_member, node)->position;
        if (at->state != MEMBER_STABLE || at->epoch != group->target_epoch) {
            return GROUP_RECONCILING;
        }
    }
    return GROUP_STABLE;
}

static size_t consumer_n_members(const struct group *base)
{
    return base->consumer->members.n;
}

static bool consumer_has_records(const struct group *base)
{
    const struct consumer_group *group = base->consumer;
    return (group->epoch_record | group->target_epoch_record | group->topics_record) != 0 ||
           group->members.n + group->regexes.n > 0;
}

static bool consumer_is_unused(const struct group *base)
{
    return base->consumer->members.n == 0;
}

static const char *consumer_protocol_type(const struct group *base)
{
    return GROUP_TYPE_NAMES[base->kind->type];
}

static bool consumer_subscribes(const struct group *base, struct text topic)
{
    return name_sets_have(&base->consumer->subscriptions, topic);
}

/* The last member's departure writes a target: an empty group keeps its offsets from then on. */
static int64_t consumer_idle_since_ms(const struct group *base, const struct committed *committed)
{
    const struct consumer_group *group = base->consumer;
    if (group->members.n == 0) {
        return max_i64(group->target_ms, committed->committed_ms);
    }
    return group->epoch == group->target_epoch ? committed->committed_ms : -1;
}

/* An older epoch is good for partitions that the member had then, and still has (KIP-1251). */
static bool consumer_may_commit(const struct consumer_member *member,
                                const struct group_commit *commit)
{
    const struct member_position *at = &member->position;
    if (commit->generation >= at->epoch) {
        return commit->generation == at->epoch;
    }
    for (size_t i = 0; i < commit->n; i++) {
        const struct group_offset *offset = &commit->offsets[i];
        const struct assigned *held =
            assignment_find(&at->assigned, &offset->topic_id, offset->partition);
        if (held == NULL) {
            held = assignment_find(&at->revoking, &offset->topic_id, offset->partition);
        }
        if (held == NULL || held->epoch > commit->generation) {
            return false;
        }
    }
    return true;
}

static enum kafka_error consumer_check_commit(struct group *base, const struct group_commit *commit)
{
    const struct consumer_group *group = base->consumer;
    bool is_anonymous = commit->member_id.len == 0 && commit->instance_id.data == NULL;
    if (commit->generation < 0 && (group->members.n == 0 || (commit->in_txn && is_anonymous))) {
        return KAFKA_NONE;
    }
    const struct consumer_member *member = consumer_member(group, commit->member_id);
    if (member == NULL) {
        return KAFKA_UNKNOWN_MEMBER_ID;
    }
    bool knows_epochs = !member_is_classic(member) && commit->version >= (commit->in_txn ? 6 : 9);
    if (!knows_epochs && !member_is_classic(member) && !commit->in_txn) {
        return KAFKA_UNSUPPORTED_VERSION;
    }
    return consumer_may_commit(member, commit) ? KAFKA_NONE
           : knows_epochs                      ? KAFKA_STALE_MEMBER_EPOCH
                                               : KAFKA_ILLEGAL_GENERATION;
}

static enum kafka_error consumer_check_fetch(const struct group *base, struct text member_id,
                                             int32_t epoch)
{
    const struct consumer_member *member = consumer_member(base->consumer, member_id);
    if (member == NULL) {
        return KAFKA_UNKNOWN_MEMBER_ID;
    }
    /* @platformatic/kafka's classic members send their id without a generation. */
    if (epoch == member->position.epoch || (epoch > 0 && epoch == member->lagging_epoch) ||
        (epoch < 0 && member_is_classic(member))) {
        return KAFKA_NONE;
    }
    return member_is_classic(member) ? KAFKA_ILLEGAL_GENERATION : KAFKA_STALE_MEMBER_EPOCH;
}

static uint64_t consumer_hash(const struct group *base)
{
    const struct consumer_group *group = base->consumer;
    uint64_t sum = group->epoch_record + group->target_epoch_record + group->topics_record;
    map_each (node, &group->members) {
        const struct consumer_member *member = container_of(node, struct consumer_member, node);
        sum += member->metadata_record + member->target_record + member->current_record;
    }
    map_each (node, &group->regexes) {
        sum += container_of(node, struct consumer_regex, node)->record;
    }
    return sum;
}

const struct group_kind CONSUMER_GROUP = {
    .type = GROUP_CONSUMER,
    .init = consumer_init,
    .free = consumer_free,
    .loaded = consumer_loaded,
    .topics_changed = consumer_topics_changed,
    .state = consumer_state,
    .n_members = consumer_n_members,
    .has_records = consumer_has_records,
    .is_unused = consumer_is_unused,
    .protocol_type = consumer_protocol_type,
    .subscribes = consumer_subscribes,
    .idle_since_ms = consumer_idle_since_ms,
    .check_commit = consumer_check_commit,
    .check_fetch = consumer_check_fetch,
    .put_tombstones = consumer_put_tombstones,
    .hash = consumer_hash,
};
