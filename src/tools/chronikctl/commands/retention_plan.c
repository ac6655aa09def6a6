/* Works out each topic's new limits, and asks the leaders what those limits remove. */
#include "retention_plan.h"

#include "settings.h"
#include "tools/admin/requests.h"
#include "tools/chronikctl/commands/storage/in_place.h"
#include "tools/chronikctl/commands/storage/kept_space.h"
#include "tools/shell/units.h"

#include <chronik/meta/acl.h>
#include <chronik/meta/deletes_more.h>
#include <inttypes.h>

enum { PLAN_MS, PLAN_BYTES, PLAN_POLICY, PLAN_SETTINGS };
enum { PLAN_TOPICS_NAMED = 10, PLAN_PAGE = 1000 /* a node describes no more partitions */ };

/* The names for a topic, and for a broker. */
static const char *const PLAN_NAMES[PLAN_SETTINGS][2] = {
    [PLAN_MS] = { "retention.ms", "log.retention.ms" },
    [PLAN_BYTES] = { "retention.bytes", "log.retention.bytes" },
    [PLAN_POLICY] = { "cleanup.policy", "log.cleanup.policy" },
};

struct expiry {
    struct text values[PLAN_SETTINGS]; /* after the change */
    unsigned ways;                     /* enum deletes_more */
    bool is_changed;                   /* and retention applies after the change */
    int64_t n_present;                 /* records before the change */
    int64_t ms, bytes;
    int64_t n_records, n_bytes;
    bool is_estimate;
};

/* Returns the topic's value after the change of the same setting at `source`. */
static struct text expiry_new_value(struct ctl *ctl,
                                    const struct describe_configs_response_config *now,
                                    int8_t source,
                                    const struct incremental_alter_configs_request_config *change)
{
    if (change->value.data != NULL) {
        return now->config_source >= source ? change->value : now->value;
    }
    for (int32_t i = 0; now->config_source == source && i < now->n_synonyms; i++) {
        if (now->synonyms[i].source != source) {
            return settings_convert(ctl, config_find(CONFIG_TOPIC, now->name), &now->synonyms[i],
                                    INT32_MAX);
        }
    }
    return now->value;
}

/* Returns the limits by topic, or NULL. `changes` has one item or NULL for each setting. */
static struct expiry *
expiry_read_limits(struct ctl *ctl, const struct topics *topics, int8_t source,
                   const struct incremental_alter_configs_request_config *const *changes)
{
    struct text keys[PLAN_SETTINGS], *names = ctl_items(ctl, topics->n, text);
    struct expiry *all = ctl_items(ctl, topics->n, expiry);
    for (size_t i = 0; i < PLAN_SETTINGS; i++) {
        keys[i] = text_of(PLAN_NAMES[i][0]);
    }
    for (size_t i = 0; i < topics->n; i++) {
        names[i] = text_of(topics->items[i].name);
    }
    const struct admin_resources of = { RESOURCE_TOPIC, names, topics->n, CLIENT_ANY };
    const struct describe_configs_response *response = admin_try(
        &ctl->admin, admin_begin_describe_configs(&ctl->admin, of, keys, PLAN_SETTINGS, true));
    for (int32_t i = 0; response != NULL && i < response->n_results; i++) {
        const struct describe_configs_response_result *result = &response->results[i];
        const struct topic *topic = topics_find(topics, result->resource_name);
        for (int32_t k = 0; topic != NULL && k < result->n_configs * PLAN_SETTINGS; k++) {
            const struct describe_configs_response_config *now =
                &result->configs[k / PLAN_SETTINGS];
            struct expiry *expiry = &all[topic - topics->items];
            int32_t setting = k % PLAN_SETTINGS;
            if (text_equal(now->name, keys[setting])) {
                expiry->values[setting] = changes[setting] != NULL
                                              ? expiry_new_value(ctl, now, source, changes[setting])
                                              : now->value;
                expiry->is_changed |= !text_equal(expiry->values[setting], now->value);
                expiry->ways |=
                    setting_deletes_more(now->name, now->value, expiry->values[setting]);
            }
        }
    }
    for (struct expiry *expiry = all; expiry < all + topics->n; expiry++) {
        expiry->is_changed = expiry->is_changed &&
                             config_list_has(expiry->values[PLAN_POLICY], "delete") &&
                             text_to_i64(expiry->values[PLAN_MS], &expiry->ms) &&
                             text_to_i64(expiry->values[PLAN_BYTES], &expiry->bytes);
        if (!expiry->is_changed) {
            expiry->ms = expiry->bytes = -1;
        }
    }
    return response != NULL ? all : NULL;
}

