/* chronikctl kept restore: checks the choice, and hands each item to the restore of its kind. */
#include "in_place.h"
#include "kept_items.h"
#include "tools/admin/nodes.h"

#include <chronik/base/problem.h>

/* Returns true for all kept records of a topic that is not a deleted topic of the list. */
static bool kept_item_is_live_series(const struct kept_list *list, const struct kept_item *item)
{
    for (size_t i = 0; item->is_series && i < list->n_deleted; i++) {
        if (uuid_equal(&list->items[i].deleted->id, &item->rows->log.topic_id)) {
            return false;
        }
    }
    return item->is_series;
}

/* Returns false after reporting that a name stands for the records of a live topic and also for a
 * stray log or a deleted topic. A restore would take only the latter, and a drop takes both. */
static bool kept_names_are_clear(struct ctl *ctl, const struct kept_list *list)
{
    enum { IDS_SHOWN = 8 };
    for (size_t k = 0; k < ctl->args.n_names; k++) {
        const char *name = ctl->args.names[k], *ids = "";
        const struct kept_name wanted = kept_name_of(ctl, list, name);
        size_t n_series = 0, n_others = 0;
        bool resumes = false;
        for (const struct kept_item *item = list->items; item < list->items + list->n; item++) {
            bool is_series = kept_item_is_live_series(list, item);
            if (!kept_item_has_name(ctl, item, wanted) ||
                (!is_series && kept_item_rank(item) != RANK_UNIQUE)) {
                continue;
            }
            resumes |= item->deleted != NULL && item->deleted->fate == KEPT_RESTORING;
            if ((is_series ? n_series++ : n_others++) < IDS_SHOWN) {
                const char *kind = item->deleted != NULL ? "deleted topic" : "stray log";
                ids = arena_printf(&ctl->admin.arena, "%s%s%.*s (%s)", ids, *ids != 0 ? ", " : "",
                                   TEXT_ARG(item->id), is_series ? "removed records" : kind)
                          .data;
            }
        }
        if (n_series > 0 && n_others > 0 && !resumes) {
            ctl_fail(ctl, CTL_USAGE,
                     "%s stands for several kinds of kept data: choose ids from chronikctl kept "
                     "list, such as %s",
                     name, ids);
            return false;
        }
    }
    return true;
}

/* Returns false after reporting that the choice does not say which topic gets a name. */
static bool kept_choice_is_clear(struct ctl *ctl, const struct kept_list *list)
{
    for (size_t i = 0; i < list->n_deleted; i++) {
        const struct kept_item *a = &list->items[i];
        for (size_t k = i + 1; a->is_chosen && k < list->n; k++) {
            const struct kept_item *b = &list->items[k];
            /* Two unfinished restores, as --replace leaves them, have their names already. */
            bool are_namesakes =
                a->deleted != NULL && b->deleted != NULL && text_equal(a->topic, b->topic) &&
                (a->deleted->fate != KEPT_RESTORING || b->deleted->fate != KEPT_RESTORING);
            if (b->is_chosen && (are_namesakes || args_has(&ctl->args, FLAG_AS))) {
                ctl_fail(ctl, CTL_USAGE,
                         "both %.*s and %.*s would get the name: choose one id from chronikctl "
                         "kept list",
                         TEXT_ARG(a->id), TEXT_ARG(b->id));
                return false;
            }
        }
    }
    return true;
}

/* Returns false after reporting that several resets of one group are chosen. */
static bool kept_offsets_are_clear(struct ctl *ctl, const struct kept_list *list)
{
    const struct kept_item *last = NULL;
    for (const struct kept_item *item = list->items; item < list->items + list->n; item++) {
        if (!item->is_chosen || item->offsets == NULL) {
            continue;
        }
        if (last != NULL && text_equal(last->topic, item->topic)) {
            ctl_fail(ctl, CTL_USAGE,
                     "the offsets of %.*s were changed several times: choose one id from %s",
                     TEXT_ARG(item->topic),
                     ctl_offer(ctl, "`chronikctl kept list {value}`", .value = item->topic));
            return false;
        }
        last = item;
    }
    return true;
}

/* Returns true for a stray log or a removed replica. */
static bool kept_item_is_log(const struct kept_item *item)
{
    return item->deleted == NULL && item->offsets == NULL && !kept_item_has_records(item);
}

/* Returns false after reporting gaps, or logs that may not be listed yet. Sources that were chosen
 * one by one need not join. */
static bool kept_choice_is_complete(struct ctl *ctl, const struct kept_list *list)
{
    bool is_complete = true;
    for (const struct kept_item *item = list->items; item < list->items + list->n; item++) {
        if (item->is_chosen && item->is_series) {
            is_complete &= kept_gaps_check(ctl, &list->rows, item->rows, item->n_rows);
        } else if (item->is_chosen && kept_item_is_log(item) &&
                   stray_row_is_named_by_topic(ctl, item->rows) &&
                   !stray_rows_are_current(ctl, &list->rows)) {
            return false;
        }
    }
    return is_complete;
}

