/* Standard input, record by record. A pool thread reads ahead, so the loop does not block. */
#ifndef CHRONIK_TOOLS_SHELL_RECORDS_INPUT_H
#define CHRONIK_TOOLS_SHELL_RECORDS_INPUT_H

#include "tools/shell/shell.h"

#include <chronik/io/job.h>

struct input {
    const struct platform *platform;
    struct loop *loop;
    int delimiter;                        /* ends each record; -1: all input is one record */
    size_t most;                          /* bytes that may be kept */
    void (*arrived)(struct input *input); /* there is more, or the end */

    /* Private. */
    struct job job;
    uint8_t *chunk; /* where the job reads to */
    int64_t got;    /* result of the read: bytes, 0 at the end, or -errno */
    struct buf text;
    size_t at, searched; /* bytes consumed; bytes searched for a delimiter */
    int error;           /* -errno: it cannot be read */
    bool is_reading, is_at_end, is_stopped;
};

enum input_state {
    INPUT_RECORD, /* there is one */
    INPUT_EMPTY,  /* `arrived` will follow */
    INPUT_END,
    INPUT_TOO_LONG, /* a record is longer than `most` */
};

/* The first five fields are filled in; begins to read. */
void input_begin(struct input *input);

/* The next record, valid until the next call. */
enum input_state input_take(struct input *input, struct text *ret_record);

/* Ends it; runs the loop until no thread reads any more. */
void input_end(struct input *input);

#endif
