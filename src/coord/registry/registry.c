/* The registry as a coordinator: its life, its topic, and the repairs that it writes by itself. */
#include "rest.h"

#include <chronik/base/crc32c.h>
#include <chronik/meta/mirror.h>
#include <inttypes.h>

enum { REPAIR_DELAY_MS = 10, REPAIR_RETRY_MS = 1000 };
enum { GAP_IDS_MIN = 100000, GAP_IDS_SPREAD = 1000000 };

static const struct image_topic *registry_image_topic(struct registry *registry)
{
    return image_topic(coord_image(registry->log), text_of(registry_topic.name));
}

const char *registry_write_fault(struct registry *registry, struct arena *arena)
{
    const struct image_topic *topic = registry_image_topic(registry);
    if (topic == NULL) {
        return NULL; /* the append fails */
    }
    if (topic->n_partitions > 1) {
        return "it has several partitions, and the registry reads only the first: it needs a "
               "topic with one";
    }
    if (topic_kind_of(topic) == TOPIC_KIND_DRAINING) {
        return "its mirror is being promoted: try again";
    }
    return topic_kind_message(topic_kind_of(topic), TOPIC_OP_WRITE, topic->name, arena);
}

/* Restored or mirrored topics may have ids even where no record of `_schemas` was copied. The gap's
 * size depends on the cluster, so that two copies of one log continue with different ids. */
void registry_find_gap(struct registry *registry)
{
    const struct image *image = coord_image(registry->log);
    const struct image_topic *topic = registry_image_topic(registry);
    const struct image_mirrored *mirrored = topic != NULL ? topic->partitions[0].mirror : NULL;
    const char *cluster = image_cluster_id(image);
    int64_t end =
        max_i64(registry->log->restored_end, mirrored != NULL ? mirrored->mirrored_end : 0);
    bool is_copy = end > 0 || mirrored != NULL || image_mirror_count(image) > 0 ||
                   image_restore_stage(image) == IMAGE_RESTORED;
    registry->catalog.gap_offset = is_copy ? end : -1;
    registry->catalog.gap_ids =
        GAP_IDS_MIN + (int32_t)(crc32c(0, cluster, strlen(cluster)) % GAP_IDS_SPREAD);
}

static void registry_repair(struct timer *timer)
{
    struct registry *registry = container_of(timer, struct registry, repair);
    struct coord_batch batch = { 0 };
    registry_find_gap(registry);
    if (catalog_repair(&registry->catalog, &batch)) {
        bool ok = registry_write_fault(registry, &batch.arena) == NULL &&
                  coord_append(registry->log, &batch) == KAFKA_NONE;
        timer_set_in(timer, (ok ? REPAIR_DELAY_MS : REPAIR_RETRY_MS) * NS_PER_MS);
    }
    coord_batch_release(&batch);
}

static void registry_changed(struct registry *registry)
{
    const struct catalog *catalog = &registry->catalog;
    ledger_update(registry);
    if (!timer_is_set(&registry->repair)) {
        timer_set_in(&registry->repair, REPAIR_DELAY_MS * NS_PER_MS);
    }
    if (catalog->n_skipped > 0 && !registry->has_logged_skip) {
        registry->has_logged_skip = true;
        diag_warn(registry->log->diag, DIAG_COORD,
                  "the schema registry skips records that it cannot read; they stay in the topic "
                  "topic=%s first_offset=%" PRId64 " records=%" PRIu64,
                  registry_topic.name, catalog->first_skipped_offset, catalog->n_skipped);
    }
}

void *registry_new(struct coord_log *log)
{
    struct registry *registry = mem_zalloc(sizeof *registry);
    uint64_t seed;
    registry->log = log;
    loop_random(log->loop, &seed, sizeof seed);
    catalog_init(&registry->catalog, seed);
    for (int kind = 0; kind < LANES; kind++) {
        lane_init(&registry->lanes[kind], registry);
    }
    ledger_init(registry);
    timer_init(&registry->repair, log->loop, registry_repair);
    return registry;
}

void registry_free(void *state)
{
    struct registry *registry = state;
    for (int kind = 0; kind < LANES; kind++) {
        lane_release(&registry->lanes[kind]);
    }
    ledger_release(registry);
    timer_cancel(&registry->repair);
    catalog_release(&registry->catalog);
    free(registry);
}

const char *registry_refusal(const void *state, const struct coord_batch *batch)
{
    return catalog_refusal(&((const struct registry *)state)->catalog, batch);
}

const void *registry_parse(struct arena *arena, const struct coord_record *record)
{
    return entry_parse_ahead(arena, record);
}

void registry_apply(void *state, const struct coord_record *record)
{
    struct registry *registry = state;
    catalog_apply(&registry->catalog, record);
    if (registry->is_loaded) {
        registry_changed(registry);
    }
}

void registry_loaded(void *state)
{
    struct registry *registry = state;
    if (!registry->is_loaded) {
        ledger_compare(registry);
    }
    registry->is_loaded = true;
    registry->committed_end = registry->catalog.end;
    registry_find_gap(registry);
    registry_changed(registry);
}

uint64_t registry_hash(const void *state)
{
    return catalog_hash(&((const struct registry *)state)->catalog);
}

void registry_answer(struct coord *coord, struct coord_asked *call)
{
    enum kafka_error error;
    coord_wake(coord, COORD_REGISTRY);
    struct registry *registry = coord_state_if_sure(coord, COORD_REGISTRY, text_of(""), &error);
    if (registry == NULL && coord->meta != NULL && call->node == coord->calls.node_id) {
        registry = empty_registry_of(coord);
    }
    if (registry != NULL) {
        registry_serve(registry, &coord->registry_authorizer, call);
    } else {
        rest_decline(call, error);
    }
}

/* ---- metrics ----------------------------------------------------------------------------------*/

static const struct catalog *registry_catalog_here(const struct coord *coord)
{
    static const struct catalog EMPTY;
    enum kafka_error error;
    const struct registry *registry = coord_state_at(coord, COORD_REGISTRY, 0, &error);
    return registry != NULL ? &registry->catalog : &EMPTY;
}

const struct holders *coord_schema_holders(const struct coord *coord, uint64_t *ret_bytes,
                                           uint64_t *ret_max)
{
    const struct catalog *catalog = registry_catalog_here(coord);
    *ret_bytes = catalog->bytes;
    *ret_max = CATALOG_BYTES_MAX;
    return &catalog->holders;
}

static double registry_read_versions(const void *coord)
{
    return (double)registry_catalog_here(coord)->entries[ENTRY_SCHEMA].n;
}

static double registry_read_bytes(const void *coord)
{
    return (double)registry_catalog_here(coord)->bytes;
}

static double registry_read_skipped(const void *coord)
{
    return (double)registry_catalog_here(coord)->n_skipped;
}

void registry_state_metrics(struct coord *coord, struct metrics *metrics)
{
    metrics_gauge(metrics, "chronikd_registry_versions",
                  "Versions of all subjects, soft-deleted ones too, on the leader of _schemas.", "",
                  registry_read_versions, coord);
    metrics_gauge(metrics, "chronikd_registry_memory_bytes",
                  "Memory of the schema registry; it takes no new schemas above 256 MiB.", "",
                  registry_read_bytes, coord);
    metrics_gauge(metrics, "chronikd_registry_skipped_records",
                  "Records of _schemas that the schema registry cannot read.", "",
                  registry_read_skipped, coord);
}
