/* chronikctl group seek, delete and forget: committed offsets are replaced or deleted. Each command
 * shows the change first, and refuses while the group has members, which would overwrite it. Only
 * group seek --live removes the members. */
#include "live_reset.h"
#include "tools/admin/seek.h"
#include "tools/chronikctl/cli/position.h"
#include "tools/chronikctl/commands/storage/kept_space.h"
#include "tools/admin/requests.h"

#include <chronik/base/encoding.h>
#include <chronik/io/file.h>

enum { GROUP_FILE_MAX = 64 << 20 /* bytes */ };

/* Refuses a group with members, and names them, since they have to be stopped. The plan of a reset
 * only warns. */
static void group_check_idle(struct ctl *ctl, const struct group *group)
{
    enum { NAMED = 5 };
    struct buf members = { 0 };
    bool seeks = args_has(&ctl->args, FLAG_TO);
    if (group->n_members <= 0 || args_has(&ctl->args, FLAG_LIVE)) {
        return;
    }
    for (int32_t i = 0; i < group->n_members && i < NAMED; i++) {
        buf_printf(&members, "%s%.*s on %.*s", i > 0 ? ", " : "",
                   TEXT_ARG(group->members[i].client), TEXT_ARG(group->members[i].host));
    }
    if (group->n_members > NAMED) {
        buf_printf(&members, ", and %d more", group->n_members - NAMED);
    }
    bool has_consumers = !group_is_share(group) && !text_is(group->type, "streams");
    struct text why = arena_printf(
        &ctl->admin.arena,
        "stop its members first: %.*s. A member that has crashed leaves when its session times "
        "out, by default after 45 seconds%s",
        (int)members.len, (char *)members.data,
        seeks && has_consumers ? ". To let the consumers keep running, add --live" : "");
    if (seeks && args_has(&ctl->args, FLAG_PLAN)) {
        ctl_note(ctl, "warning: the group is running, so %.*s", TEXT_ARG(why));
    } else {
        ctl_refused(ctl, "group", group->id, KAFKA_NON_EMPTY_GROUP, why);
    }
    buf_release(&members);
}

/* Reads the groups of the command line. Returns false, after reporting it, if one cannot be read or
 * has members. */
static bool group_read_idle(struct ctl *ctl, struct topics *topics, struct groups *groups)
{
    bool ok = topics_read_all(&ctl->admin, topics) &&
              groups_find_named(&ctl->admin, topics->metadata, ctl_names(ctl), groups) &&
              groups_read(&ctl->admin, topics, groups) && ctl->shell.code == CTL_OK;
    for (size_t i = 0; ok && i < groups->n; i++) {
        if (groups->items[i].error != KAFKA_NONE) {
            ctl_refused(ctl, "group", groups->items[i].id, groups->items[i].error, TEXT_NULL);
        }
        group_check_idle(ctl, &groups->items[i]);
    }
    return ok && ctl->shell.code == CTL_OK;
}

/* Like group_read_idle(), for commands that change one group: a pattern has to match only one. */
static bool group_read_one(struct ctl *ctl, struct topics *topics, struct groups *groups)
{
    if (group_read_idle(ctl, topics, groups) && groups->n != 1) {
        ctl_fail(ctl, CTL_USAGE, "%s matches %zu groups: name one", ctl->args.names[0], groups->n);
    }
    return ctl->shell.code == CTL_OK;
}

/* A change of offsets needs an operation on the group, and Read on each of the topics. */
static bool group_require(struct ctl *ctl, const struct group *group, const struct seek *seek,
                          enum acl_operation operation, const struct wire_api *api)
{
    struct rights needed = { .n = 0 };
    rights_add(&ctl->admin, &needed, ACL_GROUP, group->id, operation);
    for (size_t i = 0; i < seek->n; i++) {
        rights_add(&ctl->admin, &needed, ACL_TOPIC, seek->items[i].topic->metadata->name, ACL_READ);
    }
    return ctl_require(ctl, &needed, api);
}

/* ---- seek -------------------------------------------------------------------------------------*/

