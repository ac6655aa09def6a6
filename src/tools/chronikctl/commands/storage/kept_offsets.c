/* The kept offsets of groups: a restore commits them again, which is a reset like any other. */
#include "kept.h"

#include "tools/admin/seek.h"
#include "tools/chronikctl/commands/groups/live_reset.h"

/* Adds a node's resets. With `reset_ms`, only those of that time are added, with their offsets. */
static bool reset_rows_of_node(struct ctl *ctl, int32_t node, int64_t reset_ms, struct buf *rows)
{
    struct describe_strays_request request = { .after = text_of(""),
                                               .listing = STRAY_LISTS_RESETS,
                                               .reset_ms = reset_ms };
    const struct describe_strays_response *page;
    while (request.directory >= 0 && (page = stray_rows_page(ctl, node, &request)) != NULL) {
        for (int32_t i = 0; i < page->n_resets; i++) {
            const struct reset_row row = { node, page->resets[i] };
            buf_put(rows, &row, sizeof row);
        }
        request.directory = page->directory;
        request.place = page->place;
    }
    return request.directory < 0;
}

static int reset_row_compare(const void *x, const void *y)
{
    const struct describe_strays_response_reset *a = &((const struct reset_row *)x)->reset;
    const struct describe_strays_response_reset *b = &((const struct reset_row *)y)->reset;
    int order = text_compare(a->group, b->group);
    return order != 0 ? order : (a->kept_ms > b->kept_ms) - (a->kept_ms < b->kept_ms);
}

bool reset_rows_read(struct ctl *ctl, const struct stray_rows *nodes, struct buf *rows)
{
    bool is_complete = true;
    for (size_t i = 0; i < nodes->n_nodes; i++) {
        is_complete &= reset_rows_of_node(ctl, nodes->nodes[i].id, 0, rows);
    }
    if (rows->len > 0) {
        qsort(rows->data, rows->len / sizeof(struct reset_row), sizeof(struct reset_row),
              reset_row_compare);
    }
    return is_complete;
}

bool reset_row_drop(struct ctl *ctl, const struct reset_row *row)
{
    const struct alter_stray_request request = { .path = text_of(""),
                                                 .action = STRAY_DROP_RESET,
                                                 .topic = row->reset.group,
                                                 .segment = row->reset.kept_ms };
    const struct alter_stray_response *response =
        admin_request(&ctl->admin, &wire_alter_stray, 1, row->node, &request);
    if (response != NULL && response->error != KAFKA_NONE) {
        ctl_refused(ctl, "group", row->reset.group, response->error, TEXT_NULL);
    }
    return response != NULL && response->error == KAFKA_NONE;
}

/* ---- restoring --------------------------------------------------------------------------------*/

/* Reads the offsets of the reset into `*reset`. */
static bool reset_read_offsets(struct ctl *ctl, int32_t node,
                               struct describe_strays_response_reset *reset)
{
    struct buf found = { 0 };
    bool is_read = reset_rows_of_node(ctl, node, reset->kept_ms, &found), exists = false;
    const struct reset_row *rows = (const void *)found.data;
    for (size_t i = 0; i < found.len / sizeof *rows; i++) {
        if (text_equal(rows[i].reset.group, reset->group)) {
            *reset = rows[i].reset;
            exists = true;
        }
    }
    buf_release(&found);
    if (is_read && !exists) {
        ctl_fail(ctl, CTL_FAILED, "the offsets are no longer kept: see chronikctl kept list");
    } else if (exists && reset->n_offsets < reset->offset_count) {
        ctl_note(ctl, "%d offsets are left out: their topics were deleted, or are hidden by ACLs",
                 reset->offset_count - reset->n_offsets);
    }
    return exists;
}

