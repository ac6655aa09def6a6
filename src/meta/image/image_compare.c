/* The differences between two images, reported to a listener. A node that installs a snapshot has
 * not seen the commands that led to it. */
#include "internal.h"

/* The listener, in the form that NOTIFY() takes. */
struct notifier {
    const struct image_listener *listener;
    void *listener_arg;
};

static bool ids_equal(const int32_t *a, unsigned n_a, const int32_t *b, unsigned n_b)
{
    return n_a == n_b && memcmp(a, b, n_a * sizeof *a) == 0;
}

static bool partition_equal(const struct image_partition *a, const struct image_partition *b)
{
    return a->epoch == b->epoch && a->leader_epoch == b->leader_epoch && a->leader == b->leader &&
           (a->remote ? a->remote->version : 0) == (b->remote ? b->remote->version : 0) &&
           hidden_equal(image_hidden_of(a), image_hidden_of(b)) &&
           ids_equal(a->replicas, a->n_replicas, b->replicas, b->n_replicas) &&
           ids_equal(a->isr, a->n_isr, b->isr, b->n_isr);
}

static bool mirrored_differ(const struct image_mirrored *a, const struct image_mirrored *b)
{
    if (a == NULL || b == NULL) {
        return a != b;
    }
    return MIRRORED_FIELDS(FIELD_DIFFERS_OR, NO_ARRAY) false;
}

static bool configs_equal(const struct image_configs *a, const struct image_configs *b)
{
    size_t n_a = a ? a->n : 0, n_b = b ? b->n : 0;
    for (size_t i = 0; i < n_a && n_a == n_b; i++) {
        if (strcmp(a->items[i].name, b->items[i].name) != 0 ||
            strcmp(a->items[i].value, b->items[i].value) != 0) {
            return false;
        }
    }
    return n_a == n_b;
}

static void compare_topic(const struct notifier *notifier, const struct image_topic *before,
                          const struct image_topic *after)
{
    bool has_other_head = after->mirror_state != MIRROR_NONE && before->hash != after->hash;
    for (int32_t i = 0; i < after->n_partitions; i++) {
        if (i >= before->n_partitions || has_other_head ||
            mirrored_differ(before->partitions[i].mirror, after->partitions[i].mirror) ||
            !partition_equal(&before->partitions[i], &after->partitions[i])) {
            NOTIFY(notifier, partition_changed, after, i);
        }
    }
    if (!configs_equal(&before->configs, &after->configs) ||
        !uuid_equal(&before->restored_from, &after->restored_from)) {
        NOTIFY(notifier, configs_changed, IMAGE_TOPIC, text_of(after->name));
    }
}

static void compare_topics(const struct notifier *notifier, const struct image *from,
                           const struct image *to)
{
    for (size_t i = 0; i < from->n_topics; i++) {
        if (image_topic_by_id(to, &from->topics[i]->id) == NULL) {
            NOTIFY(notifier, topic_deleted, from->topics[i]);
        }
    }
    for (size_t i = 0; i < to->n_topics; i++) {
        const struct image_topic *after = to->topics[i];
        const struct image_topic *before = image_topic_by_id(from, &after->id);
        if (before == NULL) {
            NOTIFY(notifier, topic_created, after);
            /* Its settings may have changed since its creation. */
            NOTIFY(notifier, configs_changed, IMAGE_TOPIC, text_of(after->name));
        } else {
            compare_topic(notifier, before, after);
        }
    }
}

/* Reports the resources that have settings in `a` but not in `b`; with `both`, also those whose
 * settings differ. */
static void compare_resources(const struct notifier *notifier, const struct image *a,
                              const struct image *b, bool both)
{
    for (size_t i = 0; i < a->n_resources; i++) {
        const struct resource_entry *r = &a->resources[i];
        const struct image_configs *other = image_configs(b, r->type, text_of(r->name));
        if (other == NULL || (both && !configs_equal(&r->configs, other))) {
            NOTIFY(notifier, configs_changed, r->type, text_of(r->name));
        }
    }
}