/* Adds the partitions that --topic selects, or else those with a committed offset. */
static void group_add_targets(const struct ctl *ctl, const struct topics *topics,
                              const struct group *group, struct seek_target to, struct seek *seek)
{
    for (size_t i = 0; i < topics->n; i++) {
        const struct topic *topic = &topics->items[i];

        for (int32_t p = 0; p < topic->metadata->n_partitions; p++) {
            const struct group_commit *commit = group_committed(group, text_of(topic->name), p);
            if ((commit != NULL || args_has(&ctl->args, FLAG_TOPIC)) &&
                ctl_selects_topic(ctl, topic->metadata->name, p)) {
                seek_add(seek, topic, p, to, commit != NULL ? commit->offset : -1);
            }
        }
    }
}

static bool group_has_target(const struct seek *seek, const struct topic *topic, int32_t partition)
{
    for (size_t i = 0; i < seek->n; i++) {
        if (seek->items[i].topic == topic && seek->items[i].partition == partition) {
            return true;
        }
    }
    return false;
}

/* Returns false unless the text is a list of offsets in existing partitions. */
static bool group_add_targets_from_list(const struct topics *topics, const struct group *group,
                                        const char *text, struct seek *seek)
{
    struct seek_list list = { .rest = text_of(text) };
    while (seek_next_offset(&list)) {
        const struct topic *topic = list.topic.len > 0 ? topics_find(topics, list.topic) : NULL;
        if (topic == NULL || list.partition >= topic->metadata->n_partitions ||
            group_has_target(seek, topic, list.partition)) {
            return false;
        }
        const struct group_commit *commit = group_committed(group, list.topic, list.partition);
        seek_add(seek, topic, list.partition, (struct seek_target){ SEEK_OFFSET, list.offset },
                 commit != NULL ? commit->offset : -1);
    }
    return list.rest.data == NULL;
}

static bool group_add_targets_from_file(struct ctl *ctl, const struct topics *topics,
                                        const struct group *group, const char *path,
                                        struct seek *seek)
{
    struct buf content = { 0 };
    int error = file_load(path, GROUP_FILE_MAX, &content);
    if (error != 0 && group_add_targets_from_list(topics, group, path, seek)) {
        buf_release(&content);
        return true;
    }
    if (error != 0) {
        ctl_fail(ctl, CTL_USAGE,
                 "--to %s: neither earliest, latest, an offset, +N, -N, a time such as -1h or "
                 "offsets of existing partitions such as orders:0=12,1=7, nor a readable file: %s",
                 path, strerror(-error));
        buf_release(&content);
        return false;
    }
    encoding_to_utf8(&content);
    struct text rest = arena_text(&ctl->admin.arena, text_part((char *)content.data, content.len));
    buf_release(&content);
    for (int number = 1; rest.data != NULL; number++) {
        struct seek_line line;
        const char *why =
            seek_read_line(text_cut_line(&rest), topics, group->id, &ctl->admin.arena, &line);
        if (why == NULL && line.topic != NULL &&
            group_has_target(seek, line.topic, line.partition)) {
            why = "that partition stands there twice";
        }
        if (why != NULL) {
            ctl_fail(ctl, CTL_FAILED, "%s, line %d: %s", path, number, why);
            return false;
        }
        if (line.topic != NULL) {
            const struct group_commit *commit =
                group_committed(group, text_of(line.topic->name), line.partition);
            seek_add(seek, line.topic, line.partition, line.to,
                     commit != NULL ? commit->offset : -1);
        }
    }
    if (seek->n == 0) {
        ctl_fail(ctl, CTL_FAILED, "%s has no line for the group %.*s: write TOPIC,PARTITION,OFFSET",
                 path, TEXT_ARG(group->id));
    }
    return seek->n > 0;
}

static void group_seek_live(struct ctl *ctl, const struct group *group, const struct seek *seek)
{
    struct reset_offsets_request request = {
        .offsets = ctl_items(ctl, seek->n, reset_offsets_request_offset),
    };
    for (const struct seek_item *item = seek->items; item < seek->items + seek->n; item++) {
        if (item->to.kind == SEEK_SHIFT && item->now < 0) { /* it would count from the end */
            ctl_fail(ctl, CTL_FAILED,
                     "%s-%d has no committed offset to count from: give an offset with --to",
                     item->topic->name, item->partition);
            return;
        }
        request.offsets[request.n_offsets++] = (struct reset_offsets_request_offset){
            .topic = item->topic->metadata->name,
            .partition = item->partition,
            .offset = item->then,
            .leader_epoch = -1,
            .metadata = text_of(""),
        };
    }
    if (live_reset_plan(ctl, group, request) &&
        ctl_confirm(ctl, "remove the members, and reset these offsets")) {
        live_reset_run(ctl, group, request);
    }
}

