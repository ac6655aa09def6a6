/* Plans and changes subjects through the registry's REST API. A version is registered after the
 * targets of its references, and a subject is deleted before them. */
#include "declared_schemas.h"
#include "tools/chronikctl/commands/schemas/inventory.h"
#include "tools/chronikctl/commands/warnings.h"

#include <chronik/registry/subject.h>

enum { DECLARED_SUBJECT_MAX = 1024 }; /* bytes: the registry's limit */

static const struct {
    const char *key, *in_response, *in_request, *standard;
} DECLARED_OPTION_NAMES[DECLARED_OPTIONS] = {
    [DECLARED_LEVEL] = { "compatibility", "compatibilityLevel", "compatibility", "BACKWARD" },
    [DECLARED_POLICY] = { "compatibility-policy", "compatibilityPolicy", "compatibilityPolicy",
                          "STRICT" },
};

/* The registry checks a name only when it is written. A second spelling of a subject, as in
 * ":.:orders", is refused too: --prune would take the listed spelling for an undeclared subject. */
static bool declared_subject_is_valid(struct text name)
{
    for (struct text rest = name; rest.len > 0;) {
        int32_t c = text_take_rune(&rest);
        if (c < ' ' || (c >= 0x7f && c < 0xa0)) {
            return false;
        }
    }
    return name.len <= DECLARED_SUBJECT_MAX && !text_starts_with(name, ":.:") &&
           !text_is(name, "__GLOBAL") && !text_is(name, "__EMPTY");
}

static void declared_subject_parse(struct section *s, const struct json_node *entry)
{
    struct text name = entry_required(s, entry, "subject");
    struct declared_subject *subject = section_add(s, entry, name, sizeof *subject);
    const struct json_node list = entry_list(json_tree_get(entry, "versions"));
    for (size_t i = 0; i < DECLARED_OPTIONS; i++) {
        struct text value = entry_upper(s, entry, DECLARED_OPTION_NAMES[i].key);
        bool is_valid = i == DECLARED_LEVEL ? format_find_level(value) != NULL
                                            : text_is(value, "STRICT") || text_is(value, "LENIENT");
        if (value.data != NULL && !is_valid &&
            !(name.len > 0 && text_is(value, DECLARED_INHERIT))) {
            entry_fail(s, json_tree_get(entry, DECLARED_OPTION_NAMES[i].key), "expected %s",
                       i == DECLARED_LEVEL
                           ? "NONE, or BACKWARD, FORWARD or FULL with an optional _TRANSITIVE"
                           : "STRICT or LENIENT");
        }
        subject->options[i] = value;
    }
    if (name.data != NULL && name.len == document_context(name).len && list.n > 0) {
        entry_fail(s, entry, "versions need the name of a subject");
    }
    if (list.n == 0) {
        warn_of_pattern(s->ctl, resource_place(s, &subject->base), "subject", name);
    }
    if (!declared_subject_is_valid(name)) {
        entry_fail(s, entry,
                   "a subject has at most %d bytes and no control characters; __GLOBAL, __EMPTY "
                   "and the prefix :.: are reserved",
                   DECLARED_SUBJECT_MAX);
    }
    subject->base.label = name.len > 0 ? name : text_of("(all)");
    subject->versions = ctl_items(s->ctl, list.n, declared_version);
    for (size_t i = 0; i < list.n; i++, subject->n_versions++) {
        subject->versions[i].subject = subject;
        declared_version_parse(s, &list.items[i], &subject->versions[i]);
    }
}

/* A subject belongs to the topic that it has the ACLs of. A reference lets the subject's readers
 * read the target, and prevents the target's deletion. */
static struct text declared_subject_reach(struct section *s, const struct resource *r)
{
    const struct declared_subject *subject = (const void *)r;
    struct text topic = subject_topic(r->name);
    if (topic.len > 0 && topic.len < r->name.len && !section_confines(s, topic)) {
        return arena_printf(s->arena, "its topic %.*s", TEXT_ARG(topic));
    }
    for (size_t i = 0; r->path != NULL && i < subject->n_versions; i++) {
        const struct declared_version *v = &subject->versions[i];
        for (size_t k = 0; k < v->n_references; k++) {
            struct text target = document_qualify(s->arena, r->name, v->references[k].subject);
            if (!section_confines(s, target) || !section_confines(s, subject_topic(target))) {
                return arena_printf(s->arena, "its reference to %.*s", TEXT_ARG(target));
            }
        }
    }
    return TEXT_NULL;
}

