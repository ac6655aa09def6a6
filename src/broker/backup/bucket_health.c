/* The rows "bucket" and "backup" of `chronikctl status`. */
#include "broker/admin/health_names.h"
#include "broker/internal.h"

#include <chronik/meta/bucket_record.h>
#include <chronik/meta/site.h>
#include <chronik/replica/remote.h>
#include <chronik/replica/remote_findings.h>

/* A backup is late when a change has waited for both. */
enum { BACKUP_LATE_INTERVALS = 6, BACKUP_LATE_S = 10 };

/* Only the lost metadata knew whether an adopted topic was tiered. */
static void bucket_note_adopted(struct health_report *report)
{
    struct health_names topics = { 0 };
    for (size_t i = 0; i < image_topic_count(report->image); i++) {
        const struct image_topic *topic = image_topic_at(report->image, i);
        if (topic->adopted && !topic->internal) {
            health_names_add(report, &topics, topic->name, -1);
        }
    }
    if (topics.n_items == 0) {
        return;
    }
    health_about_names(report, PROBLEM_TIERING_LOST, &topics, "");
    health_warn(report, HEALTH_BUCKET_UNSERVED,
                arena_printf(report->arena,
                             "the bucket may have older records of topics that have lost their "
                             "settings: %s",
                             health_names_text(report->arena, &topics)),
                health_advice(report));
}

/* A compacted topic cannot be tiered. */
static void bucket_note_untiered(struct health_report *report)
{
    struct config_layers layers = api_config(&report->broker->api);
    struct health_names topics = { 0 };
    for (size_t i = 0; i < image_topic_count(report->image); i++) {
        const struct image_topic *topic = image_topic_at(report->image, i);
        struct config_description policy;
        if (topic->adopted || !untiered_has_objects(&report->broker->backup.untiered, topic)) {
            continue;
        }
        layers.topic = &topic->configs;
        config_describe(config_topic_setting(TOPIC_SETTING_CLEANUP_POLICY), &layers, report->arena,
                        &policy);
        if (!config_list_has(policy.value, "compact")) {
            health_names_add(report, &topics, topic->name, -1);
        }
    }
    if (topics.n_items == 0) {
        return;
    }
    health_about_names(report, PROBLEM_TIERING_LOST, &topics, "");
    health_warn(
        report, HEALTH_BUCKET_UNSERVED,
        arena_printf(
            report->arena,
            "records in the bucket are not served, since their topics have lost their tiering: %s",
            health_names_text(report->arena, &topics)),
        health_advice(report));
}

/* Each order about the bucket changes the basis, so that consent covers no later order. */
static void bucket_add_fact(struct health_report *report, const struct remote_finding *f)
{
    if (f->problem == PROBLEM_NONE) {
        return;
    }
    const struct bucket_record record = bucket_record_of(report->image);
    struct describe_health_response_fact *fact = health_about(report, f->problem);
    fact->basis = arena_printf(report->arena, "%lld %lld %lld %.*s",
                               (long long)site_record_of(report->image).moved_at,
                               (long long)record.accepted_at, (long long)record.dropped_at,
                               TEXT_ARG(broker_bucket_url(report->broker)));
    fact->topic = arena_printf(report->arena, "%s", f->topic != NULL ? f->topic : "");
    fact->path = f->key.len > 0 ? f->key : fact->path;
    fact->value = f->target.len > 0 ? f->target : fact->value;
    if (f->loss.state != REMOTE_LOSS_NONE) {
        fact->partition = f->loss.partition;
        fact->first = f->loss.log_start;
        fact->end = f->loss.end;
    }
}

void bucket_check_health(struct health_report *report)
{
    const struct remote_findings *findings =
        remote_findings_of(&report->broker->replicas, report->arena);
    for (size_t i = 0; i < findings->n; i++) {
        struct remote_finding f = findings->items[i];
        if (f.topic != NULL && !health_may_name(report, f.topic)) {
            f.message = text_of("the bucket does not match a topic that you may not describe");
            f.remedy = advice_of(ADVICE_ASK_WITH_RIGHTS, report->arena);
        } else { /* metadata on a full disk also lags, so that the bucket seems newer */
            f.remedy = health_remedy_with_space(report, f.remedy);
            bucket_add_fact(report, &f);
        }
        health_warn(report, f.is_fault ? HEALTH_BUCKET_UNUSABLE : HEALTH_BUCKET_UNSERVED, f.message,
                    f.remedy);
    }
    if (meta_is_controller(report->broker->meta) &&
        remote_storage_may_write(&report->broker->replicas)) {
        bucket_note_adopted(report);
        bucket_note_untiered(report);
    }
}

static bool backups_have_lost_topics(const struct backup_prune *prune, const struct image *image)
{
    for (size_t i = 0; i < prune->n_backups; i++) {
        const struct stored_backup *stored = &prune->backups[i];
        for (size_t k = 0; stored_backup_is_stray(stored) && k < stored->n_topics; k++) {
            if (bucket_topic_is_lost(image, &stored->topics[k].remote_id)) {
                return true;
            }
        }
    }
    return false;
}

