/* Decides whether a reader's Avro schema resolves all data of a writer's (the specification's
 * "Schema Resolution"). As there, logical types do not count. */
#include "avro.h"

#include "registry/pairs.h"

struct avro_resolver {
    struct pairs pairs;
    const char *reader, *writer; /* "new" or "old" */
    /* The reader's innermost field; NULL at the top. */
    const struct avro_type *record;
    const struct avro_field *field;
};

static struct text avro_place(const struct avro_resolver *r)
{
    if (r->field == NULL) {
        return text_of("The schema");
    }
    return arena_printf(r->pairs.work->arena, "The field '%.*s' of %.*s", TEXT_ARG(r->field->name),
                        TEXT_ARG(r->record->name.full));
}

#define avro_mismatch(r, kind, fmt, ...)                                                           \
    do {                                                                                           \
        if (pairs_want_reason(&(r)->pairs)) {                                                      \
            struct text place = avro_place(r);                                                     \
            format_add_reason((r)->pairs.work, kind, "%.*s " fmt, TEXT_ARG(place), __VA_ARGS__);   \
        }                                                                                          \
    } while (0)

static bool avro_kinds_match(enum avro_kind reader, enum avro_kind writer)
{
    return reader == writer || (writer >= AVRO_INT && writer < reader && reader <= AVRO_DOUBLE) ||
           (reader == AVRO_BYTES && writer == AVRO_STRING) ||
           (reader == AVRO_STRING && writer == AVRO_BYTES);
}

/* Namespaces count only in aliases. */
static bool avro_names_match(struct avro_resolver *r, const struct avro_type *reader,
                             const struct avro_type *writer)
{
    bool match = !avro_is_named(reader->kind) || text_equal(reader->name.last, writer->name.last);
    for (size_t i = 0; !match && i < reader->n_aliases && format_spend(r->pairs.work, 1); i++) {
        match = text_equal(reader->aliases[i].full, writer->name.full);
    }
    return match;
}

static bool avro_resolve_field(struct avro_resolver *r, const struct avro_field *field,
                               const struct avro_type *writer)
{
    struct format_work *work = r->pairs.work;
    const struct avro_field *found = table_get(work, &writer->members, field->name);
    for (size_t i = 0; i < field->aliases->n && format_spend(work, 1); i++) {
        const struct avro_field *other =
            table_get(work, &writer->members, field->aliases->items[i].text);
        if (found == NULL) {
            found = other;
        } else if (other != NULL && other != found) {
            avro_mismatch(r, "NAME_MISMATCH",
                          "has aliases that match both '%.*s' and '%.*s' of the %s schema",
                          TEXT_ARG(found->name), TEXT_ARG(other->name), r->writer);
            return false;
        }
    }
    if (found != NULL) {
        return pairs_fit(&r->pairs, field->type, found->type);
    }
    if (field->default_value == NULL) {
        avro_mismatch(r, "READER_FIELD_MISSING_DEFAULT_VALUE",
                      "has no default value in the %s schema, and is missing in the %s schema",
                      r->reader, r->writer);
    }
    return field->default_value != NULL;
}

static bool avro_resolve_record(struct avro_resolver *r, const struct avro_type *reader,
                                const struct avro_type *writer)
{
    const struct avro_type *outer_record = r->record;
    const struct avro_field *outer_field = r->field;
    bool fits = true;
    r->record = reader;
    for (size_t i = 0; i < reader->n && (fits || pairs_want_reason(&r->pairs)); i++) {
        r->field = &reader->fields[i];
        fits &= format_spend(r->pairs.work, 1) && avro_resolve_field(r, r->field, writer);
    }
    r->record = outer_record;
    r->field = outer_field;
    return fits;
}