/* Reports the failure of the last call, if it has failed. */
static void declared_schemas_report(struct section *s, const struct resource *place)
{
    const struct schema_client *client = s->state;
    if (client->code != CTL_OK) {
        resource_fail(s, place, client->code,
                      text_part((char *)client->problem.data, client->problem.len));
    }
}

/* ---- reading ----------------------------------------------------------------------------------*/

static void declared_subject_load(struct section *s, const struct inventory_scope *scope,
                                  const struct inventory *inventory, size_t first, size_t end)
{
    struct declared_subject loaded = { .config = scope->config };
    bool is_relevant = resource_list_find(&s->wanted, scope->subject) != NULL;
    for (size_t i = 0; i < DECLARED_OPTIONS; i++) {
        loaded.options[i] = json_tree_string(scope->config, DECLARED_OPTION_NAMES[i].in_response);
        is_relevant |= loaded.options[i].data != NULL &&
                       scope->subject.len == document_context(scope->subject).len &&
                       (scope->subject.len > 0 ||
                        !text_is(loaded.options[i], DECLARED_OPTION_NAMES[i].standard));
    }
    for (size_t i = first; i < end; i++) {
        is_relevant |= !inventory->versions[i].is_deleted;
    }
    if (!is_relevant) {
        return;
    }
    struct declared_subject *subject = section_add(s, NULL, scope->subject, sizeof *subject);
    loaded.base = subject->base;
    *subject = loaded;
    subject->versions = ctl_items(s->ctl, end - first, declared_version);
    for (size_t i = first; i < end; i++) {
        if (!inventory->versions[i].is_deleted) {
            struct declared_version *v = &subject->versions[subject->n_versions++];
            v->subject = subject;
            declared_version_load(s, inventory->versions[i].document, v);
        }
    }
    subject->base.is_kept = subject->n_versions == 0;
}

static void declared_schemas_read(struct section *s)
{
    struct schema_client *client = s->state = ctl_items(s->ctl, 1, schema_client);
    struct inventory inventory = { .skips_contexts = admin_lacks(&s->ctl->admin, ACL_DESCRIBE) };
    bool ok = schema_client_open(client, &s->ctl->shell) && inventory_read(&inventory, client);
    if (client->is_absent && s->is_optional) {
        s->is_used = false;
        return;
    }
    for (size_t i = 0, end = 0; ok && i < inventory.n_scopes; i++) {
        size_t first = end;
        while (end < inventory.n_versions &&
               text_equal(inventory.versions[end].subject, inventory.scopes[i].subject)) {
            end++;
        }
        declared_subject_load(s, &inventory.scopes[i], &inventory, first, end);
    }
    /* A subject without versions is not listed, but it can have a config. */
    const size_t n_listed = s->found.n;
    for (size_t i = 0; ok && i < s->wanted.n; i++) {
        const struct resource_list listed = { .items = s->found.items, .n = n_listed };
        struct inventory_scope scope = { .subject = ((struct resource *)s->wanted.items[i])->name };
        if (resource_list_find(&listed, scope.subject) == NULL) {
            scope.config = schema_get(client, "%s", schema_scope(client, "config", scope.subject));
            ok = scope.config != NULL || schema_was_missing(client);
            declared_subject_load(s, &scope, &inventory, 0, 0);
        }
    }
    declared_schemas_report(s, NULL);
    inventory_release(&inventory);
    resource_list_sort(&s->found);
    for (size_t i = 0; i < s->found.n; i++) {
        struct declared_subject *subject = s->found.items[i];
        for (size_t k = 0; k < subject->n_versions; k++) {
            declared_version_resolve(s, &subject->versions[k]);
        }
    }
}

static void declared_schemas_release(struct section *s)
{
    schema_client_close(s->state);
}

/* ---- planning ---------------------------------------------------------------------------------*/

static struct resource declared_version_place(const struct declared_version *v)
{
    struct resource place = v->subject->base;
    place.line = v->line;
    return place;
}