static bool brokers_equal(const struct image_broker *a, const struct image_broker *b)
{
    bool equal = a->epoch == b->epoch && a->fenced == b->fenced && a->stopping == b->stopping &&
                 a->impairment == b->impairment && a->n_directories == b->n_directories;
    for (unsigned i = 0; equal && i < a->n_directories; i++) {
        equal = a->directories[i].known == b->directories[i].known &&
                a->directories[i].offline == b->directories[i].offline;
    }
    return equal;
}

static void compare_brokers(const struct notifier *notifier, const struct image *from,
                            const struct image *to)
{
    for (size_t i = 0; i < to->n_brokers; i++) {
        const struct image_broker *after = &to->brokers[i]->broker;
        const struct image_broker *before = image_broker(from, after->id);
        if (before == NULL || !brokers_equal(before, after)) {
            NOTIFY(notifier, broker_changed, after);
        }
    }
    for (size_t i = 0; i < from->n_brokers; i++) {
        struct image_broker before = from->brokers[i]->broker;
        if (image_broker(to, before.id) == NULL) {
            before.fenced = true;
            NOTIFY(notifier, broker_changed, &before);
        }
    }
}

static bool features_equal(const struct image *a, const struct image *b)
{
    for (size_t i = 0; i < a->n_features && a->n_features == b->n_features; i++) {
        if (strcmp(a->features[i].name, b->features[i].name) != 0 ||
            a->features[i].level != b->features[i].level) {
            return false;
        }
    }
    return a->n_features == b->n_features;
}

static bool scram_equal(const struct scram_credential *a, const struct scram_credential *b)
{
    size_t len = scram_key_len((enum sasl_mechanism)a->mechanism);
    return a->mechanism == b->mechanism && a->rounds == b->rounds && a->salt_len == b->salt_len &&
           memcmp(a->salt, b->salt, a->salt_len) == 0 &&
           crypto_equal(a->stored_key, b->stored_key, len) &&
           crypto_equal(a->server_key, b->server_key, len);
}

/* Like compare_resources(), for credentials. */
static void compare_credentials(const struct notifier *notifier, const struct image *a,
                                const struct image *b, bool both)
{
    for (size_t i = 0; i < a->n_credentials; i++) {
        const struct image_credential *c = a->credentials[i];
        struct text user = text_of(c->user);
        const struct scram_credential *other = image_credential(b, user, c->scram.mechanism);
        if (other == NULL || (both && !scram_equal(&c->scram, other))) {
            NOTIFY(notifier, user_changed, user);
        }
    }
}

void image_compare(const struct image *from, const struct image *to,
                   const struct image_listener *listener, void *arg)
{
    const struct notifier notifier = { listener, arg };
    compare_brokers(&notifier, from, to);
    compare_resources(&notifier, to, from, true);
    compare_resources(&notifier, from, to, false);
    compare_credentials(&notifier, to, from, true);
    compare_credentials(&notifier, from, to, false);

    /* Report the tokens that were removed. */
    for (size_t i = 0; i < from->n_tokens; i++) {
        struct text id = text_of(from->tokens[i]->id);
        if (image_token(to, id) == NULL) {
            NOTIFY(&notifier, token_removed, id);
        }
    }

    if (from->n_mirrors + to->n_mirrors > 0) {
        NOTIFY(&notifier, mirrors_changed);
    }
    compare_topics(&notifier, from, to);
    if (!quotas_equal(from->quotas, to->quotas)) {
        NOTIFY(&notifier, quotas_changed);
    }
    if (!features_equal(from, to)) {
        NOTIFY(&notifier, features_changed);
    }
    if (from->authority_epoch != to->authority_epoch) {
        NOTIFY(&notifier, authorities_changed);
    }
}