static bool avro_resolve_enum(struct avro_resolver *r, const struct avro_type *reader,
                              const struct avro_type *writer)
{
    for (size_t i = 0; reader->default_symbol.data == NULL && i < writer->n; i++) {
        struct text symbol = writer->symbols->items[i].text;
        if (table_get(r->pairs.work, &reader->members, symbol) == NULL) {
            avro_mismatch(
                r, "MISSING_ENUM_SYMBOLS",
                "lacks the symbol '%.*s' in the %s schema, where enum %.*s has no default",
                TEXT_ARG(symbol), r->reader, TEXT_ARG(reader->name.full));
            return false;
        }
    }
    return true;
}

/* The writer's type is no union. */
static bool avro_resolve_branch(struct avro_resolver *r, const struct avro_type *reader,
                                const struct avro_type *writer)
{
    const struct avro_type *nearest = table_get(r->pairs.work, &reader->members, writer->name.full);
    if (nearest != NULL && pairs_try(&r->pairs, nearest, writer)) {
        return true;
    }
    for (size_t i = 0; i < reader->n && format_spend(r->pairs.work, 1); i++) {
        const struct avro_type *branch = reader->branches[i];
        if (avro_kinds_match(branch->kind, writer->kind) && avro_names_match(r, branch, writer)) {
            if (pairs_try(&r->pairs, branch, writer)) {
                return true;
            }
            nearest = branch;
        }
    }
    if (nearest != NULL) {
        return pairs_fit(&r->pairs, nearest, writer); /* for its reasons */
    }
    avro_mismatch(r, "MISSING_UNION_BRANCH",
                  "may be %.*s in the %s schema, which its union in the %s schema lacks",
                  TEXT_ARG(writer->name.full), r->writer, r->reader);
    return false;
}

static bool avro_resolve(struct pairs *pairs, const void *reader_arg, const void *writer_arg)
{
    struct avro_resolver *r = container_of(pairs, struct avro_resolver, pairs);
    const struct avro_type *reader = reader_arg, *writer = writer_arg;
    bool fits = true;

    if (writer->kind == AVRO_UNION) {
        for (size_t i = 0; i < writer->n && (fits || pairs_want_reason(pairs)); i++) {
            fits &= pairs_fit(pairs, reader, writer->branches[i]);
        }
        return fits;
    }
    if (reader->kind == AVRO_UNION) {
        return avro_resolve_branch(r, reader, writer);
    }
    if (!avro_kinds_match(reader->kind, writer->kind)) {
        avro_mismatch(r, "TYPE_MISMATCH",
                      "has the type %s in the %s schema, which cannot read the %s schema's %s",
                      avro_kind_names[reader->kind], r->reader, r->writer,
                      avro_kind_names[writer->kind]);
        return false;
    }
    if (!avro_names_match(r, reader, writer)) {
        avro_mismatch(r, "NAME_MISMATCH",
                      "is a %.*s in the %s schema, which has no alias for the %s schema's %.*s",
                      TEXT_ARG(reader->name.full), r->reader, r->writer,
                      TEXT_ARG(writer->name.full));
        return false;
    }
    if (reader->kind == AVRO_FIXED && reader->n != writer->n) {
        avro_mismatch(r, "FIXED_SIZE_MISMATCH",
                      "has a size of %zu bytes in the %s schema, and of %zu in the %s schema",
                      reader->n, r->reader, writer->n, r->writer);
        return false;
    }
    if (reader->kind == AVRO_RECORD) {
        return avro_resolve_record(r, reader, writer);
    }
    if (reader->kind == AVRO_ENUM) {
        return avro_resolve_enum(r, reader, writer);
    }
    return reader->items == NULL || pairs_fit(pairs, reader->items, writer->items);
}

enum format_verdict avro_compare(struct format_work *work, const struct format_comparison *pair)
{
    struct avro_resolver r = {
        .pairs = { .work = work, .compare = avro_resolve },
        .reader = pair->reader_label,
        .writer = pair->writer_label,
    };
    return pairs_verdict(&r.pairs, avro_schema_of(pair->reader)->root,
                         avro_schema_of(pair->writer)->root);
}
