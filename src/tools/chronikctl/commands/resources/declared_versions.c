/* One version of a subject: its forms in the file and in the REST API, and its validation.
 *
 * The registry cannot test a schema against versions, references or a level that are only planned,
 * so the registry's parsers and comparisons run here. */
#include "declared_schemas.h"
#include "tools/chronikctl/commands/schemas/schema_file.h"
#include "tools/shell/schemas/document.h"

enum { DECLARED_SCHEMA_MIB = 1 }; /* the registry's limit */

static void declared_version_parse_text(struct section *s, const struct json_node *entry,
                                        struct declared_version *v)
{
    const struct json_node *inline_text = json_tree_get(entry, "schema");
    struct text file = entry_text(s, entry, "file"), type = entry_upper(s, entry, "type");
    v->format = &format_avro;
    if ((inline_text != NULL) == (file.data != NULL)) {
        entry_fail(s, entry, "a version needs either schema or file");
    } else if (inline_text == NULL) {
        const char *path = entry_path(s, file);
        v->text = schema_file_read(s->ctl, path, DECLARED_SCHEMA_MIB);
        if (v->text.data == NULL) {
            entry_fail(s, json_tree_get(entry, "file"), "the schema's file cannot be used");
            return;
        }
        v->format = schema_file_format(s->ctl, path, v->text, &format_avro);
    } else if (inline_text->type >= NODE_ARRAY) { /* JSON without quotes is YAML, too */
        struct buf json = { 0 };
        json_tree_put(&(struct json_writer){ .out = &json }, NULL, inline_text);
        v->text = arena_text(s->arena, text_part((char *)json.data, json.len));
        buf_release(&json);
    } else {
        v->text = inline_text->text;
    }
    if (v->text.len > DECLARED_SCHEMA_MIB << 20) {
        entry_fail(s, entry, "a schema may have at most %d MiB", DECLARED_SCHEMA_MIB);
    }
    v->format = type.data != NULL ? format_find(type) : v->format;
    if (v->format == NULL) {
        entry_fail(s, json_tree_get(entry, "type"), "type must be AVRO, PROTOBUF or JSON");
    }
}

void declared_version_parse(struct section *s, const struct json_node *entry,
                            struct declared_version *v)
{
    if (!entry_check(s, entry, "file, schema, type, references, metadata, rule-set, unchecked")) {
        return;
    }
    const struct json_node list = entry_list(json_tree_get(entry, "references"));
    struct text unchecked = entry_upper(s, entry, "unchecked");
    v->line = entry->line;
    v->number = -1;
    v->metadata = json_tree_get(entry, "metadata");
    v->rules = json_tree_get(entry, "rule-set");
    v->is_unchecked = text_is(unchecked, "TRUE");
    if (unchecked.data != NULL && !v->is_unchecked && !text_is(unchecked, "FALSE")) {
        entry_fail(s, json_tree_get(entry, "unchecked"), "unchecked must be true or false");
    }
    /* After an interruption, only a declared level can replace the temporary NONE. */
    if (v->is_unchecked && v->subject->options[DECLARED_LEVEL].data == NULL) {
        entry_fail(s, entry, "a subject with an unchecked version must declare its compatibility");
    }
    declared_version_parse_text(s, entry, v);
    v->references = ctl_items(s->ctl, list.n, declared_reference);
    for (size_t i = 0; i < list.n; i++) {
        const struct json_node *item = &list.items[i];
        if (entry_check(s, item, "name, subject, version, position")) {
            struct declared_reference *r = &v->references[v->n_references++];
            r->name = entry_required(s, item, "name");
            r->subject = entry_required(s, item, "subject");
            r->version = entry_count(s, item, "version", INT32_MAX);
            r->position = entry_count(s, item, "position", INT32_MAX);
            if (r->version > 0 && r->position > 0) {
                entry_fail(s, item, "give either version or position");
            }
        }
    }
}

void declared_version_load(struct section *s, const struct json_node *document,
                           struct declared_version *v)
{
    const struct json_node *list = json_tree_get(document, "references");
    v->format = format_find(document_type(document));
    v->text = json_tree_string(document, "schema");
    v->number = document_number(document, "version");
    v->metadata = json_tree_get(document, "metadata");
    v->rules = json_tree_get(document, "ruleSet");
    v->n_references = list != NULL ? list->n : 0;
    v->references = ctl_items(s->ctl, v->n_references, declared_reference);
    for (size_t i = 0; i < v->n_references; i++) {
        v->references[i] = (struct declared_reference){
            .name = json_tree_string(&list->items[i], "name"),
            .subject = json_tree_string(&list->items[i], "subject"),
            .version = document_number(&list->items[i], "version"),
            .position = -1,
        };
    }
    if (v->format == NULL || v->text.data == NULL) {
        resource_fail(s, &v->subject->base, CTL_FAILED,
                      text_of("a version is not Avro, Protobuf or JSON Schema"));
    }
}

const struct declared_reference *declared_version_resolve(struct section *s,
                                                          struct declared_version *v)
{
    const struct declared_reference *missing = NULL;
    for (size_t i = 0; i < v->n_references; i++) {
        struct declared_reference *r = &v->references[i];
        struct text name = document_qualify(s->arena, v->subject->base.name, r->subject);
        const struct declared_subject *of = resource_list_find(&s->wanted, name);
        if (r->position < 0 &&
            (r->version > 0 || v->number > 0 || of == NULL || of->n_versions == 0)) {
            of = resource_list_find(&s->found, name);
        }
        for (size_t k = 0; of != NULL && k < of->n_versions; k++) {
            if ((r->version < 0 || r->version == of->versions[k].number) &&
                (r->position < 0 || (size_t)r->position == k + 1)) {
                r->target = &of->versions[k];
            }
        }
        missing = r->target == NULL ? r : missing;
    }
    return missing;
}

