/* The health checks that name the topics of this node's stray logs, and unfinished restores.
 * A stray log with committed records is a fault, because no consumer gets those records. */
#include "health_report.h"

#include <chronik/meta/kept.h>
#include <chronik/meta/hidden.h>
#include <chronik/meta/stray_restore.h>
#include <chronik/replica/kept_range.h>
#include <chronik/meta/topic_kind.h>
#include <chronik/storage/grace.h>
#include <inttypes.h>

struct stray_names {
    const char *items[10];
    size_t n;
    bool has_more;
};

static void stray_names_add(struct stray_names *names, const struct health_report *report,
                            const char *topic)
{
    for (size_t i = 0; i < names->n; i++) {
        if (strcmp(names->items[i], topic) == 0) {
            return;
        }
    }
    size_t at = names->n; /* the topics of users come first */
    while (at > 0 && !topic_name_is_internal(text_of(topic)) &&
           topic_name_is_internal(text_of(names->items[at - 1]))) {
        at--;
    }
    bool is_named = at < countof(names->items) && health_may_name(report, topic);
    names->has_more |= !is_named || names->n == countof(names->items);
    if (is_named) {
        names->n = min_u64(names->n + 1, countof(names->items));
        memmove(&names->items[at + 1], &names->items[at], (names->n - 1 - at) * sizeof topic);
        names->items[at] = topic;
    }
}

/* Returns true if this node knows of kept records of the topic. */
static bool stray_name_has_records(const struct health_report *report, const char *name)
{
    const struct stores *stores = &report->broker->stores;
    const struct image_topic *topic = image_topic(report->image, text_of(name));
    bool has_records = false;
    for (int32_t i = 0; topic != NULL && i < topic->n_partitions; i++) {
        const struct image_partition *p = &topic->partitions[i];
        has_records |= image_hidden_of(p)->n_steps > 0 || kept_range_exists(p->remote);
    }
    for (size_t i = 0; i < stores->n; i++) {
        size_t n;
        const struct stray_dir *dirs = stray_dirs(stores->items[i], &n);
        for (size_t k = 0; k < n; k++) {
            has_records |=
                dirs[k].terms.kind == STRAY_KIND_RECORDS && strcmp(dirs[k].topic, name) == 0;
        }
    }
    return has_records;
}

/* Returns true if these names may also stand for a deleted topic or for kept records. */
static bool stray_names_are_ambiguous(const struct stray_names *names,
                                      const struct health_report *report)
{
    bool is_ambiguous = false;
    for (size_t k = 0; k < names->n; k++) {
        is_ambiguous |= stray_name_has_records(report, names->items[k]);
        for (size_t i = 0; i < image_kept_count(report->image); i++) {
            const struct image_topic *deleted = image_kept_at(report->image, i);
            is_ambiguous |=
                deleted->fate == KEPT_WAITING && strcmp(deleted->name, names->items[k]) == 0;
        }
    }
    return is_ambiguous;
}

static bool strays_may_be_unseen(const struct image *image)
{
    for (size_t i = 0; i < image_broker_count(image); i++) {
        if (image_broker_at(image, i)->fenced) {
            return true;
        }
    }
    return false;
}

static void health_check_unfinished_restores(struct health_report *report)
{
    for (size_t i = 0; i < image_kept_count(report->image); i++) {
        const struct image_topic *deleted = image_kept_at(report->image, i);
        const struct image_topic *target = image_restoring_topic(report->image, deleted);
        char id[UUID_TEXT_LEN + 1];
        if (target != NULL && health_covers(report, target->name)) {
            struct describe_health_response_fact *fact =
                health_about(report, PROBLEM_RESTORE_UNFINISHED);
            fact->node = -1;
            fact->value = arena_text(report->arena, text_of(uuid_format(&deleted->id, id)));
            health_warn(report, HEALTH_STRAYS_KEPT,
                        arena_printf(report->arena,
                                     "%s is being restored, and serves no client yet",
                                     target->name),
                        health_advice(report));
        }
    }
}

/* The restores of records and of single logs have no deleted topic. */
void health_check_restores(struct health_report *report)
{
    for (size_t i = 0; i < image_topic_count(report->image); i++) {
        const struct image_topic *topic = image_topic_at(report->image, i);
        if (image_topic_is_being_restored(topic) && !image_topic_is_undeletion(topic) &&
            health_covers(report, topic->name)) {
            health_warn(
                report, HEALTH_RESTORE_UNFINISHED,
                arena_printf(report->arena,
                             "%s is being restored, takes no writes yet, and may hold kept data",
                             topic->name),
                advice_of(ADVICE_REPEAT_RESTORE, report->arena));
        }
    }
}

void health_check_strays(struct health_report *report)
{
    const struct stores *stores = &report->broker->stores;
    struct arena *arena = report->arena;
    struct stray_names names = { 0 };
    size_t n_strays = 0, n_committed = 0;
    health_check_unfinished_restores(report);
    for (size_t i = 0; i < stores->n; i++) {
        size_t n;
        const struct stray_dir *dirs = stray_dirs(stores->items[i], &n);
        for (size_t k = 0; k < n; k++) {
            if (stray_dir_is_permanent(stores->items[i], &dirs[k])) {
                stray_names_add(&names, report, dirs[k].topic);
                n_strays++;
                n_committed += dirs[k].start < min_i64(dirs[k].committed, dirs[k].end);
            }
        }
    }
    if (n_strays == 0) {
        return;
    }
    const char *list = "";
    for (size_t i = 0; i < names.n; i++) {
        list = arena_printf(arena, "%s%s%s", list, i > 0 ? ", " : " of ", names.items[i]).data;
        health_about(report, PROBLEM_RECORDS_KEPT)->topic =
            arena_text(arena, text_of(names.items[i]));
    }
    if (names.n == 0 && n_committed > 0) {
        health_about(report, PROBLEM_RECORDS_KEPT);
    }
    struct remedy remedy;
    if (names.n == 0) {
        remedy = advice_of(ADVICE_ASK_WITH_RIGHTS, report->arena);
    } else if (report->has_full_disk || strays_may_be_unseen(report->image) ||
               stray_names_are_ambiguous(&names, report)) {
        remedy = advice_of(ADVICE_CHOOSE_STRAYS, report->arena);
    } else {
        remedy = health_advice(report);
    }
    struct text message = arena_printf(
        arena, "node %" PRId32 " keeps %zu stray log%s%s%s%s", report->broker->node_id, n_strays,
        n_strays > 1 ? "s" : "", list, names.n > 0 && names.has_more ? " and other topics" : "",
        n_committed > 0 ? ", with records that may have been committed" : "");
    health_warn(report, n_committed > 0 ? HEALTH_STRAYS_COMMITTED : HEALTH_STRAYS_KEPT, message,
                remedy);
}
