/* Reads the fields of a registry's documents, and follows their references. */
#include "document.h"

int32_t document_number(const struct json_node *document, const char *name)
{
    const struct json_node *member = json_tree_get(document, name);
    int64_t n;
    bool ok = member != NULL && text_to_i64(member->text, &n) && n >= 0 && n <= INT32_MAX;
    return ok ? (int32_t)n : -1;
}

struct text document_type(const struct json_node *document)
{
    struct text type = json_tree_string(document, "schemaType");
    return type.len > 0 ? type : text_of(format_avro.name);
}

struct text document_context(struct text subject)
{
    const char *end =
        text_starts_with(subject, ":.") ? memchr(subject.data + 1, ':', subject.len - 1) : NULL;
    return end != NULL ? text_part(subject.data, (size_t)(end + 1 - subject.data)) : text_of("");
}

struct text document_cut_version(struct text *subject)
{
    const char *colon = subject->len > 0 ? memrchr(subject->data, ':', subject->len) : NULL;
    size_t at = colon != NULL ? (size_t)(colon + 1 - subject->data) : 0;
    int64_t n;
    if (at > document_context(*subject).len) {
        struct text version = text_part(subject->data + at, subject->len - at);
        if (text_is(version, "latest") || text_to_i64(version, &n)) {
            subject->len = at - 1;
            return version;
        }
    }
    return text_of("latest");
}

struct text document_referent(struct arena *arena, const struct json_node *document,
                              const struct json_node *reference)
{
    return document_qualify(arena, json_tree_string(document, "subject"),
                            json_tree_string(reference, "subject"));
}

struct text document_qualify(struct arena *arena, struct text referrer, struct text subject)
{
    struct text context = document_context(referrer);
    if (text_starts_with(subject, ":.:")) {
        return text_part(subject.data + 3, subject.len - 3);
    }
    return document_context(subject).len > 0
               ? subject
               : arena_printf(arena, "%.*s%.*s", TEXT_ARG(context), TEXT_ARG(subject));
}

struct document_imports {
    struct format_work *work;
    document_find *find;
    void *arg;
    struct format_import items[FORMAT_IMPORTS_MAX];
    size_t n, n_begun;
};

static bool document_has_import(const struct document_imports *imports, struct text name)
{
    for (size_t i = 0; i < imports->n; i++) {
        if (text_equal(imports->items[i].name, name)) {
            return true;
        }
    }
    return false;
}

static bool document_import(struct document_imports *imports, const struct json_node *document)
{
    const struct json_node *references = json_tree_get(document, "references");
    for (size_t i = 0; references != NULL && i < references->n; i++) {
        const struct json_node *reference = &references->items[i];
        struct text name = json_tree_string(reference, "name");
        if (document_has_import(imports, name)) {
            continue;
        }
        if (imports->n_begun++ == FORMAT_IMPORTS_MAX) {
            return format_fail(imports->work, "it has a cycle of references, or more than %d",
                               FORMAT_IMPORTS_MAX);
        }
        struct text subject = document_referent(imports->work->arena, document, reference);
        int32_t version = document_number(reference, "version");
        const struct json_node *target = imports->find(imports->arg, subject, version);
        struct text text = json_tree_string(target, "schema");
        if (text.data == NULL || name.data == NULL) {
            return format_fail(imports->work,
                               "it refers to version %d of %.*s, which cannot be read", version,
                               TEXT_ARG(subject));
        }
        if (!document_import(imports, target)) {
            return false;
        }
        if (!document_has_import(imports, name)) {
            imports->items[imports->n++] = (struct format_import){ name, text };
        }
    }
    return true;
}

const struct format *document_resolve(struct format_work *work, const struct json_node *document,
                                      document_find *find, void *arg,
                                      struct format_source *ret_source)
{
    struct document_imports imports = { .work = work, .find = find, .arg = arg };
    struct format_source source = { .text = json_tree_string(document, "schema") };
    const struct format *format = format_find(document_type(document));
    if (format == NULL || source.text.data == NULL) {
        format_fail(work, "it is not Avro, Protobuf or JSON Schema");
        return NULL;
    }
    if (!document_import(&imports, document)) {
        return NULL;
    }
    source.imports = arena_dup(work->arena, imports.items, imports.n * sizeof *imports.items);
    source.n_imports = imports.n;
    *ret_source = source;
    return format;
}

const struct format_schema *document_parse(struct format_work *work,
                                           const struct json_node *document, document_find *find,
                                           void *arg)
{
    struct format_source source;
    const struct format *format = document_resolve(work, document, find, arg, &source);
    return format != NULL ? format->parse(work, &source) : NULL;
}
