/* Requests for one schema. A stored text is copied into the response on the loop; another format,
 * the text without its escapes, or the schema's tags, take a job. */
#include "rest.h"

#include <chronik/base/hex.h>
#include <chronik/base/version.h>

/* ---- finding ----------------------------------------------------------------------------------*/

bool rest_require_subject(struct rest *rest, bool with_deleted)
{
    return catalog_version(rest->catalog, rest->subject, VERSION_LATEST, with_deleted) != NULL ||
           rest_fail(rest, REST_NO_SUBJECT, "Subject '%.*s' not found.", TEXT_ARG(rest->subject));
}

struct entry *rest_find_version(struct rest *rest, bool with_deleted)
{
    struct entry *entry =
        catalog_version(rest->catalog, rest->subject, rest->version, with_deleted);
    if (entry == NULL && rest_require_subject(rest, with_deleted)) {
        rest_fail(rest, REST_NO_VERSION, "Version %d not found.", rest->version);
    }
    return entry;
}

/* Returns the version with the request's id in a subject of that name, in any context. */
static struct entry *read_id_in_contexts(struct rest *rest, struct text local)
{
    struct entry *found = NULL;
    struct buf name = { 0 };
    const struct treap *contexts = &rest->catalog->entries[ENTRY_CONTEXT];
    for (const struct treap_node *node = treap_next(contexts, NULL); node != NULL && found == NULL;
         node = treap_next(contexts, node)) {
        buf_clear(&name);
        buf_put(&name, node->key.name.data, node->key.name.len);
        buf_put(&name, local.data, local.len);
        found = catalog_by_id_in(rest->catalog, text_part((char *)name.data, name.len), rest->id);
    }
    loop_spend(rest->registry->log->loop, contexts->n);
    buf_release(&name);
    return found;
}

/* The parameter `subject` names the context. A subject without one may lie in any context. */
struct entry *rest_find_id(struct rest *rest)
{
    struct text hint = rest_text(rest, "subject"), subject = rest->context;
    struct entry *found = NULL;
    if (hint.len > 0) {
        subject = rest_resolve(rest, subject_qualify(&rest->arena, rest->context, hint));
        found = catalog_by_id_in(rest->catalog, subject, rest->id);
    }
    struct text context = subject_context(subject);
    if (found == NULL && subject.len > 0 && context.len == 0) {
        found = read_id_in_contexts(rest, subject);
    }
    if (found != NULL && rest_may_see(rest, found->key.subject)) {
        return found;
    }
    const struct entry *holder = catalog_by_id(rest->catalog, context, rest->id);
    treap_each (node, &rest->catalog->by_id, context, rest->id) {
        found = container_of(node, struct entry, by_id);
        if (contract_equal(&found->contract, &holder->contract) &&
            rest_may_see(rest, found->key.subject)) {
            return found;
        }
        loop_spend(rest->registry->log->loop, 1);
    }
    rest_fail(rest, REST_NO_SCHEMA, "Schema %d not found", rest->id);
    return NULL;
}

struct entry *rest_find_guid(struct rest *rest)
{
    struct entry *found = catalog_by_guid(rest->catalog, &rest->guid, NULL);
    while (found != NULL && !rest_may_see(rest, found->key.subject)) {
        found = catalog_by_guid(rest->catalog, &rest->guid, found);
        loop_spend(rest->registry->log->loop, 1);
    }
    if (found == NULL) {
        rest_fail(rest, REST_NO_SCHEMA, "Schema not found");
    }
    return found;
}

/* ---- showing ----------------------------------------------------------------------------------*/

enum show_form { SHOW_VERSION, SHOW_SCHEMA, SHOW_TEXT };

struct show {
    enum show_form form;
    const struct entry *entry;
    bool is_deleted;
    int32_t max_id;   /* -1: not asked for */
    struct text text; /* null: as it is stored */
    struct format_tags tags;
};

static enum format_style show_style(const struct rest *rest)
{
    struct text format = registry_keyword("serialized, resolved", rest_text(rest, "format"));
    if (format.data == NULL) {
        return FORMAT_CANONICAL;
    }
    return text_is(format, "serialized") ? FORMAT_SERIALIZED : FORMAT_RESOLVED;
}

bool rest_needs_parse(const struct rest *rest)
{
    return show_style(rest) != FORMAT_CANONICAL || rest_text(rest, "findTags").len > 0;
}

static bool show_wants_tag(const struct rest *rest, struct text tag)
{
    for (size_t i = 0; i < rest->n_parameters; i++) {
        const struct rest_parameter *p = &rest->parameters[i];
        if (text_is(p->name, "findTags") && (text_is(p->value, "*") || text_equal(p->value, tag))) {
            return true;
        }
    }
    return false;
}

