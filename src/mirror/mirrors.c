/* The running mirrors of this node, in step with the metadata. */
#include "internal.h"

#include "mirror/copy/copy.h"

#include <chronik/io/kerberos.h>
#include <chronik/sasl/oauth.h>
#include <chronik/coord/coord.h>
#include <chronik/io/crypto.h>
#include <chronik/meta/site.h>

enum { MIRROR_URGENT_MS = 500 };

struct mirror *mirrors_find(const struct mirrors *all, const char *name)
{
    list_each (it, &all->running) {
        struct mirror *m = container_of(it, struct mirror, link);
        if (name != NULL && strcmp(m->name, name) == 0) {
            return m;
        }
    }
    return NULL;
}

const struct image_mirror *mirror_metadata(const struct mirror *m)
{
    return image_mirror(meta_image(m->all->meta), text_of(m->name));
}

enum source_identity mirror_identify(const struct image_topic *topic, const struct uuid *id)
{
    if (uuid_is_zero(&topic->source_topic_id) || uuid_is_zero(id)) {
        return SOURCE_TOPIC_UNKNOWN;
    }
    return uuid_equal(&topic->source_topic_id, id) ? SOURCE_TOPIC_SAME : SOURCE_TOPIC_OTHER;
}

bool mirror_matches(const struct mirror *m, enum mirror_setting setting, struct text name)
{
    const struct pattern *pattern = m->patterns[setting];
    if (pattern == NULL) {
        return false;
    }
    loop_spend(m->all->loop, pattern_cost(pattern, name.len) / 1000);
    return pattern_matches(pattern, name);
}

static bool mirror_is_urgent(const struct image_topic *topic)
{
    return topic->mirror_state == MIRROR_DRAINING || topic->mirror_state == MIRROR_STOPPING ||
           mirror_stage_count(topic, MIRROR_STAGE_WAITING) > 0;
}

uint64_t mirror_interval_ns(const struct mirror *m, int64_t usual_ms)
{
    const struct image *image = meta_image(m->all->meta);
    for (size_t i = 0; i < image_topic_count(image); i++) {
        const struct image_topic *topic = image_topic_at(image, i);
        if (mirror_has_topic(m->name, topic) && mirror_is_urgent(topic)) {
            return ms_to_ns(min_i64(usual_ms, MIRROR_URGENT_MS));
        }
    }
    return ms_to_ns(usual_ms);
}

int64_t mirrors_throttled_rate(const struct mirrors *all)
{
    struct config_layers layers =
        config_layers_of(meta_image(all->meta), all->replicas->node_id, all->replicas->file);
    return config_number(&layers, SETTING_MIRROR_REPLICATION_THROTTLED_RATE);
}

static void mirror_free_secret(char *secret)
{
    if (secret != NULL) {
        crypto_wipe(secret, strlen(secret));
    }
    free(secret);
}

/* ---- one mirror -------------------------------------------------------------------------------*/

static void mirror_read_settings(struct mirror *m, const struct image_mirror *from)
{
    struct text values[MIRROR_SETTINGS];
    struct buf plain = { 0 };
    struct arena arena = { 0 };
    const char *fault = "its login is sealed under another chronik.cluster.secret: give this node "
                        "that secret, or set the login again (chronikctl mirror alter)";
    if (secrets_open(m->all, from, values, &plain)) {
        fault = mirror_settings_fault(values, &arena);
    }
    m->is_in_copy = site_is_copy(site_record_of(meta_image(m->all->meta)));
    if (m->is_in_copy) {
        fault = "this cluster is a copy, which does not contact the sources of mirrors";
    }
    if (fault != NULL) {
        m->is_locked = true;
        m->problem = mem_strdup(fault);
        diag_error(m->all->diag, DIAG_BROKER, "a mirror cannot run: %s mirror=%s", fault, m->name);
    }
    for (enum mirror_setting i = 0; i < MIRROR_SETTINGS; i++) {
        if (values[i].data == NULL || m->is_locked) {
            values[i] = text_of(mirror_setting_default(i));
        }
        m->settings[i] = text_dup(values[i]);
        if (i >= MIRROR_TOPICS_INCLUDE && i <= MIRROR_PROPERTIES_EXCLUDE && values[i].len > 0) {
            m->patterns[i] = mirror_pattern_new(values[i]);
        }
    }
    text_to_i64(values[MIRROR_THROTTLED_RATE], &m->throttled_rate);
    text_to_i64(values[MIRROR_REFRESH_MS], &m->refresh_ms);
    secrets_wipe(&plain);
    arena_release(&arena);
}

