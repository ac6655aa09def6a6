/* The policy for grace periods (chronik/replica/kept_logs.h).
 *
 * A period is computed whenever it is needed, so a changed setting also applies to logs that are
 * kept already. Logs expire only by the trusted clock, and only on a node that holds its lease. */
#include <chronik/replica/replicas.h>

#include <chronik/meta/features.h>
#include <chronik/meta/kept.h>
#include <chronik/meta/meta.h>
#include <chronik/meta/stray_restore.h>
#include <chronik/replica/kept_range.h>
#include <chronik/replica/trusted_clock.h>
#include <inttypes.h>

/* ---- periods ----------------------------------------------------------------------------------*/

int64_t kept_now_ms(const struct replicas *r)
{
    return max_i64(r->trusted_clock != NULL ? trusted_clock_latest_ms(r->trusted_clock)
                                            : loop_wall_ms(r->loop),
                   1);
}

int64_t kept_fresh_ms(const struct replicas *r)
{
    const struct config_layers layers = config_layers_of(meta_image(r->meta), r->node_id, r->file);
    return image_level(meta_image(r->meta)) >= LEVEL_OF_KEPT_LIMIT
               ? config_number(&layers, SETTING_CHRONIK_REMOTE_UNDELETE_MS) / 100
               : -1;
}

int64_t kept_lasts_ms(const struct replicas *r, const struct store *store, uint64_t added_bytes)
{
    if (store_is_short_of_space(store)) {
        return 0;
    }
    return store_grace_is_at_limit(store, added_bytes) ? kept_fresh_ms(r) : -1;
}

static int64_t kept_default_ms(struct replicas *r)
{
    struct kept_logs *kept = &r->kept_logs;
    const struct image *image = meta_image(r->meta);
    if (kept->default_index != image_index(image)) {
        struct config_layers layers = config_layers_of(image, r->node_id, r->file);
        enum broker_setting setting = SETTING_LOG_SEGMENT_DELETE_DELAY_MS;
        struct config_description delay;
        struct arena arena = { 0 };
        config_describe(config_broker_setting(setting), &layers, &arena, &delay);
        if (delay.source == CONFIG_FROM_DEFAULT) {
            setting = SETTING_CHRONIK_REMOTE_UNDELETE_MS;
        }
        kept->default_ms = config_number(&layers, setting);
        kept->default_index = image_index(image);
        arena_release(&arena);
    }
    return kept->default_ms;
}

/* Returns -1 if the topic is NULL, or has no delay of its own. */
static int64_t kept_own_delay_ms(const struct image_topic *topic)
{
    int64_t ms = -1;
    if (topic != NULL) {
        text_to_i64(image_config(&topic->configs, text_of("file.delete.delay.ms")), &ms);
    }
    return ms;
}

static int64_t kept_period_ends_ms(struct replicas *r, int64_t since_ms, int64_t delay_ms)
{
    int64_t period_ms = delay_ms >= 0 ? delay_ms : kept_default_ms(r);
    return min_i64(since_ms, INT64_MAX / 4) + min_i64(period_ms, INT64_MAX / 4);
}

int64_t kept_topic_ends_ms(struct replicas *r, const struct image_topic *deleted)
{
    /* Such a topic still gives up its space, or a recopy could fill the disks and never end. */
    bool is_last_copy = image_kept_awaits_refill(meta_image(r->meta), deleted);
    return kept_period_ends_ms(r, is_last_copy ? kept_now_ms(r) : deleted->deleted_ms,
                               kept_own_delay_ms(deleted));
}

static bool kept_policy_is_spared(struct grace_policy *policy, const struct stray_dir *dir)
{
    const struct image *image =
        meta_image(container_of(policy, struct replicas, kept_logs.policy)->meta);
    const struct image_topic *deleted = image_kept_topic(image, &dir->topic_id);
    return deleted != NULL && image_kept_awaits_refill(image, deleted);
}

static bool kept_policy_applies(struct grace_policy *policy, const struct log *log,
                                struct stray_terms *terms)
{
    struct replicas *r = container_of(policy, struct replicas, kept_logs.policy);
    const struct image *image = meta_image(r->meta);
    const struct image_topic *topic = image_topic_by_id(image, log_topic_id(log));
    topic = topic != NULL ? topic : image_kept_topic(image, log_topic_id(log));
    int64_t delay_ms = kept_own_delay_ms(topic);
    int level = terms->kind == STRAY_KIND_RECORDS ? LEVEL_OF_UNDOING : LEVEL_OF_RECOVERY;
    bool is_held = topic != NULL && topic->fate == KEPT_RESTORING &&
                   terms->kind != STRAY_KIND_RECORDS && image_level(image) >= LEVEL_OF_UNDOING;
    if (image_level(image) < level || (topic != NULL && topic->is_mounted) ||
        (!is_held && kept_period_ends_ms(r, 0, delay_ms) == 0)) {
        return false;
    }
    terms->since_ms = is_held && log_local_start(log) < log_end(log) ? 0 : kept_now_ms(r);
    terms->delay_ms = delay_ms;
    terms->counts_files =
        terms->kind == STRAY_KIND_DELETED && image_level(image) >= LEVEL_OF_CHECKED_RESTORES;
    return true;
}

