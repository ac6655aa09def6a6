/* The section `topics`. The brokers validate each change while the plan is made.
 *
 * Responses list every setting of every topic, so they are dropped after each batch. */
#include "declared_policies.h"
#include "tools/admin/mirrors.h"
#include "tools/admin/requests.h"
#include "tools/chronikctl/commands/cluster/clients.h"
#include "tools/chronikctl/commands/retention_plan.h"

#include <chronik/meta/config.h>
#include <chronik/meta/features.h>
#include <chronik/meta/deletes_more.h>
#include <chronik/meta/kept.h>

enum {
    DECLARED_WEIGHT_MAX = 2000,   /* partitions and settings in one request; brokers take 10,000 */
    DECLARED_WEIGHT_DEFAULT = 20, /* stands for an unknown num.partitions */
};

/* The settings whose change can make the brokers delete records. */
enum retention_setting {
    KEEP_MS,
    KEEP_BYTES,
    KEEP_POLICY,
    KEEP_REMOTE,
    KEEP_REMOTE_DELETE,
    KEEP_SETTINGS
};

static const char *const RETENTION_SETTINGS[KEEP_SETTINGS] = {
    [KEEP_MS] = "retention.ms",
    [KEEP_BYTES] = "retention.bytes",
    [KEEP_POLICY] = "cleanup.policy",
    [KEEP_REMOTE] = "remote.storage.enable",
    [KEEP_REMOTE_DELETE] = "remote.log.delete.on.disable",
};

struct declared_topic {
    struct resource base;
    int32_t partitions, replicas; /* -1: not declared */
    struct declared_settings settings;
    int32_t n_added; /* partitions; -1: unknown */
    const struct incremental_alter_configs_request_config
        *cut;        /* a change that keeps fewer records */
    bool makes_room; /* in a budget, by its new settings */

    /* Only for a topic of the cluster. */
    struct text retention[KEEP_SETTINGS]; /* in effect, whether inherited or not */
    int32_t operations;                   /* that the caller may perform */
    bool is_omitted; /* it was deleted after the listing, or its settings are hidden */
};

/* Returns KEEP_SETTINGS for any other setting. */
static enum retention_setting retention_find(struct text name)
{
    enum retention_setting i = 0;
    while (i < KEEP_SETTINGS && !text_is(name, RETENTION_SETTINGS[i])) {
        i++;
    }
    return i;
}

/* Returns true if the topic may keep fewer records with this value. A null value stands for the
 * cluster's default, which is unknown here. */
static bool retention_shrinks(const struct declared_topic *found, struct text name,
                              struct text then)
{
    enum retention_setting setting = retention_find(name);
    if (setting == KEEP_SETTINGS || found->retention[setting].data == NULL) {
        return false;
    }
    struct text now = found->retention[setting];
    switch (setting) {
    case KEEP_REMOTE:
        return text_is(now, "true") && !text_is(then, "true");
    case KEEP_REMOTE_DELETE:
        return text_is(now, "false") && text_is(then, "true") &&
               text_is(found->retention[KEEP_REMOTE], "false");
    default:
        return then.data == NULL || (setting_deletes_more(name, now, then) & DELETES_RECORDS) != 0;
    }
}

/* Names that differ only in '.' and '_' collide in Kafka, so they get the same key. */
static struct text declared_topic_key(struct section *s, struct text name)
{
    char *key = arena_dup(s->arena, name.data, name.len);
    for (size_t i = 0; i < name.len; i++) {
        key[i] = key[i] == '_' ? '.' : key[i];
    }
    return text_part(key, name.len);
}

/* Returns true for the settings that a reassignment sets and removes by itself. */
static bool declared_setting_is_throttle(struct text name)
{
    return text_is(name, "leader.replication.throttled.replicas") ||
           text_is(name, "follower.replication.throttled.replicas");
}

static bool declared_setting_survives_pruning(struct text name)
{
    return declared_setting_is_throttle(name) || text_is(name, PROTECTION_CONFIG);
}

static void declared_topic_parse(struct section *s, const struct json_node *entry)
{
    struct declared_topic *topic =
        section_add(s, entry, entry_required(s, entry, "name"), sizeof *topic);
    topic->base.key = declared_topic_key(s, topic->base.name);
    topic->partitions = entry_count(s, entry, "partitions", INT32_MAX);
    topic->replicas = entry_count(s, entry, "replicas", INT16_MAX);
    declared_settings_parse(s, RESOURCE_TOPIC, json_tree_get(entry, "settings"), &topic->settings);
}