void run_group_seek(struct ctl *ctl)
{
    struct topics topics;
    struct groups groups;
    struct seek seek;
    struct seek_target to;
    const char *where = args_value(&ctl->args, FLAG_TO);
    if (where == NULL) {
        ctl_fail(ctl, CTL_USAGE,
                 "the position is missing: --to earliest, latest, OFFSET, +N, -N, -1h or FILE");
        return;
    }
    if (!group_read_one(ctl, &topics, &groups)) {
        return;
    }
    const struct group *group = groups.items;
    seek_init(&ctl->admin, &seek, &topics);
    seek_warn_of_seconds(ctl, text_of(where));
    if (seek_read_target(text_of(where), loop_wall_ms(ctl->admin.loop), &to)) {
        group_add_targets(ctl, &topics, group, to, &seek);
    } else if (!group_add_targets_from_file(ctl, &topics, group, where, &seek)) {
        return;
    }
    if (seek.n == 0) {
        ctl_fail(ctl, CTL_FAILED,
                 args_has(&ctl->args, FLAG_TOPIC)
                     ? "there is no topic with this name"
                     : "the group has no offsets: name its topics with --topic");
        return;
    }
    if (!group_require(ctl, group, &seek, ACL_READ, &wire_offset_commit)) {
        return;
    }
    seek_resolve(&ctl->admin, &topics, &seek);
    const struct seek_item *first = seek.items;
    if (first->to.kind == SEEK_OFFSET && first->then < first->to.n && strlen(where) >= 10 &&
        strspn(where, "0123456789") == strlen(where)) {
        ctl_note(ctl, "Offset %s is beyond the end. For a Unix time: --to @%s%s", where, where,
                 strlen(where) == 10 ? "000" : "");
    }
    for (size_t i = 0; i < seek.n; i++) {
        output_text(&ctl->output, text_of(seek.items[i].topic->name));
        output_number(&ctl->output, seek.items[i].partition);
        output_number(&ctl->output, seek.items[i].now);
        output_number(&ctl->output, seek.items[i].then);
        if (seek.items[i].then < 0) {
            ctl_fail(ctl, CTL_FAILED, "%s-%d has no leader: nothing was changed",
                     seek.items[i].topic->name, seek.items[i].partition);
        }
    }
    if (ctl->shell.code == CTL_OK && args_has(&ctl->args, FLAG_LIVE)) {
        group_seek_live(ctl, group, &seek);
    } else if (ctl->shell.code == CTL_OK && ctl_confirm(ctl, "reset these offsets")) {
        seek_commit(&ctl->admin, group, &seek);
    }
}

/* ---- delete -----------------------------------------------------------------------------------*/

void run_group_delete(struct ctl *ctl)
{
    struct topics topics;
    struct groups groups;
    struct rights needed = { .n = 0 };
    size_t n = 0;
    if (!group_read_idle(ctl, &topics, &groups)) {
        return;
    }
    for (size_t i = 0; i < groups.n; i++) {
        const struct group *group = &groups.items[i];
        if (group_is_missing(group)) { /* the others go all the same */
            if (!args_has(&ctl->args, FLAG_IF_EXISTS)) {
                ctl_refused(ctl, "group", group->id, KAFKA_GROUP_ID_NOT_FOUND, TEXT_NULL);
            }
            continue;
        }
        output_text(&ctl->output, group->id);
        output_text(&ctl->output, group->state);
        output_number(&ctl->output, group->n_commits);
        rights_add(&ctl->admin, &needed, ACL_GROUP, group->id, ACL_DELETE);
        groups.items[n++] = *group;
    }
    groups.n = n;
    if (n == 0 || !ctl_require(ctl, &needed, &wire_delete_groups)) {
        return;
    }
    kept_space_note_offsets(ctl);
    if (!ctl_confirm(ctl, "delete these groups with their offsets")) {
        return;
    }
    for (size_t i = 0; i < groups.n; i++) {
        const struct delete_groups_response *response =
            admin_delete_group(&ctl->admin, groups.items[i].node, groups.items[i].id);
        if (response != NULL && response->n_results == 1 &&
            response->results->error != KAFKA_NONE) {
            ctl_refused(ctl, "group", groups.items[i].id, response->results->error,
                        response->results->error_message);
        }
    }
}

