/* A bucket of S3, a container of Azure Blob Storage, or a directory that serves as one.
 *
 * Requests are asynchronous. Each completes exactly once unless it is cancelled, and never inside
 * the call that begins it. Requests may complete in any order. The number in flight is limited, for
 * reads and lists apart from all others; the limits fall while the store is overloaded.
 *
 * A request is repeated a few times after a transient failure, and once after a correction of the
 * clock, the region or the credentials. Keys are relative to the URL's prefix, and must pass
 * bucket_key_is_valid(). Strings are copied. */
#ifndef CHRONIK_BUCKET_BUCKET_H
#define CHRONIK_BUCKET_BUCKET_H

#include <chronik/base/blob.h>
#include <chronik/bucket/url.h>
#include <chronik/io/loop.h>

struct bucket;
struct bucket_op;

/* NULL or "": not set. */
struct bucket_options {
    const char *url;
    const char *region;     /* else $AWS_REGION, $AWS_DEFAULT_REGION, the profile's, us-east-1 */
    const char *truststore; /* a PEM file with the trusted authorities; else the system's */
    const char *access_key, *secret_key; /* of S3 */
    const char *account_key, *sas_token; /* of Azure */

    /* "auto", the default: the keys above, else those of the environment, else a web or workload
     * identity, else those of a profile in ~/.aws, else none. "container" and "instance" ask the
     * metadata service of that kind, which is never asked otherwise. "none": requests are not
     * signed. */
    const char *credentials;
    const char *credentials_endpoint; /* the URL of that service, instead of the usual one */
    bool is_anonymous;                /* requests go to the same store, and are not signed */

    const char *addressing; /* "path", "virtual" (the bucket in the host's name), or "auto" */
    const char *headers;    /* "NAME=VALUE,…": those that the bucket's policy demands */
    const char *proxy;      /* the value of chronik.http.proxy */

    const char *(*variable)(const char *name); /* reads the environment; NULL: it is empty */
    unsigned timeout_ms;                       /* of a stalled transfer; 0: ten seconds */
};

/* Sends nothing, and blocks while it reads a profile. Returns 0, or with a message in `why`:
 * -EINVAL for wrong options, -ELIBACC without libcurl. */
int bucket_open(struct loop *loop, const struct bucket_options *options, struct buf *why,
                struct bucket **ret_bucket);

/* Cancels all requests. NULL is fine. May be called from a request's callback. */
void bucket_close(struct bucket *bucket);

/* ---- requests ---------------------------------------------------------------------------------*/

struct bucket_object {
    const char *key;
    uint64_t size; /* bytes */
};

/* What the bucket's own configuration does to objects under the prefix. */
struct bucket_rules {
    bool expires;          /* a lifecycle rule deletes them */
    bool archives;         /* a lifecycle rule moves them to where they cannot be read */
    bool expires_versions; /* a lifecycle rule deletes noncurrent versions */
    bool has_unknown;      /* a lifecycle rule is not understood */
    bool keeps_versions;   /* versioning is enabled */
};

/* Valid during the callback; blob_ref() keeps the data. */
struct bucket_result {
    /* 0, or
     *   -ENOENT   the object does not exist
     *   -ENXIO    the bucket does not exist
     *   -EACCES   credentials, rights or the server's certificate
     *   -EAGAIN   the store is unreachable, overloaded or full; a PUT or DELETE may have happened
     *   -EBADMSG  the data was damaged on its way to the store
     *   -EPROTO   the store refuses such a request, or its response is wrong */
    int error;
    const char *message; /* with an error: the request, the response and the remedy */
    const char *key;     /* of the request */

    struct slice data; /* bucket_get() */

    const struct bucket_object *objects; /* bucket_list(): in the store's order */
    size_t n_objects;
    const char *token; /* continues the list; NULL: it is complete */

    struct bucket_rules rules; /* bucket_get_lifecycle(), bucket_get_versioning() */
};

/* Returns true if the store has answered and refused the request, so that an immediate repetition
 * is useless. Requests for other objects may still succeed. */
bool bucket_is_refusal(int error);

/* Embedded in its owner; zeroed at first. */
struct bucket_request {
    void (*done)(struct bucket_request *req, const struct bucket_result *result);
    struct bucket_op *op; /* NULL when the request is idle */
};

/* The callback may reuse or free the request. */
typedef void bucket_done(struct bucket_request *req, const struct bucket_result *result);

/* Writes a whole object, atomically and durably. Takes its own reference to the data. */
void bucket_put(struct bucket *bucket, struct bucket_request *req, const char *key,
                struct slice data, bucket_done *done);

/* Like bucket_put(), in the configured storage class or access tier. Cheaper classes bill a minimum
 * duration, so all other objects are written in the bucket's default class. */
void bucket_put_long_lived(struct bucket *bucket, struct bucket_request *req, const char *key,
                           struct slice data, bucket_done *done);

/* Reads `len` bytes (at least one) at `at`, or up to the end of the object. */
void bucket_get(struct bucket *bucket, struct bucket_request *req, const char *key, uint64_t at,
                size_t len, bucket_done *done);

enum { BUCKET_PAGE = 1000 }; /* objects */

/* Lists one page of the objects whose keys begin with `prefix`. `token` is NULL, or that of the
 * previous page. Objects with invalid keys are another program's, and are left out. */
void bucket_list(struct bucket *bucket, struct bucket_request *req, const char *prefix,
                 const char *token, bucket_done *done);

/* Deletes an object. A missing one is no error. */
void bucket_delete(struct bucket *bucket, struct bucket_request *req, const char *key,
                   bucket_done *done);

/* Read the bucket's lifecycle rules, and its versioning. Azure shows no rules, and its versioning
 * only after a write: -EPROTO. */
void bucket_get_lifecycle(struct bucket *bucket, struct bucket_request *req, bucket_done *done);
void bucket_get_versioning(struct bucket *bucket, struct bucket_request *req, bucket_done *done);

/* Finds the first checksum that the store enforces, by writing small objects KEY-N with right and
 * wrong ones, and uses it for all later writes. Tries to delete the objects. The result is that of
 * the first write that should have succeeded and failed. */
void bucket_probe(struct bucket *bucket, struct bucket_request *req, const char *key,
                  bucket_done *done);

/* Makes the request idle at once; its callback never runs. The store may still carry the request
 * out. Harmless for an idle request. */
void bucket_cancel(struct bucket_request *req);

/* ---- what is known about the store ------------------------------------------------------------*/

enum bucket_checksum {
    BUCKET_CRC32C,
    BUCKET_MD5,
    BUCKET_READ_BACK, /* none: the end of each object is read back. So it is before a probe */
};

enum { BUCKET_CLOCK_SLACK_MS = 60000 }; /* a smaller offset cannot be the cause of a refusal */

/* Strings are valid until the caller returns to the loop. */
struct bucket_status {
    enum bucket_checksum checksum;
    const char *credentials;       /* their source, in words; NULL: requests are not signed */
    const char *region;            /* in use; "" unless the store has the API of S3 */
    const char *configured_region; /* differs if the store has named another one */
    int64_t clock_offset_ms;       /* the store's clock minus this machine's */
    int64_t now_ms;                /* this machine's clock */
    uint64_t expires_ns;           /* of temporary credentials, by loop_now_ns(); else 0 */
    int64_t sas_expiry_ms; /* Unix time; 0 without a shared access signature that states it */
    bool knows_clock;      /* a response had a valid date */
    bool is_exposed;       /* see bucket_url_is_exposed() */
};

struct bucket_status bucket_status(const struct bucket *bucket);

#endif