/* These two orders can give a new topic the records of any other topic. */
static struct text declared_topic_reach(struct section *s, const struct resource *r)
{
    static const char *const ORDERS[] = { UNDELETE_CONFIG, MOUNT_CONFIG };
    const struct declared_topic *topic = (const void *)r;
    for (size_t i = 0; i < countof(ORDERS); i++) {
        if (declared_setting_of(&topic->settings, text_of(ORDERS[i])).data != NULL) {
            return arena_printf(s->arena, "the source of %s", ORDERS[i]);
        }
    }
    return TEXT_NULL;
}

/* Reports an error of a response at the topic's declaration, if it has a declaration. */
static void declared_topic_refused(struct section *s, struct text name, int16_t error,
                                   struct text message)
{
    const struct forecast *forecast = s->state;
    if (error == KAFKA_NONE || (error == KAFKA_POLICY_VIOLATION && s->ctl->admin.is_dry_run &&
                                forecast != NULL && forecast_excuses(forecast, message))) {
        return;
    }
    const struct declared_topic *topic =
        resource_list_find(&s->wanted, declared_topic_key(s, name));
    if (topic != NULL) {
        declared_settings_refused(s, &topic->base, &topic->settings, error, message);
    } else {
        resource_refused(s, &(struct resource){ .label = name }, error, message);
    }
}

/* ---- reading ----------------------------------------------------------------------------------*/

static void declared_topics_drop_omitted(struct section *s)
{
    size_t n = 0;
    for (size_t i = 0; i < s->found.n; i++) {
        struct declared_topic *topic = s->found.items[i];
        if (!topic->is_omitted) {
            s->found.items[n++] = topic;
        }
    }
    s->found.n = n;
}

static void declared_topics_need_to_read(struct section *s)
{
    size_t n_omitted = 0;
    for (size_t i = 0; i < s->found.n; i++) {
        struct declared_topic *topic = s->found.items[i];
        const struct resource *wanted = resource_list_find(&s->wanted, topic->base.key);
        if (!operations_lack(topic->operations, ACL_DESCRIBE_CONFIGS)) {
            continue;
        }
        if (s->omits_hidden) {
            topic->is_omitted = true;
            n_omitted++;
        } else {
            section_need(s, wanted != NULL ? wanted : &topic->base, ACL_TOPIC, topic->base.name,
                         ACL_DESCRIBE_CONFIGS);
        }
    }
    if (n_omitted > 0) {
        ctl_note(s->ctl, "Topics that are omitted, because you may not read their settings: %zu.",
                 n_omitted);
    }
    declared_topics_drop_omitted(s);
    section_check_needs(s);
}

static void declared_topics_read_settings(struct section *s, void **items, size_t n)
{
    const struct admin_resources of = { RESOURCE_TOPIC, section_names(s, items, n), n, CLIENT_ANY };
    const struct describe_configs_response *response =
        admin_describe_configs(&s->ctl->admin, of, NULL, 0);
    for (int32_t i = 0; response != NULL && i < response->n_results; i++) {
        const struct describe_configs_response_result *r = &response->results[i];
        struct declared_topic *topic =
            resource_list_find(&s->found, declared_topic_key(s, r->resource_name));
        if (topic == NULL) {
            continue;
        }
        topic->is_omitted = r->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        if (!topic->is_omitted) {
            declared_topic_refused(s, r->resource_name, r->error, r->error_message);
        }
        for (int32_t k = 0; k < r->n_configs; k++) {
            enum retention_setting kept = retention_find(r->configs[k].name);
            if (kept < KEEP_SETTINGS) {
                topic->retention[kept] = arena_text(s->arena, r->configs[k].value);
            }
        }
        declared_settings_load(s, r, &topic->settings);
    }
    arena_reset(&s->ctl->admin.responses);
}