/* Returns when the directory is due if it is not the source of a restore. */
static int64_t kept_dir_ends_ms(struct replicas *r, const struct stray_dir *dir)
{
    const struct image *image = meta_image(r->meta);
    const struct stray_terms *terms = &dir->terms;
    int64_t own_ms = GRACE_PERMANENT;
    if (terms->kind == STRAY_KIND_FOUND) {
        return GRACE_PERMANENT;
    }
    if (terms->since_ms > 0) {
        own_ms = kept_period_ends_ms(r, terms->since_ms, terms->delay_ms);
    }
    if (image_topic_by_id(image, &dir->topic_id) != NULL) {
        /* Metadata that was set back may have lost the deletion. */
        bool expires = terms->kind == STRAY_KIND_REPLICA || terms->kind == STRAY_KIND_RECORDS ||
                       stray_dir_is_unused(dir);
        return expires ? own_ms : GRACE_PERMANENT;
    }
    const struct image_topic *deleted = image_kept_topic(image, &dir->topic_id);
    if (deleted == NULL) {
        int64_t since_ms = terms->since_ms == 0 ? image_kept_since_ms(image) : 0;
        bool is_covered = since_ms > 0 && image_has_deleted(image, &dir->topic_id);
        return is_covered ? kept_period_ends_ms(r, since_ms, -1) : own_ms;
    }
    if (terms->kind == STRAY_KIND_RECORDS) {
        return deleted->fate == KEPT_DROPPED ? 0 : own_ms;
    }
    if (deleted->fate == KEPT_RESTORING || deleted->fate == KEPT_DROPPED) {
        return deleted->fate == KEPT_RESTORING ? GRACE_HELD : 0;
    }
    bool was_held = terms->kind == STRAY_KIND_DELETED && terms->since_ms == 0;
    if ((deleted->fate == KEPT_RESTORED && !was_held) || deleted->deleted_ms == 0) {
        return own_ms;
    }
    return max_i64(kept_topic_ends_ms(r, deleted), terms->since_ms > 0 ? own_ms : 0);
}

/* ---- holds --------------------------------------------------------------------------------------
 *
 * A source has one lease, which names the restore that has renewed it last. Each renewal begins the
 * grace period anew. A lease without a target serves a restore that has no topic yet. A lease that
 * has displaced another restore's lease lasts its full length, whatever becomes of its target. */

static bool kept_hold_lasts(struct replicas *r, int64_t since_ms, int64_t length_ms)
{
    int64_t ends_ms = kept_period_ends_ms(r, since_ms, length_ms);
    return since_ms > 0 &&
           (r->trusted_clock == NULL || trusted_clock_ms(r->trusted_clock) < ends_ms);
}

bool kept_hold_is_active(struct replicas *r, const struct stray_hold *hold, int64_t period_ms)
{
    const struct image *image = meta_image(r->meta);
    bool has_target = !uuid_is_zero(&hold->target);
    int64_t length_ms =
        max_i64(STRAY_HOLD_MS, image_level(image) < LEVEL_OF_KEPT_LIMIT ? period_ms : 0);
    if (kept_hold_lasts(r, hold->displaced_ms, length_ms)) {
        return true;
    }
    if (!kept_hold_lasts(r, hold->renewed_ms, has_target ? length_ms : STRAY_HOLD_MS)) {
        return false;
    }
    const struct image_topic *target = image_topic_by_id(image, &hold->target);
    if (target != NULL) {
        return image_topic_is_being_restored(target);
    }
    /* After a start, the metadata may not have reached the target's creation yet. */
    return !has_target || (!image_has_deleted(image, &hold->target) && !replicas_hold_lease(r));
}

/* The deletion of an unfinished target counts as a renewal. */
int64_t kept_hold_since_ms(const struct replicas *r, const struct stray_hold *hold)
{
    const struct image_topic *target =
        hold->renewed_ms > 0 ? image_kept_topic(meta_image(r->meta), &hold->target) : NULL;
    bool is_abandoned = target != NULL && image_topic_is_being_restored(target);
    return max_i64(hold->renewed_ms, is_abandoned ? target->deleted_ms : 0);
}

