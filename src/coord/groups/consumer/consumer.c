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

/* ---- assignors --------------------------------------------------------------------------------*/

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
    account_charge(&group->core.base->joined, bytes);
    group->metadata_bytes += bytes;
}

void consumer_refund(struct consumer_group *group, size_t bytes)
{
    account_refund(&group->core.base->joined, bytes);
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
    return hash_bytes(group->core.groups->seed, topic_id->bytes, sizeof topic_id->bytes);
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
        account_charge(&group->core.base->joined, mem_cost(sizeof *topic));
    }
    size_t had = topic->n, size = sizeof *topic->partitions;
    if ((size_t)partition->partition >= had) {
        topic->n = max_u64((size_t)partition->partition + 1, had + had / 2);
        topic->partitions = mem_realloc_array(topic->partitions, topic->n, size);
        memset(topic->partitions + had, 0, (topic->n - had) * size);
        account_charge(&group->core.base->joined, (topic->n - had) * size);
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
    account_charge(&member->group->core.base->joined, bytes);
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
        check(topic->n_uses > 0 && (is_target || partition->n_holders > 0));
        if (is_target) {
            partition->target = partition->target != member ? partition->target : NULL;
        } else if (--partition->n_holders == 0 && partition->target != NULL) {
            parking_wake(&partition->target->core.parking);
        }
        if (--topic->n_uses == 0) {
            account_refund(&group->core.base->joined,
                           mem_cost(sizeof *topic) + topic->n * sizeof *topic->partitions);
            map_remove(&group->holdings, &topic->node);
            free(topic->partitions);
            free(topic);
            topic = NULL;
        }
    }
    account_refund(&group->core.base->joined, set->n * sizeof *set->at);
    free(set->at);
    *set = (struct assignment){ 0 };
}

/* ---- members ----------------------------------------------------------------------------------*/

/* The requests of a classic member drive its timer (mixed.c). */
static void consumer_member_time_revocation(struct consumer_member *member)
{
    if (member_is_classic(member) || !member->group->core.groups->is_serving) {
        return;
    }
    if (member->position.state != MEMBER_UNREVOKED) {
        timer_cancel(&member->core.rebalance);
    } else if (!timer_is_set(&member->core.rebalance)) {
        timer_set_in(&member->core.rebalance, ms_to_ns(member->metadata.rebalance_timeout_ms));
    }
}