/* All strays are dropped together, so no note advises that while any of them has a lost topic. */
static void backup_note_stray(struct health_report *report, const struct stored_backup *stray)
{
    struct arena *arena = report->arena;
    struct health_names lost = { 0 };
    bool may_drop = !backups_have_lost_topics(&report->broker->backup.prune, report->image);
    struct describe_health_response_fact *fact = health_about(report, PROBLEM_STRAY_BACKUP);
    fact->path = arena_text(arena, text_of(stray->key));
    fact->value = arena_text(arena, broker_bucket_url(report->broker));
    for (size_t i = 0; i < stray->n_topics; i++) {
        if (bucket_topic_is_lost(report->image, &stray->topics[i].remote_id)) {
            health_names_add(report, &lost, stray->topics[i].name, -1);
        }
    }
    struct text message =
        stray->relation == HISTORY_MISSING
            ? arena_printf(arena, "the backup %s is a stray: it cannot be decoded", stray->key)
            : arena_printf(arena, "the backup %s is a stray: it is of a %s history", stray->key,
                           history_case_name(stray->relation));
    if (lost.n_items > 0) {
        message = arena_printf(arena, "%s, and describes topics that this cluster lacks: %s",
                               message.data, health_names_text(arena, &lost));
    }
    health_warn(report, HEALTH_BACKUP_INCOMPLETE, message,
                problem_advice(PROBLEM_STRAY_BACKUP, &PROBLEM_SUBJECT(fact), 1, may_drop, arena));
}

/* A cluster without tiered topics may be getting its bucket node by node, or giving it up. */
static void backup_check_nodes(struct health_report *report, bool is_enabled)
{
    const struct image *image = report->image;
    bool is_stamped = bucket_record_of(image).stamp.index > 0;
    bool is_forgotten = !is_stamped && report->broker->replicas.had_bucket;
    bool wants_backup = is_enabled && (is_stamped || is_forgotten);
    bool is_tiered = false;
    const char *uncopied = NULL; /* a tiered topic; older metadata may not know of its objects */
    for (size_t i = 0; !is_tiered && i < image_topic_count(image); i++) {
        const struct image_topic *topic = image_topic_at(image, i);
        if (config_set_is_tiered(&topic->configs) && !topic->is_mounted) {
            uncopied = topic->name;
        }
        is_tiered = config_set_is_tiered(&topic->configs) && image_topic_is_copied(topic);
    }
    for (size_t i = 0;
         (is_tiered || wants_backup || uncopied != NULL) && i < image_broker_count(image); i++) {
        const struct image_broker *node = image_broker_at(image, i);
        if (node->fenced || node->bucket == NULL || node->bucket[0] != '\0') {
            continue;
        }
        struct text message = arena_printf(
            report->arena, "node %d has no bucket%s, and copies nothing", (int)node->id,
            is_forgotten ? " (the lost metadata had one, which may have older records)" : "");
        health_about(report, PROBLEM_BUCKET_UNSET)->node = node->id;
        struct remedy remedy = health_advice(report);
        if (is_tiered) {
            health_warn(report, HEALTH_BACKUP_FAILING, message, remedy);
        } else if (!wants_backup || (is_forgotten && uncopied != NULL)) {
            health_warn(
                report, HEALTH_BACKUP_INCOMPLETE,
                arena_printf(report->arena, "%s, although %s is tiered", message.data, uncopied),
                remedy);
        } else {
            health_warn(report, HEALTH_BACKUP_INCOMPLETE, message,
                        remedy_join(remedy, ". ", advice_of(ADVICE_DISABLE_BACKUP, report->arena),
                                    report->arena));
        }
    }
}

void backup_check_health(struct health_report *report)
{
    struct broker *broker = report->broker;
    const struct backup_writer *w = &broker->backup;
    struct config_layers config = api_config(&broker->api);
    double interval_s =
        (double)config_number(&config, SETTING_CHRONIK_REMOTE_FLUSH_INTERVAL_MS) / 1000;
    double lag_s = backup_writer_lag_s(broker);
    if (lag_s > BACKUP_LATE_S && lag_s > BACKUP_LATE_INTERVALS * interval_s) {
        health_about(report, PROBLEM_BUCKET_UNUSABLE);
        health_warn(report, HEALTH_BACKUP_FAILING,
                    arena_printf(report->arena, "the backup of the metadata is %s behind: %s",
                                 health_duration(report->arena, lag_s),
                                 w->failure != NULL ? w->failure : "it waits for the bucket"),
                    health_advice(report));
    } else if (w->stored_ns != 0) {
        health_pass(report, text_of("the bucket has a recent backup of the metadata"));
    }
    backup_check_nodes(report, config_bool(&config, SETTING_CHRONIK_REMOTE_BACKUP_ENABLE));
    if (w->omits_secrets) {
        health_warn(report, HEALTH_BACKUP_INCOMPLETE,
                    text_of("the backup has no users and passwords: there is no secret to seal "
                            "them with"),
                    advice_of(ADVICE_SET_SECRET, report->arena));
    }
    if (bucket_record_of(report->image).awaits_topics && (w->stored_ns != 0 || w->due_ns != 0)) {
        health_about(report, PROBLEM_BUCKET_SETTLING);
        health_warn(report, HEALTH_BACKUP_FAILING,
                    text_of("the bucket is being searched for newer topics"),
                    health_advice(report));
    }
    for (size_t i = w->prune.n_backups; i-- > 0;) {
        if (stored_backup_is_stray(&w->prune.backups[i])) {
            backup_note_stray(report, &w->prune.backups[i]);
        }
    }
}
