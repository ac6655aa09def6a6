/* The groups in the plan and the result of chronikctl kept restore --in-place (in_place.h).
 *
 * A coordinator knows the hidden offsets that a group's commits have passed. It does not know
 * whether a running consumer has reset its position without a commit, or how the start offset of a
 * share group has passed them. Such groups "may have skipped" the records. */
#include "in_place.h"

#include "tools/admin/groups.h"

#include <inttypes.h>

static void in_place_take_readers(struct in_place *undo, int32_t node,
                                  const struct describe_strays_response *page)
{
    (void)node;
    if (page->n_readers > 0) {
        buf_put(&undo->readers, page->readers, (size_t)page->n_readers * sizeof *page->readers);
    }
    undo->n_shards = (int32_t)max_i64(undo->n_shards, page->shard_count);
    undo->n_shards_read += page->shards_done;
}

bool in_place_read_groups(struct in_place *undo)
{
    buf_clear(&undo->readers);
    undo->n_shards = -1;
    undo->n_shards_read = 0;
    in_place_list(undo, STRAY_LISTS_READERS, in_place_take_readers);
    return undo->n_shards >= 0 && undo->n_shards_read >= undo->n_shards;
}

static void in_place_add_share_group(struct in_place *undo, const struct group *group,
                                     bool is_active)
{
    for (int32_t i = 0; i < undo->n_partitions; i++) {
        const struct group_commit *start = group_committed(group, undo->topic->metadata->name, i);
        /* Without its offsets, the group may be anywhere. */
        const struct describe_strays_response_reader reader = {
            .group = group->id,
            .partition = i,
            .offset = start != NULL ? start->offset : INT64_MAX,
            .is_untracked = true,
            .is_active = is_active,
        };
        if (start != NULL ? start->offset >= 0 : group->n_commits == 0) {
            buf_put(&undo->readers, &reader, sizeof reader);
        }
    }
}

void in_place_read_share_groups(struct in_place *undo)
{
    struct admin *admin = &undo->ctl->admin;
    struct topic topic = *undo->topic;
    const struct topics one = { .metadata = undo->cluster, .items = &topic, .n = 1 };
    for (size_t at = 0, len = undo->readers.len; at < len;
         at += sizeof(struct describe_strays_response_reader)) {
        struct describe_strays_response_reader reader;
        memcpy(&reader, undo->readers.data + at, sizeof reader);
        if (reader.partition < 0) {
            const char *name = admin_string(admin, reader.group);
            const struct group unknown = { .id = reader.group };
            struct groups groups;
            admin->is_quiet = true; /* the undo does not depend on these offsets */
            bool is_known =
                groups_find(admin, &name, 1, &groups) && groups_read(admin, &one, &groups);
            admin->is_quiet = false;
            in_place_add_share_group(undo, is_known ? groups.items : &unknown, reader.is_active);
        }
    }
}

/* ---- the table --------------------------------------------------------------------------------*/

struct reader_table {
    struct in_place *undo;
    const struct describe_strays_response_reader *reader;
    size_t n_rows, n_remedies;
};

/* Returns the command that sets the group's offset in the partition. */
static struct remedy in_place_remedy(const struct reader_table *table, int64_t offset)
{
    struct arena *arena = &table->undo->ctl->admin.arena;
    struct text partition =
        arena_printf(arena, "%s:%d", table->undo->topic->name, table->reader->partition);
    return REMEDY("`chronikctl group seek {value} --topic {path} --to {end} --yes`", arena,
                  .value = table->reader->group, .path = partition, .end = offset);
}