/* Posts the version to a path, in which %s is the subject. Returns the response's number, or -1. */
static int32_t declared_version_post(struct section *s, const struct declared_version *v,
                                     const char *path, bool may_be_missing)
{
    const struct resource place = declared_version_place(v);
    struct buf body = { 0 };
    declared_version_put(s, v, true, &(struct json_writer){ .out = &body });
    const struct json_node *response =
        schema_call(s->state, "POST", &body, path, schema_escape(s->state, place.name));
    if (!may_be_missing || !schema_was_missing(s->state)) {
        declared_schemas_report(s, &place);
    }
    buf_release(&body);
    return document_number(response, "version");
}

static void declared_subject_plan(struct section *s, struct declared_subject *subject, size_t n,
                                  unsigned depth);

static void declared_version_plan(struct section *s, struct declared_version *v, unsigned depth)
{
    struct resource place = declared_version_place(v);
    const struct declared_reference *missing = declared_version_resolve(s, v);
    bool has_targets = true; /* in the registry */
    if (missing != NULL) {
        resource_fail(s, &place, CTL_FAILED,
                      arena_printf(s->arena,
                                   "the referenced version of %.*s does not exist; version selects "
                                   "a registered version, and position a version in the file",
                                   TEXT_ARG(missing->subject)));
        return;
    }
    for (size_t i = 0; i < v->n_references; i++) {
        const struct declared_version *target = v->references[i].target;
        if (target->number < 0) {
            declared_subject_plan(s, target->subject,
                                  (size_t)(target - target->subject->versions) + 1, depth + 1);
        }
        has_targets = has_targets && target->number > 0;
    }
    if (has_targets && section_ok(s)) {
        v->number = declared_version_post(s, v, "/subjects/%s", true);
    }
    if (v->number > 0 || !section_ok(s)) {
        return;
    }
    struct text fault = declared_version_fault(s, v);
    if (fault.data != NULL) {
        resource_conflict(s, &place, fault);
        return;
    }
    if (v->metadata != NULL || v->rules != NULL) { /* only the registry knows their shapes */
        struct declared_version sample = *v;
        sample.format = &format_avro;
        sample.text = text_of("\"int\"");
        sample.n_references = 0;
        declared_version_post(s, &sample, "/compatibility/subjects/%s/versions", true);
    }
    resource_plan(s, &v->subject->base, "create",
                  arena_printf(s->arena, "%s version from line %u%s", v->format->name, v->line,
                               v->is_unchecked ? ", unchecked" : ""));
}

/* Plans the first `n` versions. */
static void declared_subject_plan(struct section *s, struct declared_subject *subject, size_t n,
                                  unsigned depth)
{
    while (subject->n_planned < n && section_ok(s)) {
        if (subject->is_planning || depth > FORMAT_IMPORTS_MAX) {
            resource_fail(s, &subject->base, CTL_FAILED,
                          text_of("its references form a cycle, or are nested too deeply"));
            return;
        }
        subject->is_planning = true;
        declared_version_plan(s, &subject->versions[subject->n_planned], depth);
        subject->is_planning = false;
        subject->n_planned++;
    }
}

/* Appends the registered subjects that the subject's versions refer to. */
static void declared_subject_targets(const struct declared_subject *subject,
                                     struct resource_list *to)
{
    for (size_t i = 0; i < subject->n_versions; i++) {
        for (size_t k = 0; k < subject->versions[i].n_references; k++) {
            const struct declared_version *target = subject->versions[i].references[k].target;
            if (target != NULL && target->subject->base.path == NULL) {
                resource_list_add(to, target->subject);
            }
        }
    }
}

/* Keeps every subject that a remaining subject refers to. */
static void declared_schemas_keep_targets(struct section *s)
{
    struct resource_list queue = { 0 };
    for (size_t i = 0; i < s->found.n; i++) {
        struct resource *r = s->found.items[i];
        if (r->peer != NULL) {
            declared_subject_targets(r->peer, &queue);
        }
        if (r->peer != NULL || !section_covers(s, r->name)) {
            resource_list_add(&queue, r);
        }
    }
    for (size_t i = 0; i < queue.n; i++) {
        struct declared_subject *subject = queue.items[i];
        if (!subject->base.is_kept) {
            subject->base.is_kept = true;
            declared_subject_targets(subject, &queue);
        }
    }
    free(queue.items);
}

