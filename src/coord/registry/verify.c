/* Answers whether produced records may have their schema ids: the subject that the topic's strategy
 * names must have the id, in the default context. Soft-deleted versions count, since consumers can
 * read them. A record's name is found by a job, once for each schema. */
#include "rest.h"

struct verify_parse {
    struct entry *entry;
    struct text name;
};

enum lane_kind rest_verify_lane(const struct rest *rest)
{
    const struct registry_verify_request *in = rest->call->question;
    for (int32_t i = 0; i < in->n_schemas; i++) {
        if (in->schemas[i].strategy != REGISTRY_TOPIC_NAME) {
            return LANE_PARSE;
        }
    }
    return LANE_READ;
}

static void verify_parse_name(struct rest *rest)
{
    struct verify_parse *parse = rest->state;
    struct arena arena = { 0 };
    struct format_work work;
    format_work_init(&work, &arena);
    const struct format_schema *schema = view_parse_entry(&rest->view, &work, parse->entry);
    if (schema != NULL && schema->name.len > 0 && schema->name.len <= SUBJECT_MAX) {
        parse->name = arena_text(&rest->arena, schema->name);
    }
    arena_release(&arena);
}

static void verify_keep_name(struct rest *rest)
{
    const struct verify_parse *parse = rest->state;
    check(parse->entry->record_name == NULL);
    parse->entry->record_name = text_dup(parse->name);
    view_clear(&rest->view);
    rest->next = rest_verify;
}

static struct text verify_subject(struct rest *rest,
                                  const struct registry_verify_request_schema *in,
                                  const struct entry *entry)
{
    const char *suffix = in->is_key ? "key" : "value";
    if (in->strategy == REGISTRY_RECORD_NAME) {
        return text_of(entry->record_name);
    }
    return arena_printf(&rest->arena, "%.*s-%s", TEXT_ARG(in->topic),
                        in->strategy == REGISTRY_TOPIC_NAME ? suffix : entry->record_name);
}

/* Decides one schema in each step. */
void rest_verify(struct rest *rest)
{
    const struct registry_verify_request *request = rest->call->question;
    struct registry_verify_response *out = &rest->verified;
    enum registry_verdict verdict = REGISTRY_ID_UNKNOWN;
    if (out->n_verdicts >= request->n_schemas) {
        return;
    }
    if (out->verdicts == NULL) {
        out->verdicts =
            arena_alloc_array(&rest->arena, (size_t)request->n_schemas, sizeof(int16_t));
    }
    const struct registry_verify_request_schema *in = &request->schemas[out->n_verdicts];
    struct entry *entry = in->id >= 0 ? catalog_by_id(rest->catalog, text_of(""), in->id)
                                      : catalog_by_guid(rest->catalog, &in->guid, NULL);
    if (entry != NULL && in->strategy != REGISTRY_TOPIC_NAME && entry->record_name == NULL) {
        const struct verify_parse parse = { entry, text_of("") };
        rest->state = arena_dup(&rest->arena, &parse, sizeof parse);
        view_add(&rest->view, rest->catalog, entry->key.subject, entry->key.version);
        rest_offload(rest, verify_parse_name, verify_keep_name);
        return;
    }
    if (entry != NULL) {
        struct text subject = rest_resolve(rest, verify_subject(rest, in, entry));
        const struct uuid *guid = &entry->contract.guid;
        rest->needs_end = max_i64(rest->needs_end, entry->offset + 1);
        entry = catalog_version(rest->catalog, subject, VERSION_LATEST, true);
        while (entry != NULL && !uuid_equal(&entry->contract.guid, guid)) {
            entry = catalog_older(rest->catalog, entry);
        }
        verdict = entry != NULL ? REGISTRY_ID_VALID : REGISTRY_ID_OTHER_SUBJECT;
    }
    rest->needs_end = max_i64(rest->needs_end, entry ? entry->offset + 1 : rest->catalog->end);
    out->verdicts[out->n_verdicts++] = (int16_t)verdict;
    rest->next = rest_verify;
}