static bool kept_policy_is_held(struct grace_policy *policy, const struct stray_dir *dir)
{
    struct replicas *r = container_of(policy, struct replicas, kept_logs.policy);
    return kept_hold_is_active(r, &dir->hold, kept_period_ends_ms(r, 0, dir->terms.delay_ms));
}

struct stray_hold kept_renew_hold(struct replicas *r, const struct stray_dir *dir,
                                  const struct uuid *target)
{
    const struct image_topic *holder = kept_dir_holder(r, dir);
    bool displaces = holder != NULL && !uuid_equal(&holder->id, target);
    int64_t now_ms = kept_now_ms(r);
    int64_t displaced_ms = displaces ? now_ms : min_i64(dir->hold.displaced_ms, now_ms);
    return (struct stray_hold){ *target, now_ms, displaced_ms };
}

const struct image_topic *kept_dir_holder(struct replicas *r, const struct stray_dir *dir)
{
    const struct image_topic *target = image_topic_by_id(meta_image(r->meta), &dir->hold.target);
    bool is_holder = target != NULL && image_topic_is_being_restored(target) &&
                     kept_policy_is_held(&r->kept_logs.policy, dir);
    return is_holder ? target : NULL;
}

static int64_t kept_policy_ends_ms(struct grace_policy *policy, const struct stray_dir *dir)
{
    struct replicas *r = container_of(policy, struct replicas, kept_logs.policy);
    int64_t ends_ms = kept_dir_ends_ms(r, dir), since_ms = kept_hold_since_ms(r, &dir->hold);
    return since_ms > 0 && ends_ms > 0
               ? max_i64(ends_ms, kept_period_ends_ms(r, since_ms, dir->terms.delay_ms))
               : ends_ms;
}

/* ---- deleting records -------------------------------------------------------------------------*/

static int kept_move_start(struct partition *p, int64_t offset)
{
    if (partition_needs_bucket(p)) {
        kept_range_extend(p, offset);
    }
    return partition_delete_records(p, offset);
}

static bool kept_policy_prefix_kept(struct grace_policy *policy, const struct log *log,
                                    int64_t offset, int error)
{
    struct replicas *r = container_of(policy, struct replicas, kept_logs.policy);
    struct partition *p = replicas_partition_of(r, log);
    uint32_t left_out;
    if (p == NULL || p->role != PARTITION_LEADER || offset > p->high_watermark) {
        return true;
    }
    if (!replicas_hold_lease(r)) {
        return false;
    }
    if (error != 0 &&
        diag_allow(&r->kept_logs.failures, loop_now_ns(r->loop), 10 * NS_PER_S, &left_out)) {
        diag_warn(r->diag, DIAG_STORE,
                  "records are deleted without a grace period, which needs free space and a file "
                  "system with hard links: %s topic=%s partition=%" PRId32 " not_shown=%" PRIu32,
                  strerror(-error), p->topic->name, p->index, left_out);
    }
    kept_move_start(p, offset);
    return true;
}

/* Below LEVEL_OF_HIDING, the disk keeps only the records that the bucket does not have. */
static int kept_delete_records(struct partition *p, int64_t offset, const char *why)
{
    const struct image_remote *range = partition_needs_bucket(p) ? remote_range(p->remote) : NULL;
    int64_t from = range != NULL ? range->end : 0;
    if (offset <= log_high_watermark(p->log) && log_keep_prefix(p->log, from, offset, why)) {
        return 0;
    }
    return kept_move_start(p, offset);
}

int64_t kept_records_ends_ms(struct partition *p, int64_t since_ms)
{
    struct replicas *r = p->replicas;
    int64_t delay_ms = kept_own_delay_ms(image_topic_by_id(meta_image(r->meta), &p->topic->id));
    if (partition_needs_bucket(p)) {
        delay_ms = max_i64(kept_period_ends_ms(r, 0, delay_ms), kept_range_ends_ms(r, 0));
    }
    return kept_period_ends_ms(r, since_ms, delay_ms);
}

int kept_trim_records(struct partition *p, int64_t offset)
{
    if (image_level(meta_image(p->replicas->meta)) < LEVEL_OF_HIDING) {
        return kept_delete_records(p, offset, "trimmed");
    }
    bool is_hidden = !remote_start_ends_loss(p->remote, offset) && hidden_trim(p, offset);
    return is_hidden ? 0 : partition_delete_records(p, offset);
}

