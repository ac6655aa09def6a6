/* Reads records from standard input and writes them to a topic: what `chronikctl produce` and
 * Kafka's console producer have in common. */
#ifndef CHRONIK_TOOLS_SHELL_RECORDS_PRODUCE_H
#define CHRONIK_TOOLS_SHELL_RECORDS_PRODUCE_H

#include "format.h"
#include "input.h"
#include "tools/shell/schemas/encoder.h"

#include <chronik/client/producer.h>

/* Takes a line apart; see format_take(). */
typedef bool produce_take(void *arg, struct text line, struct format_fields *fields,
                          const char **ret_why);

struct produce {
    struct shell *shell;
    const char *topic;
    struct producer_options options;
    int delimiter;    /* as in struct input */
    bool keeps_cr;    /* `take` gets the CR of a line that ends in CRLF */
    bool skips_blank; /* a blank line that `take` refuses is no error */
    produce_take *take;
    void *arg;
    unsigned max_refused; /* records: then it ends; 0: PRODUCE_REFUSED */
    const char *prompt;   /* printed before each line is read; NULL: nothing */
    struct schema_encoder key_encoder, value_encoder; /* the caller opens and closes them */
    bool warns_of_plain; /* the first value without a schema id causes a warning */

    /* For records that have none of their own. */
    struct bytes key;
    int32_t partition;  /* -1: by key */
    struct buf headers; /* of all records, encoded */
    int32_t n_headers;

    uint64_t n, n_refused; /* records that were written, and that were not */

    /* Private. */
    struct producer *producer;
    struct input input;
    struct buf taken_headers, taken_bytes; /* of the record that is taken apart */
    uint64_t n_lines;
    bool is_ended, has_signal;
};

enum { PRODUCE_TIMEOUT_MS = 30000, PRODUCE_REFUSED = 100 };

/* Writes all there is, or until a signal. Failures are reported. */
void produce_run(struct produce *produce);

/* Finds a codec by its name, in any case. */
bool produce_find_codec(const char *word, enum codec *ret_codec);

#endif
