/* chronikctl schema: the commands that read or change the subjects of one registry. */
#include "inventory.h"
#include "schema_file.h"
#include "tools/chronikctl/commands/warnings.h"

#include <ctype.h>
#include <strings.h>

/* Runs a command with an open client, and reports the call at which the command gave up. */
static void subjects_run(struct ctl *ctl,
                         void (*run)(struct ctl *ctl, struct schema_client *client))
{
    struct schema_client client;
    for (size_t i = 0; i < ctl->args.n_names; i++) {
        if (ctl->args.names[i][0] == '\0') { /* an unset variable must not mean everything */
            ctl_fail(ctl, CTL_USAGE, "an argument is empty");
            return;
        }
    }
    if (schema_client_open(&client, &ctl->shell)) {
        run(ctl, &client);
    }
    schema_client_report(&client);
    schema_client_close(&client);
}

/* Returns an argument, or null. */
static struct text subjects_argument(const struct ctl *ctl, size_t i)
{
    return i < ctl->args.n_names ? text_of(ctl->args.names[i]) : TEXT_NULL;
}

/* Adds the VERSION_COLUMNS, and one more. */
static void subjects_put(struct ctl *ctl, const struct json_node *document, struct text more)
{
    output_text(&ctl->output, json_tree_string(document, "subject"));
    output_number(&ctl->output, document_number(document, "version"));
    output_number(&ctl->output, document_number(document, "id"));
    output_text(&ctl->output, document_type(document));
    output_text(&ctl->output, more);
}

/* ---- reading ----------------------------------------------------------------------------------*/

/* An inherited log may give one id several texts. Only one of them is found by that id. */
static void subjects_put_listed(struct ctl *ctl, struct schema_client *client,
                                const struct json_node *document, const char *state)
{
    struct text context = document_context(json_tree_string(document, "subject"));
    const struct json_node *holder =
        schema_get(client, "/schemas/ids/%d%s%s", document_number(document, "id"),
                   context.len > 0 ? "?subject=" : "", schema_escape(client, context));
    bool conflicts = holder != NULL && !text_equal(json_tree_string(holder, "schema"),
                                                   json_tree_string(document, "schema"));
    schema_was_missing(client);
    subjects_put(ctl, document,
                 arena_printf(&client->arena, "%s%s", state, conflicts ? ", id conflict" : ""));
}

static void subjects_list(struct ctl *ctl, struct schema_client *client)
{
    bool wants_all = args_has(&ctl->args, FLAG_ALL);
    struct inventory all = { 0 };
    const struct json_node *subjects =
        schema_get(client, "/subjects%s", wants_all ? "?deleted=true" : "");
    for (size_t i = 0; subjects != NULL && i < subjects->n && client->code == CTL_OK; i++) {
        struct text subject = subjects->items[i].text;
        if (!ctl_is_named(ctl, subject) && !text_equal(subjects_argument(ctl, 0), subject)) {
            continue;
        }
        if (wants_all) {
            inventory_read_subject(&all, client, subject);
        } else {
            const struct json_node *latest =
                schema_get(client, "/subjects/%s/versions/latest", schema_escape(client, subject));
            if (latest != NULL) {
                subjects_put_listed(ctl, client, latest, "live");
            }
        }
        schema_was_missing(client); /* deleted meanwhile */
    }
    for (size_t i = 0; i < all.n_versions && client->code == CTL_OK; i++) {
        subjects_put_listed(ctl, client, all.versions[i].document,
                            all.versions[i].is_deleted ? "deleted" : "live");
    }
    inventory_release(&all);
}

/* Writes JSON with a line for each member and item. */
static void subjects_indent(const struct json_node *node, int indent, struct buf *out)
{
    bool is_object = node->type == NODE_OBJECT;
    if (node->n == 0) {
        json_tree_put(&(struct json_writer){ .out = out }, NULL, node);
        return;
    }
    buf_put_u8(out, is_object ? '{' : '[');
    for (size_t i = 0; i < node->n; i++) {
        buf_printf(out, "%s\n%*s", i > 0 ? "," : "", indent + 2, "");
        if (is_object) {
            text_put_json(node->items[i].name, out);
            buf_printf(out, ": ");
        }
        subjects_indent(&node->items[i], indent + 2, out);
    }
    buf_printf(out, "\n%*s%c", indent, "", is_object ? '}' : ']');
}