int64_t kept_lowering_ends_ms(struct partition *p)
{
    const struct replicas *r = p->replicas;
    const struct image *image = meta_image(r->meta);
    const struct image_topic *topic = image_topic_by_id(image, &p->topic->id);
    int64_t since_ms =
        topic != NULL ? kept_lowered_ms(image, topic, config_layers_of(image, r->node_id, r->file))
                      : 0;
    return since_ms > 0 ? kept_records_ends_ms(p, since_ms) : 0;
}

/* Rule H5. The records that were hidden late in the period after a lowering still have their own
 * period. Further records go with the last of them, so that hiding ends. */
bool kept_expire_records(struct partition *p, int64_t offset, bool spares_hidden)
{
    struct replicas *r = p->replicas;
    const struct image *image = meta_image(r->meta);
    if (image_topic_by_id(image, &p->topic->id) == NULL || image_level(image) < LEVEL_OF_UNDOING) {
        return false;
    }
    int64_t ends_ms = kept_lowering_ends_ms(p);
    int64_t now_ms = kept_now_ms(r);
    if (image_level(image) < LEVEL_OF_HIDING) {
        return now_ms < ends_ms && kept_delete_records(p, offset, "the retention was lowered") == 0;
    }
    if (now_ms < ends_ms || spares_hidden || hidden_is_held(p)) {
        return hidden_hide(p, offset, now_ms);
    }
    return ends_ms > 0 && now_ms < kept_records_ends_ms(p, ends_ms) &&
           log_visible_start(p->log) > log_start_offset(p->log) && hidden_hide(p, offset, ends_ms);
}

static bool kept_policy_expires(struct grace_policy *policy, const struct log *log, int64_t offset,
                                bool spares_hidden)
{
    struct partition *p =
        replicas_partition_of(container_of(policy, struct replicas, kept_logs.policy), log);
    return p != NULL && kept_expire_records(p, offset, spares_hidden);
}

/* ---- the timer --------------------------------------------------------------------------------*/

static void kept_logs_expire(struct timer *timer)
{
    struct replicas *r = container_of(timer, struct replicas, kept_logs.timer);
    const struct config_layers layers = config_layers_of(meta_image(r->meta), r->node_id, r->file);
    uint64_t journal_ns = ms_to_ns(config_number(&layers, SETTING_CHRONIK_JOURNAL_MAX_AGE_MS));
    struct grace_policy *policy = &r->kept_logs.policy;
    bool may_delete = r->trusted_clock != NULL && replicas_may_delete(r);
    policy->has_limit = may_delete && kept_fresh_ms(r) >= 0;
    policy->limit_percent = (unsigned)config_number(&layers, SETTING_CHRONIK_KEPT_DISK_LIMIT);
    policy->fresh_from_ms = may_delete ? trusted_clock_ms(r->trusted_clock) - kept_fresh_ms(r) : 0;
    for (size_t i = 0; i < r->stores->n; i++) {
        struct store *store = r->stores->items[i];
        uint64_t n_evicted = store_take_evictions(store);
        if (n_evicted > 0) {
            diag_warn(r->diag, DIAG_STORE,
                      KEPT_GIVES_WAY("kept logs were removed") " logs=%" PRIu64 " directory=%s",
                      grace_bytes(store), n_evicted, store_path(store));
        }
        if (may_delete) {
            store_expire_grace(store, trusted_clock_ms(r->trusted_clock));
        }
        store_erase_journal(store, journal_ns);
    }
    hidden_logs_tick(r);
    timer_set_in(timer, NS_PER_S);
}

void kept_logs_init(struct replicas *r)
{
    r->kept_logs.policy = (struct grace_policy){ .limit_percent = 100,
                                                 .applies = kept_policy_applies,
                                                 .ends_ms = kept_policy_ends_ms,
                                                 .is_spared = kept_policy_is_spared,
                                                 .is_held = kept_policy_is_held,
                                                 .expires = kept_policy_expires,
                                                 .makes_room = hidden_make_room,
                                                 .prefix_kept = kept_policy_prefix_kept };
    r->kept_logs.default_index = UINT64_MAX;
    timer_init(&r->kept_logs.timer, r->loop, kept_logs_expire);
}

void kept_logs_start(struct replicas *r)
{
    for (size_t i = 0; i < r->stores->n; i++) {
        store_set_grace_policy(r->stores->items[i], &r->kept_logs.policy);
    }
    timer_set_in(&r->kept_logs.timer, NS_PER_S);
}

void kept_logs_stop(struct replicas *r)
{
    timer_cancel(&r->kept_logs.timer);
}