/* Unlike seek_commit(), this also restores the leader epochs and the metadata. */
static bool reset_commit(struct ctl *ctl, const struct group *group,
                         const struct describe_strays_response_reset *reset)
{
    struct offset_commit_request request = offset_commit_request_default;
    struct offset_commit_request_partition *to =
        ctl_items(ctl, reset->n_offsets, offset_commit_request_partition);
    struct offset_commit_request_topic *topic = NULL;
    request.group_id = group->id;
    request.member_id = text_of("");
    request.topics = ctl_items(ctl, reset->n_offsets, offset_commit_request_topic);
    for (int32_t i = 0; i < reset->n_offsets; i++) {
        const struct describe_strays_response_offset *from = &reset->offsets[i];
        if (from->offset < 0) {
            continue;
        }
        if (topic == NULL || !text_equal(topic->name, from->topic)) {
            topic = &request.topics[request.n_topics++];
            *topic = (struct offset_commit_request_topic){ .name = from->topic,
                                                           .topic_id = from->topic_id,
                                                           .partitions = to };
        }
        *to++ = (struct offset_commit_request_partition){
            .partition_index = from->partition,
            .committed_offset = from->offset,
            .committed_leader_epoch = from->leader_epoch,
            .commit_timestamp = -1,
            .committed_metadata = from->metadata,
        };
        topic->n_partitions++;
    }
    const struct offset_commit_response *response =
        group_request(&ctl->admin, group, &wire_offset_commit, &request);
    for (int32_t i = 0; response != NULL && i < response->n_topics; i++) {
        for (int32_t k = 0; k < response->topics[i].n_partitions; k++) {
            if (response->topics[i].partitions[k].error != KAFKA_NONE) {
                ctl_refused(ctl, "group", group->id, response->topics[i].partitions[k].error,
                            TEXT_NULL);
                return false;
            }
        }
    }
    return response != NULL;
}

/* Deletes the offsets of partitions in which the group had none before the reset. */
static bool reset_forget(struct ctl *ctl, const struct topics *topics, const struct group *group,
                         const struct describe_strays_response_reset *reset)
{
    struct seek seek = { .items = ctl_items(ctl, reset->n_offsets, seek_item) };
    for (int32_t i = 0; i < reset->n_offsets; i++) {
        const struct describe_strays_response_offset *from = &reset->offsets[i];
        const struct topic *topic = topics_find(topics, from->topic);
        if (from->offset < 0 && topic != NULL &&
            group_committed(group, from->topic, from->partition) != NULL) {
            seek_add(&seek, topic, from->partition, (struct seek_target){ .kind = SEEK_STAY }, -1);
        }
    }
    if (seek.n == 0) {
        return true;
    }
    const struct offset_delete_response *response = seek_delete_offsets(&ctl->admin, group, &seek);
    if (response != NULL && response->error != KAFKA_NONE) {
        ctl_refused(ctl, "group", group->id, response->error, TEXT_NULL);
    }
    return response != NULL && response->error == KAFKA_NONE;
}

/* Deleting an offset needs Delete on the group. */
static bool reset_require(struct ctl *ctl, const struct group *group,
                          const struct describe_strays_response_reset *reset)
{
    struct rights needed = { .n = 0 };
    bool forgets = false;
    rights_add(&ctl->admin, &needed, ACL_GROUP, group->id, ACL_READ);
    for (int32_t i = 0; i < reset->n_offsets; i++) {
        const struct describe_strays_response_offset *from = &reset->offsets[i];
        bool is_new =
            from->offset < 0 && group_committed(group, from->topic, from->partition) != NULL;
        forgets |= is_new && !reset->is_share;
        if (from->offset >= 0 || is_new) {
            rights_add(&ctl->admin, &needed, ACL_TOPIC, from->topic, ACL_READ);
        }
    }
    if (forgets) {
        rights_add(&ctl->admin, &needed, ACL_GROUP, group->id, ACL_DELETE);
    }
    return ctl_require(ctl, &needed, &wire_offset_commit);
}

/* The group may have been deleted, so the reset tells its type. */
static bool reset_alter_share(struct ctl *ctl, const struct topics *topics, struct group group,
                              const struct describe_strays_response_reset *reset)
{
    struct seek seek = { .items = ctl_items(ctl, reset->n_offsets, seek_item) };
    for (int32_t i = 0; i < reset->n_offsets; i++) {
        const struct describe_strays_response_offset *from = &reset->offsets[i];
        const struct topic *topic = topics_find(topics, from->topic);
        if (topic != NULL) {
            seek.items[seek.n++] = (struct seek_item){ .topic = topic,
                                                       .partition = from->partition,
                                                       .then = from->offset };
        }
    }
    group.type = text_of("share");
    return seek_commit(&ctl->admin, &group, &seek);
}

