/* Chooses the records that `topic copy --merge` writes to a compacted topic.
 *
 * Within a partition, the offsets say which record of a key is the last. Between the two topics,
 * only the timestamps can. The source's last record of a key is copied if the target lacks the key,
 * or if the target's last record is older. A copied record keeps its timestamp, so a repeated merge
 * skips that record.
 *
 * The caller passes all records of the source, then all records of the target, and then asks for
 * each record of the source. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_COPY_MERGE_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_COPY_MERGE_H

#include <chronik/base/arena.h>
#include <chronik/base/map.h>
#include <chronik/wire/records.h>

struct merge {
    int32_t n_partitions; /* of the target */
    bool repartitions;    /* the source has another number of partitions */
    size_t n_keys_max;
    struct map keys; /* those of the source */
    struct arena arena;
};

void merge_init(struct merge *merge, int32_t n_source_partitions, int32_t n_target_partitions,
                size_t memory);
void merge_release(struct merge *merge);

/* Returns false if the memory does not suffice for a further key. */
bool merge_add_source(struct merge *merge, int32_t partition, const struct record *record);
void merge_add_target(struct merge *merge, int32_t partition, const struct record *record);

/* Returns the target's partition for a record of the source, or -1 if the record is left out. */
int32_t merge_choose(const struct merge *merge, int32_t partition, const struct record *record);

#endif
