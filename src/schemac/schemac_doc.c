/* Writes docs/develop/protocol.md: one table row for each API, with a link to its schema. */
#include "schemac.h"

static void put_row(struct arena *arena, struct buf *out, struct text layer, const struct api *api)
{
    const char *slash = strrchr(api->file, '/');
    const char *file = slash != NULL ? slash + 1 : api->file;

    buf_printf(out, "| ");
    if (api->key >= 0) {
        buf_printf(out, "%d", api->key);
    }
    buf_printf(out, " | [%.*s](../../src/%.*s/schema/%s) | %.*s", TEXT_ARG(api->name),
               TEXT_ARG(layer), file, TEXT_ARG(versions_text(arena, api->in)));
    if (memcmp(&api->advertised, &api->in, sizeof api->in) != 0) {
        buf_printf(out, " (advertised %.*s)", TEXT_ARG(versions_text(arena, api->advertised)));
    }
    struct text flexible = api->flexible_since == WIRE_NEVER
                               ? text_of("never")
                               : arena_printf(arena, "%d+", api->flexible_since);
    buf_printf(out, " | %.*s | %.*s |\n", TEXT_ARG(flexible), TEXT_ARG(api->doc));
}

void schema_write_doc(const struct schema *schema, struct buf *out)
{
    struct arena arena;
    arena_init(&arena, 0);
    buf_printf(out,
               "# Messages\n\n"
               "Each name links to its schema, which lists the fields "
               "([syntax](adding-an-api.md)). An API is\n"
               "advertised once it has a handler in `src/api/table.c`. `ninja docs` generates this "
               "page; do not edit.\n\n"
               "| key | name | versions | flexible | notes |\n|---|---|---|---|---|\n");
    for (const struct api *api = schema->apis; api != NULL; api = api->next) {
        put_row(&arena, out, schema->layer, api);
    }
    arena_release(&arena);
}
