/* Private to the bucket layer: the bucket, its operations, and the two backends. */
#ifndef CHRONIK_SRC_BUCKET_INTERNAL_H
#define CHRONIK_SRC_BUCKET_INTERNAL_H

#include "credentials.h"

#include <chronik/base/arena.h>
#include <chronik/bucket/bucket.h>
#include <chronik/io/timer.h>

enum bucket_op_kind { OP_GET, OP_PUT, OP_LIST, OP_DELETE, OP_LIFECYCLE, OP_VERSIONING, OP_KINDS };

/* How an attempt has ended. */
enum bucket_verdict {
    VERDICT_FINAL,     /* the result stands */
    VERDICT_CONTINUE,  /* another request follows at once */
    VERDICT_TRANSIENT, /* the result stands unless a later attempt succeeds */
};

/* Requests that share a limit, which is halved at a transient failure and rises by one a second. */
struct bucket_queue {
    struct list waiting;
    unsigned n_running, limit, limit_max;
    uint64_t changed_ns;
};

enum { REGION_MAX = 63 }; /* bytes */

struct s3_header {
    const char *name;
    const char *value;  /* NULL: the header is not sent */
    bool is_for_writes; /* it is sent with a PUT only */
};

enum { S3_POLICY_HEADERS_MAX = 10 };

struct bucket {
    struct loop *loop;
    struct arena strings;
    struct bucket_url url;
    const char *prefix; /* "", or with a slash at its end */
    struct bucket_queue reads, others;
    struct list started; /* operations that are running or backing off */
    struct loop_task dispatch;
    enum bucket_checksum checksum;
    unsigned refs; /* the owner's, and one for each operation */
    bool is_closed;

    /* Not for directories: */
    struct http_client *http;
    struct credentials credentials;
    char region[REGION_MAX + 1];
    const char *configured_region;
    int64_t clock_offset_ms;
    bool is_in_host;     /* the bucket's name is in the host's name, and not in the path */
    bool may_be_in_host; /* if the store demands it */
    struct s3_header headers[S3_POLICY_HEADERS_MAX];
    bool writes_tags;
    struct text ignored[S3_FAILURES]; /* for the end of a message: variables without effect */
};

struct bucket_op {
    struct list link;
    struct bucket *bucket;
    struct bucket_request *req; /* NULL: cancelled */
    enum bucket_op_kind kind;
    const char *key;   /* with the bucket's prefix; of OP_LIST: the prefix to list */
    const char *token; /* of OP_LIST, or NULL */
    uint64_t at;       /* of OP_GET */
    size_t len;
    struct slice body; /* of OP_PUT */
    enum bucket_checksum checksum;
    bool has_wrong_checksum; /* on purpose, for a probe */
    unsigned probe_objects;  /* a bit for each step of a probe that has written its object */

    struct bucket_queue *queue;
    bool is_running, in_job;
    unsigned n_failures;
    bool is_rate_limited; /* the store has answered 429 */
    struct timer backoff;
    struct job job;

    /* For an operation of several requests: turns it into the next one after a result, or returns
     * false if the result is the last. NULL for other operations. */
    bool (*next_step)(struct bucket_op *op);

    /* s3.c */
    struct http_call call;
    const char *digest; /* the body's checksum in base64; NULL: not computed yet */
    char payload_hash[65];
    bool is_reading_back;
    const char *denial;       /* the message of a signed GET that got AccessDenied; or NULL */
    unsigned corrected;       /* enum s3_correction: each is made once */
    int64_t signed_offset_ms; /* what the last request was signed with */
    const char *signed_region;
    unsigned signed_generation;

    struct arena arena; /* strings of the request and the result */
    struct buf data;
    struct bucket_result result;
};

/* ---- bucket.c ---------------------------------------------------------------------------------*/

/* Creates an operation and queues it. It starts after the caller has returned. */
struct bucket_op *bucket_submit(struct bucket *bucket, struct bucket_request *req,
                                enum bucket_op_kind kind, const char *key, bucket_done *done);

/* Call it first when the operation's job is done. Returns false if the bucket was closed meanwhile;
 * the operation is then freed. */
bool bucket_op_leave_job(struct bucket_op *op);

/* Sets the result's error, and its message after the request's name. Any thread may call it. */
void bucket_op_fail(struct bucket_op *op, int error, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* A backend calls this once for each start. It may free the operation. */
void bucket_op_attempted(struct bucket_op *op, enum bucket_verdict verdict);

/* ---- the backends -----------------------------------------------------------------------------*/

int s3_open(struct bucket *bucket, const struct bucket_options *options, struct buf *why);
void s3_start(struct bucket_op *op);

/* Fills in and signs `op->call`. */
void s3_build(struct bucket_op *op);

bool s3_region_is_valid(struct text region);

/* Returns true for a storage class whose objects cannot be read before they are restored. */
static inline bool s3_is_archive_class(struct text name)
{
    return text_is(name, "GLACIER") || text_is(name, "DEEP_ARCHIVE");
}

void folder_start(struct bucket_op *op);

/* ---- s3_response.c ----------------------------------------------------------------------------*/

/* Sets the result from the response, which is not trusted. Corrects the bucket's clock, region,
 * addressing and credentials if the response calls for it. */
enum bucket_verdict s3_interpret(struct bucket_op *op, struct http_response *response);

#endif