static void consumer_member_clear_metadata(struct consumer_member *member)
{
    struct consumer_group *group = member->group;
    struct consumer_member_value *metadata = &member->metadata;
    int vote = consumer_assignor_index(metadata->server_assignor);
    if (vote >= 0) {
        check(group->n_votes[vote] > 0);
        group->n_votes[vote]--;
    }
    epoch_member_set_instance(&member->core, TEXT_NULL);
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
    group->n_with_rack -= metadata->rack_id.len > 0;
    text_drop(&metadata->rack_id);
    text_drop(&metadata->client_id);
    text_drop(&metadata->client_host);
    text_drop(&metadata->server_assignor);
    name_set_unref(member->names);
    if (member->regex != NULL) {
        check(member->regex->n_members > 0);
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
        timer_cancel(&member->core.rebalance);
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
    member->metadata_bytes = consumer_member_cost(member->core.id, value);
    consumer_charge(group, member->metadata_bytes);
    group->n_classic += member_is_classic(member);
    group->n_with_rack += value->rack_id.len > 0;

    int vote = consumer_assignor_index(value->server_assignor);
    if (vote >= 0) {
        group->n_votes[vote]++;
    }
    epoch_member_set_instance(&member->core, member->metadata.instance_id);
    member->core.session_ms = value->classic != NULL ? value->classic->session_timeout_ms : 0;
    if (group->core.groups->is_serving) {
        epoch_member_touch(&member->core);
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
        timer_cancel(&member->core.rebalance); /* each revocation has the whole timeout */
    }
    holding_remove(member, &before.assigned, false);
    holding_remove(member, &before.revoking, false);
    consumer_member_time_revocation(member);
}

static void consumer_member_init(struct epoch_member *core)
{
    struct consumer_member *member = container_of(core, struct consumer_member, core);
    member->group = core->group->base->consumer;
    member->index = NO_MEMBER;
    consumer_member_set_metadata(member, &NO_METADATA);
}

static void consumer_member_release(struct epoch_member *core)
{
    struct consumer_member *member = container_of(core, struct consumer_member, core);
    holding_remove(member, &member->target, true);
    holding_remove(member, &member->position.assigned, false);
    holding_remove(member, &member->position.revoking, false);
    consumer_member_clear_metadata(member);
}

static bool consumer_member_is_reconciled(const struct epoch_member *core)
{
    const struct member_position *at = &container_of(core, struct consumer_member, core)->position;
    return at->state == MEMBER_STABLE && at->epoch == core->group->target_epoch;
}

/* An empty group subscribes to no topics. */
static void consumer_put_removal_epoch(struct coord_batch *batch, struct epoch_group *core,
                                       int32_t epoch)
{
    consumer_put_epoch(batch, core->base->id, epoch, core->members.n > 1 ? core->metadata_hash : 0);
}

/* ---- the row of the kind ----------------------------------------------------------------------*/

static void consumer_init(struct group *base)
{
    epoch_group_new(base);
    struct consumer_group *group = base->consumer;
    map_init(&group->regexes);
    name_sets_init(&group->subscriptions, base);
    group->subscriptions.may_lag = true;
    map_init(&group->holdings);
    consumer_regex_init(group);
}

static void consumer_free(struct group *base)
{
    struct consumer_group *group = base->consumer;
    epoch_group_close(&group->core);
    consumer_regex_release(group);
    check(group->holdings.n + group->metadata_bytes + group->n_classic + group->n_with_rack == 0);
    map_release(&group->regexes);
    name_sets_release(&group->subscriptions);
    map_release(&group->holdings);
    epoch_group_free(&group->core);
}

static void consumer_loaded(struct group *base)
{
    map_each (node, &base->core->members) {
        consumer_member_time_revocation(container_of(node, struct consumer_member, core.node));
    }
    epoch_group_loaded(base);
}

static void consumer_topics_changed(struct group *base)
{
    consumer_regex_refresh(base->consumer);
    assign_schedule(&base->consumer->core);
}

static bool consumer_subscribes(const struct group *base, struct text topic)
{
    return name_sets_have(&base->consumer->subscriptions, topic);
}

/* The last member's departure writes a target: an empty group keeps its offsets from then on. */
static int64_t consumer_idle_since_ms(const struct group *base, const struct committed *committed)
{
    const struct consumer_group *group = base->consumer;
    if (group->core.members.n == 0) {
        return max_i64(group->core.target_ms, committed->committed_ms);
    }
    return group->core.epoch == group->core.target_epoch ? committed->committed_ms : -1;
}

bool consumer_has_held(const struct consumer_member *member, const struct group_offset *offset,
                       int32_t epoch)
{
    const struct member_position *at = &member->position;
    const struct assigned *held =
        assignment_find(&at->assigned, &offset->topic_id, offset->partition);
    if (held == NULL) {
        held = assignment_find(&at->revoking, &offset->topic_id, offset->partition);
    }
    return held != NULL && held->epoch <= epoch;
}

/* An older epoch is good for partitions that the member had then, and still has (KIP-1251). */
static bool consumer_may_commit(const struct consumer_member *member,
                                const struct group_commit *commit)
{
    if (commit->generation >= member->position.epoch) {
        return commit->generation == member->position.epoch;
    }
    for (size_t i = 0; i < commit->n; i++) {
        if (!consumer_has_held(member, &commit->offsets[i], commit->generation)) {
            return false;
        }
    }
    return true;
}

static enum kafka_error consumer_check_commit(struct group *base, const struct group_commit *commit)
{
    const struct consumer_group *group = base->consumer;
    bool is_anonymous = commit->member_id.len == 0 && commit->instance_id.data == NULL;
    if (commit->generation < 0 &&
        (group->core.members.n == 0 || (commit->in_txn && is_anonymous))) {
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
    if (consumer_may_commit(member, commit)) {
        return KAFKA_NONE;
    }
    return knows_epochs ? KAFKA_STALE_MEMBER_EPOCH : KAFKA_ILLEGAL_GENERATION;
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

static void consumer_name_client(const struct epoch_member *core, struct group_change *change)
{
    const struct consumer_member *member = container_of(core, struct consumer_member, core);
    change->client_id = member->metadata.client_id;
    change->client_host = member->metadata.client_host;
}

static const struct epoch_kind CONSUMER_CORE = {
    .group_size = sizeof(struct consumer_group),
    .member_size = sizeof(struct consumer_member),
    .settings = {
        .session = GROUP_SETTING_CONSUMER_SESSION_TIMEOUT_MS,
        .heartbeat = GROUP_SETTING_CONSUMER_HEARTBEAT_INTERVAL_MS,
        .assignment_interval = GROUP_SETTING_CONSUMER_ASSIGNMENT_INTERVAL_MS,
        .size_max = SETTING_GROUP_CONSUMER_MAX_SIZE,
    },
    .records = CONSUMER_RECORDS,
    .assign = &CONSUMER_ASSIGN,
    .member_init = consumer_member_init,
    .member_release = consumer_member_release,
    .name_client = consumer_name_client,
    .remove = consumer_remove,
    .put_epoch = consumer_put_removal_epoch,
    .put_unused = consumer_put_unused_regex,
    .is_reconciled = consumer_member_is_reconciled,
};

const struct group_kind CONSUMER_GROUP = {
    .type = GROUP_CONSUMER,
    .core = &CONSUMER_CORE,
    .init = consumer_init,
    .free = consumer_free,
    .loaded = consumer_loaded,
    .topics_changed = consumer_topics_changed,
    .state = epoch_group_state,
    .n_members = epoch_group_n_members,
    .has_records = epoch_group_has_records,
    .is_unused = epoch_group_is_unused,
    .protocol_type = epoch_group_protocol_type,
    .subscribes = consumer_subscribes,
    .idle_since_ms = consumer_idle_since_ms,
    .check_commit = consumer_check_commit,
    .check_fetch = consumer_check_fetch,
    .put_tombstones = consumer_put_tombstones,
    .hash = epoch_group_hash,
};