/* During a reassignment, the metadata lists the old and the new replicas together. */
static void declared_topics_read_moves(struct section *s)
{
    struct admin *admin = &s->ctl->admin;
    const struct list_partition_reassignments_response *moves =
        admin_try(admin, admin_begin_list_reassignments(admin));
    for (int32_t i = 0; moves != NULL && i < moves->n_topics; i++) {
        const struct list_partition_reassignments_response_topic *move = &moves->topics[i];
        struct declared_topic *topic =
            resource_list_find(&s->found, declared_topic_key(s, move->name));
        if (topic != NULL && move->n_partitions > 0) {
            topic->replicas = move->partitions->n_replicas - move->partitions->n_removing_replicas;
        }
    }
}

static const char *const *declared_topic_names(struct section *s, void **items, size_t n)
{
    const char **names = arena_alloc_array(s->arena, n, sizeof *names);
    for (size_t i = 0; i < n; i++) {
        names[i] =
            arena_printf(s->arena, "%.*s", TEXT_ARG(((struct resource *)items[i])->name)).data;
    }
    return names;
}

/* The list of all topics omits those that the caller may not describe, so they look missing.
 * Apache Kafka and older releases reveal that only if they are asked for such a topic. */
static void declared_topics_refuse_hidden(struct section *s, void **items, size_t n)
{
    const struct metadata_response *metadata =
        admin_metadata(&s->ctl->admin, declared_topic_names(s, items, n), n);
    for (int32_t i = 0; metadata != NULL && i < metadata->n_topics; i++) {
        const struct metadata_response_topic *t = &metadata->topics[i];
        if (t->error == KAFKA_TOPIC_AUTHORIZATION_FAILED) {
            declared_topic_refused(s, t->name, t->error, text_of("you lack Describe on it"));
        }
    }
    arena_reset(&s->ctl->admin.responses);
}

static void declared_topics_read(struct section *s)
{
    struct admin *admin = &s->ctl->admin;
    const struct client_metadata all = { .of_all_topics = true,
                                         .with_rights = true,
                                         .min_version = s->prunes ? CLIENT_METADATA_RIGHTS : 4 };
    const struct metadata_response *metadata =
        admin_finish(admin, admin_begin_metadata(admin, all));
    bool may_move = false;
    for (int32_t i = 0; metadata != NULL && i < metadata->n_topics; i++) {
        const struct metadata_response_topic *t = &metadata->topics[i];
        struct text key = declared_topic_key(s, t->name);
        const struct declared_topic *wanted = resource_list_find(&s->wanted, key);
        if (wanted == NULL &&
            (t->is_internal || text_is(t->name, "_schemas") || !section_covers(s, t->name))) {
            continue;
        }
        if (t->n_partitions <= 0) {
            if (t->error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION) {
                declared_topic_refused(s, t->name, t->error, TEXT_NULL);
            }
            continue;
        }
        struct declared_topic *topic = section_add(s, NULL, t->name, sizeof *topic);
        topic->base.key = key;
        topic->base.is_kept = text_starts_with(t->name, "_");
        topic->partitions = t->n_partitions;
        topic->operations = t->topic_authorized_operations;
        topic->replicas = INT32_MAX;
        for (int32_t k = 0; k < t->n_partitions; k++) {
            topic->replicas = (int32_t)min_i64(topic->replicas, t->partitions[k].n_replica_nodes);
        }
        may_move |= wanted == NULL || (wanted->replicas > 0 && wanted->replicas < topic->replicas);
    }
    resource_list_sort(&s->found);
    if (may_move) {
        declared_topics_read_moves(s);
    }
    declared_topics_need_to_read(s);
    section_in_batches(s, &s->found, declared_topics_read_settings);
    declared_topics_drop_omitted(s);
}

/* ---- changing ---------------------------------------------------------------------------------*/

static void declared_topics_create(struct section *s, void **items, size_t n)
{
    struct admin *admin = &s->ctl->admin;
    struct create_topics_request_topic *asked = admin_items(admin, n, create_topics_request_topic);
    size_t n_asked = 0;
    for (size_t i = 0; i < n; i++) {
        const struct declared_topic *topic = items[i];
        if (topic->base.peer != NULL) {
            continue;
        }
        struct create_topics_request_topic *to = &asked[n_asked++];
        to->name = topic->base.name;
        to->num_partitions = topic->partitions;
        to->replication_factor = (int16_t)topic->replicas;
        to->configs = admin_items(admin, topic->settings.n, create_topics_request_config);
        for (size_t k = 0; k < topic->settings.n; k++, to->n_configs++) {
            to->configs[k].name = topic->settings.items[k].name;
            to->configs[k].value = topic->settings.items[k].value;
        }
    }
    const struct create_topics_response *response =
        n_asked > 0
            ? admin_create_topics(admin, asked, n_asked, CREATE_TOPICS_DEFAULTS, admin->is_dry_run)
            : NULL;
    for (int32_t i = 0; response != NULL && i < response->n_topics; i++) {
        const struct create_topics_response_topic *r = &response->topics[i];
        declared_topic_refused(s, r->name, r->error, r->error_message);
    }
}

