/* Flags that several commands about records take. False or 0: the value cannot be (reported). */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_RECORDS_FLAGS_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_RECORDS_FLAGS_H

#include "tools/chronikctl/ctl.h"

#include <chronik/wire/compress.h>

/* --memory: bytes; 64 MiB unless typed. */
size_t flags_memory(struct ctl *ctl);

/* --compress, and any word for it. */
bool flags_codec(struct ctl *ctl, enum codec *ret_codec);
bool flags_read_codec(const char *word, enum codec *ret_codec);

/* --partition; -1: none was typed. */
bool flags_partition(struct ctl *ctl, int32_t *ret_partition);

/* --partition as a list, "0,2": its highest number, or -1. */
bool flags_partitions(struct ctl *ctl, int32_t *ret_highest);

/* Returns true if that list has the partition. */
bool flags_has_partition(const struct ctl *ctl, int32_t partition);

/* --acks, as Produce has it. */
bool flags_acks(struct ctl *ctl, int16_t *ret_acks);

#endif