/* `seek_to` is negative if the group needs no remedy. */
static void in_place_put_group(struct reader_table *table, int64_t start, int64_t end,
                               const char *state, int64_t seek_to)
{
    static const struct column COLUMNS[] = {
        { "group", "", COLUMN_KIND_TEXT, false },
        { "topic", "", COLUMN_KIND_TEXT, false },
        { "partition", "", COLUMN_KIND_NUMBER, false },
        { "start", "", COLUMN_KIND_NUMBER, false },
        { "end", "", COLUMN_KIND_NUMBER, false },
        { "state", "", COLUMN_KIND_TEXT, false },
        { "remedy", "", COLUMN_KIND_TEXT, false },
        { "commands", "", COLUMN_KIND_LINES, true },
        { NULL, NULL, 0, false },
    };
    struct output *output = &table->undo->ctl->output;
    if (start >= end) {
        return;
    }
    if (table->n_rows++ == 0) {
        output_change(output, COLUMNS);
        output->width = 0; /* a remedy has to stay whole */
    }
    table->n_remedies += seek_to >= 0;
    output_text(output, table->reader->group);
    output_text(output, text_of(table->undo->topic->name));
    output_number(output, table->reader->partition);
    output_number(output, start);
    output_number(output, end);
    output_text(output, text_of(state));
    struct remedy remedy =
        seek_to >= 0 ? in_place_remedy(table, seek_to) : (struct remedy){ .text = TEXT_NULL };
    output_text(output, remedy.text);
    output_text(output, remedy.commands);
}

static void in_place_put_reader(struct reader_table *table, const struct in_place_partition *p)
{
    const struct describe_strays_response_reader *reader = table->reader;
    bool is_known = reader->skipped_end > 0 && reader->skipped_start >= 0;

    /* The group has not read the offsets [first, end), as far as its commits show. */
    int64_t first = is_known ? reader->skipped_start : reader->offset;
    int64_t end = reader->offset < p->end ? p->end : min_i64(reader->skipped_end, p->end);
    in_place_put_group(table, first, min_i64(end, p->restorable), "has lost", -1);

    if (reader->is_untracked) {
        first = 0;
        end = p->end;
    } else if (reader->skipped_end <= p->start) {
        first = reader->offset; /* none of the skipped records returns */
    } else if (!is_known) {
        first = 0;
    }
    first = max_i64(first, p->start);
    if (first < min_i64(reader->offset, end)) {
        bool is_certain = is_known && reader->skipped_end >= p->end;
        in_place_put_group(table, first, end, is_certain ? "has skipped" : "may have skipped",
                           first);
    } else if (reader->is_active || reader->offset < p->start) {
        /* Below the new visible start, auto.offset.reset could still skip the records. */
        in_place_put_group(table, first, end, reader->is_active ? "may have skipped" : "may skip",
                           first);
    } else {
        in_place_put_group(table, first, end, "continues", -1);
    }
}

static int in_place_compare_readers(const void *x, const void *y)
{
    const struct describe_strays_response_reader *a = x, *b = y;
    int order = text_compare(a->group, b->group);
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

void in_place_put_groups(struct in_place *undos, size_t n)
{
    struct ctl *ctl = undos->ctl;
    struct reader_table table = { .n_rows = 0 };
    for (table.undo = undos; table.undo < undos + n; table.undo++) {
        const struct in_place *undo = table.undo;
        struct describe_strays_response_reader *readers = (void *)undo->readers.data;
        size_t n_readers = undo->readers.len / sizeof *readers;
        if (n_readers > 0) {
            qsort(readers, n_readers, sizeof *readers, in_place_compare_readers);
        }
        for (size_t i = 0; i < n_readers; i++) {
            int32_t index = readers[i].partition;
            table.reader = &readers[i];
            if (index >= 0 && index < undo->n_partitions &&
                undo->partitions[index].stage != IN_PLACE_UNKNOWN) {
                in_place_put_reader(&table, &undo->partitions[index]);
            }
        }
        if (undo->n_shards_read < undo->n_shards) {
            ctl_note(ctl,
                     "%s: further groups may have skipped records, because %d of %d partitions of "
                     "__consumer_offsets have no coordinator: see chronikctl status",
                     undo->topic->name, undo->n_shards - undo->n_shards_read, undo->n_shards);
        }
    }
    if (table.n_remedies > 0) {
        ctl_note(ctl, "to rewind a group after the restore, stop its consumers and run its remedy. "
                      "The group then reads all later records again too");
    }
    ctl_note_confined(ctl, ACL_DESCRIBE, "groups");
}
