/* chronikctl apply and export.
 *
 * apply parses all files, reads the cluster, and validates the whole plan before it changes
 * anything. It keeps no state, so after an interruption the next run plans what remains. */
#include "resource.h"
#include "yaml_tree.h"
#include "tools/admin/requests.h"
#include "tools/chronikctl/commands/schemas/schema_file.h"
#include "tools/chronikctl/commands/warnings.h"

#include <chronik/base/encoding.h>
#include <chronik/meta/image.h>

#define APPLY_SECTIONS "topics, groups, policies, schemas, quotas, users, acls"

/* Users and ACLs change last, because they can end the caller's own access. */
static const struct resource_kind *const APPLY_KINDS[] = {
    &declared_topics, &declared_groups, &declared_policies, &declared_schemas,
    &declared_quotas, &declared_users,  &declared_acls,
};

enum { APPLY_N = countof(APPLY_KINDS), APPLY_POLICIES = 2 };

static void sections_init(struct section *all, struct ctl *ctl, bool exports)
{
    const char *prefix =
        args_has(&ctl->args, FLAG_PREFIX) ? args_value(&ctl->args, FLAG_PREFIX) : "";
    bool prunes = args_has(&ctl->args, FLAG_PRUNE);
    warn_of_pattern(ctl, "", "prefix", text_of(prefix));
    for (struct section *s = all; s < all + APPLY_N; s++) {
        *s = (struct section){ .kind = APPLY_KINDS[s - all],
                               .ctl = ctl,
                               .arena = &ctl->admin.arena,
                               .prefix = exports || prunes ? prefix : NULL,
                               .prunes = prunes,
                               .policies = &all[APPLY_POLICIES] };
    }
    check(all->policies->kind == &declared_policies);
}

static void sections_release(struct section *all)
{
    for (struct section *s = all; s < all + APPLY_N; s++) {
        if (s->state != NULL && s->kind->release != NULL) {
            s->kind->release(s);
        }
        free(s->wanted.items);
        free(s->found.items);
        free(s->needy.items);
        buf_release(&s->rows);
    }
}

static void sections_read(struct section *all)
{
    for (struct section *s = all; s < all + APPLY_N; s++) {
        if (!s->is_used || !section_ok(s)) {
            continue;
        }
        enum acl_operation right = s->kind->to_read;
        if (right != 0 && s->omits_hidden && admin_lacks(&s->ctl->admin, right)) {
            ctl_note(s->ctl, "The %s are omitted, because you may not read them.",
                     s->kind->section);
            s->is_used = false;
            continue;
        }
        if (right != 0) {
            section_need(s, NULL, ACL_CLUSTER, TEXT_NULL, right);
        }
        if (section_check_needs(s)) {
            s->kind->read(s);
            resource_list_sort(&s->found);
        }
    }
}

/* ---- apply ------------------------------------------------------------------------------------*/

/* A section without a value counts as absent: only [] lets --prune delete everything. */
static void apply_parse_section(struct section *s, const struct json_node *list)
{
    if (list == NULL || list->type == NODE_NULL) {
        return;
    }
    if (list->type != NODE_ARRAY) {
        entry_fail(s, list, "%s must be a list: begin each entry with '- '", s->kind->section);
        return;
    }
    s->is_used = true;
    for (size_t i = 0; i < list->n; i++) {
        if (s->wanted.n >= RESOURCES_MAX) {
            entry_fail(s, &list->items[i], "at most %d %s may be declared", RESOURCES_MAX,
                       s->kind->section);
            return;
        }
        if (entry_check(s, &list->items[i], s->kind->keys)) {
            s->kind->parse(s, &list->items[i]);
        }
    }
}

/* Text that was pasted from a web page may have spaces that YAML takes for letters. */
static void apply_note_pasted_space(struct ctl *ctl, const char *path, struct text text)
{
    for (unsigned n = 1; text.len > 0; n++) {
        struct text line = text_cut_line(&text);
        if (memmem(line.data, line.len, "\xc2\xa0", 2) != NULL) {
            ctl_note(ctl, "%s:%u: note: this line has a non-breaking space", path, n);
            return;
        }
    }
}

