/* The groups in the plan and the result of chronikctl kept restore --in-place (in_place.h).
 *
 * A coordinator knows only the hidden offsets that a group's commits have passed. Commits lag
 * behind reads, so the group may have read those records before they were hidden. */
#include "in_place.h"

#include "tools/admin/groups.h"
#include "tools/admin/seek.h"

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
    size_t n_rows, n_remedies;
};

/* The offsets [start, end) that a group has not read, as far as its commits show. */
struct reader_gap {
    int64_t start, end;
    const char *state;
    bool needs_seek; /* to `start` */
};

/* Sets the part that is gone, and the part that returns. */
static void in_place_find_gaps(const struct in_place *undo,
                               const struct describe_strays_response_reader *reader,
                               struct reader_gap ret_gaps[2])
{
    int32_t index = reader->partition;
    ret_gaps[0] = ret_gaps[1] = (struct reader_gap){ 0 };
    if (index < 0 || index >= undo->n_partitions ||
        undo->partitions[index].stage == IN_PLACE_UNKNOWN) {
        return;
    }
    const struct in_place_partition *p = &undo->partitions[index];
    bool is_known = reader->skipped_end > 0 && reader->skipped_start >= 0;
    int64_t first = is_known ? reader->skipped_start : reader->offset;
    int64_t end = reader->offset < p->end ? p->end : min_i64(reader->skipped_end, p->end);
    ret_gaps[0] = (struct reader_gap){ first, min_i64(end, p->restorable), "has lost", false };
    if (reader->is_untracked) {
        first = 0;
        end = p->end;
    } else if (reader->skipped_end <= p->start) {
        first = reader->offset; /* none of the skipped records returns */
    } else if (!is_known) {
        first = 0;
    }
    first = max_i64(first, p->start);
    bool has_passed = reader->is_active || first < min_i64(reader->offset, end);
    bool may_pass = reader->offset < p->start; /* by auto.offset.reset */
    const char *state = has_passed ? "may have skipped" : may_pass ? "may skip" : "continues";
    ret_gaps[1] = (struct reader_gap){ first, end, state, first < end && (has_passed || may_pass) };
}

/* Adds the rows of one group. The first row that needs a remedy has the remedy for all rows. */
static void in_place_put_group(struct reader_table *table,
                               const struct describe_strays_response_reader *readers, size_t n)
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
    struct ctl *ctl = table->undo->ctl;
    const char *topic = table->undo->topic->name;
    struct reader_gap *gaps = ctl_items(ctl, 2 * n, reader_gap);
    struct buf offsets = { 0 };
    for (size_t i = 0; i < n; i++) {
        in_place_find_gaps(table->undo, &readers[i], &gaps[2 * i]);
        if (gaps[2 * i + 1].needs_seek) {
            seek_put_offset(&offsets, offsets.len > 0 ? NULL : topic, readers[i].partition,
                            gaps[2 * i + 1].start);
        }
    }
    for (size_t i = 0; i < 2 * n; i++) {
        struct remedy remedy = { .text = TEXT_NULL };
        if (gaps[i].start >= gaps[i].end) {
            continue;
        }
        if (table->n_rows++ == 0) {
            output_change(&ctl->output, COLUMNS);
            ctl->output.width = 0; /* a remedy has to stay whole */
        }
        if (gaps[i].needs_seek && offsets.len > 0) {
            remedy = REMEDY("`chronikctl group seek {value} --to {path} --yes`", &ctl->admin.arena,
                            .value = readers->group,
                            .path = text_part((char *)offsets.data, offsets.len));
            table->n_remedies++;
            buf_release(&offsets);
        }
        output_text(&ctl->output, readers->group);
        output_text(&ctl->output, text_of(topic));
        output_number(&ctl->output, readers[i / 2].partition);
        output_number(&ctl->output, gaps[i].start);
        output_number(&ctl->output, gaps[i].end);
        output_text(&ctl->output, text_of(gaps[i].state));
        output_text(&ctl->output, remedy.text);
        output_text(&ctl->output, remedy.commands);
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
        for (size_t first = 0, end = 0; first < n_readers; first = end) {
            while (end < n_readers && text_equal(readers[end].group, readers[first].group)) {
                end++;
            }
            in_place_put_group(&table, &readers[first], end - first);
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