static void declared_topics_update(struct section *s, void **items, size_t n)
{
    struct admin *admin = &s->ctl->admin;
    struct create_partitions_request_topic *grow =
        admin_items(admin, n, create_partitions_request_topic);
    struct incremental_alter_configs_request alter = {
        .resources = admin_items(admin, n, incremental_alter_configs_request_resource),
        .validate_only = admin->is_dry_run,
    };
    size_t n_grow = 0;
    for (size_t i = 0; i < n; i++) {
        const struct declared_topic *topic = items[i], *found = topic->base.peer;
        if (found != NULL && topic->partitions > found->partitions) {
            grow[n_grow++] = (struct create_partitions_request_topic){ .name = topic->base.name,
                                                                       .count = topic->partitions,
                                                                       .n_assignments = -1 };
        }
        if (topic->settings.n_changes > 0) {
            alter.resources[alter.n_resources++] =
                (struct incremental_alter_configs_request_resource){
                    .resource_type = RESOURCE_TOPIC,
                    .resource_name = topic->base.name,
                    .configs = topic->settings.changes,
                    .n_configs = topic->settings.n_changes,
                };
        }
    }
    const struct incremental_alter_configs_response *altered =
        alter.n_resources > 0
            ? admin_request(admin, &wire_incremental_alter_configs, 0, CLIENT_CONTROLLER, &alter)
            : NULL;
    for (int32_t i = 0; altered != NULL && i < altered->n_responses; i++) {
        const struct incremental_alter_configs_response_response *r = &altered->responses[i];
        declared_topic_refused(s, r->resource_name, r->error, r->error_message);
    }
    const struct create_partitions_response *grown =
        n_grow > 0 ? admin_create_partitions(admin, grow, n_grow, admin->is_dry_run) : NULL;
    for (int32_t i = 0; grown != NULL && i < grown->n_results; i++) {
        const struct create_partitions_response_result *r = &grown->results[i];
        declared_topic_refused(s, r->name, r->error, r->error_message);
    }
}

/* Returns the number of topics for the next request, which is at least 1. */
static size_t declared_topics_batch(void **items, size_t n)
{
    size_t weight = 0, i = 0;
    for (; i < n && i < RESOURCE_BATCH; i++) {
        const struct declared_topic *topic = items[i];
        int64_t partitions = max_i64(topic->partitions, topic->n_added);
        weight += partitions >= 0 ? (size_t)partitions : DECLARED_WEIGHT_DEFAULT;
        weight += topic->settings.n + (size_t)topic->settings.n_changes;
        if (i > 0 && weight > DECLARED_WEIGHT_MAX) {
            break;
        }
    }
    return i;
}

/* In a dry run, the brokers only validate the changes. */
static void declared_topics_write(struct section *s, void **items, size_t n)
{
    for (size_t i = 0, n_batch; i < n && section_ok(s); i += n_batch) {
        n_batch = declared_topics_batch(items + i, n - i);
        declared_topics_create(s, items + i, n_batch);
        declared_topics_update(s, items + i, n_batch);
        arena_reset(&s->ctl->admin.responses);
    }
}

/* Changes the topics that make room in a budget, but adds no partitions to them yet. */
static void declared_topics_prepare(struct section *s)
{
    struct resource_list first = { 0 };
    for (size_t i = 0; i < s->wanted.n; i++) {
        struct declared_topic *topic = s->wanted.items[i];
        if (topic->makes_room) {
            struct declared_topic *copy = arena_dup(s->arena, topic, sizeof *topic);
            copy->partitions = -1;
            topic->settings.n_changes = 0;
            resource_list_add(&first, copy);
        }
    }
    section_in_batches(s, &first, declared_topics_write);
    free(first.items);
}