static void apply_parse_file(struct section *all, const char *path)
{
    struct yaml_problem problem;
    struct text text = schema_file_read(all->ctl, path, YAML_TREE_MIB);
    if (text.data == NULL) {
        return;
    }
    for (struct section *s = all; s < all + APPLY_N; s++) {
        s->path = path;
    }
    const struct json_node *documents = yaml_tree_parse(all->arena, text, &problem);
    if (documents == NULL) {
        entry_report(all, problem.line, problem.message);
    }
    for (size_t i = 0; documents != NULL && i < documents->n; i++) {
        const struct json_node *document = &documents->items[i];
        if (document->type != NODE_NULL && entry_check(all, document, APPLY_SECTIONS)) {
            for (struct section *s = all; s < all + APPLY_N; s++) {
                apply_parse_section(s, json_tree_get(document, s->kind->section));
            }
        }
    }
    if (!section_ok(all)) {
        apply_note_pasted_space(all->ctl, path, text);
    }
}

static void apply_drop_repeats(struct section *s)
{
    const struct resource *last = NULL;
    size_t n = 0;
    resource_list_sort(&s->wanted);
    for (size_t i = 0; i < s->wanted.n; i++) {
        struct resource *r = s->wanted.items[i];
        if (last == NULL || !text_equal(last->key, r->key)) {
            last = s->wanted.items[n++] = r;
        } else if (!s->kind->may_repeat && r->name.data != NULL) {
            resource_fail(s, r, CTL_FAILED,
                          arena_printf(s->arena, "it collides with %.*s at %s:%u",
                                       TEXT_ARG(last->label), last->path, last->line));
        }
    }
    s->wanted.n = n;
}

/* Refuses each declaration that reaches outside --confine. */
static void apply_confine(struct section *s)
{
    for (size_t i = 0; i < s->wanted.n && section_is_confined(s); i++) {
        const struct resource *r = s->wanted.items[i];
        struct text part = s->kind->reach != NULL ? s->kind->reach(s, r) : TEXT_NULL;
        if (part.data != NULL || !section_confines(s, r->name)) {
            resource_fail(s, r, CTL_FAILED,
                          arena_printf(s->arena, "%.*s is outside the prefixes of --confine",
                                       TEXT_ARG(part.data != NULL ? part : text_of("it"))));
        }
    }
}

static void apply_pair(struct section *s)
{
    for (size_t i = 0; i < s->found.n && section_is_confined(s) && s->kind->reach != NULL; i++) {
        struct resource *r = s->found.items[i];
        r->is_kept |= s->kind->reach(s, r).data != NULL;
    }
    for (size_t i = 0; i < s->wanted.n; i++) {
        struct resource *r = s->wanted.items[i], *found = resource_list_find(&s->found, r->key);
        if (found != NULL) {
            r->peer = found;
            found->peer = r;
        }
    }
}

/* Deletions run in reverse order, so that deny ACLs outlast the allow ACLs. */
static void apply_execute(struct section *s, bool deletes)
{
    const struct resource_list *list = deletes ? &s->found : &s->wanted;
    struct resource_list changed = { 0 };
    for (size_t i = 0; i < list->n && section_ok(s); i++) {
        struct resource *r = list->items[deletes ? list->n - 1 - i : i];
        if (r->is_changed) {
            check(!deletes || section_deletes(s, r));
            resource_list_add(&changed, r);
        }
    }
    if (!deletes || s->kind->prune != NULL) {
        section_in_batches(s, &changed, deletes ? s->kind->prune : s->kind->write);
    }
    free(changed.items);
}

static void apply_plan(struct section *s)
{
    s->kind->plan(s);
    for (size_t i = 0; i < s->found.n; i++) {
        struct resource *r = s->found.items[i];
        if (section_deletes(s, r)) {
            resource_plan(s, r, "delete", r->loss);
        }
    }
    if (s->kind->to_write != 0 && s->rows.len > 0) {
        const struct plan_row *first = (void *)s->rows.data;
        section_need_to_change(s, &first->of, ACL_CLUSTER, TEXT_NULL, s->kind->to_write);
    }
    if (section_check_needs(s) && s->kind->has_dry_run && !section_only_compares(s)) {
        apply_execute(s, false);
    }
}