/* ---- forget -----------------------------------------------------------------------------------*/

static void group_delete_offsets(struct ctl *ctl, const struct group *group,
                                 const struct seek *seek)
{
    const struct offset_delete_response *response = seek_delete_offsets(&ctl->admin, group, seek);
    if (response != NULL && response->error != KAFKA_NONE) {
        ctl_refused(ctl, "group", group->id, response->error, TEXT_NULL);
    }
    for (int32_t i = 0; response != NULL && i < response->n_topics; i++) {
        for (int32_t k = 0; k < response->topics[i].n_partitions; k++) {
            if (response->topics[i].partitions[k].error != KAFKA_NONE) {
                ctl_refused(ctl, "topic", response->topics[i].name,
                            response->topics[i].partitions[k].error, TEXT_NULL);
            }
        }
    }
}

/* A share group forgets whole topics. */
static void group_delete_start_offsets(struct ctl *ctl, const struct group *group,
                                       const struct seek *seek)
{
    struct delete_share_group_offsets_request request = { .group_id = group->id };
    request.topics = ctl_items(ctl, seek->n, delete_share_group_offsets_request_topic);
    for (size_t i = 0; i < seek->n; i++) {
        if (i == 0 || seek->items[i].topic != seek->items[i - 1].topic) {
            request.topics[request.n_topics++].topic_name = seek->items[i].topic->metadata->name;
        }
    }
    const struct delete_share_group_offsets_response *response =
        group_request(&ctl->admin, group, &wire_delete_share_group_offsets, &request);
    if (response != NULL && response->error != KAFKA_NONE) {
        ctl_refused(ctl, "group", group->id, response->error, response->error_message);
    }
    for (int32_t i = 0; response != NULL && i < response->n_topics; i++) {
        const struct delete_share_group_offsets_response_topic *topic = &response->topics[i];
        if (topic->error != KAFKA_NONE) {
            ctl_refused(ctl, "topic", topic->topic_name, topic->error, topic->error_message);
        }
    }
}

void run_group_forget(struct ctl *ctl)
{
    const struct seek_target nowhere = { .kind = SEEK_STAY };
    struct topics topics;
    struct groups groups;
    struct seek seek;
    if (!args_has(&ctl->args, FLAG_TOPIC)) {
        ctl_fail(ctl, CTL_USAGE,
                 "the topic is missing: --topic TOPIC; for all topics: chronikctl group delete");
        return;
    }
    if (!group_read_one(ctl, &topics, &groups)) {
        return;
    }
    const struct group *group = groups.items;
    /* A group can have offsets for more partitions than its topics have now. */
    seek = (struct seek){ .items = ctl_items(ctl, group->n_commits, seek_item) };
    for (int32_t i = 0; i < group->n_commits; i++) {
        const struct group_commit *commit = &group->commits[i];
        const struct topic *topic = topics_find(&topics, commit->topic);
        if (topic != NULL && ctl_selects_topic(ctl, commit->topic, commit->partition)) {
            seek_add(&seek, topic, commit->partition, nowhere, commit->offset);
            output_text(&ctl->output, commit->topic);
            output_number(&ctl->output, commit->partition);
            output_number(&ctl->output, commit->offset);
        } else if (group_is_share(group) && topic != NULL &&
                   ctl_selects_topic(ctl, commit->topic, -1)) {
            ctl_fail(ctl, CTL_USAGE,
                     "the offsets of a share group are deleted for whole topics: use --topic %s",
                     topic->name);
            return;
        }
    }
    if (seek.n == 0) {
        ctl_fail(ctl, CTL_FAILED, "the group has no offsets of such a topic");
    } else if (group_require(ctl, group, &seek, ACL_DELETE, &wire_offset_delete) &&
               ctl_confirm(ctl, "delete these offsets")) {
        (group_is_share(group) ? group_delete_start_offsets : group_delete_offsets)(ctl, group,
                                                                                    &seek);
    }
}