/* If a config has other members but no level, the registry reports the inherited level in it. */
static bool declared_subject_may_inherit(const struct section *s,
                                         const struct declared_subject *found)
{
    const struct declared_subject *context =
        resource_list_find(&s->found, document_context(found->base.name));
    struct text inherited = text_of(DECLARED_OPTION_NAMES[DECLARED_LEVEL].standard);
    if (context != NULL && context != found && context->options[DECLARED_LEVEL].data != NULL) {
        inherited = context->options[DECLARED_LEVEL];
    }
    return found->config != NULL && found->config->n > 1 &&
           text_equal(found->options[DECLARED_LEVEL], inherited);
}

static void declared_schemas_plan(struct section *s)
{
    for (size_t i = 0; i < s->wanted.n; i++) {
        struct declared_subject *subject = s->wanted.items[i], *found = subject->base.peer;
        check(found != NULL);
        if (text_is(subject->options[DECLARED_LEVEL], DECLARED_INHERIT) &&
            declared_subject_may_inherit(s, found)) {
            found->options[DECLARED_LEVEL] = TEXT_NULL;
        }
        for (size_t k = 0; k < DECLARED_OPTIONS; k++) {
            struct text now =
                found->options[k].data != NULL ? found->options[k] : text_of(DECLARED_INHERIT);
            if (subject->options[k].data != NULL && !text_equal(subject->options[k], now)) {
                subject->needs_config = true;
                resource_plan(s, &subject->base, "update",
                              arena_printf(s->arena, "%s: %.*s -> %.*s",
                                           DECLARED_OPTION_NAMES[k].key, TEXT_ARG(now),
                                           TEXT_ARG(subject->options[k])));
            }
        }
        declared_subject_plan(s, subject, subject->n_versions, 0);
        if (subject->base.is_changed && section_ok(s)) {
            const char *path = schema_scope(s->state, "mode", subject->base.name);
            struct text mode =
                json_tree_string(schema_get(s->state, "%s?defaultToGlobal=true", path), "mode");
            if (mode.data != NULL && !text_is(mode, "READWRITE")) {
                resource_conflict(s, &subject->base,
                                  arena_printf(s->arena,
                                               "its mode is %.*s; see chronikctl schema mode",
                                               TEXT_ARG(mode)));
            }
        }
    }
    declared_schemas_keep_targets(s);
}

/* ---- changing ---------------------------------------------------------------------------------*/

/* Sets the declared options, with this level, and preserves the rest of the config. The API removes
 * an option only together with the whole config. */
static void declared_subject_configure(struct section *s, struct declared_subject *subject,
                                       struct text level)
{
    const struct declared_subject *found = subject->base.peer;
    const char *path = schema_scope(s->state, "config", subject->base.name);
    struct buf body = { 0 };
    struct json_writer w = { .out = &body };
    bool removes = false;
    json_begin_object(&w, NULL);
    for (size_t i = 0; i < DECLARED_OPTIONS; i++) {
        struct text value = i == DECLARED_LEVEL ? level : subject->options[i];
        value = value.data != NULL ? value : found->options[i];
        if (text_is(value, DECLARED_INHERIT)) {
            removes = true;
        } else if (value.data != NULL) {
            json_put_text(&w, DECLARED_OPTION_NAMES[i].in_request, value);
        }
    }
    for (size_t i = 0; found->config != NULL && i < found->config->n; i++) {
        const struct json_node *member = &found->config->items[i];
        if (!text_is(member->name, DECLARED_OPTION_NAMES[DECLARED_LEVEL].in_response) &&
            !text_is(member->name, DECLARED_OPTION_NAMES[DECLARED_POLICY].in_response)) {
            json_put_name(&w, member->name);
            json_tree_put(&w, NULL, member);
        }
    }
    json_end_object(&w);
    bool ok = !removes || schema_call(s->state, "DELETE", NULL, "%s", path) != NULL ||
              schema_was_missing(s->state);
    if (ok && body.len > strlen("{}")) {
        schema_call(s->state, "PUT", &body, "%s", path);
    }
    declared_schemas_report(s, &subject->base);
    subject->needs_config = false;
    buf_release(&body);
}

