/* Times on the command line. */
#ifndef CHRONIK_TOOLS_SHELL_TIME_ARG_H
#define CHRONIK_TOOLS_SHELL_TIME_ARG_H

#include <chronik/base/text.h>

/* Parses milliseconds since 1970 from a plain number; from "2026-12-20", "2026-12-20T10:00" or
 * "2026-12-20 10:00:30.5", in UTC unless "+01:00" follows; or from "-1h", relative to `now_ms`.
 * Returns false for other text. */
bool time_arg_parse(struct text t, int64_t now_ms, int64_t *ret_ms);

/* Appends "2026-12-20T10:00:00.000Z". */
void time_arg_put(int64_t ms, struct buf *out);

#endif