static void declared_topics_prune(struct section *s, void **items, size_t n)
{
    const char *const *names = declared_topic_names(s, items, n);
    struct topics batch = { .items = ctl_items(s->ctl, n, topic) };
    for (size_t i = 0; i < n && section_ok(s); i += batch.n) {
        batch.n = declared_topics_batch(items + i, n - i);
        for (size_t k = 0; k < batch.n; k++) {
            batch.items[k].name = names[i + k];
        }
        const struct delete_topics_response *response = admin_delete_topics(&s->ctl->admin, &batch);
        for (int32_t k = 0; response != NULL && k < response->n_topics; k++) {
            const struct delete_topics_response_topic *r = &response->topics[k];
            if (r->error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION) {
                declared_topic_refused(s, r->name, r->error, r->error_message);
            }
        }
    }
}

/* ---- planning ---------------------------------------------------------------------------------*/

static void declared_topic_plan_update(struct section *s, struct declared_topic *topic)
{
    struct resource *r = &topic->base;
    const struct declared_topic *found = r->peer;
    if (!text_equal(r->name, found->base.name)) {
        resource_conflict(s, r,
                          arena_printf(s->arena, "it collides with the existing topic %.*s",
                                       TEXT_ARG(found->base.name)));
        return;
    }
    if (topic->partitions > found->partitions) {
        topic->n_added = topic->partitions - found->partitions;
        resource_plan(s, r, "update",
                      arena_printf(s->arena, "partitions: %d -> %d (keys move to other partitions)",
                                   found->partitions, topic->partitions));
    } else if (topic->partitions > 0 && topic->partitions < found->partitions) {
        resource_conflict(s, r,
                          arena_printf(s->arena, "it has %d partitions, and cannot shrink to %d",
                                       found->partitions, topic->partitions));
    }
    if (topic->replicas > 0 && topic->replicas != found->replicas) {
        const char *command =
            ctl_offer(s->ctl, "`chronikctl topic alter {topics} --replicas {end}`",
                      .topic = r->name, .end = topic->replicas);
        resource_conflict(s, r,
                          arena_printf(s->arena, "its replication factor is %d; first run: %s",
                                       found->replicas, command));
    }
    declared_settings_compare(s, r, &topic->settings, &found->settings,
                              declared_setting_survives_pruning);
    for (int32_t i = 0; i < topic->settings.n_changes; i++) {
        const struct incremental_alter_configs_request_config *change = &topic->settings.changes[i];
        struct text detail = declared_change_show(s, &found->settings, change);
        if (retention_shrinks(found, change->name, change->value)) {
            topic->cut = change;
            detail = arena_printf(s->arena, "%.*s (may delete records)", TEXT_ARG(detail));
        }
        resource_plan(s, r, "update", detail);
    }
    if (topic->settings.n_changes > 0) {
        section_need_to_change(s, r, ACL_TOPIC, r->name, ACL_ALTER_CONFIGS);
    }
    if (topic->n_added > 0) {
        section_need_to_change(s, r, ACL_TOPIC, r->name, ACL_ALTER);
    }
}

static void declared_topic_plan_create(struct section *s, struct declared_topic *topic)
{
    struct buf detail = { 0 };
    topic->n_added = topic->partitions;
    section_need(s, &topic->base, ACL_TOPIC, topic->base.name, ACL_DESCRIBE);
    if (admin_lacks(&s->ctl->admin, ACL_CREATE)) {
        section_need_to_change(s, &topic->base, ACL_TOPIC, topic->base.name, ACL_CREATE);
    }
    if (topic->partitions > 0) {
        buf_printf(&detail, "partitions=%d ", topic->partitions);
    }
    if (topic->replicas > 0) {
        buf_printf(&detail, "replicas=%d ", topic->replicas);
    }
    for (size_t i = 0; i < topic->settings.n; i++) {
        struct text name = topic->settings.items[i].name;
        struct text value = declared_setting_show(s, name, topic->settings.items[i].value);
        buf_printf(&detail, "%.*s=%.*s ", TEXT_ARG(name), TEXT_ARG(value));
    }
    resource_plan(s, &topic->base, "create",
                  arena_text(s->arena, text_trim(text_part((char *)detail.data, detail.len))));
    buf_release(&detail);
}

/* Counts the records of found topics that the plan deletes, or whose retention it lowers. A mere
 * typo can expire records, and they cannot return to their topic. */
