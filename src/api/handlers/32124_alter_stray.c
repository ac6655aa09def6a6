/* AlterStray (key 32124, private): one step of bringing a stray log back, or its removal; or
 * the last steps for a deleted topic; or the removal of kept offsets.
 *
 * A path is only compared with those of the known stray logs, and never opened as it came.
 *
 * Every action on a source needs permits_kept(). A copy also needs Write on its target. Only
 * Alter on the cluster permits a drop, except that of hidden records. */
#include "handlers.h"
#include "hidden_records.h"

#include <chronik/coord/kept_outcomes.h>
#include <chronik/coord/kept_resets.h>
#include <chronik/meta/displaced.h>
#include <chronik/meta/features.h>
#include <chronik/meta/kept.h>
#include <chronik/meta/stray_restore.h>
#include <chronik/meta/topic_kind.h>
#include <chronik/replica/hidden.h>
#include <chronik/replica/kept_range.h>
#include <chronik/replica/stray_copy.h>
#include <chronik/storage/grace.h>
#include <chronik/wire/api.h>
#include <chronik/wire/batch_compare.h>
#include <errno.h>

enum { ALTER_STRAY_TIMEOUT_MS = 20000, ALTER_STRAY_POLL_MS = 20 };

struct alter_stray {
    struct request *request;
    struct stray_copy copy;
    struct outcome_search search;
    bool has_all_markers; /* the source had all committed records of its deleted topic */

    /* While kept records in the bucket are being dropped: */
    struct timer poll;
    uint64_t deadline_ns;
    int64_t dropped_end;
};

static void alter_stray_reply(struct request *request, enum kafka_error error)
{
    struct alter_stray_response *out = request->reply;
    out->error = (int16_t)error;
    request_reply(request);
}

static void alter_stray_dropped(void *arg, int error)
{
    struct request *request = arg;
    const struct alter_stray_request *in = request->body;
    if (error == 0) {
        diag_info(request->api->replicas->diag, DIAG_STORE,
                  "a stray log was dropped path=%.*s user=%.*s", TEXT_ARG(in->path),
                  TEXT_ARG(request->principal.name));
    }
    alter_stray_reply(request, error == 0 ? KAFKA_NONE : KAFKA_KAFKA_STORAGE_ERROR);
}

static void alter_stray_copied(struct stray_copy *copy, enum kafka_error error)
{
    struct request *request = container_of(copy, struct alter_stray, copy)->request;
    struct alter_stray_response *out = request->reply;
    out->segment = copy->piece.segment;
    out->position = (int64_t)copy->piece.position;
    out->is_done = copy->is_done;
    out->gap_start = copy->gap_start;
    out->gap_end = copy->gap_end;
    out->resumes_at = copy->resumes_at;
    out->has_hole = copy->has_hole;
    out->is_unchecked = copy->is_unchecked;
    out->has_aborted = copy->aborted_start >= 0;
    out->aborted_start = max_i64(copy->aborted_start, 0);
    alter_stray_reply(request, error);
}

/* In a log that lacks markers, the open transaction may precede that which the coordinator
 * knows. A transaction that is open at an earlier gap is aborted without this search. */
static void alter_stray_found_outcome(struct outcome_search *search, enum stray_outcome outcome)
{
    struct alter_stray *state = container_of(search, struct alter_stray, search);
    const struct stray_read *end = &state->copy.piece;
    bool is_whole = state->has_all_markers && !end->may_follow_gap && !end->lacks_files;
    stray_copy_decide(&state->copy, outcome == STRAY_OUTCOME_COMMITTED && !is_whole
                                        ? STRAY_OUTCOME_UNKNOWN
                                        : outcome);
}

static void alter_stray_find_outcome(struct stray_copy *copy)
{
    struct alter_stray *state = container_of(copy, struct alter_stray, copy);
    state->search = (struct outcome_search){ .coord = state->request->api->coord,
                                             .topic_id = copy->source_id,
                                             .producer_id = copy->txn.producer_id,
                                             .done = alter_stray_found_outcome };
    kept_outcomes_search(&state->search);
}