static void subjects_put_text(struct ctl *ctl, const struct json_node *document)
{
    const struct json_node *references = json_tree_get(document, "references");
    struct text text = text_trim(json_tree_string(document, "schema"));
    struct buf laid = { 0 };
    struct format_work work;
    format_work_init(&work, &ctl->admin.arena);
    const struct json_node *tree = text.len > 0 ? json_tree_parse(&work, text, false) : NULL;
    if (tree != NULL) {
        subjects_indent(tree, 0, &laid);
    } else {
        buf_put(&laid, text.data, text.len);
    }
    buf_put_u8(&laid, '\n');
    if (ctl->output.json) {
        subjects_put(ctl, document, text_part((char *)laid.data, laid.len));
    } else {
        if (ctl->shell.platform->is_screen) {
            text_hide_controls(laid.data, laid.len, "\n\t");
        }
        buf_put(&ctl->shell.out, laid.data, laid.len);
    }
    for (size_t i = 0; references != NULL && i < references->n; i++) {
        struct text name = json_tree_string(&references->items[i], "name");
        struct text subject = json_tree_string(&references->items[i], "subject");
        ctl_note(ctl, "reference: %.*s=%.*s:%d", TEXT_ARG(name), TEXT_ARG(subject),
                 document_number(&references->items[i], "version"));
    }
    buf_release(&laid);
}

/* Returns the version that the arguments name. Only a number finds a soft-deleted one. */
static const struct json_node *subjects_get_named(struct ctl *ctl, struct schema_client *client)
{
    const char *version = ctl->args.n_names > 1 ? ctl->args.names[1] : "latest";
    return schema_get(client, "/subjects/%s/versions/%s%s",
                      schema_escape(client, subjects_argument(ctl, 0)),
                      schema_escape(client, text_of(version)),
                      isdigit((unsigned char)version[0]) ? "?deleted=true" : "");
}

static void subjects_describe(struct ctl *ctl, struct schema_client *client)
{
    int32_t id = args_number(&ctl->args, FLAG_SCHEMA_ID, -1);
    if ((id >= 0) == (ctl->args.n_names > 0)) {
        ctl_fail(ctl, CTL_USAGE, "name either a subject or --schema-id N");
        return;
    }
    const struct json_node *document =
        id >= 0 ? schema_get(client, "/schemas/ids/%d", id) : subjects_get_named(ctl, client);
    if (document != NULL) {
        subjects_put_text(ctl, document);
    }
}

static void subjects_export(struct ctl *ctl, struct schema_client *client)
{
    struct inventory all = { 0 };
    if (inventory_read(&all, client)) {
        inventory_put(&all, &ctl->shell.out);
    }
    inventory_release(&all);
}

/* ---- registering ------------------------------------------------------------------------------*/

/* Writes NAME=SUBJECT[:VERSION] as a reference. */
static void subjects_put_reference(const char *flag, struct json_writer *w)
{
    struct text subject = text_of(flag), name = text_cut(&subject, '=');
    int64_t version = -1; /* the latest */
    text_to_i64(document_cut_version(&subject), &version);
    json_begin_object(w, NULL);
    json_put_text(w, "name", name);
    json_put_text(w, "subject", subject);
    json_put_int(w, "version", version);
    json_end_object(w);
}

