/* Fetch sessions and their cache. */
#include <chronik/replica/fetch.h>

enum { SESSION_IDLE_S = 120 }; /* after this a session may be evicted for a new one */

struct entry_key {
    const struct uuid *topic_id;
    struct text topic; /* null: the id counts */
    int32_t index;
};

static bool session_entry_is(const struct map_node *node, const void *arg)
{
    const struct fetch_entry *entry = container_of(node, struct fetch_entry, node);
    const struct entry_key *key = arg;
    if (entry->index != key->index) {
        return false;
    }
    return entry->topic != NULL ? text_is(key->topic, entry->topic)
                                : uuid_equal(&entry->topic_id, key->topic_id);
}

static uint64_t session_hash_key(const struct fetch_session *session, const struct entry_key *key)
{
    uint64_t seed = hash_u64(session->cache->replicas->seed, (uint64_t)key->index);
    return key->topic.data != NULL ? hash_bytes(seed, key->topic.data, key->topic.len)
                                   : hash_bytes(seed, key->topic_id->bytes, 16);
}

static bool session_is(const struct map_node *node, const void *id)
{
    return container_of(node, struct fetch_session, node)->id == *(const int32_t *)id;
}

/* Frees closed sessions within the loop's budget, or all of them. */
static void session_cache_reap(struct session_cache *cache, bool all)
{
    struct loop *loop = cache->replicas->loop;
    for (struct list *it; (it = list_first(&cache->closed)) != NULL;) {
        struct fetch_session *session = container_of(it, struct fetch_session, lru);
        map_each (node, &session->entries) {
            session_remove(session, container_of(node, struct fetch_entry, node));
            if (!all && !loop_spend(loop, 2) && session->entries.n > 0) {
                loop_defer(loop, LOOP_NEXT, &cache->reap);
                return;
            }
        }
        list_remove(&session->lru);
        map_release(&session->entries);
        account_refund(&session->owner, mem_cost(sizeof *session + session->owner.name.len));
        free(session);
    }
}

static void session_cache_reap_more(struct loop_task *task)
{
    session_cache_reap(container_of(task, struct session_cache, reap), false);
}

static uint64_t session_used_ns(const struct slot_entry *slot)
{
    const struct fetch_session *session = container_of(slot, struct fetch_session, slot);
    return session->running != NULL ? UINT64_MAX : session->used_ns;
}

void session_cache_init(struct session_cache *cache, struct replicas *replicas,
                        struct account *account, uint64_t n_max)
{
    *cache = (struct session_cache){ .replicas = replicas, .account = account, .n_max = n_max };
    map_init(&cache->by_id);
    slots_init(&cache->slots, "fetch session", session_used_ns);
    list_init(&cache->lru);
    list_init(&cache->closed);
    loop_task_init(&cache->reap, session_cache_reap_more);
}

void session_cache_release(struct session_cache *cache)
{
    map_each (node, &cache->by_id) {
        session_close(cache, container_of(node, struct fetch_session, node));
    }
    session_cache_reap(cache, true);
    loop_task_cancel(&cache->reap);
    map_release(&cache->by_id);
}

struct fetch_session *session_new(struct session_cache *cache, bool by_id, struct text client_id)
{
    enum { CLIENT_ID_MAX = 200 };
    struct text name = text_head(client_id, CLIENT_ID_MAX);
    struct fetch_session *session = mem_zalloc(sizeof *session + name.len);
    session->cache = cache;
    session->by_id = by_id;
    name = text_part(memcpy(session + 1, name.len > 0 ? name.data : "", name.len), name.len);
    account_add_owner(cache->account, &session->owner, name);
    account_charge(&session->owner, mem_cost(sizeof *session + name.len));
    session->used_ns = loop_now_ns(cache->replicas->loop);
    map_init(&session->entries);
    list_init(&session->dirty);
    list_init(&session->replies);
    list_init(&session->lru);
    return session;
}

static size_t session_entry_cost(const char *topic)
{
    return mem_cost(sizeof(struct fetch_entry) + (topic != NULL ? strlen(topic) : 0) + 1);
}

bool session_admits(const struct fetch_session *session, size_t n)
{
    return account_owner_admits(&session->owner, n * session_entry_cost(NULL));
}

/* Makes room by dropping the session that has not been used for the longest time. */
static bool evict_one(struct session_cache *cache)
{
    uint64_t now = loop_now_ns(cache->replicas->loop);
    struct list *first = list_first(&cache->lru);
    if (first == NULL) {
        return false;
    }
    struct fetch_session *oldest = container_of(first, struct fetch_session, lru);
    if (oldest->running != NULL || oldest->used_ns + SESSION_IDLE_S * NS_PER_S > now) {
        return false;
    }
    cache->evicted_total++;
    session_close(cache, oldest);
    return true;
}

/* Returns the bytes that the victim's session frees, or 0 if `victim` is NULL. */
static size_t session_cache_displace(struct session_cache *cache, struct slot_entry *victim,
                                     struct text newcomer)
{
    if (victim == NULL) {
        return 0;
    }
    struct fetch_session *session = container_of(victim, struct fetch_session, slot);
    size_t bytes = session->owner.bytes;
    slots_displace(&cache->slots, victim, newcomer, loop_now_ns(cache->replicas->loop),
                   cache->replicas->diag);
    cache->evicted_total++;
    session_close(cache, session);
    return bytes;
}