static void expiry_ask(struct ctl *ctl, const struct topics *topics, struct expiry *all,
                       int32_t node, struct describe_health_request *request)
{
    const struct describe_health_response *response =
        request->n_replicas > 0
            ? admin_try(&ctl->admin,
                        admin_begin(&ctl->admin, &wire_describe_health, 0, node, request))
            : NULL;
    for (int32_t i = 0; response != NULL && i < response->n_copies; i++) {
        const struct describe_health_response_copy *copy = &response->copies[i];
        const struct topic *topic = topics_find(topics, copy->topic);
        if (topic != NULL && copy->expired_records >= 0) {
            struct expiry *expiry = &all[topic - topics->items];
            expiry->n_records += copy->expired_records;
            expiry->n_bytes += copy->expired_bytes;
            expiry->is_estimate |= copy->is_estimate;
            expiry->n_present += max_i64(copy->committed - copy->start, 0);
        }
    }
    request->n_replicas = 0;
}

/* With `has_times`, the stats have the first offsets that are young enough. */
static void expiry_measure(struct ctl *ctl, const struct topics *topics, struct expiry *all,
                           bool has_times)
{
    struct describe_health_request request = {
        .replicas = ctl_items(ctl, PLAN_PAGE, describe_health_request_replica),
    };
    for (int32_t b = 0; b < topics->metadata->n_brokers; b++) {
        int32_t node = topics->metadata->brokers[b].node_id;
        for (size_t i = 0; i < topics->n; i++) {
            const struct topic *topic = &topics->items[i];
            bool matters = all[i].is_changed || (all[i].ways & DELETES_BY_COMPACTION) != 0;
            for (int32_t p = 0; matters && p < topic->metadata->n_partitions; p++) {
                int64_t since = topic->stats[p].since >= 0 ? topic->stats[p].since : INT64_MAX;
                if (topic->metadata->partitions[p].leader_id != node) {
                    continue;
                }
                request.replicas[request.n_replicas++] = (struct describe_health_request_replica){
                    .topic = text_of(topic->name),
                    .partition = p,
                    .trim_before = has_times ? since : -1,
                    .expires = true,
                    .retention_ms = all[i].ms,
                    .retention_bytes = all[i].bytes,
                };
                if (request.n_replicas == PLAN_PAGE) {
                    expiry_ask(ctl, topics, all, node, &request);
                }
            }
        }
        expiry_ask(ctl, topics, all, node, &request);
    }
}

/* The age of records in the bucket needs a search. A confirmed change does without it, since it may
 * be the remedy for a disk that has filled while the bucket is down. Returns the qualifier. */
static const char *expiry_search_bucket(struct ctl *ctl, const struct topics *topics, size_t i,
                                        struct expiry *expiry)
{
    const struct topics one = { topics->metadata, &topics->items[i], 1 };
    if (!expiry->is_estimate || expiry->ms < 0) {
        return expiry->is_estimate ? "about " : "";
    }
    if (ctl_is_confirmed(ctl)) {
        return "at least ";
    }
    topics_find_time(&ctl->admin, &one, max_i64(loop_wall_ms(ctl->admin.loop) - expiry->ms, 0));
    expiry->n_records = expiry->n_bytes = expiry->n_present = 0;
    expiry_measure(ctl, &one, expiry, true);
    return "about ";
}

static void expiry_note(struct ctl *ctl, const char *subject, const char *qualifier,
                        const struct expiry *expiry)
{
    ctl_note(ctl, "%s: the new retention deletes %s%" PRId64 " records (%s) at once.", subject,
             qualifier, expiry->n_records, units_bytes(expiry->n_bytes, &ctl->admin.arena));
}