static void mirror_start(struct mirrors *all, const struct image_mirror *from)
{
    struct mirror *m = mem_zalloc(sizeof *m);
    m->all = all;
    m->name = mem_strdup(from->name);
    m->epoch = from->epoch;
    mirror_read_settings(m, from);
    list_push_back(&all->running, &m->link);
    m->offsets = offset_sync_new(m);
    producer_ids_drop_below(&all->coord->producer_ids, MIRROR_PRODUCER_IDS_FROM);
}

static void mirror_stop(struct mirror *m)
{
    list_remove(&m->link);
    discovery_stop(m);
    offset_sync_free(m->offsets);
    tls_unref(m->tls);
    copiers_disconnect(m);
    kerberos_unref(m->kerberos);
    oauth_free(m->oauth);
    for (enum mirror_setting i = 0; i < MIRROR_SETTINGS; i++) {
        mirror_free_secret(m->settings[i]);
        pattern_free(m->patterns[i]);
    }
    free(m->problem);
    free(m->name);
    free(m);
}

/* ---- following the metadata -------------------------------------------------------------------*/

void mirrors_changed(struct mirrors *all)
{
    if (all == NULL) {
        return;
    }
    const struct image *image = meta_image(all->meta);
    for (struct list *it = all->running.next; it != &all->running;) {
        struct mirror *m = container_of(it, struct mirror, link);
        const struct image_mirror *now = mirror_metadata(m);
        it = it->next;
        if (now == NULL || now->epoch != m->epoch ||
            m->is_in_copy != site_is_copy(site_record_of(image))) {
            mirror_stop(m);
        }
    }
    for (size_t i = 0; i < image_mirror_count(image); i++) {
        if (mirrors_find(all, image_mirror_at(image, i)->name) == NULL) {
            mirror_start(all, image_mirror_at(image, i));
        }
    }
    list_each (it, &all->running) {
        discovery_follow(container_of(it, struct mirror, link));
        timer_set_in(&all->reseal, 0);
    }
}

void mirrors_partition_changed(struct mirrors *all, const struct image_topic *topic, int32_t index)
{
    if (all == NULL || topic->mirror_state == MIRROR_NONE) {
        return;
    }
    struct partition *p = replicas_partition(all->replicas, &topic->id, index);
    if (p != NULL) {
        copiers_follow(all->copiers, p);
    }
    struct mirror *m = index == 0 ? mirrors_find(all, topic->mirror) : NULL;
    if (m != NULL && mirror_is_urgent(topic)) {
        discovery_wake(m);
        offset_sync_wake(m->offsets);
    }
}

/* ---- life cycle -------------------------------------------------------------------------------*/

struct mirrors *mirrors_new(struct replicas *replicas, struct coord *coord, const char *secret,
                            const char *previous_secret, const struct forward_proxy *proxy)
{
    struct mirrors *all = mem_zalloc(sizeof *all);
    all->loop = replicas->loop;
    all->diag = replicas->diag;
    all->meta = replicas->meta;
    all->replicas = replicas;
    all->coord = coord;
    all->proxy = proxy;
    all->secret = mem_strdup(secret != NULL ? secret : "");
    all->previous_secret = previous_secret != NULL ? mem_strdup(previous_secret) : NULL;
    list_init(&all->running);
    timer_init(&all->reseal, all->loop, secrets_reseal);
    all->copiers = copiers_new(all);
    mirrors_changed(all);
    return all;
}

void mirrors_free(struct mirrors *all)
{
    if (all == NULL) {
        return;
    }
    for (struct list *it = all->running.next; it != &all->running;) {
        struct mirror *m = container_of(it, struct mirror, link);
        it = it->next;
        mirror_stop(m);
    }
    copiers_free(all->copiers);
    timer_cancel(&all->reseal);
    if (all->resealing != NULL) {
        meta_cancel(all->meta, all->resealing);
    }
    mirror_free_secret(all->secret);
    mirror_free_secret(all->previous_secret);
    free(all);
}