/* Names the records and offsets that a drop of the same names would delete without a restore. */
static void kept_note_omitted(struct ctl *ctl, const struct kept_list *list)
{
    struct kept_name *names = ctl_items(ctl, ctl->args.n_names, kept_name);
    for (size_t k = 0; k < ctl->args.n_names; k++) {
        names[k] = kept_name_of(ctl, list, ctl->args.names[k]);
    }
    for (const struct kept_item *item = list->items; item < list->items + list->n; item++) {
        bool is_named = false;
        for (size_t k = 0; k < ctl->args.n_names; k++) {
            is_named |= kept_item_has_name(ctl, item, names[k]);
        }
        if (is_named && !item->is_chosen && (item->is_series || item->offsets != NULL)) {
            ctl_note(ctl, "%.*s is kept under the same name, and is restored only by that id",
                     TEXT_ARG(item->id));
        }
    }
}

/* Adds the chosen kept records. The parts of a series follow it in the list. */
static void kept_enqueue_records(struct restore_queue *queue, const struct kept_list *list)
{
    bool has_series = false;
    for (const struct kept_item *item = list->items; item < list->items + list->n; item++) {
        if (item->is_series) {
            has_series = item->is_chosen;
        } else if (kept_item_has_records(item) && (has_series || item->is_chosen)) {
            kept_enqueue(queue, item);
        }
    }
}

/* Restores the chosen deleted topics, single logs and kept records, in that order. */
static void kept_restore_chosen(struct ctl *ctl, const struct kept_list *list)
{
    struct restore_queue queue = kept_new_queue(ctl, list);
    size_t n_logs = 0;
    for (const struct kept_item *item = list->items; item < list->items + list->n; item++) {
        if (item->is_chosen && item->offsets == NULL && !kept_item_has_records(item)) {
            kept_enqueue(&queue, item);
            n_logs += kept_item_is_log(item);
        }
    }
    const struct stray_row *records = queue.end;
    kept_enqueue_records(&queue, list);
    for (const struct kept_item *item = list->items; item < list->items + list->n; item++) {
        if (item->is_chosen && item->deleted != NULL) {
            restore_queue_take(&queue, item->n_rows);
            kept_restore_topic(ctl, &item->deleted->id, &queue, false);
        }
    }
    if (ctl->shell.code == CTL_OK && n_logs > 0) {
        ctl_note(ctl, "single logs have no settings: their new topic has no limit of retention, "
                      "unless a topic policy demands a limit");
        stray_rows_restore(ctl, &queue, n_logs, !args_has(&ctl->args, FLAG_AS));
    }
    for (const struct stray_row *row = records; row < queue.end; row++) {
        stray_row_has_node(ctl, row);
    }
    if (ctl->shell.code == CTL_OK) {
        stray_rows_restore(ctl, &queue, (size_t)(queue.end - records), false);
    }
}

/* Only the metadata of their own history describes stray objects, and the controller's health check
 * knows the backups of that metadata. */
static void kept_explain_objects(struct ctl *ctl)
{
    const struct metadata_response *cluster = nodes_read_running(&ctl->admin);
    const struct describe_health_request request = { 0 };
    bool has_backup = false;
    for (int32_t i = 0; cluster != NULL && i < cluster->n_brokers; i++) {
        const struct describe_health_response *health = admin_request(
            &ctl->admin, &wire_describe_health, 0, cluster->brokers[i].node_id, &request);
        for (int32_t k = 0; health != NULL && k < health->n_warnings; k++) {
            const struct describe_health_response_fact *fact = health->warnings[k].facts;
            if (health->warnings[k].n_facts > 0 && fact->value.len > 0 &&
                text_is(fact->problem, problem_info(PROBLEM_STRAY_BACKUP)->id)) {
                ctl_note(ctl, "chronikd --restore '%.*s' --restore-cluster %.*s",
                         TEXT_ARG(fact->value), TEXT_ARG(fact->path));
                has_backup = true;
            }
        }
    }
    ctl_fail(ctl, CTL_FAILED,
             "stray objects belong to another history, which only a separate node can read: %s",
             has_backup ? "run a command from above with an empty log directory and free ports, "
                          "and consume from that node"
                        : "that node needs a stray metadata backup, but the controller has found "
                          "none so far; see chronikctl status");
}

void run_kept_restore(struct ctl *ctl)
{
    struct kept_list list;
    if (args_has(&ctl->args, FLAG_IN_PLACE)) {
        in_place_restore(ctl);
        return;
    }
    if (args_has(&ctl->args, FLAG_START)) {
        ctl_fail(ctl, CTL_USAGE, "--start needs --in-place");
        return;
    }
    if ((!args_has(&ctl->args, FLAG_PLAN) && !admin_may_change(&ctl->admin)) ||
        !kept_read_current(ctl, &list) || !kept_choose_named(ctl, &list, RANK_UNIQUE) ||
        !kept_choice_is_clear(ctl, &list) || !kept_offsets_are_clear(ctl, &list)) {
        return;
    }
    bool means_topics = args_has(&ctl->args, FLAG_REPLACE) || args_has(&ctl->args, FLAG_REPLICAS);
    if ((!means_topics && !kept_names_are_clear(ctl, &list)) ||
        !kept_choice_is_complete(ctl, &list)) {
        return;
    }
    if (list.objects_are_chosen) {
        kept_explain_objects(ctl);
        return;
    }
    kept_note_omitted(ctl, &list);
    kept_restore_chosen(ctl, &list);
    for (size_t i = 0; i < list.n; i++) { /* last, since their rows have other columns */
        if (list.items[i].is_chosen && list.items[i].offsets != NULL) {
            reset_row_restore(ctl, list.items[i].offsets);
        }
    }
}