/* Displaces idle sessions of the memory's largest holder. Returns true if they free `bytes`. */
static bool session_cache_free_memory(struct session_cache *cache, struct text newcomer,
                                      size_t bytes)
{
    uint64_t now_ns = loop_now_ns(cache->replicas->loop);
    for (size_t freed = 0; freed < bytes;) {
        const struct holder *holder = holders_victim(&cache->account->holders, newcomer, bytes);
        struct slot_entry *victim =
            holder != NULL ? slots_find_idle(&cache->slots, holder->principal, now_ns) : NULL;
        if (victim == NULL) {
            return false;
        }
        freed += session_cache_displace(cache, victim, newcomer);
    }
    return true;
}

/* The memory of a displaced session may be freed in a later turn. */
static bool session_cache_make_room(struct session_cache *cache,
                                    const struct fetch_session *session)
{
    struct replicas *r = cache->replicas;
    struct text principal = account_owner_principal(&session->owner);
    size_t bytes = session->owner.bytes;
    if (cache->by_id.n >= cache->n_max && !evict_one(cache) &&
        session_cache_displace(cache,
                               slots_find_victim(&cache->slots, principal, loop_now_ns(r->loop)),
                               principal) == 0) {
        return false;
    }
    while (!account_admits(cache->account, 0, false)) {
        if (!list_empty(&cache->closed)) {
            return false; /* memory is being freed: the client's next fetch tries again */
        }
        if (evict_one(cache)) {
            continue;
        }
        if (session_cache_free_memory(cache, principal, bytes)) {
            return true;
        }
        const struct account_refusal refusal = { .client_id = session->owner.name,
                                                 .user = principal };
        account_refuse(cache->account, &refusal, loop_now_ns(r->loop), r->diag, DIAG_REPLICA);
        return false;
    }
    return true;
}

bool session_cache_add(struct session_cache *cache, struct fetch_session *session)
{
    struct replicas *r = cache->replicas;
    if (!session_cache_make_room(cache, session)) {
        return false;
    }
    do {
        uint32_t random;
        loop_random(r->loop, &random, sizeof random);
        session->id = (int32_t)(random & INT32_MAX);
    } while (session->id == 0 || session_cache_find(cache, session->id) != NULL);
    session->epoch = 1;
    map_insert(&cache->by_id, &session->node, hash_u64(r->seed, (uint64_t)session->id));
    list_push_back(&cache->lru, &session->lru);
    slots_take(&cache->slots, &session->slot, account_owner_principal(&session->owner),
               loop_now_ns(r->loop));
    return true;
}

struct fetch_session *session_cache_find(struct session_cache *cache, int32_t id)
{
    uint64_t hash = hash_u64(cache->replicas->seed, (uint64_t)id);
    struct map_node *node = map_find(&cache->by_id, hash, session_is, &id);
    return node ? container_of(node, struct fetch_session, node) : NULL;
}

void session_close(struct session_cache *cache, struct fetch_session *session)
{
    if (session->id != 0) {
        map_remove(&cache->by_id, &session->node);
        list_remove(&session->lru);
        session->id = 0;
        slots_leave(&cache->slots, &session->slot);
    }
    if (session->running != NULL) {
        session->closed = true;
    } else {
        list_push_back(&cache->closed, &session->lru);
        session_cache_reap(cache, false);
    }
}

struct fetch_entry *session_find(struct fetch_session *session, const struct uuid *topic_id,
                                 struct text topic, int32_t index)
{
    if (session->entries.n == 0) {
        return NULL;
    }
    struct entry_key key = { topic_id, session->by_id ? TEXT_NULL : topic, index };
    struct map_node *node =
        map_find(&session->entries, session_hash_key(session, &key), session_entry_is, &key);
    return node ? container_of(node, struct fetch_entry, node) : NULL;
}

static void session_partition_changed(struct partition_watch *watch)
{
    session_mark_dirty(container_of(watch, struct fetch_entry, watch));
}

struct fetch_entry *session_add(struct fetch_session *session, const struct uuid *topic_id,
                                struct text topic, int32_t index)
{
    struct entry_key key = { topic_id, session->by_id ? TEXT_NULL : topic, index };
    struct fetch_entry *entry = mem_zalloc(sizeof *entry + key.topic.len + 1);
    entry->session = session;
    entry->topic_id = session->by_id ? *topic_id : UUID_ZERO;
    entry->topic = session->by_id ? NULL : memcpy(entry + 1, topic.data, topic.len);
    entry->index = index;
    entry->watch.changed = session_partition_changed;
    entry->diverging_epoch = entry->preferred = -1;
    entry->told_high_watermark = entry->told_stable_end = entry->told_log_start = -1;
    list_init(&entry->dirty);
    list_init(&entry->reply);
    map_insert(&session->entries, &entry->node, session_hash_key(session, &key));
    account_charge(&session->owner, session_entry_cost(entry->topic));
    session->cache->n_entries++;
    return entry;
}

void session_remove(struct fetch_session *session, struct fetch_entry *entry)
{
    check(entry->fetch == NULL);
    chain_release(&entry->batches);
    partition_watch_stop(&entry->watch);
    list_remove(&entry->dirty);
    list_remove(&entry->reply);
    map_remove(&session->entries, &entry->node);
    account_refund(&session->owner, session_entry_cost(entry->topic));
    session->cache->n_entries--;
    free(entry);
}

void session_mark_dirty(struct fetch_entry *entry)
{
    struct fetch_session *session = entry->session;
    if (list_empty(&entry->dirty)) {
        list_push_back(&session->dirty, &entry->dirty);
    }
    if (session->running != NULL) {
        fetch_wake(session->running);
    }
}