/* The coordinators decide the transactions that are open at the end of a deleted topic's log. Those
 * of a displaced topic stay open in its successor instead. */
static void alter_stray_use_coordinators(struct alter_stray *state, const struct stray_dir *dir)
{
    const struct replicas *r = state->copy.replicas;
    const struct image *image = meta_image(r->meta);
    const struct image_topic *deleted = image_kept_topic(image, &dir->topic_id);
    if (deleted == NULL || dir->partition >= deleted->n_partitions ||
        image_level(image) < LEVEL_OF_CHECKED_RESTORES ||
        displacement_has_made(image, &state->copy.topic_id)) {
        return;
    }
    const struct image_partition *p = &deleted->partitions[dir->partition];
    state->copy.find_outcome = alter_stray_find_outcome;
    state->has_all_markers =
        dir->terms.kind == STRAY_KIND_DELETED && p->recovery != IMAGE_UNDECIDED &&
        (image_has(p->isr, p->n_isr, r->node_id) || image_has(p->elr, p->n_elr, r->node_id));
}

/* Returns the replica whose kept records in the bucket have that path, or NULL. */
static struct partition *alter_stray_find_range(const struct request *request)
{
    const struct alter_stray_request *in = request->body;
    struct partition *p = stray_path_partition(request, in->path, STRAY_RANGE_PREFIX);
    const struct image_partition *state = p != NULL ? partition_metadata(p) : NULL;
    return state != NULL && kept_range_exists(state->remote) ? p : NULL;
}

