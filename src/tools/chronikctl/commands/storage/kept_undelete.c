/* chronikctl topic undelete, where the cluster and the ACLs allow the restore of a deleted
 * topic. */
#include "kept_items.h"

/* Returns true if the user may restore the named topics without a right on the cluster. Otherwise
 * this function names the missing rights. */
static bool kept_owns_topics(struct ctl *ctl)
{
    static const enum acl_operation NEEDED[] = { ACL_READ, ACL_WRITE, ACL_DELETE };
    struct admin *admin = &ctl->admin;
    struct rights rights = { .n = 0 };
    bool owns = true;
    for (size_t i = 0; i < ctl->args.n_names * countof(NEEDED); i++) {
        rights_add(admin, &rights, ACL_TOPIC, text_of(ctl->args.names[i / countof(NEEDED)]),
                   NEEDED[i % countof(NEEDED)]);
    }
    rights_ask(admin, &rights);
    for (const struct right *right = rights.items; right < rights.items + rights.n; right++) {
        if (right->state == RIGHT_MISSING) {
            struct text remedy =
                admin_offer(admin, right_remedy(&admin->arena, admin_user(admin), right));
            ctl_note(ctl, "%.*s", TEXT_ARG(remedy));
        }
        owns &= right->state == RIGHT_GRANTED;
    }
    return owns;
}

static bool kept_may_restore(struct ctl *ctl)
{
    struct admin *admin = &ctl->admin;
    bool is_confined = admin_is_confined(admin, ACL_ALTER);
    if (is_confined ? !kept_owns_topics(ctl) : admin_lacks(admin, ACL_ALTER)) {
        return false;
    }
    const struct describe_strays_request list = { .after = text_of(""),
                                                  .lists_topics = true,
                                                  .is_confined =
                                                      admin_is_confined(admin, ACL_DESCRIBE) };
    const struct describe_strays_response *page =
        admin_try(admin, admin_begin(admin, &wire_describe_strays, 1, CLIENT_ANY, &list));
    return page != NULL && page->restores_topics && (!is_confined || page->keeps_changes);
}

/* Returns the most recently deleted topic of that name that is still kept, or NULL. */
static struct kept_item *kept_find_deleted(const struct kept_list *list, const char *name)
{
    struct kept_item *newest = NULL;
    for (struct kept_item *item = list->items; item < list->items + list->n_deleted; item++) {
        if (text_is(item->topic, name) && kept_item_exists(item) &&
            kept_item_rank(item) == RANK_UNIQUE &&
            (newest == NULL ||
             (uint64_t)item->deleted->age_ms <= (uint64_t)newest->deleted->age_ms)) {
            newest = item;
        }
    }
    return newest;
}

bool kept_undelete(struct ctl *ctl)
{
    struct kept_list list;
    if (!kept_may_restore(ctl)) {
        return false;
    }
    if ((!args_has(&ctl->args, FLAG_PLAN) && !admin_may_change(&ctl->admin)) ||
        !kept_read_current(ctl, &list)) {
        return true;
    }
    struct restore_queue queue = kept_new_queue(ctl, &list);
    for (size_t k = 0; k < ctl->args.n_names; k++) {
        struct kept_item *item = kept_find_deleted(&list, ctl->args.names[k]);
        if (item != NULL && !item->is_chosen) { /* a name may be repeated */
            item->is_chosen = true;
            kept_enqueue(&queue, item);
        }
    }
    for (size_t k = 0; k < ctl->args.n_names; k++) {
        struct kept_item *item = kept_find_deleted(&list, ctl->args.names[k]);
        if (item != NULL) {
            restore_queue_take(&queue, item->is_chosen ? item->n_rows : 0);
            item->is_chosen = false;
            kept_restore_topic(ctl, &item->deleted->id, &queue, true);
        } else {
            ctl_fail(ctl, CTL_FAILED, "there is no deleted topic %s: see chronikctl kept list",
                     ctl->args.names[k]);
        }
    }
    return true;
}
