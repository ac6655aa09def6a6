/* Keeps each context's highest id in the metadata too, so that no id is given twice when `_schemas`
 * loses records: with a disk, in an unclean election, or because it was trimmed or deleted (G2).
 *
 *     note the ids that have risen -> their records are committed -> the metadata has them
 *
 * One such round runs at a time, and a registration is answered after the round with its id. The
 * metadata is never ahead of the committed log, so a load that finds it ahead has found a loss. */
#include "rest.h"

#include <chronik/meta/features.h>
#include <inttypes.h>

enum { LEDGER_TIMEOUT_S = 4, LEDGER_RETRY_MS = 100 };

void ledger_compare(struct registry *registry)
{
    const struct image *image = coord_image(registry->log);
    const struct image_configs *ids =
        image_configs(image, IMAGE_AGREED, text_of(REGISTRY_IDS_RESOURCE));
    struct arena arena = { 0 };
    for (size_t i = 0; ids != NULL && i < ids->n; i++) {
        struct text name = text_of(ids->items[i].name);
        int32_t id = registry_recorded_id(image, name);
        int32_t found =
            catalog_note_recorded(&registry->catalog, context_of_name(&arena, name), id);
        if (found < id && registry_write_fault(registry, &arena) == NULL) {
            diag_error(registry->log->diag, DIAG_COORD,
                       "the schema registry's topic has lost schemas; their ids are not given "
                       "again, and chronikctl schema copy brings them back from an export "
                       "topic=%s context=%.*s first_id=%" PRId32 " last_id=%" PRId32,
                       registry_topic.name, TEXT_ARG(name), found + 1, id);
        }
    }
    arena_release(&arena);
}

static bool ledger_lacks(const struct rest *rest)
{
    return rest->given_id > catalog_recorded_id(rest->catalog, subject_context(rest->subject));
}

/* After a failure the waiting requests are retried by their senders. */
static void ledger_end_round(struct registry *registry, bool ok)
{
    struct ledger *ledger = &registry->ledger;
    for (size_t i = 0; ok && i < ledger->n_ids; i++) {
        catalog_note_recorded(&registry->catalog, ledger->ids[i].context, ledger->ids[i].id);
    }
    ledger->n_ids = 0;
    list_each (it, &ledger->waiting) {
        struct rest *rest = container_of(it, struct rest, link);
        if (!ok) {
            list_remove(it);
            rest_abort(rest);
        } else if (!ledger_lacks(rest)) {
            list_remove(it);
            rest_respond(rest);
        }
    }
    timer_set_in(&ledger->start, ok ? 0 : LEDGER_RETRY_MS * NS_PER_MS);
}

static void ledger_recorded(void *arg, enum kafka_error error, const void *answer)
{
    const struct meta_change_configs_response *response = answer;
    struct registry *registry = arg;
    registry->ledger.request = NULL;
    if (error == KAFKA_NONE) {
        error = response->resources[0].error;
    }
    /* A controller of an older release keeps no ids; the next id after its upgrade covers them. */
    bool ok = error == KAFKA_NONE || error == KAFKA_INVALID_REQUEST;
    /* A later leader may have loaded before the metadata had these ids. */
    ledger_end_round(registry, ok && coord_is_active(registry->log));
}

static void ledger_committed(struct coord_wait *wait, enum kafka_error error)
{
    struct registry *registry = container_of(wait, struct registry, ledger.wait);
    struct ledger *ledger = &registry->ledger;
    struct coord_log *log = registry->log;
    if (error != KAFKA_NONE) {
        ledger_end_round(registry, false);
        return;
    }
    struct arena arena = { 0 };
    struct meta_change_configs_request_resource resource = {
        .type = IMAGE_AGREED,
        .name = text_of(REGISTRY_IDS_RESOURCE),
        .changes = arena_zalloc_array(&arena, ledger->n_ids, sizeof *resource.changes),
        .n_changes = (int32_t)ledger->n_ids,
    };
    const struct meta_change_configs_request request = { .resources = &resource, .n_resources = 1 };
    for (size_t i = 0; i < ledger->n_ids; i++) {
        resource.changes[i].name = context_name(ledger->ids[i].context);
        resource.changes[i].value = arena_printf(&arena, "%" PRId32, ledger->ids[i].id);
    }
    registry->committed_end = max_i64(registry->committed_end, ledger->end);
    ledger->request = meta_change_configs(log->meta, &request,
                                          loop_now_ns(log->loop) + LEDGER_TIMEOUT_S * NS_PER_S,
                                          ledger_recorded, registry);
    arena_release(&arena);
}

static void ledger_start_round(struct timer *timer)
{
    struct registry *registry = container_of(timer, struct registry, ledger.start);
    struct ledger *ledger = &registry->ledger;
    check(ledger->n_ids == 0);
    if (!coord_is_active(registry->log) ||
        image_level(coord_image(registry->log)) < LEVEL_OF_REGISTRY) {
        ledger_end_round(registry, false);
        return;
    }
    ledger->n_ids = catalog_unrecorded(&registry->catalog, ledger->ids, countof(ledger->ids));
    ledger->end = registry->catalog.end;
    if (ledger->n_ids > 0 && coord_wait(registry->log, &ledger->wait)) {
        ledger_committed(&ledger->wait, KAFKA_NONE);
    }
}

void ledger_update(struct registry *registry)
{
    struct ledger *ledger = &registry->ledger;
    if (registry->log->meta != NULL && ledger->n_ids == 0 && !timer_is_set(&ledger->start)) {
        timer_set_in(&ledger->start, 0);
    }
}

void ledger_respond(struct rest *rest)
{
    if (rest->given_id > 0 && rest->registry->log->meta != NULL && ledger_lacks(rest)) {
        list_push_back(&rest->registry->ledger.waiting, &rest->link);
    } else {
        rest_respond(rest);
    }
}

void ledger_init(struct registry *registry)
{
    struct ledger *ledger = &registry->ledger;
    ledger->wait.done = ledger_committed;
    list_init(&ledger->wait.link);
    list_init(&ledger->waiting);
    timer_init(&ledger->start, registry->log->loop, ledger_start_round);
}

void ledger_release(struct registry *registry)
{
    struct ledger *ledger = &registry->ledger;
    if (ledger->request != NULL) {
        meta_cancel(registry->log->meta, ledger->request);
    }
    coord_wait_cancel(&ledger->wait);
    ledger_end_round(registry, false);
    timer_cancel(&ledger->start);
}