static void show_put_tags(struct rest *rest, struct format_tags tags)
{
    struct json_writer *w = &rest->out;
    json_begin_array(w, "schemaTags");
    for (size_t i = 0; i < tags.n;) {
        const struct format_tag *first = &tags.items[i];
        if (!show_wants_tag(rest, first->tag)) {
            i++;
            continue;
        }
        json_begin_object(w, NULL);
        json_begin_object(w, "schemaEntity");
        json_put_text(w, "entityPath", first->path);
        json_put_string(w, "entityType", first->is_record ? "sr_record" : "sr_field");
        json_end_object(w);
        json_begin_array(w, "tags");
        for (; i < tags.n && text_equal(tags.items[i].path, first->path); i++) {
            if (show_wants_tag(rest, tags.items[i].tag)) {
                json_put_text(w, NULL, tags.items[i].tag);
            }
        }
        json_end_array(w);
        json_end_object(w);
    }
    json_end_array(w);
}

static void show_put_guid(struct json_writer *w, const struct uuid *guid)
{
    char text[2 * sizeof guid->bytes + 5], *to = text;
    for (size_t i = 0; i < sizeof guid->bytes; i += 2) {
        if (i >= 4 && i <= 10) {
            *to++ = '-';
        }
        hex_format(bytes_of(guid->bytes + i, 2), to);
        to += 4;
    }
    json_put_string(w, "guid", text);
}

/* Writes the references with the full names of their subjects. */
static void show_put_qualified(struct json_writer *w, const struct entry *entry)
{
    json_begin_array(w, "references");
    for (size_t i = 0; i < entry->n_references; i++) {
        json_begin_object(w, NULL);
        json_put_text(w, "name", entry->references[i].name);
        json_put_text(w, "subject", entry->references[i].subject);
        json_put_int(w, "version", entry->references[i].version);
        json_end_object(w);
    }
    json_end_array(w);
}

/* Clients of Confluent 5 fail on any field that they do not know. */
static void show_put(struct rest *rest, const struct show *show)
{
    const struct entry *entry = show->entry;
    struct contract contract = entry->contract;
    struct json_writer *w = &rest->out;
    if (show->form == SHOW_TEXT) {
        struct text text = show->text.data ? show->text : contract_text(&rest->arena, &contract);
        buf_put(&rest->body, text.data, text.len);
        return;
    }
    if (show->text.data != NULL) {
        contract.quoted = doc_print(&rest->arena, doc_string(&rest->arena, show->text));
    }
    json_begin_object(w, NULL);
    if (show->form == SHOW_VERSION) {
        json_put_text(w, "subject", entry->key.subject);
        json_put_int(w, "version", entry->key.version);
        json_put_int(w, "id", entry->id);
    }
    if (rest->in->new_fields) {
        show_put_guid(w, &contract.guid);
    }
    if (rest->in->new_fields && text_is(contract.type, "AVRO")) {
        json_put_text(w, "schemaType", contract.type);
    }
    if (entry->n_references > 0 && text_is(rest_text(rest, "referenceFormat"), "qualified")) {
        show_put_qualified(w, entry);
        contract.references = TEXT_NULL;
    }
    contract_put(w, &contract);
    if (show->tags.n > 0) {
        show_put_tags(rest, show->tags);
    }
    if (show->max_id >= 0) {
        json_put_int(w, "maxId", show->max_id);
    }
    if (rest->in->new_fields && show->form == SHOW_VERSION) {
        json_put_bool(w, "deleted", show->is_deleted);
    }
    json_end_object(w);
}

static void show_in_job(struct rest *rest)
{
    struct show *show = rest->state;
    struct format_work work;
    struct arena parsed = { 0 }; /* may be large, so the job frees it */
    format_work_init(&work, &parsed);
    const struct format_schema *schema =
        rest_needs_parse(rest) ? view_parse_entry(&rest->view, &work, show->entry) : NULL;
    if (show_style(rest) != FORMAT_CANONICAL) {
        show->text = view_print(&work, schema, show_style(rest));
    }
    if (schema != NULL && rest_text(rest, "findTags").len > 0) {
        show->tags = schema->format->tags(&work, schema);
    }
    if (work.error.data != NULL) {
        rest_fail(rest, REST_BAD_SCHEMA, "Invalid schema with id %d: %.*s", show->entry->id,
                  TEXT_ARG(work.error));
    } else {
        show_put(rest, show);
    }
    arena_release(&parsed);
}

static struct show show_of(struct rest *rest, const struct entry *entry, enum show_form form)
{
    struct show show = { .form = form, .entry = entry, .max_id = -1 };
    if (form == SHOW_VERSION) {
        show.is_deleted = catalog_is_deleted(rest->catalog, entry);
    } else if (rest_flag(rest, "fetchMaxId")) {
        show.max_id = catalog_highest_id(rest->catalog, subject_context(entry->key.subject));
    }
    return show;
}

