/* Private to the bucket layer: the bucket, its operations, and the backends. */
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

struct cloud_header {
    const char *name;
    const char *value;  /* NULL: the header is not sent */
    bool is_for_writes; /* it is sent with a PUT only */
};

enum { CLOUD_POLICY_HEADERS_MAX = 10 };

/* What differs between the APIs of S3 and Azure. cloud*.c have what they share. */
struct cloud_api {
    /* Sets the bucket's address and credentials. Returns false with a message in `why`. */
    bool (*configure)(struct bucket *bucket, struct cloud_env *env, struct buf *why);

    /* Signs the request, and ends with cloud_send(). */
    void (*send)(struct bucket_op *op);

    /* Set the result from a response, which is not trusted: one with a status 2xx, or another. */
    enum bucket_verdict (*succeeded)(struct bucket_op *op, struct http_response *response);
    enum bucket_verdict (*refused)(struct bucket_op *op, const struct http_response *response);

    enum bucket_checksum best_checksum;
    const char *class_header; /* selects the storage class: see bucket_put_long_lived() */
    struct cloud_header policy_headers[CLOUD_POLICY_HEADERS_MAX]; /* those that may be configured */
};

extern const struct cloud_api S3_API, AZURE_API;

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
    const struct cloud_api *api;
    struct http_client *http;
    struct credentials credentials;
    bool knows_clock;
    int64_t clock_offset_ms;
    struct cloud_header headers[CLOUD_POLICY_HEADERS_MAX];
    bool demands_class; /* its policy denies writes without the configured storage class */
    struct text ignored[CLOUD_FAILURES]; /* for the end of a message: variables without effect */

    /* Of S3: */
    char region[REGION_MAX + 1];
    const char *configured_region;
    bool is_in_host;     /* the bucket's name is in the host's name, and not in the path */
    bool may_be_in_host; /* if the store demands it */
    bool signs_bodies;
    bool writes_tags;

    /* Of Azure: */
    const char *origin, *path; /* of the container: "https://HOST", "[/ACCOUNT]/CONTAINER" */
    bool has_written;
    bool keeps_versions; /* as the response to the last write has shown */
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
    bool is_long_lived;
    bool lacks_class;     /* the last attempt has left out the configured storage class */
    bool tries_class;     /* such an attempt was denied */
    bool is_rate_limited; /* the store has answered 429 */
    struct timer backoff;
    struct job job;

    /* For an operation of several requests: turns it into the next one after a result, or returns
     * false if the result is the last. NULL for other operations. */
    bool (*next_step)(struct bucket_op *op);

    /* Not for directories: */
    struct http_call call;
    const char *digest; /* the body's checksum in base64; NULL: not computed yet */
    char payload_hash[65];
    bool is_reading_back;
    const char *denial;       /* the message of a signed GET that got AccessDenied; or NULL */
    unsigned corrected;       /* enum cloud_correction: each is made once */
    int64_t signed_offset_ms; /* what the last request was signed with */
    const char *signed_region;
    unsigned signed_generation;
    struct bucket_object *listed; /* BUCKET_PAGE of them, or NULL */
    size_t n_listed;
    unsigned n_short_pages; /* of Azure: those that were joined */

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

/* ---- folder.c ---------------------------------------------------------------------------------*/

void folder_start(struct bucket_op *op);

/* ---- cloud_open.c, cloud.c --------------------------------------------------------------------*/

int cloud_open(struct bucket *bucket, const struct bucket_options *options, struct buf *why);
void cloud_start(struct bucket_op *op);

/* Returns the kind of the current request: a write that is being read back is a GET. */
static inline enum bucket_op_kind cloud_kind(const struct bucket_op *op)
{
    return op->is_reading_back ? OP_GET : op->kind;
}

#define CLOUD_CONTENT_TYPE "application/octet-stream"

const char *cloud_method(const struct bucket_op *op);

/* Returns the value of the header Range, or NULL. */
const char *cloud_range(struct bucket_op *op);

/* Returns the store's time, as far as it is known: Unix time. */
int64_t cloud_now_ms(const struct bucket *bucket);

/* Appends lines "name:value\n" for those of `own` and of the bucket's headers that go with the
 * request, sorted by name as signatures need them. */
void cloud_put_headers(struct bucket_op *op, const struct cloud_header *own, size_t n_own,
                       struct buf *out);

/* `url` has to be in the operation's arena. Releases `headers`. */
void cloud_send(struct bucket_op *op, const char *url, struct buf *headers);

/* ---- cloud_response.c -------------------------------------------------------------------------*/

enum {
    CLOUD_CODE_MAX = 64,     /* bytes that are quoted of the store's error code */
    CLOUD_MESSAGE_MAX = 400, /* and of its message */
};

enum cloud_correction {
    CORRECTED_CLOCK = 1,
    CORRECTED_REGION = 2,
    CORRECTED_CREDENTIALS = 4,
    CORRECTED_ADDRESSING = 8,
};

struct cloud_error {
    const char *code;
    int error;
    unsigned correction; /* enum cloud_correction: the one that may help, or 0 */
    const char *remedy;
};

#define CLOUD_DAMAGED "the data was damaged on its way to the store"

/* Sets the result from the response, which is not trusted. Corrects the bucket's clock, region,
 * addressing and credentials if the response calls for it. */
enum bucket_verdict cloud_interpret(struct bucket_op *op, struct http_response *response);

/* Takes a successful response to a GET, PUT or DELETE of an object. */
enum bucket_verdict cloud_take_object(struct bucket_op *op, struct http_response *response);

/* Adds an entry of a list to `op->listed`, unless it is another program's. Returns false if the
 * list cannot have such an entry. */
bool cloud_take_entry(struct bucket_op *op, struct text key, struct text size);

/* Returns the token in that XML content, or NULL if it would not continue the list. */
const char *cloud_take_token(struct bucket_op *op, struct text content);

/* Classifies a refusal by its status alone. `remedy` is for one that is not transient. */
struct cloud_error cloud_classify(int status, const char *remedy);

/* Returns true if the clock or the credentials were wrong, and a repetition gets them right. */
bool cloud_correct(struct bucket_op *op, unsigned correction);

/* Sets the result from a refusal. `words` are the store's message, or "". */
enum bucket_verdict cloud_fail(struct bucket_op *op, int status, struct text code,
                               const char *words, struct cloud_error kind);

/* ---- S3 ---------------------------------------------------------------------------------------*/

void s3_send(struct bucket_op *op);
enum bucket_verdict s3_succeeded(struct bucket_op *op, struct http_response *response);
enum bucket_verdict s3_refused(struct bucket_op *op, const struct http_response *response);
bool s3_region_is_valid(struct text region);

/* Fill in the rules of the result from the body of a response (s3_rules.c). */
void s3_take_lifecycle(struct bucket_op *op, struct text body);
void s3_take_versioning(struct bucket_op *op, struct text body);

/* Returns true for a storage class whose objects cannot be read before they are restored. */
static inline bool s3_is_archive_class(struct text name)
{
    return text_is(name, "GLACIER") || text_is(name, "DEEP_ARCHIVE");
}

/* ---- Azure ------------------------------------------------------------------------------------*/

enum bucket_verdict azure_succeeded(struct bucket_op *op, struct http_response *response);
enum bucket_verdict azure_refused(struct bucket_op *op, const struct http_response *response);

#endif