/* Registers those of the first `n` versions that are new. The plan has excluded cycles. */
static void declared_subject_write(struct section *s, struct declared_subject *subject, size_t n)
{
    for (; subject->n_written < n && section_ok(s); subject->n_written++) {
        struct declared_version *v = &subject->versions[subject->n_written];
        for (size_t i = 0; i < v->n_references; i++) {
            const struct declared_version *target = v->references[i].target;
            if (target->number < 0) {
                declared_subject_write(s, target->subject,
                                       (size_t)(target - target->subject->versions) + 1);
            }
        }
        if (v->number > 0 || !section_ok(s)) {
            continue;
        }
        if (v->is_unchecked) {
            declared_subject_configure(s, subject, text_of("NONE"));
        }
        v->number = declared_version_post(s, v, "/subjects/%s/versions", false);
        if (v->is_unchecked) {
            declared_subject_configure(s, subject, subject->options[DECLARED_LEVEL]);
        }
        if (v->number < 0 && section_ok(s)) { /* the response may have only the id */
            v->number = declared_version_post(s, v, "/subjects/%s", false);
        }
    }
}

static void declared_schemas_write(struct section *s, void **items, size_t n)
{
    for (size_t i = 0; i < s->wanted.n && section_ok(s); i++) { /* references cross batches */
        struct declared_subject *subject = s->wanted.items[i];
        if (subject->needs_config) {
            declared_subject_configure(s, subject, subject->options[DECLARED_LEVEL]);
        }
    }
    for (size_t i = 0; i < n; i++) {
        struct declared_subject *subject = items[i];
        declared_subject_write(s, subject, subject->n_versions);
    }
}

/* The registry refuses to delete the target of a reference, so refused subjects are tried again as
 * long as other deletions succeed. References cross batches, so the first call deletes all. */
static void declared_schemas_prune(struct section *s, void **items, size_t n)
{
    struct schema_client *client = s->state;
    const struct resource *refused = NULL;
    (void)items;
    (void)n;
    for (bool has_progress = true; has_progress;) {
        has_progress = false;
        refused = NULL;
        for (size_t i = 0; i < s->found.n; i++) {
            struct declared_subject *subject = s->found.items[i];
            if (!subject->base.is_changed || subject->is_pruned) {
                continue;
            }
            if (schema_call(client, "DELETE", NULL, "%s",
                            schema_scope(client, "subjects", subject->base.name)) != NULL) {
                has_progress = subject->is_pruned = true;
            } else if (client->status == 422) {
                refused = &subject->base;
            } else {
                declared_schemas_report(s, &subject->base);
                return;
            }
        }
    }
    if (refused != NULL) {
        declared_schemas_report(s, refused);
    }
}

static size_t declared_subject_put(struct section *s, void **items, size_t n, struct json_writer *w)
{
    struct declared_subject *subject = items[0];
    (void)n;
    for (size_t i = 1; i < subject->n_versions; i++) {
        struct declared_version *v = &subject->versions[i];
        v->is_unchecked = declared_version_fault(s, v).data != NULL;
        if (v->is_unchecked && subject->options[DECLARED_LEVEL].data == NULL) {
            subject->options[DECLARED_LEVEL] = text_of(DECLARED_INHERIT);
        }
    }
    json_put_text(w, "subject", subject->base.name);
    for (size_t i = 0; i < DECLARED_OPTIONS; i++) {
        if (subject->options[i].data != NULL) {
            json_put_text(w, DECLARED_OPTION_NAMES[i].key, subject->options[i]);
        }
    }
    if (subject->n_versions > 0) {
        json_begin_array(w, "versions");
        for (size_t i = 0; i < subject->n_versions; i++) {
            declared_version_put(s, &subject->versions[i], false, w);
        }
        json_end_array(w);
    }
    return 1;
}

const struct resource_kind declared_schemas = {
    .section = "schemas",
    .noun = "schema",
    .keys = "subject, compatibility, compatibility-policy, versions",
    .parse = declared_subject_parse,
    .reach = declared_subject_reach,
    .read = declared_schemas_read,
    .plan = declared_schemas_plan,
    .write = declared_schemas_write,
    .prune = declared_schemas_prune,
    .put = declared_subject_put,
    .release = declared_schemas_release,
};