/* ---- validation -------------------------------------------------------------------------------*/

struct declared_imports {
    struct format_import items[FORMAT_IMPORTS_MAX];
    size_t n, n_begun;
};

static bool declared_imports_have(const struct declared_imports *imports, struct text name)
{
    for (size_t i = 0; i < imports->n; i++) {
        if (text_equal(imports->items[i].name, name)) {
            return true;
        }
    }
    return false;
}

static bool declared_imports_add(struct declared_imports *imports, const struct declared_version *v)
{
    for (size_t i = 0; i < v->n_references; i++) {
        const struct declared_reference *r = &v->references[i];
        if (r->target == NULL || declared_imports_have(imports, r->name)) {
            continue;
        }
        if (imports->n_begun++ == FORMAT_IMPORTS_MAX || !declared_imports_add(imports, r->target)) {
            return false;
        }
        if (!declared_imports_have(imports, r->name)) {
            imports->items[imports->n++] = (struct format_import){ r->name, r->target->text };
        }
    }
    return true;
}

static const struct format_schema *declared_version_compile(struct format_work *work,
                                                            const struct declared_version *v)
{
    struct declared_imports imports = { .n = 0 };
    if (!declared_imports_add(&imports, v)) {
        format_fail(work, "it has more than %d references", FORMAT_IMPORTS_MAX);
        return NULL;
    }
    const struct format_source source = {
        .text = v->text,
        .imports = arena_dup(work->arena, imports.items, imports.n * sizeof *imports.items),
        .n_imports = imports.n,
        .is_strict = v->number < 0,
    };
    return v->format->parse(work, &source);
}

/* Returns the value that is in effect for a subject once the file has been applied, or null. */
static struct text declared_option_of(const struct section *s, struct text subject,
                                      enum declared_option option)
{
    const struct text scopes[] = { subject, document_context(subject) };
    for (size_t i = 0; i < countof(scopes); i++) {
        const struct declared_subject *of = resource_list_find(&s->wanted, scopes[i]);
        if (of == NULL || of->options[option].data == NULL) {
            of = resource_list_find(&s->found, scopes[i]);
        }
        if (of != NULL && of->options[option].data != NULL &&
            !text_is(of->options[option], DECLARED_INHERIT)) {
            return of->options[option];
        }
    }
    return TEXT_NULL;
}

struct text declared_version_fault(struct section *s, const struct declared_version *v)
{
    const struct declared_subject *subject = v->subject, *found = subject->base.peer;
    const struct format_level *level =
        format_find_level(declared_option_of(s, subject->base.name, DECLARED_LEVEL));
    bool is_lenient =
        text_is(declared_option_of(s, subject->base.name, DECLARED_POLICY), "LENIENT");
    size_t n_found = found != NULL ? found->n_versions : 0;
    struct text fault = TEXT_NULL;
    struct arena arena = { 0 };
    struct format_work work;
    level = level != NULL ? level : format_find_level(text_of("BACKWARD"));
    format_work_init(&work, &arena);
    const struct format_schema *proposed = declared_version_compile(&work, v);
    if (proposed == NULL) {
        fault = arena_printf(s->arena, "the schema is invalid: %.*s", TEXT_ARG(work.error));
    }
    /* The history consists of the registered versions, followed by the file's new versions. */
    bool compares = proposed != NULL && !v->is_unchecked && (level->backward || level->forward);
    for (size_t i = n_found + (size_t)(v - subject->versions); compares && i-- > 0;) {
        const struct declared_version *earlier =
            i < n_found ? &found->versions[i] : &subject->versions[i - n_found];
        if (found != NULL && i >= n_found && earlier->number > 0) {
            continue;
        }
        const struct format_schema *old = declared_version_compile(&work, earlier);
        if (old == NULL ||
            format_check(&work, level, is_lenient, old, proposed) != FORMAT_COMPATIBLE) {
            struct text why = work.n_reasons > 0 ? work.reasons[0].message : work.error;
            fault = arena_printf(s->arena, "the schema is incompatible at the level %s: %.*s",
                                 level->name, TEXT_ARG(why));
        }
        compares = level->is_transitive && fault.data == NULL;
    }
    arena_release(&arena);
    return fault;
}

void declared_version_put(const struct section *s, const struct declared_version *v,
                          bool is_request, struct json_writer *w)
{
    json_begin_object(w, NULL);
    json_put_string(w, is_request ? "schemaType" : "type", v->format->name);
    if (v->is_unchecked && !is_request) {
        json_put_bool(w, "unchecked", true);
    }
    if (v->n_references > 0) {
        json_begin_array(w, "references");
        for (size_t i = 0; i < v->n_references; i++) {
            const struct declared_reference *r = &v->references[i];
            json_begin_object(w, NULL);
            json_put_text(w, "name", r->name);
            json_put_text(w, "subject", r->subject);
            if (!is_request && r->target != NULL &&
                section_covers(s, r->target->subject->base.name)) {
                json_put_int(w, "position", r->target - r->target->subject->versions + 1);
            } else {
                json_put_int(w, "version", r->target != NULL ? r->target->number : r->version);
            }
            json_end_object(w);
        }
        json_end_array(w);
    }
    if (v->metadata != NULL) {
        json_tree_put(w, "metadata", v->metadata);
    }
    if (v->rules != NULL) {
        json_tree_put(w, is_request ? "ruleSet" : "rule-set", v->rules);
    }
    json_put_text(w, "schema", v->text);
    json_end_object(w);
}