/* `entry` is NULL if the request has failed. */
static void show_entry(struct rest *rest, const struct entry *entry, enum show_form form)
{
    if (entry == NULL) {
        return;
    }
    const struct show show = show_of(rest, entry, form);
    if (form == SHOW_SCHEMA && show.max_id < 0) {
        rest->needs_end = entry->offset + 1; /* consumers do not wait for others' writes */
    } else if (form == SHOW_VERSION) {
        rest->needs_end = catalog_subject_end(rest->catalog, entry->key.subject);
    }
    if (!rest_needs_parse(rest) && form != SHOW_TEXT) {
        show_put(rest, &show);
        return;
    }
    view_clear(&rest->view);
    view_add(&rest->view, rest->catalog, entry->key.subject, entry->key.version);
    rest->state = arena_dup(&rest->arena, &show, sizeof show);
    rest_offload(rest, show_in_job, NULL);
}

void rest_put_version(struct rest *rest, const struct entry *version)
{
    const struct show show = show_of(rest, version, SHOW_VERSION);
    show_put(rest, &show);
}

/* ---- handlers ---------------------------------------------------------------------------------*/

void rest_get_version(struct rest *rest)
{
    show_entry(rest, rest_find_version(rest, rest_flag(rest, "deleted")), SHOW_VERSION);
}

void rest_get_version_text(struct rest *rest)
{
    show_entry(rest, rest_find_version(rest, rest_flag(rest, "deleted")), SHOW_TEXT);
}

void rest_get_id(struct rest *rest)
{
    show_entry(rest, rest_find_id(rest), SHOW_SCHEMA);
}

void rest_get_id_text(struct rest *rest)
{
    show_entry(rest, rest_find_id(rest), SHOW_TEXT);
}

void rest_get_guid(struct rest *rest)
{
    show_entry(rest, rest_find_guid(rest), SHOW_SCHEMA);
}

/* Returns true if the metadata has the query's n-th `value` under its n-th `key`, for each n. */
static bool read_metadata_matches(const struct rest *rest, const struct json_node *metadata)
{
    const struct rest_parameter *value = rest->parameters, *end = value + rest->n_parameters;
    for (const struct rest_parameter *key = rest->parameters; key < end; key++) {
        if (!text_is(key->name, "key")) {
            continue;
        }
        while (value < end && !text_is(value->name, "value")) {
            value++;
        }
        if (value == end || !text_equal(metadata_property(metadata, key->value), value->value)) {
            return false;
        }
        value++;
    }
    return metadata != NULL;
}

/* Examines one version in each step, from the newest down. */
void rest_get_by_metadata(struct rest *rest)
{
    bool with_deleted = rest_flag(rest, "deleted");
    struct arena scratch = { 0 };
    const struct entry *entry = catalog_version(rest->catalog, rest->subject, rest->version, true);
    entry = entry != NULL ? catalog_older(rest->catalog, entry)
                          : catalog_version(rest->catalog, rest->subject, VERSION_LATEST, true);
    if (entry == NULL) {
        if (rest_require_subject(rest, with_deleted)) {
            rest_fail(rest, REST_NO_SCHEMA, "Schema not found");
        }
        return;
    }
    rest->version = entry->key.version;
    if ((with_deleted || !catalog_is_deleted(rest->catalog, entry)) &&
        read_metadata_matches(rest, rest_document(rest, &scratch, entry->contract.metadata))) {
        show_entry(rest, entry, SHOW_VERSION);
    } else {
        rest->next = rest_get_by_metadata;
    }
    arena_release(&scratch);
}

void rest_get_root(struct rest *rest)
{
    json_put_raw(&rest->out, NULL, text_of("{}"));
}

void rest_get_types(struct rest *rest)
{
    json_put_raw(&rest->out, NULL, text_of("[\"JSON\",\"PROTOBUF\",\"AVRO\"]"));
}

void rest_get_cluster(struct rest *rest)
{
    const char *cluster_id = image_cluster_id(coord_image(rest->registry->log));
    struct json_writer *w = &rest->out;
    json_begin_object(w, NULL);
    json_begin_object(w, "scope");
    json_put_raw(w, "path", text_of("[]"));
    json_begin_object(w, "clusters");
    json_put_string(w, "kafka-cluster", cluster_id);
    json_put_string(w, "schema-registry-cluster", "schema-registry");
    json_end_object(w);
    json_end_object(w);
    json_put_string(w, "id", cluster_id);
    json_end_object(w);
}

void rest_get_release(struct rest *rest)
{
    json_begin_object(&rest->out, NULL);
    json_put_string(&rest->out, "version", CHRONIK_VERSION);
    json_put_string(&rest->out, "commitId", version_of_build);
    json_end_object(&rest->out);
}
