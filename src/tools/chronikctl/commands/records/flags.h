/* Flags that several commands about records take. False or 0: the value cannot be (reported). */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_RECORDS_FLAGS_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_RECORDS_FLAGS_H

#include "tools/chronikctl/ctl.h"
#include "tools/shell/records/span.h"

#include <chronik/wire/compress.h>

/* --memory: bytes; 64 MiB unless typed. */
size_t flags_memory(struct ctl *ctl);

/* --compress, and any word for it. */
bool flags_codec(struct ctl *ctl, enum codec *ret_codec);

/* --partition; -1: none was typed. */
bool flags_partition(struct ctl *ctl, int32_t *ret_partition);

/* --partition as a list, "0,2": its highest number, or -1. */
bool flags_partitions(struct ctl *ctl, int32_t *ret_highest);

/* --acks, as Produce has it. */
bool flags_acks(struct ctl *ctl, int16_t *ret_acks);

/* --offset and --until. */
bool flags_span(struct ctl *ctl, struct span *ret_span);

/* The topic that is named, as await_topic() reads it. `ret_is_new` may be NULL. */
bool flags_topic(struct ctl *ctl, struct topics *ret_topics, bool *ret_is_new);

#endif
