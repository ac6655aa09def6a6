/* Positions in a log, as chronikctl's command line has them. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_CLI_POSITION_H
#define CHRONIK_TOOLS_CHRONIKCTL_CLI_POSITION_H

#include "tools/admin/seek.h"
#include "tools/chronikctl/ctl.h"
#include "tools/shell/records/span.h"

enum position_kind { POSITION_NONE, POSITION_EARLIEST, POSITION_LATEST, POSITION_TIME };

/* Parses the positions in a log that are not plain numbers: "earliest", "latest" and their
 * synonyms, and times, with or without an '@' in front. `*ret_ms` is set for a time. */
enum position_kind time_arg_parse_position(struct text t, int64_t now_ms, int64_t *ret_ms);

/* Returns true for '@' and ten digits, as date(1) prints them. They are parsed as milliseconds like
 * any other number: scripts for earlier releases must not delete or skip more records. */
bool time_arg_looks_like_seconds(struct text t);

/* "start", "end", "123", "+10", "-10", "@2026-12-20T10:00", "@-1h". Returns false if it is none of
 * these. */
bool seek_read_target(struct text t, int64_t now_ms, struct seek_target *ret_target);

/* Prints a warning if the position was probably meant as a Unix time in seconds. */
void seek_warn_of_seconds(struct ctl *ctl, struct text t);

/* Returns false if the text is no valid range. */
bool span_read(struct text t, int64_t now_ms, struct span *ret_span);

/* Replaces the end of the span; "never" removes it. Returns false if the text is no position. */
bool span_read_end(struct text t, int64_t now_ms, struct span *span);

#endif
