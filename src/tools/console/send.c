/* Writes one message to a topic:
 *
 *   send TOPIC [partition=N] [key=TEXT] [value=TEXT] [header=NAME=TEXT]…
 *
 * A missing key or value is null; without a partition the key decides, as in Java's client. The
 * response comes when all in-sync replicas have the message. */
#include "console.h"

#include "tools/shell/records/write.h"

void query_send(struct shell *shell, size_t n_words, char *const *words)
{
    struct producer_record record = { .partition = -1 };
    struct buf headers = { 0 };
    bool is_valid = n_words > 0;
    for (size_t i = 1; i < n_words && is_valid; i++) {
        struct text value = text_of(words[i]), name = text_cut(&value, '=');
        int64_t n = -1;
        is_valid = value.data != NULL;
        if (text_is(name, "partition")) {
            is_valid = text_to_i64(value, &n) && n >= 0 && n <= INT32_MAX;
            record.partition = (int32_t)n;
        } else if (text_is(name, "key")) {
            record.key = bytes_of(value.data, value.len);
        } else if (text_is(name, "value")) {
            record.value = bytes_of(value.data, value.len);
        } else if (text_is(name, "header") && is_valid) {
            struct text key = text_cut(&value, '=');
            record_header_put(&headers, bytes_of(key.data, key.len),
                              bytes_of(value.data, value.len));
            record.n_headers++;
        }
    }
    record.headers = buf_bytes(&headers);
    if (shell->admin->is_read_only) {
        shell_fail(shell, CTL_DENIED, "nothing is written: this console only reads");
    } else if (!is_valid) {
        shell_fail(shell, CTL_USAGE, "the query has to be: TOPIC NAME=VALUE...");
    } else {
        write_records(shell, words[0], &record, 1);
    }
    buf_release(&headers);
}