/* Returns the number of rows. */
static size_t apply_show(struct section *all)
{
    struct output *output = &all->ctl->output;
    size_t n = 0;
    for (struct section *s = all; s < all + APPLY_N; s++) {
        const struct plan_row *rows = (void *)s->rows.data;
        for (size_t i = 0; i < s->rows.len / sizeof *rows; i++, n++) {
            output_text(output, text_of(rows[i].action));
            output_text(output, text_of(s->kind->noun));
            output_text(output, rows[i].of.label);
            output_text(output, rows[i].detail.len > 0 ? rows[i].detail : TEXT_NULL);
        }
    }
    ctl_flush(all->ctl);
    return n;
}

static void apply_finish(struct ctl *ctl, struct section *all)
{
    size_t n = apply_show(all);
    const char *plural = n == 1 ? "" : "s";
    ctl->shell.has_printed = true;
    if (n == 0) {
        ctl_note(ctl, "The cluster matches the file.");
    } else if (section_only_compares(all)) {
        ctl_fail(ctl, CTL_CHECK_FAILED, "The cluster has %zu difference%s from the file.", n,
                 plural);
    } else if (ctl_confirm(ctl, "make %zu change%s", n, plural) && admin_may_change(&ctl->admin)) {
        for (size_t i = APPLY_N; i-- > 0 && section_ok(all);) { /* policies before topics */
            if (all[i].kind->prepare != NULL) {
                all[i].kind->prepare(&all[i]);
            }
        }
        for (struct section *s = all; s < all + APPLY_N; s++) {
            apply_execute(s, false);
        }
        for (struct section *s = all; s < all + APPLY_N; s++) {
            apply_execute(s, true);
        }
        if (section_ok(all)) {
            ctl_note(ctl, "Applied %zu change%s.", n, plural);
        } else {
            ctl_note(
                ctl,
                "The plan was not completed. Run the command again to make the remaining changes.");
        }
    }
}

void run_apply(struct ctl *ctl)
{
    struct section all[APPLY_N];
    const char *prefix = args_value(&ctl->args, FLAG_PREFIX);
    if (prefix != NULL && (prefix[0] == '\0' || !args_has(&ctl->args, FLAG_PRUNE))) {
        ctl_fail(ctl, CTL_USAGE,
                 "--prefix limits --prune: give both flags, and a prefix that is not empty");
        return;
    }
    for (size_t i = 0; i < ctl->args.n_flags; i++) {
        const char *value = ctl->args.flags[i].value;
        if (ctl->args.flags[i].key == FLAG_CONFINE &&
            (*value == '\0' || strchr(value, '*') != NULL)) {
            ctl_fail(ctl, CTL_USAGE, "--confine takes a prefix that is not empty, without a *");
            return;
        }
    }
    sections_init(all, ctl, false);
    for (size_t i = 0; i < ctl->args.n_names; i++) {
        const char *path = ctl->args.names[i];
        apply_parse_file(all, strcmp(path, "-") == 0 ? "/dev/stdin" : path);
    }
    for (struct section *s = all; s < all + APPLY_N; s++) {
        apply_drop_repeats(s);
        s->is_optional = s->wanted.n == 0;
    }
    if (section_ok(all)) {
        for (struct section *s = all; s < all + APPLY_N; s++) {
            apply_confine(s);
        }
    }
    sections_read(all);
    if (section_ok(all)) {
        for (struct section *s = all; s < all + APPLY_N; s++) {
            apply_pair(s);
        }
        ctl->admin.is_dry_run = true;
        for (struct section *s = all; s < all + APPLY_N; s++) {
            apply_plan(s);
        }
        ctl->admin.is_dry_run = false;
    }
    if (section_ok(all)) {
        apply_finish(ctl, all);
    } else {
        ctl_note(ctl, "Nothing was changed.");
    }
    sections_release(all);
}

/* ---- export -----------------------------------------------------------------------------------*/

