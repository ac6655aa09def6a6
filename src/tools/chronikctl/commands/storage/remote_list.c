/* chronikctl remote list: counts the records of tiered topics in each tier, from ListOffsets. */
#include "tools/admin/offsets.h"
#include "tools/chronikctl/ctl.h"

static void tiers_keep_tiered(struct ctl *ctl, struct topics *topics)
{
    const struct text *enabled = topics_setting(&ctl->admin, topics, "remote.storage.enable");
    size_t n = 0;
    for (size_t i = 0; enabled != NULL && i < topics->n; i++) {
        if (text_is(enabled[i], "true")) {
            topics->items[n++] = topics->items[i];
        }
    }
    topics->n = n;
}

void run_remote_list(struct ctl *ctl)
{
    struct topics topics;
    if (!topics_read(&ctl->admin, ctl_names(ctl), &topics)) {
        return;
    }
    size_t n_uncopied = 0;
    bool has_bucket = topics_measure_remote(&ctl->admin, &topics);
    for (size_t i = 0; has_bucket && i < topics.n; i++) {
        n_uncopied += topics.items[i].remote_size < 0 && !topics.items[i].metadata->is_internal;
    }
    if (n_uncopied > 0) {
        ctl_note(ctl,
                 "%zu %s no records in the bucket, and would be empty after a restore; "
                 "`chronikctl topic list` shows which",
                 n_uncopied, n_uncopied == 1 ? "topic has" : "topics have");
    }
    tiers_keep_tiered(ctl, &topics);
    /* In this order no offset passes one that was read later. */
    int64_t **start = offsets_at(&ctl->admin, &topics, OFFSETS_EARLIEST, false);
    int64_t **local = offsets_at(&ctl->admin, &topics, OFFSETS_EARLIEST_LOCAL, false);
    int64_t **tiered = offsets_at(&ctl->admin, &topics, OFFSETS_LATEST_TIERED, false);
    int64_t **stable = offsets_at(&ctl->admin, &topics, OFFSETS_LATEST, true);
    int64_t **end = offsets_at(&ctl->admin, &topics, OFFSETS_LATEST, false);
    for (size_t i = 0; i < topics.n; i++) {
        int64_t all = 0, on_disk = 0, remote = 0, held = 0;
        bool is_known = true;
        for (int32_t p = 0; p < topics.items[i].metadata->n_partitions; p++) {
            is_known &= end[i][p] != OFFSETS_UNKNOWN;
            all += end[i][p] - start[i][p];
            held += end[i][p] - stable[i][p];
            on_disk += end[i][p] - local[i][p];
            remote += max_i64(tiered[i][p] + 1 - start[i][p], 0);
        }
        output_text(&ctl->output, text_of(topics.items[i].name));
        output_number(&ctl->output, is_known ? all : -1);
        output_number(&ctl->output, is_known ? on_disk : -1);
        output_number(&ctl->output, is_known ? remote : -1);
        output_number(&ctl->output, is_known ? all - remote : -1);
        output_number(&ctl->output, is_known ? held : -1);
        output_number(&ctl->output, topics.items[i].remote_size);
    }
}
