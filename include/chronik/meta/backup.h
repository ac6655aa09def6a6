/* Backups of the metadata in the bucket: their keys, their format, and the search for the newest
 * (docs/operate/backups.md).
 *
 *     metadata/CLUSTER/NUMBER-MARK    a backup; 16 and 8 hex digits. The highest is the newest
 *     metadata/CLUSTER.stamps/MARK    a stamp (bucket_record.h)
 *     CLUSTER/owner                   the id of the cluster that has taken CLUSTER's objects over
 *
 * A backup has the whole image, and so the mark of its history. Credentials, tokens,
 * passwords and authorities are sealed under the backup key, which is derived from the cluster's
 * secret; the rest is readable without it. */
#ifndef CHRONIK_META_BACKUP_H
#define CHRONIK_META_BACKUP_H

#include <chronik/bucket/bucket.h>
#include <chronik/io/crypto.h>
#include <chronik/meta/history.h>

/* ---- keys of objects; the caller frees each string --------------------------------------------*/

#define BACKUP_PREFIX "metadata/"

/* Appends a cluster id as it is written in keys; and parses that form, or returns NULL. */
void backup_put_id(const char *cluster_id, struct buf *to);
char *backup_parse_id(struct text escaped);

/* The prefixes of a cluster's stamps and backups, and the key of a backup. */
char *backup_stamp_prefix(const char *cluster_id);
char *backup_prefix(const char *cluster_id);
char *backup_object_key(const char *cluster_id, uint64_t number, uint32_t mark);

/* Returns the cluster id in a backup's key, or NULL for any other key. */
char *backup_parse_key(const char *key, uint64_t *ret_number);

/* ---- the format -------------------------------------------------------------------------------*/

enum {
    BACKUP_KEY_LEN = 2 * CRYPTO_SHA256, /* hex digits */
    BACKUP_BYTES_MAX = 512 << 20,
    BACKUPS_KEPT = 3,
};

/* Derives the backup key, which does not reveal the secret. */
void backup_derive_key(struct text secret, char ret_key[BACKUP_KEY_LEN + 1]);

struct backup {
    struct image *image; /* the caller frees it; without secrets unless `is_unsealed` */
    int64_t time_ms;     /* when it was written */
    uint32_t n_users;
    uint32_t n_secrets; /* credentials, tokens and passwords */
    bool is_unsealed;
};

/* Makes a backup. `salt` must be random. */
void backup_encode(const struct image *image, int64_t time_ms, struct text key,
                   const uint8_t salt[CRYPTO_SALT], struct buf *ret_backup);

struct backup_encoder {
    struct image_encoder *open; /* NULL: released */
    struct buf sealed;
};

/* backup_encode() in steps, as with image_encoder_step(). A zeroed encoder may be released. */
void backup_encoder_init(struct backup_encoder *e, const struct image *image, int64_t time_ms,
                         struct text key, const uint8_t salt[CRYPTO_SALT]);
bool backup_encoder_step(struct backup_encoder *e, size_t len, struct buf *ret_backup);
void backup_encoder_release(struct backup_encoder *e);

/* Decodes a backup, with its secrets if one of the keys opens them. Returns 0, -EBADMSG, or
 * -ENOTSUP for one of a newer version. */
int backup_decode(struct bytes from, const struct text *keys, size_t n_keys,
                  struct backup *ret_backup);

/* Like history_compare(), for the image of a backup. One of a release before level 9 has no mark:
 * it is HISTORY_EMPTY if it shares random ids with `image`, and is not ahead of it. */
enum history_case backup_compare(const struct image *image, const struct image *backup);

/* ---- the search -------------------------------------------------------------------------------*/

struct backup_query {
    /* An id, or the key of one backup. NULL: the only other cluster that is not taken over. */
    const char *cluster_id;
    bool is_own;        /* `cluster_id` is of the cluster that asks: no other is looked at */
    const char *own_id; /* of the cluster that asks; NULL: it has none yet */
    bool is_new;        /* a backup under `own_id` is an error */
    const char *flag;   /* with which the user names a cluster */
    const struct text *keys;
    size_t n_keys;
};

/* Valid during the callback. */
struct backup_result {
    /* 0; an error of struct bucket_result; or
     *   -ENOENT   there is no backup
     *   -EEXIST   several clusters qualify, the named one was taken over, or `own_id` is in use
     *   -EBADMSG  all backups are damaged
     *   -ENOTSUP  a newer version wrote the newest */
    int error;
    const char *message;  /* with an error, its cause and remedy; otherwise a warning, or NULL */
    struct backup backup; /* the callback owns its image */
};

struct backup_search;
typedef void backup_found(void *arg, const struct backup_result *result);

/* Reads the newest sound backup of a cluster. The query is copied. The search ends with the call of
 * `found`, or when it is cancelled; NULL is fine there. */
struct backup_search *backup_search_start(struct bucket *bucket, const struct backup_query *query,
                                          backup_found *found, void *arg);
void backup_search_cancel(struct backup_search *search);

#endif