/* A running group cannot delete the offset of a partition that it reads. */
static bool reset_restore_live(struct ctl *ctl, const struct group *group,
                               const struct describe_strays_response_reset *reset)
{
    struct reset_offsets_request request = {
        .offsets = ctl_items(ctl, reset->n_offsets, reset_offsets_request_offset),
    };
    for (int32_t i = 0; i < reset->n_offsets; i++) {
        const struct describe_strays_response_offset *from = &reset->offsets[i];
        if (from->offset < 0) {
            ctl_fail(ctl, CTL_FAILED,
                     "%.*s-%d had no offset: stop the consumers, and repeat the command without "
                     "--live",
                     TEXT_ARG(from->topic), from->partition);
            return false;
        }
        request.offsets[request.n_offsets++] =
            (struct reset_offsets_request_offset){ .topic = from->topic,
                                                   .partition = from->partition,
                                                   .offset = from->offset,
                                                   .leader_epoch = from->leader_epoch,
                                                   .metadata = from->metadata };
    }
    return live_reset_plan(ctl, group, request) &&
           (args_has(&ctl->args, FLAG_PLAN) || live_reset_run(ctl, group, request));
}

static void reset_put_rows(struct ctl *ctl, const struct group *group,
                           const struct describe_strays_response_reset *reset)
{
    static const struct column COLUMNS[] = {
        { "group", "", COLUMN_KIND_TEXT, false },
        { "topic", "", COLUMN_KIND_TEXT, false },
        { "partition", "", COLUMN_KIND_NUMBER, false },
        { "from", "", COLUMN_KIND_NUMBER, false },
        { "to", "", COLUMN_KIND_NUMBER, false },
        { "state", "", COLUMN_KIND_TEXT, false },
        { NULL, NULL, 0, false },
    };
    struct output *output = &ctl->output;
    output_change(output, COLUMNS);
    for (int32_t i = 0; i < reset->n_offsets; i++) {
        const struct describe_strays_response_offset *kept = &reset->offsets[i];
        const struct group_commit *now = group_committed(group, kept->topic, kept->partition);
        output_text(output, group->id);
        output_text(output, kept->topic);
        output_number(output, kept->partition);
        output_number(output, now != NULL ? now->offset : -1);
        output_number(output, kept->offset);
        output_text(output, text_of(args_has(&ctl->args, FLAG_PLAN) ? "planned" : "restored"));
    }
}

bool reset_row_restore(struct ctl *ctl, const struct reset_row *row)
{
    struct admin *admin = &ctl->admin;
    struct describe_strays_response_reset reset = row->reset;
    const char *name = arena_printf(&admin->arena, "%.*s", TEXT_ARG(reset.group)).data;
    struct topics topics;
    struct groups groups;
    if (!reset_read_offsets(ctl, row->node, &reset) || !topics_read_all(admin, &topics) ||
        !groups_find(admin, &name, 1, &groups) || !groups_read(admin, &topics, &groups)) {
        return false;
    }
    const struct group *group = groups.items;
    if (group->error != KAFKA_NONE) {
        ctl_refused(ctl, "group", group->id, group->error, TEXT_NULL);
        return false;
    }
    bool is_live = args_has(&ctl->args, FLAG_LIVE);
    if (group->n_members > 0 && !is_live) {
        ctl_refused(ctl, "group", group->id, KAFKA_NON_EMPTY_GROUP,
                    text_of(reset.is_share
                                ? "stop its members first: chronikctl group members names them"
                                : "stop its members first, or add --live: chronikctl group members "
                                  "names them"));
        return false;
    }
    if (!reset_require(ctl, group, &reset) ||
        (is_live && !reset_restore_live(ctl, group, &reset))) {
        return false;
    }
    if (!is_live && !args_has(&ctl->args, FLAG_PLAN) &&
        !(reset.is_share
              ? reset_alter_share(ctl, &topics, *group, &reset)
              : reset_commit(ctl, group, &reset) && reset_forget(ctl, &topics, group, &reset))) {
        return false;
    }
    reset_put_rows(ctl, group, &reset);
    return true;
}