static void declared_topics_plan_losses(struct section *s, void **items, size_t n)
{
    const struct names names = { .items = declared_topic_names(s, items, n),
                                 .n = n,
                                 .may_be_missing = true };
    struct topics topics;
    if (!topics_read(&s->ctl->admin, names, &topics)) {
        return;
    }
    topics_measure(&s->ctl->admin, &topics);
    for (size_t i = 0; i < n; i++) {
        struct resource *r = items[i];
        const struct declared_topic *wanted = r->peer;
        const struct topic *measured = topics_find(&topics, r->name);
        int64_t records = measured != NULL ? topic_records(measured) : -1;
        if (wanted != NULL && measured != NULL) {
            const struct topics one = { topics.metadata, topics_find(&topics, r->name), 1 };
            retention_plan(s->ctl, &one, CONFIG_FROM_TOPIC, wanted->settings.changes,
                           wanted->settings.n_changes);
        }
        if (wanted == NULL && records > 0) {
            r->loss = arena_printf(s->arena, "records: %lld", (long long)records);
        } else if (wanted != NULL && records != 0 && !args_has(&s->ctl->args, FLAG_FORCE)) {
            struct text value = declared_setting_show(s, wanted->cut->name, wanted->cut->value);
            declared_topic_refused(s, r->name, KAFKA_POLICY_VIOLATION,
                                   arena_printf(s->arena,
                                                "%.*s=%.*s may delete records for good; declare "
                                                "the current value, or add --force",
                                                TEXT_ARG(wanted->cut->name), TEXT_ARG(value)));
        }
    }
    arena_reset(&s->ctl->admin.responses);
}

/* DeleteTopics has no dry run, so the brokers' reasons to refuse it are tested here. */
static void declared_topics_plan_deletions(struct section *s)
{
    const struct describe_mirrors_response *mirrors = admin_try_mirrored_topics(&s->ctl->admin);
    /* All on the cluster permits every deletion. Apache Kafka and older releases do not report
     * Delete on the cluster, but All includes ClusterAction. */
    struct admin *admin = &s->ctl->admin;
    bool needs_delete =
        !section_only_compares(s) &&
        admin_lacks(admin, admin_access(admin) != NULL ? ACL_DELETE : ACL_CLUSTER_ACTION);
    for (size_t i = 0; i < s->found.n; i++) {
        struct declared_topic *topic = s->found.items[i];
        struct resource *r = &topic->base;
        if (!section_deletes(s, r)) {
            continue;
        }
        const struct describe_mirrors_response_topic *copy = admin_mirrored_topic(mirrors, r->name);
        if (copy != NULL && copy->state != MIRROR_NONE && copy->state != MIRROR_STOPPED) {
            r->is_kept = true;
            resource_conflict(s, r,
                              text_of("it cannot be pruned while it is mirrored: declare it"));
        } else if (text_is(declared_setting_of(&topic->settings, text_of(PROTECTION_CONFIG)),
                           "true")) {
            r->is_kept = true;
            resource_conflict(
                s, r,
                text_of("it cannot be pruned: declare it, or set " PROTECTION_CONFIG "=false"));
        } else if (needs_delete && operations_lack(topic->operations, ACL_DELETE)) {
            const struct right right = { .type = ACL_TOPIC,
                                         .name = r->name,
                                         .operation = ACL_DELETE };
            struct text remedy =
                admin_offer(admin, right_remedy(s->arena, admin_user(admin), &right));
            resource_fail(s, r, CTL_DENIED,
                          arena_printf(s->arena,
                                       "you lack Delete on it: declare it, or use --prefix. %.*s",
                                       TEXT_ARG(remedy)));
        }
    }
}

static int64_t declared_broker_number(struct section *s, const char *name)
{
    int64_t n;
    return text_to_i64(section_broker_setting(s, name), &n) ? n : -1;
}