/* Returns the topic that a restore copies to, or NULL after replying with an error. */
static const struct topic_replicas *alter_stray_target(struct request *request)
{
    const struct alter_stray_request *in = request->body;
    const struct topic_replicas *topic = replicas_topic(request->api->replicas, in->topic);
    /* On a node that lags, the name may still belong to an earlier topic. */
    if (topic == NULL || (!uuid_is_zero(&in->topic_id) && !uuid_equal(&in->topic_id, &topic->id))) {
        alter_stray_reply(request, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
        return NULL;
    }
    return topic;
}

static void alter_stray_held(void *arg, int error)
{
    struct request *request = arg;
    struct alter_stray_response *out = request->reply;
    out->is_done = error == 0;
    enum kafka_error failure =
        error == -ENOENT ? KAFKA_RESOURCE_NOT_FOUND : KAFKA_KAFKA_STORAGE_ERROR;
    alter_stray_reply(request, error == 0 || error == -EAGAIN ? KAFKA_NONE : failure);
}

/* Without a directory, the source is `hidden`, or else the bucket. */
static void alter_stray_hold(struct request *request, struct store *store,
                             const struct stray_dir *dir, struct partition *hidden)
{
    const struct alter_stray_request *in = request->body;
    const struct topic_replicas *topic = alter_stray_target(request);
    if (topic == NULL) {
        return;
    }
    const struct image_topic *target =
        image_topic_by_id(meta_image(request->api->meta), &topic->id);
    if (target == NULL || !image_topic_is_being_restored(target)) {
        alter_stray_reply(request, KAFKA_POLICY_VIOLATION);
        return;
    }
    const struct uuid holder = in->action == STRAY_HOLD ? topic->id : UUID_ZERO;
    if (hidden != NULL) {
        alter_stray_held(request, hidden_hold(hidden, &holder) ? 0 : -EAGAIN);
        return;
    }
    if (dir == NULL) {
        alter_stray_held(request, kept_range_hold(alter_stray_find_range(request)) ? 0 : -EIO);
        return;
    }
    const struct stray_hold hold = kept_renew_hold(request->api->replicas, dir, &holder);
    int error = stray_dir_hold(store, dir, hold, alter_stray_held, request);
    if (error != -EINPROGRESS) {
        alter_stray_held(request, error);
    }
}

static void alter_stray_check_room(struct request *request)
{
    const struct alter_stray_request *in = request->body;
    const struct topic_replicas *topic = alter_stray_target(request);
    if (topic != NULL) {
        const struct partition *p = topic_partition(topic, in->partition);
        bool is_short = false;
        if (p != NULL && p->log != NULL && !store_is_offline(log_store(p->log))) {
            uint64_t room = store_room_without_grace(log_store(p->log));
            is_short = room <= store_grace_margin(log_store(p->log)) &&
                       (int64_t)(room + log_size(p->log)) < in->copy_size;
        }
        alter_stray_reply(request, is_short ? KAFKA_KAFKA_STORAGE_ERROR : KAFKA_NONE);
    }
}

/* Without a directory, the source is `hidden`, or else the bucket. STRAY_CONCLUDE has no source. */
static void alter_stray_copy(struct request *request, struct store *store,
                             const struct stray_dir *dir, struct partition *hidden)
{
    const struct alter_stray_request *in = request->body;
    const struct topic_replicas *topic = alter_stray_target(request);
    if (topic == NULL) {
        return;
    }
    const struct image_topic *target =
        image_topic_by_id(meta_image(request->api->meta), &topic->id);
    bool restores = image_topic_is_undeletion(target);
    bool has_source = in->action != STRAY_CONCLUDE;
    bool is_series = has_source && (dir == NULL || dir->terms.kind == STRAY_KIND_RECORDS);
    if (restores && has_source &&
        (is_series || !uuid_equal(&target->restored_from, &dir->topic_id))) {
        alter_stray_reply(request, KAFKA_POLICY_VIOLATION);
        return;
    }
    struct alter_stray *state = request_alloc(request, 1, sizeof *state);
    state->request = request;
    state->copy = (struct stray_copy){
        .replicas = request->api->replicas,
        .topic_id = topic->id,
        .appends = in->action != STRAY_COMPARE,
        .skips_damage = in->action == STRAY_SALVAGE || !has_source,
        .continues_bucket = restores && !uuid_is_zero(&target->remote_id),
        .series_start = is_series ? max_i64(in->series_start, 0) : -1,
        .has_successor = is_series && in->has_successor,
        .merges = is_series && in->merges && in->action != STRAY_COMPARE,
        .successor_start = in->successor_start,
        .listed_start = in->source_start,
        .listed_end = in->source_end,
        .piece = { .segment = in->segment, .position = (uint64_t)in->position },
        .done = alter_stray_copied,
    };
    if (!has_source) {
        stray_copy_step_lost(&state->copy, in->partition);
    } else if (dir != NULL) {
        alter_stray_use_coordinators(state, dir);
        stray_copy_step(&state->copy, store, dir);
    } else if (hidden != NULL) {
        stray_copy_step_hidden(&state->copy, hidden);
    } else {
        stray_copy_step_remote(&state->copy, alter_stray_find_range(request));
    }
}

static void alter_stray_peeked(struct stray_read *read, int error)
{
    struct request *request = container_of(read, struct alter_stray, copy.piece)->request;
    struct alter_stray_response *out = request->reply;
    struct bytes batches = buf_bytes(&read->batches);
    struct batch first;
    out->timestamp = batches_next(&batches, &first) ? max_i64(first.max_timestamp, 0) : 0;
    buf_release(&read->batches);
    alter_stray_reply(request, error == 0 ? KAFKA_NONE : KAFKA_KAFKA_STORAGE_ERROR);
}

/* Without a directory, the source is `hidden`, or else the bucket. */
static void alter_stray_peek(struct request *request, struct store *store,
                             const struct stray_dir *dir, struct partition *hidden)
{
    struct alter_stray *state = request_alloc(request, 1, sizeof *state);
    struct stray_read *read = &state->copy.piece;
    state->request = request;
    *read = (struct stray_read){ .done = alter_stray_peeked };
    int error = dir != NULL      ? stray_dir_read(store, dir, read)
                : hidden != NULL ? hidden_read(hidden, read)
                                 : kept_range_read(alter_stray_find_range(request), read);
    if (error != -EINPROGRESS) {
        alter_stray_peeked(read, error);
    }
}

static void alter_stray_poll_range(struct timer *timer)
{
    struct alter_stray *state = container_of(timer, struct alter_stray, poll);
    struct request *request = state->request;
    struct partition *p = alter_stray_find_range(request);
    if (p == NULL || partition_metadata(p)->remote->kept_start >= state->dropped_end) {
        alter_stray_dropped(request, 0);
    } else if (loop_now_ns(request->api->loop) >= state->deadline_ns) {
        alter_stray_reply(request, KAFKA_REQUEST_TIMED_OUT);
    } else if (!kept_range_drop(p)) {
        alter_stray_reply(request, KAFKA_NOT_LEADER_OR_FOLLOWER);
    } else {
        timer_set_in(timer, ALTER_STRAY_POLL_MS * NS_PER_MS);
    }
}

static void alter_stray_drop_range(struct request *request, const struct partition *p)
{
    struct alter_stray *state = request_alloc(request, 1, sizeof *state);
    state->request = request;
    state->deadline_ns = api_deadline(request->api, ALTER_STRAY_TIMEOUT_MS);
    state->dropped_end = partition_metadata(p)->remote->kept_end;
    timer_init(&state->poll, request->api->loop, alter_stray_poll_range);
    alter_stray_poll_range(&state->poll);
}

static void alter_stray_decided(void *arg, enum kafka_error error, const void *response)
{
    struct request *request = arg;
    const struct alter_stray_request *in = request->body;
    const struct meta_purge_topic_response *out = response;
    char id[UUID_TEXT_LEN + 1];
    error = error == KAFKA_NONE ? (enum kafka_error)out->error : error;
    if (error == KAFKA_NONE) {
        diag_info(request->api->replicas->diag, DIAG_STORE, "%s topic_id=%s user=%.*s",
                  in->action == STRAY_OPEN_TOPIC ? "a topic was restored"
                                                 : "a deleted topic was dropped",
                  uuid_format(&in->topic_id, id), TEXT_ARG(request->principal.name));
    }
    alter_stray_reply(request, error);
}

static void alter_stray_topic(struct request *request)
{
    const struct alter_stray_request *in = request->body;
    if (image_level(meta_image(request->api->meta)) < LEVEL_OF_RECOVERY) {
        alter_stray_reply(request, KAFKA_UNSUPPORTED_VERSION);
        return;
    }
    const struct meta_purge_topic_request order = {
        .topic_id = in->topic_id,
        .fate = in->action == STRAY_OPEN_TOPIC ? KEPT_RESTORED : KEPT_DROPPED,
    };
    meta_purge_topic(request->api->meta, &order, api_deadline(request->api, ALTER_STRAY_TIMEOUT_MS),
                     alter_stray_decided, request);
}

struct stray_commit {
    struct request *request;
    struct offsets_restore restore;
    struct coord_wait wait;
    int32_t epoch; /* of the coordinator in the previous step; -1: there was no step */
};

/* Returns NULL after setting the error of the response. */
static struct groups *stray_commit_groups(struct request *request)
{
    const struct alter_stray_request *in = request->body;
    struct alter_stray_response *out = request->reply;
    struct stray_commit *state = request->state;
    enum kafka_error error;
    struct groups *groups = coord_state_at(request->api->coord, COORD_GROUPS, in->shard, &error);
    if (groups == NULL || !coord_is_sure(request->api->coord) ||
        (state->epoch >= 0 && state->epoch != groups_log(groups)->epoch)) {
        out->error = KAFKA_NOT_COORDINATOR;
        return NULL;
    }
    state->epoch = groups_log(groups)->epoch;
    return groups;
}

static bool stray_commit_may_change(struct offsets_restore *restore, struct text group_id)
{
    struct request *request = container_of(restore, struct stray_commit, restore)->request;
    return permits_cluster(request, ACL_ALTER) || permits(request, ACL_GROUP, group_id, ACL_READ);
}

static bool stray_commit_more(struct request *request)
{
    const struct alter_stray_request *in = request->body;
    struct alter_stray_response *out = request->reply;
    struct stray_commit *state = request->state;
    const struct image *image = meta_image(request->api->meta);
    const struct image_topic *topic = image_topic_by_id(image, &in->topic_id);
    const struct image_topic *shards =
        image_topic(image, text_of(coord_machines[COORD_GROUPS].topic->name));
    if (topic == NULL || uuid_is_zero(&topic->restored_from) || in->n_ends != topic->n_partitions) {
        out->error = topic == NULL ? KAFKA_UNKNOWN_TOPIC_ID : KAFKA_INVALID_REQUEST;
        return false;
    }
    out->shard_count = shards != NULL ? shards->n_partitions : 0;
    struct groups *groups =
        in->shard < 0 || in->shard >= out->shard_count ? NULL : stray_commit_groups(request);
    if (groups == NULL) {
        return false;
    }
    state->restore.topic = topic;
    out->error = (int16_t)groups_restore_offsets(groups, &state->restore);
    out->offsets = state->restore.n_offsets;
    out->withheld = state->restore.n_withheld;
    return out->error == KAFKA_NONE && !state->restore.is_done;
}

static void stray_commit_waited(struct coord_wait *wait, enum kafka_error error)
{
    alter_stray_reply(container_of(wait, struct stray_commit, wait)->request, error);
}

static void stray_commit_end(struct request *request)
{
    const struct alter_stray_response *out = request->reply;
    struct stray_commit *state = request->state;
    struct groups *groups =
        out->error == KAFKA_NONE && state->restore.is_done ? stray_commit_groups(request) : NULL;
    if (groups == NULL || coord_wait(groups_log(groups), &state->wait)) {
        request_reply(request);
    }
}

static void alter_stray_commit(struct request *request)
{
    const struct alter_stray_request *in = request->body;
    struct stray_commit *state = request->state = request_alloc(request, 1, sizeof *state);
    *state = (struct stray_commit){
        .request = request,
        .restore = { .ends = in->ends, .may_change = stray_commit_may_change },
        .wait.done = stray_commit_waited,
        .epoch = -1,
    };
    list_init(&state->wait.link);
    api_while(request, stray_commit_more, stray_commit_end);
}

static void alter_stray_drop_reset(struct request *request)
{
    const struct alter_stray_request *in = request->body;
    struct stray_commit *state = request_alloc(request, 1, sizeof *state);
    enum kafka_error error;
    struct groups *groups = coord_state(request->api->coord, COORD_GROUPS, in->topic, &error);
    *state = (struct stray_commit){ .request = request, .wait.done = stray_commit_waited };
    list_init(&state->wait.link);
    error = groups != NULL ? kept_resets_drop(groups, in->topic, in->segment) : error;
    if (error != KAFKA_NONE || coord_wait(groups_log(groups), &state->wait)) {
        alter_stray_reply(request, error);
    }
}

/* A source that the client may not describe looks like a missing source. `name` may be NULL. */
static enum kafka_error alter_stray_authorize_source(struct request *request, const char *name)
{
    if (name == NULL || !permits(request, ACL_TOPIC, text_of(name), ACL_DESCRIBE)) {
        return KAFKA_RESOURCE_NOT_FOUND;
    }
    if (permits_kept(request, text_of(name))) {
        return KAFKA_NONE;
    }
    enum kafka_error refused = authorize(request, ACL_TOPIC, text_of(name), ACL_READ);
    return refused != KAFKA_NONE ? refused
                                 : authorize(request, ACL_TOPIC, text_of(name), ACL_DELETE);
}

/* `source` is the topic of the log or of the kept records; NULL: the path is unknown. */
static enum kafka_error alter_stray_authorize(struct request *request, const char *source,
                                              bool is_log)
{
    const struct alter_stray_request *in = request->body;
    const struct image *image = meta_image(request->api->meta);
    if (permits_cluster(request, ACL_ALTER) ||
        (in->action == STRAY_CHECK_ROOM && permits(request, ACL_TOPIC, in->topic, ACL_WRITE))) {
        return KAFKA_NONE;
    }
    bool fills = in->action == STRAY_COPY || in->action == STRAY_SALVAGE ||
                 in->action == STRAY_HOLD || in->action == STRAY_RESERVE;
    bool is_hidden = !is_log && text_starts_with(in->path, STRAY_HIDDEN_PREFIX);
    if ((in->action == STRAY_DROP && is_hidden) || in->action == STRAY_PEEK ||
        (in->action == STRAY_COMPARE && permits(request, ACL_TOPIC, in->topic, ACL_READ)) ||
        (fills && !topic_name_is_internal(in->topic) &&
         permits(request, ACL_TOPIC, in->topic, ACL_WRITE))) {
        return alter_stray_authorize_source(request, source);
    }
    const struct image_topic *named = image_topic(image, in->topic);
    if (in->action == STRAY_CONCLUDE && !image_topic_is_undeletion(named) &&
        permits(request, ACL_TOPIC, in->topic, ACL_WRITE) &&
        permits(request, ACL_TOPIC, in->topic, ACL_ALTER_CONFIGS)) {
        return KAFKA_NONE;
    }
    if (in->action == STRAY_COMMIT || in->action == STRAY_OPEN_TOPIC ||
        (in->action == STRAY_CONCLUDE && !uuid_is_zero(&in->topic_id))) {
        const struct image_topic *target = image_topic_by_id(image, &in->topic_id);
        if (target == NULL) {
            return KAFKA_UNKNOWN_TOPIC_ID; /* this node may lag */
        }
        if (restore_is_from_logs(&target->restored_from) &&
            permits(request, ACL_TOPIC, text_of(target->name), ACL_WRITE) &&
            permits(request, ACL_TOPIC, text_of(target->name), ACL_ALTER_CONFIGS)) {
            return KAFKA_NONE;
        }
        const struct image_topic *deleted = image_kept_topic(image, &target->restored_from);
        if (deleted != NULL && permits(request, ACL_TOPIC, text_of(target->name), ACL_WRITE) &&
            permits_kept(request, text_of(deleted->name))) {
            return KAFKA_NONE;
        }
    }
    return authorize_cluster(request, ACL_ALTER);
}

void handle_alter_stray(struct request *request)
{
    const struct alter_stray_request *in = request->body;
    const struct stores *stores = request->api->replicas->stores;
    const struct stray_dir *dir = NULL;
    struct store *store = NULL;
    if (in->action == STRAY_SHOW) {
        hidden_records_show(request);
        return;
    }
    for (size_t i = 0; i < stores->n && dir == NULL; i++) {
        store = stores->items[i];
        dir = stray_dirs_find(store, in->path);
    }
    struct partition *hidden = hidden_records_at(request, in->path);
    const struct partition *source = hidden != NULL ? hidden : alter_stray_find_range(request);
    const char *topic = dir != NULL ? dir->topic : source != NULL ? source->topic->name : NULL;
    enum kafka_error refused = alter_stray_authorize(request, topic, dir != NULL);
    if (refused != KAFKA_NONE) {
        alter_stray_reply(request, refused);
    } else if (in->action == STRAY_OPEN_TOPIC || in->action == STRAY_DROP_TOPIC) {
        alter_stray_topic(request);
    } else if (in->action == STRAY_COMMIT) {
        alter_stray_commit(request);
    } else if (in->action == STRAY_DROP_RESET) {
        alter_stray_drop_reset(request);
    } else if (in->action == STRAY_CONCLUDE) {
        alter_stray_copy(request, NULL, NULL, NULL);
    } else if (in->action == STRAY_CHECK_ROOM) {
        alter_stray_check_room(request);
    } else if (dir == NULL && source == NULL) {
        alter_stray_reply(request, KAFKA_RESOURCE_NOT_FOUND);
    } else if (hidden != NULL && in->action == STRAY_DROP) {
        hidden_records_drop(request, hidden);
    } else if (in->action == STRAY_HOLD || in->action == STRAY_RESERVE) {
        alter_stray_hold(request, store, dir, hidden);
    } else if (in->action == STRAY_PEEK) {
        alter_stray_peek(request, store, dir, hidden);
    } else if (in->action < STRAY_COPY || in->action > STRAY_SALVAGE || in->position < 0) {
        alter_stray_reply(request, KAFKA_INVALID_REQUEST);
    } else if (in->action != STRAY_DROP) {
        alter_stray_copy(request, store, dir, hidden);
    } else if (dir == NULL) {
        alter_stray_drop_range(request, source);
    } else if (stray_dir_drop(store, dir, alter_stray_dropped, request) != -EINPROGRESS) {
        alter_stray_reply(request, KAFKA_KAFKA_STORAGE_ERROR);
    }
}