/* A retention is often lowered to free a full disk. */
static void expiry_note_no_effect(struct ctl *ctl, const char *topic, const struct expiry *expiry)
{
    if (expiry->is_changed && (expiry->ways & DELETES_BY_RETENTION) != 0 && expiry->n_present > 0 &&
        expiry->n_records == 0 && !expiry->is_estimate) {
        ctl_note(ctl,
                 "%s: the new retention frees no space at once, because no whole segment expires. "
                 "To see what the deletion of all records would free: %s",
                 topic,
                 ctl_offer(ctl, "`chronikctl topic trim --before latest --plan {topics}`",
                           .topic = text_of(topic)));
    }
}

static void expiry_note_compacted(struct ctl *ctl, const char *subject, int64_t n_records)
{
    ctl_note(ctl,
             "%s: the new cleanup.policy compacts %" PRId64 " records. Only the last record of "
             "each key stays, and no record without a key. Compaction cannot be undone.",
             subject, n_records);
}

static void expiry_note_compaction(struct ctl *ctl, const struct topics *topics,
                                   const struct expiry *all)
{
    size_t n_topics = 0;
    int64_t n_others = 0;
    for (size_t i = 0; i < topics->n; i++) {
        if ((all[i].ways & DELETES_BY_COMPACTION) == 0 || all[i].n_present == 0) {
            continue;
        }
        if (n_topics++ < PLAN_TOPICS_NAMED) {
            expiry_note_compacted(ctl, topics->items[i].name, all[i].n_present);
        } else {
            n_others += all[i].n_present;
        }
    }
    if (n_topics > PLAN_TOPICS_NAMED) {
        struct text subject =
            arena_printf(&ctl->admin.arena, "%zu further topics", n_topics - PLAN_TOPICS_NAMED);
        expiry_note_compacted(ctl, subject.data, n_others);
    }
}

void retention_plan(struct ctl *ctl, const struct topics *topics, int8_t source,
                    const struct incremental_alter_configs_request_config *changes, int32_t n)
{
    const struct incremental_alter_configs_request_config *by_setting[PLAN_SETTINGS] = { NULL };
    bool matters = false;
    struct topics every;
    for (int32_t i = 0; i < n * PLAN_SETTINGS; i++) {
        if (text_is(changes[i / PLAN_SETTINGS].name,
                    PLAN_NAMES[i % PLAN_SETTINGS][topics == NULL])) {
            by_setting[i % PLAN_SETTINGS] = &changes[i / PLAN_SETTINGS];
            matters = true;
        }
    }
    if (!matters || !admin_may_measure(&ctl->admin) ||
        (topics == NULL && !topics_read_all(&ctl->admin, &every))) {
        return;
    }
    topics = topics != NULL ? topics : &every;
    struct expiry *all = topics->n > 0 ? expiry_read_limits(ctl, topics, source, by_setting) : NULL;
    struct expiry others = { 0 };
    size_t n_losing = 0;
    if (all == NULL) {
        return;
    }
    int64_t *removed = arena_alloc_array(&ctl->admin.arena, topics->n, sizeof *removed);
    expiry_measure(ctl, topics, all, false);
    for (size_t i = 0; i < topics->n; i++) {
        const char *qualifier = expiry_search_bucket(ctl, topics, i, &all[i]);
        removed[i] = all[i].n_records > 0 ? all[i].n_bytes : -1;
        if (topics != &every && topics->n <= PLAN_TOPICS_NAMED) {
            expiry_note_no_effect(ctl, topics->items[i].name, &all[i]);
        }
        if (all[i].n_records > 0 && n_losing++ < PLAN_TOPICS_NAMED) {
            expiry_note(ctl, topics->items[i].name, qualifier, &all[i]);
        } else {
            others.n_records += all[i].n_records;
            others.n_bytes += all[i].n_bytes;
            others.is_estimate |= all[i].is_estimate;
        }
    }
    if (n_losing > PLAN_TOPICS_NAMED) {
        struct text subject =
            arena_printf(&ctl->admin.arena, "%zu further topics", n_losing - PLAN_TOPICS_NAMED);
        expiry_note(ctl, subject.data, others.is_estimate ? "about " : "", &others);
    }
    if (n_losing > 0) {
        in_place_note_undo(ctl, "set the retention back, and ",
                           kept_space_note_removal(ctl, topics, removed, false));
    }
    expiry_note_compaction(ctl, topics, all);
}
