/* The file of `topic export`, in JSON Lines: a header, the records of record_json.h, and a trailer.
 *
 *     {"chronikctl_export":1,"topic":"orders","partitions":3,"settings":{"retention.ms":"-1"}}
 *     {"topic":"orders","partition":0,"offset":5,"timestamp_ms":1766224800000,"key":"17",…}
 *     {"exported_records":1}
 *
 * A file without a header, as `consume --json` prints it, needs no trailer. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_COPY_DUMP_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_COPY_DUMP_H

#include "sink.h"

void dump_put_header(const char *topic, const struct topic_layout *layout, struct buf *out);
void dump_put_trailer(int64_t n_records, struct buf *out);

/* One pass over a file. */
struct dump_pass {
    struct shell *shell;
    const char *path;
    size_t max_line;        /* bytes */
    struct copy_sink *sink; /* gets the records; NULL: the file is only checked */
    enum codec codec;

    /* The results. */
    struct topic_layout layout;
    uint64_t digest; /* of the records, whatever their spelling in the file */
};

/* Returns false after reporting a failure; a fault of the file is reported with its line. */
bool dump_read(struct dump_pass *pass);

#endif
