/* Fetch sessions (KIP-227): what a client fetches, remembered, so that requests need not repeat it
 * and unchanged partitions cost nothing.
 *
 * Every fetch runs on a session; one without a cached session has its own for as long as it takes.
 * An entry is *dirty* while it may have something to send: it is new or has a new offset, its
 * partition has changed (replica/partition.h), or there was more than fitted. A fetch looks at
 * dirty entries only: ten thousand idle partitions cost nothing. */
#ifndef CHRONIK_REPLICA_SESSION_H
#define CHRONIK_REPLICA_SESSION_H

#include <chronik/base/account.h>
#include <chronik/base/slots.h>
#include <chronik/replica/replicas.h>

struct fetch;

struct fetch_entry {
    struct map_node node; /* in the session, by topic and partition */
    struct list dirty;    /* in session->dirty */
    struct fetch_session *session;
    struct partition_watch watch; /* `partition` NULL: not known (yet, or any more) */
    struct uuid topic_id;         /* zero where the client names topics */
    char *topic;                  /* NULL where it sends ids */
    int32_t index;

    int32_t leader_epoch;       /* as the client knows it; -1: none */
    int32_t last_fetched_epoch; /* -1: none */
    int64_t offset;
    uint32_t max_bytes;

    /* Of the running fetch. */
    struct list reply;   /* in session->replies */
    struct fetch *fetch; /* set while a read is under way */
    struct log_read read;
    struct chain batches; /* collected so far */
    int64_t next;         /* offset behind them */
    uint32_t forgotten;   /* partition_aborted_forgotten() before they were read */
    uint32_t reserved;    /* bytes of response memory for the read */
    enum kafka_error error;
    int32_t diverging_epoch; /* -1: not diverging (KIP-595) */
    int64_t diverging_end;
    int32_t preferred; /* the replica where to read instead (KIP-392); -1: this one */
    bool is_drained;   /* no further batch ends below `read.below` */

    /* The values last sent to the client. */
    int64_t told_high_watermark, told_stable_end, told_log_start;
};

struct fetch_session {
    struct session_cache *cache;
    struct account_owner owner; /* by the client's id */
    struct map_node node;       /* in the cache, by id */
    struct list lru;            /* in cache->lru, or in cache->closed */
    struct slot_entry slot;     /* in the cache */
    int32_t id;                 /* 0: not cached */
    int32_t epoch;              /* that the next request must have */
    bool by_id;                 /* entries have topic ids */
    uint64_t used_ns;
    struct map entries;
    struct list dirty;
    struct list replies;   /* entries with records, an error or a moved end, of the running fetch */
    struct fetch *running; /* NULL: none */
    bool closed;           /* to be freed when the running fetch ends */
};

struct session_cache {
    struct replicas *replicas;
    struct account *account;
    struct map by_id;
    struct slots slots; /* of the cached sessions */
    struct list lru;    /* least recently used first */
    struct list closed; /* sessions whose entries are being freed, some in each turn */
    struct loop_task reap;
    uint64_t n_max;     /* max.incremental.fetch.session.cache.slots */
    uint64_t n_entries; /* of sessions that are cached, and of those that are not */
    uint64_t evicted_total;
};

void session_cache_init(struct session_cache *cache, struct replicas *replicas,
                        struct account *account, uint64_t n_max);
void session_cache_release(struct session_cache *cache);

/* Returns a session that is not cached. account_assign() gives it a principal. */
struct fetch_session *session_new(struct session_cache *cache, bool by_id, struct text client_id);

/* Caches the session under a new id. Returns false if the cache, or its memory, is full of sessions
 * that were used in the last two minutes, and that no larger holder has to give up. */
bool session_cache_add(struct session_cache *cache, struct fetch_session *session);

/* Returns true if there is memory for `n` more entries. */
bool session_admits(const struct fetch_session *session, size_t n);

/* NULL: no such session, or it was evicted. */
struct fetch_session *session_cache_find(struct session_cache *cache, int32_t id);

/* Removes the session from the cache, and frees it once no fetch runs on it. */
void session_close(struct session_cache *cache, struct fetch_session *session);

/* The entry of a partition, or NULL; `topic` counts unless the session is by id. */
struct fetch_entry *session_find(struct fetch_session *session, const struct uuid *topic_id,
                                 struct text topic, int32_t index);
struct fetch_entry *session_add(struct fetch_session *session, const struct uuid *topic_id,
                                struct text topic, int32_t index);
void session_remove(struct fetch_session *session, struct fetch_entry *entry);
void session_mark_dirty(struct fetch_entry *entry);

#endif