static void export_select(struct section *all, const char *only)
{
    for (struct text rest = text_of(only != NULL ? only : APPLY_SECTIONS); rest.data != NULL;) {
        struct text word = text_trim(text_cut(&rest, ','));
        bool is_known = false;
        for (struct section *s = all; s < all + APPLY_N; s++) {
            if (text_is(word, s->kind->section) || text_is(word, s->kind->noun)) {
                is_known = true;
                s->is_used =
                    only != NULL || !s->kind->is_extra || args_has(&s->ctl->args, FLAG_ALL);
                s->is_optional = only == NULL;
                s->omits_hidden = only == NULL && admin_lacks(&s->ctl->admin, ACL_DESCRIBE);
            }
        }
        if (!is_known) {
            ctl_fail(all->ctl, CTL_USAGE, "--only takes a list of " APPLY_SECTIONS);
        }
    }
}

/* Points to --all if the cluster has resources of a section that was not asked for. */
static void export_note_extras(struct section *all)
{
    static const int8_t TYPES[] = { IMAGE_GROUP, IMAGE_POLICY };
    struct ctl *ctl = all->ctl;
    if (args_has(&ctl->args, FLAG_ALL) || args_has(&ctl->args, FLAG_ONLY) || !section_ok(all) ||
        admin_access(&ctl->admin) == NULL) {
        return;
    }
    for (size_t i = 0; i < countof(TYPES); i++) {
        struct admin_resources listed = { .n = 0 };
        admin_list_configured(&ctl->admin, TYPES[i], &listed);
        for (size_t k = 0; k < listed.n; k++) {
            if (section_covers(all, listed.names[k])) {
                ctl_note(ctl, "Add --all to export the settings of groups and the topic policies.");
                return;
            }
        }
    }
}

static void export_section(struct section *s, struct json_writer *w)
{
    json_begin_array(w, s->kind->section);
    for (size_t i = 0; i < s->found.n;) {
        const struct resource *r = s->found.items[i];
        if (!section_covers(s, r->name)) {
            i++;
            continue;
        }
        if (!text_is_utf8(r->key)) {
            resource_fail(s, r, CTL_FAILED, text_of("YAML cannot hold a name that is not UTF-8"));
        }
        json_begin_object(w, NULL);
        i += s->kind->put(s, s->found.items + i, s->found.n - i, w);
        json_end_object(w);
    }
    json_end_array(w);
}

void run_export(struct ctl *ctl)
{
    struct section all[APPLY_N];
    struct buf json = { 0 };
    struct json_writer w = { .out = &json };
    sections_init(all, ctl, true);
    export_select(all, args_value(&ctl->args, FLAG_ONLY));
    sections_read(all);
    export_note_extras(all);
    json_begin_object(&w, NULL);
    for (struct section *s = all; s < all + APPLY_N; s++) {
        if (s->is_used && section_ok(s)) {
            export_section(s, &w);
        }
    }
    json_end_object(&w);
    json_end_line(&w);
    if (ctl->shell.code == CTL_DENIED) {
        ctl_note(ctl, "--only and --prefix limit the export to the resources that you may read.");
    } else if (section_ok(all) && ctl->output.json) {
        buf_put(&ctl->shell.out, json.data, json.len);
    } else if (section_ok(all)) {
        struct arena arena = { 0 };
        struct format_work work;
        format_work_init(&work, &arena);
        const struct json_node *tree =
            json_tree_parse(&work, text_part((char *)json.data, json.len), false);
        if (tree != NULL) {
            const struct json_node *schemas = json_tree_get(tree, declared_schemas.section);
            if (schemas != NULL && schemas->n > 0) {
                buf_printf(
                    &ctl->shell.out,
                    "# This file has no schema ids. If records will be copied to another cluster,\n"
                    "# run `chronikctl schema copy` there before you apply this file.\n");
            }
            yaml_tree_put(tree, &ctl->shell.out);
        } else {
            ctl_fail(ctl, CTL_FAILED, "the export is too large: split it with --only or --prefix");
        }
        arena_release(&arena);
    }
    buf_release(&json);
    sections_release(all);
}
