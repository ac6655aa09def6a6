/* Finds the checksum that a store enforces. Some stores refuse the header of CRC-32C, and others
 * accept it whatever it says. So a checksum counts only if a PUT with the right value succeeds and
 * one with a wrong value fails:
 *
 *     PUT, right CRC-32C -> PUT, wrong CRC-32C -> the same with MD5 -> PUT and read back -> DELETE
 *
 * One operation makes all these requests in turn. */
#include "internal.h"

#include <errno.h>

static bool probe_next_step(struct bucket_op *op)
{
    int error = op->result.error;
    bool is_refused = error == -EPROTO || error == -EBADMSG;
    bool is_last = op->checksum == BUCKET_READ_BACK;
    if (op->kind == OP_DELETE || (error != 0 && (!is_refused || is_last))) {
        return false;
    }
    if (is_last || (op->has_wrong_checksum && is_refused)) {
        op->bucket->checksum = op->checksum;
        op->kind = OP_DELETE;
    } else if (!op->has_wrong_checksum && !is_refused) {
        op->has_wrong_checksum = true;
    } else {
        op->checksum++;
        op->has_wrong_checksum = false;
    }
    op->digest = NULL;
    op->is_reading_back = false;
    op->n_failures = 0;
    return true;
}

void bucket_probe(struct bucket *bucket, struct bucket_request *req, const char *key,
                  bucket_done *done)
{
    static const char CONTENT[] = "chronikd tests this bucket. The object may be deleted.\n";
    struct bucket_op *op = bucket_submit(bucket, req, OP_PUT, key, done);
    op->body.bytes = bytes_of(CONTENT, sizeof CONTENT - 1);
    op->checksum = bucket->http != NULL ? BUCKET_CRC32C : BUCKET_READ_BACK;
    op->next_step = probe_next_step;
}