/* Returns true if the registry would take the schema; otherwise prints a line for each reason. */
static bool subjects_test(struct ctl *ctl, struct schema_client *client, const struct buf *body,
                          const char *normalize)
{
    static const char DESCRIPTION[] = "description:'", END[] = "'}";
    const struct json_node *verdict = schema_call(
        client, "POST", body, "/compatibility/subjects/%s/versions?verbose=true&normalize=%s",
        schema_escape(client, subjects_argument(ctl, 0)), normalize);
    const struct json_node *is_compatible = json_tree_get(verdict, "is_compatible");
    const struct json_node *messages = json_tree_get(verdict, "messages");
    if (verdict == NULL || (is_compatible != NULL && text_is(is_compatible->text, "true"))) {
        return verdict != NULL;
    }
    ctl_fail(ctl, CTL_CHECK_FAILED, "%s does not fit the subject %s:", ctl->args.names[1],
             ctl->args.names[0]);
    for (size_t i = 0; messages != NULL && i < messages->n; i++) {
        char *message = text_dup(messages->items[i].text), *found = strstr(message, DESCRIPTION);
        if (message[0] != '{') {
            ctl_note(ctl, "  %s", message);
        } else if (found != NULL) {
            found += strlen(DESCRIPTION);
            ctl_note(ctl, "  %.*s", (int)strlen(found) - (int)strlen(END), found);
        }
        free(message);
    }
    return false;
}

static void subjects_register(struct ctl *ctl, struct schema_client *client, const struct buf *body)
{
    const char *subject = schema_escape(client, subjects_argument(ctl, 0));
    const char *normalize = args_has(&ctl->args, FLAG_NORMALIZE) ? "true" : "false";
    if (args_has(&ctl->args, FLAG_PLAN)) {
        if (subjects_test(ctl, client, body, normalize)) {
            output_text(&ctl->output, subjects_argument(ctl, 0));
            output_number(&ctl->output, -1);
            output_number(&ctl->output, -1);
            output_text(&ctl->output, TEXT_NULL);
            output_text(&ctl->output, text_of("compatible"));
        }
        return;
    }
    if (!admin_may_change(&ctl->admin)) {
        return;
    }
    const struct json_node *made =
        schema_call(client, "POST", body, "/subjects/%s/versions?normalize=%s", subject, normalize);
    if (made != NULL && document_number(made, "version") < 0) {
        made = schema_call(client, "POST", body, "/subjects/%s?normalize=%s", subject, normalize);
    }
    if (made != NULL) {
        subjects_put(ctl, made, text_of("live"));
    } else if (client->status == 409) {
        struct text why = arena_text(&client->arena,
                                     text_part((char *)client->problem.data, client->problem.len));
        if (subjects_test(ctl, client, body, normalize)) {
            ctl_fail(ctl, CTL_CHECK_FAILED, "%.*s", TEXT_ARG(why));
        }
    }
}

static void subjects_create(struct ctl *ctl, struct schema_client *client)
{
    const char *path = ctl->args.names[1];
    struct text text = schema_file_read(ctl, path, SCHEMA_FILE_MIB);
    const struct format *format = text.data ? schema_file_format(ctl, path, text, NULL) : NULL;
    struct buf body = { 0 };
    struct json_writer w = { .out = &body };
    if (format == NULL) {
        return;
    }
    json_begin_object(&w, NULL);
    json_put_string(&w, "schemaType", format->name);
    json_put_text(&w, "schema", text);
    json_begin_array(&w, "references");
    for (size_t i = 0; i < ctl->args.n_flags; i++) {
        if (ctl->args.flags[i].key == FLAG_REFERENCE) {
            subjects_put_reference(ctl->args.flags[i].value, &w);
        }
    }
    json_end_array(&w);
    json_end_object(&w);
    subjects_register(ctl, client, &body);
    buf_release(&body);
}

/* ---- deleting ---------------------------------------------------------------------------------*/

