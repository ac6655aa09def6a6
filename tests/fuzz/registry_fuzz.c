/* The schema registry's state: records of other writers, and requests.
 *
 * An input is lines: "KEY VALUE", or "KEY" for a tombstone, which a producer sends; the same after
 * a "!", which is in the log unchecked; and "METHOD TARGET BODY". Unless a line was unchecked, an
 * id has one contract, and a compacted log gives the same state. */
#include "../unit/coord/registry_fixture.h"
#include "coord/registry/rest.h"

#include <ctype.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { LINES_MAX = 64, METHOD_MAX = 16 };

static void check_ids(const struct catalog *catalog)
{
    list_each (it, &catalog->by_id.order) {
        const struct entry *entry = container_of(it, struct entry, by_id.order);
        struct text context = subject_context(entry->key.subject);
        check(entry->id <= catalog_highest_id(catalog, context));
        check(contract_equal(&entry->contract,
                             &catalog_by_id(catalog, context, entry->id)->contract));
    }
}

static void repair(struct registry *registry)
{
    struct coord_batch batch = { 0 };
    while (catalog_repair(&registry->catalog, &batch)) {
        check(coord_append(registry->log, &batch) == KAFKA_NONE);
        coord_batch_release(&batch);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct text rest = text_part((const char *)data, size);
    bool is_checked = true;
    void *state;
    registry_setup(&state);
    struct registry_fixture *fx = state;
    struct registry *registry = fx->base.machine;
    for (int i = 0; i < LINES_MAX && rest.len > 0; i++) {
        char *line = text_dup(text_cut(&rest, '\n'));
        uint64_t n_skipped = registry->catalog.n_skipped;
        fx->new_fields = i % 2 == 1;
        fx->is_retry = i % 5 == 4;
        if (isupper((uint8_t)line[0]) && strcspn(line, " ") < METHOD_MAX &&
            strstr(line, " /") != NULL) {
            text_hide_controls(line, strcspn(line, " "), ""); /* a method is a token */
            registry_await(registry_send(fx, "%s", line));
            check(registry->catalog.n_skipped == n_skipped);
        } else if (line[0] == '!') {
            registry_inherit(fx, line + 1);
            is_checked = false;
        } else {
            registry_produce(fx, line);
        }
        repair(registry);
        free(line);
    }
    if (is_checked) {
        check_ids(&registry->catalog);
    } else {
        registry_compact(fx);
    }
    return registry_teardown(&state);
}
