/* chronikctl kept drop. */
#include "kept_items.h"

#include <chronik/meta/bucket_record.h>

bool kept_order(struct ctl *ctl, enum stray_action action, const struct uuid *id, struct text name)
{
    const struct alter_stray_request request = {
        .path = text_of(""), .action = (int8_t)action, .topic = text_of(""), .topic_id = *id
    };
    const struct alter_stray_response *response =
        admin_request(&ctl->admin, &wire_alter_stray, 1, CLIENT_ANY, &request);
    if (response != NULL && response->error != KAFKA_NONE) {
        const char *why = NULL;
        if (response->error == KAFKA_POLICY_VIOLATION) {
            why = "it is being restored: finish the restore, or delete the unfinished topic";
        } else if (response->error == KAFKA_UNSUPPORTED_VERSION) {
            why = ctl_offer(ctl, "finish the upgrade first: `chronikctl upgrade`", .node = -1);
        }
        ctl_refused(ctl, "topic", name, response->error, text_of(why));
    }
    return response != NULL && response->error == KAFKA_NONE;
}

/* The order also reaches nodes that are down, and the bucket. */
static bool kept_drop_item(struct ctl *ctl, const struct kept_item *item)
{
    if (item->offsets != NULL) {
        return reset_row_drop(ctl, item->offsets);
    }
    bool is_dropped =
        item->deleted == NULL || kept_order(ctl, STRAY_DROP_TOPIC, &item->deleted->id, item->topic);
    for (size_t i = 0; is_dropped && i < item->n_rows; i++) {
        if (item->deleted == NULL || item->rows[i].log.left_ms != STRAY_LEFT_PERMANENT) {
            is_dropped = stray_row_drop(ctl, &item->rows[i]);
        }
    }
    return is_dropped;
}

/* Returns false after reporting the missing rights. A topic's owner may drop only hidden
 * records. */
static bool kept_require_drop(struct ctl *ctl, const struct kept_list *list)
{
    struct rights needed = { .n = 0 };
    bool is_for_owner = admin_is_confined(&ctl->admin, ACL_ALTER);
    for (const struct kept_item *item = list->items; item < list->items + list->n; item++) {
        if (item->is_chosen) {
            is_for_owner &= item->offsets == NULL && item->deleted == NULL;
            for (size_t i = 0; i < item->n_rows; i++) {
                is_for_owner &= stray_row_is_hidden(&item->rows[i]);
            }
            if (is_for_owner) {
                stray_add_owner_rights(&ctl->admin, &needed, item->topic);
            }
        }
    }
    return is_for_owner
               ? ctl_require(ctl, &needed, &wire_alter_stray)
               : ctl_require_one(ctl, ACL_CLUSTER, TEXT_NULL, ACL_ALTER, &wire_alter_stray);
}

void run_kept_drop(struct ctl *ctl)
{
    struct kept_list list;
    bool is_complete = kept_read(ctl, CLIENT_ANY, &list);
    stray_rows_note_omissions(ctl, &list.rows, is_complete);
    if (!is_complete || !kept_choose_named(ctl, &list, RANK_ANY)) {
        return;
    }
    if (!list.objects_are_chosen && !kept_require_drop(ctl, &list)) {
        return;
    }
    if (!ctl_is_confirmed(ctl)) {
        kept_put_chosen(ctl, &list);
    }
    if (!ctl_confirm(ctl, "delete these records for good, although there may be no other copy")) {
        return;
    }
    for (size_t i = list.n; i-- > 0;) { /* single logs before the topics that may cover them */
        list.items[i].is_chosen = list.items[i].is_chosen && kept_drop_item(ctl, &list.items[i]);
    }
    list.objects_are_chosen =
        list.objects_are_chosen &&
        ctl_set_for_cluster(ctl, text_of(BUCKET_ORDER_CONFIG), BUCKET_ORDER_DROP_STRAYS, "objects",
                            text_of(KEPT_OBJECTS_ID));
    if (ctl_is_confirmed(ctl)) {
        kept_put_chosen(ctl, &list);
    }
}
