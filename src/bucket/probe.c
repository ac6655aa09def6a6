/* Finds the checksum that a store enforces. Some stores refuse the header of CRC-32C, and others
 * accept it whatever it says. So a checksum counts only if a PUT with the right value succeeds and
 * one with a wrong value fails:
 *
 *     PUT, right CRC-32C -> PUT, wrong CRC-32C -> the same with MD5 -> PUT and read back -> DELETE
 *
 * One operation makes all these requests in turn. Each PUT has a key of its own, since some stores
 * take only one write a second for a key. An object that cannot be deleted stays until the next
 * probe. */
#include "internal.h"

#include <errno.h>

/* The number of a PUT, which is the last character of its key. */
static unsigned probe_step(const struct bucket_op *op)
{
    return (unsigned)(op->key[strlen(op->key) - 1] - '0');
}

static void probe_prepare(struct bucket_op *op, unsigned step)
{
    op->key = arena_printf(&op->arena, "%.*s%u", (int)strlen(op->key) - 1, op->key, step).data;
    op->digest = NULL;
    op->is_reading_back = false;
    op->n_failures = 0;
}

static bool probe_delete_next(struct bucket_op *op)
{
    op->result = (struct bucket_result){ 0 };
    if (op->probe_objects == 0) {
        return false;
    }
    op->kind = OP_DELETE;
    probe_prepare(op, (unsigned)__builtin_ctz(op->probe_objects));
    op->probe_objects &= op->probe_objects - 1;
    return true;
}

static bool probe_next_step(struct bucket_op *op)
{
    int error = op->result.error;
    bool is_refused = error == -EPROTO || error == -EBADMSG;
    bool is_last = op->checksum == BUCKET_READ_BACK;
    if (error == 0) {
        op->probe_objects |= 1U << probe_step(op);
    } else if (!is_refused || is_last) {
        return false;
    }
    if (is_last || (op->has_wrong_checksum && is_refused)) {
        op->bucket->checksum = op->checksum;
        op->next_step = probe_delete_next;
        return probe_delete_next(op);
    }
    if (!op->has_wrong_checksum && !is_refused) {
        op->has_wrong_checksum = true;
    } else {
        op->checksum++;
        op->has_wrong_checksum = false;
    }
    probe_prepare(op, probe_step(op) + 1);
    return true;
}

void bucket_probe(struct bucket *bucket, struct bucket_request *req, const char *key,
                  bucket_done *done)
{
    static const char CONTENT[] = "chronikd tests this bucket. The object may be deleted.\n";
    struct bucket_op *op = bucket_submit(bucket, req, OP_PUT, key, done);
    op->key = arena_printf(&op->arena, "%s-0", op->key).data;
    op->body.bytes = bytes_of(CONTENT, sizeof CONTENT - 1);
    op->checksum = bucket->api != NULL ? bucket->api->best_checksum : BUCKET_READ_BACK;
    op->next_step = probe_next_step;
}
