/* Reads flags that several commands take. */
#include "flags.h"

#include "tools/shell/units.h"
#include "tools/admin/await.h"
#include "tools/chronikctl/cli/position.h"
#include "tools/shell/records/produce.h"

size_t flags_memory(struct ctl *ctl)
{
    const char *given = args_value(&ctl->args, FLAG_MEMORY);
    int64_t bytes = (int64_t)MIB(64);
    if (given != NULL && (!units_parse_bytes(text_of(given), &bytes) || bytes < (int64_t)MIB(1) ||
                          bytes > (int64_t)GIB(2))) {
        ctl_fail(ctl, CTL_USAGE, "--memory %s: it has to be a size from 1M to 2G", given);
        return 0;
    }
    return (size_t)bytes;
}

bool flags_codec(struct ctl *ctl, enum codec *ret_codec)
{
    const char *given = args_value(&ctl->args, FLAG_COMPRESS);
    if (!produce_find_codec(given != NULL ? given : "none", ret_codec)) {
        ctl_fail(ctl, CTL_USAGE, "--compress %s: none, gzip, snappy, lz4 or zstd", given);
        return false;
    }
    return true;
}

bool flags_partitions(struct ctl *ctl, int32_t *ret_highest)
{
    const char *given = args_value(&ctl->args, FLAG_PARTITION);
    int64_t n, highest = -1;
    for (struct text rest = text_of(given); rest.data != NULL; highest = max_i64(highest, n)) {
        if (!text_to_i64(text_cut(&rest, ','), &n) || n < 0 || n > INT32_MAX) {
            ctl_fail(ctl, CTL_USAGE, "--partition %s: it has to be a number", given);
            return false;
        }
    }
    *ret_highest = (int32_t)highest;
    return true;
}

bool flags_partition(struct ctl *ctl, int32_t *ret_partition)
{
    const char *given = args_value(&ctl->args, FLAG_PARTITION);
    if (given != NULL && strchr(given, ',') != NULL) {
        ctl_fail(ctl, CTL_USAGE, "--partition %s: it has to be one number", given);
        return false;
    }
    return flags_partitions(ctl, ret_partition);
}

bool flags_acks(struct ctl *ctl, int16_t *ret_acks)
{
    const char *given = args_value(&ctl->args, FLAG_ACKS);
    bool is_all = given == NULL || strcmp(given, "all") == 0 || strcmp(given, "-1") == 0;
    *ret_acks = is_all ? -1 : 1;
    if (!is_all && strcmp(given, "1") != 0) {
        ctl_fail(ctl, CTL_USAGE, "--acks %s: all (replicas in sync), or 1 (the leader)", given);
        return false;
    }
    return true;
}

bool flags_span(struct ctl *ctl, struct span *ret_span)
{
    const struct args *args = &ctl->args;
    const char *offset = args_value(args, FLAG_OFFSET), *until = args_value(args, FLAG_UNTIL);
    if (!span_read(text_of(offset != NULL ? offset : "start"), loop_wall_ms(ctl->admin.loop),
                   ret_span)) {
        ctl_fail(ctl, CTL_USAGE,
                 "--offset %s: expected earliest, latest, 123, -10 (before the end), -1h, "
                 "2026-12-20T10:00, or FROM:END of these",
                 offset);
    } else if (until != NULL &&
               !span_read_end(text_of(until), loop_wall_ms(ctl->admin.loop), ret_span)) {
        ctl_fail(ctl, CTL_USAGE, "--until %s: expected latest, never, 123, -1h or 2026-12-20T10:00",
                 until);
    }
    return ctl->shell.code == CTL_OK;
}

bool flags_topic(struct ctl *ctl, struct topics *ret_topics, bool *ret_is_new)
{
    enum await_origin origin = AWAIT_EXISTED;
    if (!await_topic(&ctl->admin, ctl->args.names[0], ret_topics, &origin)) {
        if (origin != AWAIT_EXISTED) {
            ctl_note(ctl, "To create it: chronikctl topic create NAME -p PARTITIONS");
        }
        return false;
    }
    if (ret_is_new != NULL) {
        *ret_is_new = origin == AWAIT_CREATED;
    }
    return true;
}