static void subjects_delete(struct ctl *ctl, struct schema_client *client)
{
    bool is_permanent = args_has(&ctl->args, FLAG_PERMANENT);
    const char *path = schema_scope(client, "subjects", subjects_argument(ctl, 0));
    struct inventory all = { 0 };
    int32_t only = -1;
    if (ctl->args.n_names > 1) { /* "latest" becomes the number that is confirmed */
        only = document_number(subjects_get_named(ctl, client), "version");
        path = arena_printf(&client->arena, "%s/versions/%d", path, only).data;
    }
    bool ok =
        client->code == CTL_OK && inventory_read_subject(&all, client, subjects_argument(ctl, 0));
    for (size_t i = 0; ok && i < all.n_versions; i++) {
        if (is_permanent && !all.versions[i].is_deleted &&
            (only < 0 || all.versions[i].version == only)) {
            ctl_fail(ctl, CTL_FAILED, "version %d is live: delete it without --permanent first",
                     all.versions[i].version);
            ok = false;
        }
    }
    const char *query = is_permanent ? "?permanent=true" : "";
    bool is_confirmed = ctl_is_confirmed(ctl);
    ok = ok && (args_has(&ctl->args, FLAG_PLAN) || admin_may_change(&ctl->admin)) &&
         (!is_confirmed || schema_call(client, "DELETE", NULL, "%s%s", path, query) != NULL);
    for (size_t i = 0; ok && i < all.n_versions; i++) {
        if (only < 0 || all.versions[i].version == only) {
            subjects_put(ctl, all.versions[i].document,
                         text_of(is_permanent ? "erased" : "deleted"));
        }
    }
    if (ok && !is_confirmed &&
        ctl_confirm(ctl, "%s",
                    is_permanent ? "erase these versions, so that their records cannot be decoded"
                                 : "delete these versions")) {
        schema_call(client, "DELETE", NULL, "%s%s", path, query);
    }
    inventory_release(&all);
}

/* ---- levels and modes -------------------------------------------------------------------------*/

/* Applies --set, and shows the result. A request and a response may name the value differently. */
static void subjects_set(struct ctl *ctl, struct schema_client *client, const char *resource,
                         const char *in_request, const char *in_response)
{
    const char *value = args_value(&ctl->args, FLAG_SET);
    const char *path = schema_scope(client, resource, subjects_argument(ctl, 0));
    warn_of_pattern(ctl, "", "subject", subjects_argument(ctl, 0));
    if (value != NULL) {
        struct buf body = { 0 };
        struct json_writer w = { .out = &body };
        json_begin_object(&w, NULL);
        if (strcasecmp(value, "default") == 0) { /* DELETE would drop the rest of a config */
            json_put_null(&w, in_request);
        } else {
            json_put_string(&w, in_request, value);
        }
        json_end_object(&w);
        bool ok = admin_may_change(&ctl->admin) &&
                  schema_call(client, "PUT", &body, "%s%s", path,
                              args_has(&ctl->args, FLAG_FORCE) ? "?force=true" : "") != NULL;
        buf_release(&body);
        if (!ok) {
            return;
        }
    }
    const struct json_node *now = schema_get(client, "%s?defaultToGlobal=true", path);
    if (now != NULL) {
        output_text(&ctl->output, subjects_argument(ctl, 0));
        output_text(&ctl->output, json_tree_string(now, in_response));
    }
}

static void subjects_level(struct ctl *ctl, struct schema_client *client)
{
    subjects_set(ctl, client, "config", "compatibility", "compatibilityLevel");
}

static void subjects_mode(struct ctl *ctl, struct schema_client *client)
{
    subjects_set(ctl, client, "mode", "mode", "mode");
}

/* ---- commands ---------------------------------------------------------------------------------*/

void run_schema_list(struct ctl *ctl)
{
    subjects_run(ctl, subjects_list);
}

void run_schema_describe(struct ctl *ctl)
{
    subjects_run(ctl, subjects_describe);
}

void run_schema_create(struct ctl *ctl)
{
    subjects_run(ctl, subjects_create);
}

void run_schema_delete(struct ctl *ctl)
{
    subjects_run(ctl, subjects_delete);
}

void run_schema_level(struct ctl *ctl)
{
    subjects_run(ctl, subjects_level);
}

void run_schema_mode(struct ctl *ctl)
{
    subjects_run(ctl, subjects_mode);
}

void run_schema_export(struct ctl *ctl)
{
    subjects_run(ctl, subjects_export);
}