/* The brokers validate each request by itself, so they do not notice that the sum is too large. */
static void declared_topics_check_room(struct section *s)
{
    int64_t standard = declared_broker_number(s, "num.partitions");
    int64_t limit = declared_broker_number(s, "chronik.partitions.max"), total = 0;
    const struct metadata_response *metadata = admin_metadata(&s->ctl->admin, NULL, 0);
    for (int32_t i = 0; metadata != NULL && i < metadata->n_topics; i++) {
        total += metadata->topics[i].n_partitions;
    }
    for (size_t i = 0; i < s->wanted.n && section_ok(s); i++) {
        struct declared_topic *topic = s->wanted.items[i];
        topic->n_added = topic->n_added < 0 ? (int32_t)standard : topic->n_added;
        total += max_i64(topic->n_added, 0);
        if (topic->n_added > 0 && limit >= 0 && total > limit) {
            resource_fail(
                s, &topic->base, CTL_FAILED,
                arena_printf(
                    s->arena,
                    "the cluster would have %lld partitions, and chronik.partitions.max is %lld",
                    (long long)total, (long long)limit));
        }
    }
}

static struct forecast_step declared_topic_step(const struct declared_topic *topic)
{
    const struct declared_topic *found = topic->base.peer;
    return (struct forecast_step){
        .topic = &topic->base,
        .found = found != NULL ? &found->settings : NULL,
        .wanted = &topic->settings,
        .partitions_before = found != NULL ? found->partitions : 0,
        .partitions_after = found != NULL ? found->partitions + topic->n_added : topic->partitions,
    };
}

static void declared_topics_check_budgets(struct section *s)
{
    struct forecast *forecast = s->state = ctl_items(s->ctl, 1, forecast);
    forecast_init(s, forecast);
    for (size_t i = 0; i < s->wanted.n; i++) {
        struct declared_topic *topic = s->wanted.items[i];
        topic->makes_room =
            topic->settings.n_changes > 0 && forecast_release(forecast, declared_topic_step(topic));
    }
    for (size_t i = 0; i < s->wanted.n; i++) {
        const struct declared_topic *topic = s->wanted.items[i];
        if (topic->base.is_changed) {
            forecast_charge(s, forecast, declared_topic_step(topic), topic->makes_room);
        }
    }
}

static void declared_topics_plan(struct section *s)
{
    struct resource_list missing = { 0 }, losing = { 0 };
    size_t n_growing = 0;
    for (size_t i = 0; i < s->wanted.n; i++) {
        struct declared_topic *topic = s->wanted.items[i];
        if (topic->base.peer != NULL) {
            declared_topic_plan_update(s, topic);
        } else {
            declared_topic_plan_create(s, topic);
            resource_list_add(&missing, topic);
        }
        if (topic->cut != NULL) {
            resource_list_add(&losing, topic->base.peer);
        }
        n_growing += topic->n_added != 0;
    }
    if (section_check_needs(s) && admin_access(&s->ctl->admin) == NULL) {
        section_in_batches(s, &missing, declared_topics_refuse_hidden);
    }
    if (s->prunes && s->found.n > s->wanted.n - missing.n) {
        declared_topics_plan_deletions(s);
    }
    struct text *deleted = ctl_items(s->ctl, s->found.n, text);
    size_t n_deleted = 0;
    for (size_t i = 0; i < s->found.n; i++) {
        struct resource *r = s->found.items[i];
        if (section_deletes(s, r)) {
            resource_list_add(&losing, r);
            deleted[n_deleted++] = r->name;
        }
    }
    if (!section_only_compares(s) && section_ok(s)) {
        if (s->rows.len > 0) {
            declared_topics_check_budgets(s);
        }
        if (n_growing > 1) {
            declared_topics_check_room(s);
        }
        declared_topics_write(s, s->wanted.items, s->wanted.n);
        section_in_batches(s, &losing, declared_topics_plan_losses);
        clients_note_topics(s->ctl, deleted, n_deleted);
    }
    free(missing.items);
    free(losing.items);
}

static size_t declared_topic_put(struct section *s, void **items, size_t n, struct json_writer *w)
{
    const struct declared_topic *topic = items[0];
    (void)n;
    json_put_text(w, "name", topic->base.name);
    json_put_int(w, "partitions", topic->partitions);
    json_put_int(w, "replicas", topic->replicas);
    declared_settings_put(s, "settings", &topic->settings, declared_setting_is_throttle, w);
    return 1;
}

const struct resource_kind declared_topics = {
    .section = "topics",
    .noun = "topic",
    .keys = "name, partitions, replicas, settings",
    .parse = declared_topic_parse,
    .reach = declared_topic_reach,
    .read = declared_topics_read,
    .plan = declared_topics_plan,
    .prepare = declared_topics_prepare,
    .write = declared_topics_write,
    .prune = declared_topics_prune,
    .put = declared_topic_put,
};
