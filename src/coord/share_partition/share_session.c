/* Share sessions, and the manager that has them all.
 *
 * A session that is opened again keeps its locks, and moves to the new connection: so the late end
 * of the old connection takes nothing from it (KAFKA-19950). */
#include "manager.h"

#include <chronik/wire/counter.h>

enum {
    SHARE_ENTRIES_MAX = 50000, /* of a session: each of its fetches walks them in one turn */
    SHARE_RUNS_PER_UNIT = 64,  /* for loop_spend() */
};

/* Share sessions may exceed the account's limit like known owners, since fetch sessions take all
 * that is left of it, and can do without. */
static bool share_session_admits(struct share_manager *manager, struct text group_id,
                                 struct text principal, size_t bytes)
{
    if (account_admits_for(manager->account, principal, bytes, true)) {
        return true;
    }
    account_refuse(manager->account,
                   &(const struct account_refusal){ .name = group_id, .user = principal },
                   loop_now_ns(manager->loop), manager->coord->diag, DIAG_COORD);
    return false;
}

/* ---- entries ----------------------------------------------------------------------------------*/

static bool share_entry_is_of(const struct map_node *node, const void *sp)
{
    return container_of(node, struct share_entry, node)->partition == sp;
}

struct share_entry *share_session_entry(struct share_session *session, const struct uuid *topic_id,
                                        int32_t partition, bool adds)
{
    struct share_manager *manager = session->manager;
    const struct share_key key = { session->group_id, *topic_id, partition };
    struct share_partition *sp = share_partition_find(manager, &key);
    struct map_node *node =
        sp != NULL ? map_find(&session->entries, sp->node.hash, share_entry_is_of, sp) : NULL;
    if (node != NULL) {
        return container_of(node, struct share_entry, node);
    }
    struct text principal = account_owner_principal(&session->memory);
    size_t bytes = mem_cost(sizeof(struct share_entry));
    if (!adds || session->entries.n == SHARE_ENTRIES_MAX ||
        !share_session_admits(manager, key.group_id, principal,
                              bytes + (sp == NULL ? sizeof *sp + key.group_id.len : 0))) {
        return NULL;
    }
    struct share_entry *entry = mem_zalloc(sizeof *entry);
    entry->session = session;
    entry->partition = sp != NULL ? sp : share_partition_new(manager, &key);
    entry->partition->n_entries++;
    account_assign(&entry->partition->memory, principal);
    list_init(&entry->link);
    map_insert(&session->entries, &entry->node, entry->partition->node.hash);
    account_charge(&session->memory, bytes);
    return entry;
}

void share_entry_free(struct share_entry *entry)
{
    struct share_session *session = entry->session;
    struct share_partition *sp = entry->partition;
    struct loop *loop = session->manager->loop;
    if (sp->records.n_records[DELIVERY_ACQUIRED] > 0) {
        share_partition_config(sp);
        in_flight_unlock(&sp->records, session->owner, loop_now_ns(loop));
        loop_spend(loop, sp->records.runs.n / SHARE_RUNS_PER_UNIT);
    }
    check(entry->result == NULL && sp->n_entries > 0);
    sp->n_entries--;
    share_partition_changed(sp);
    map_remove(&session->entries, &entry->node);
    account_refund(&session->memory, mem_cost(sizeof *entry));
    free(entry);
}

/* ---- closing ----------------------------------------------------------------------------------*/

/* Frees one entry of the oldest closed session, or the session after its last entry. */
static void share_sessions_reap(struct share_manager *manager)
{
    struct share_session *session =
        container_of(list_first(&manager->closing), struct share_session, link);
    if (session->entries.n > 0) {
        share_entry_free(container_of(map_first(&session->entries), struct share_entry, node));
        return;
    }
    list_remove(&session->link);
    map_release(&session->entries);
    account_refund(&session->memory, session->memory.bytes);
    free(session);
}

static void share_sessions_release(struct loop_task *task)
{
    struct share_manager *manager = container_of(task, struct share_manager, close);
    do {
        share_sessions_reap(manager);
    } while (!list_empty(&manager->closing) && loop_spend(manager->loop, 1));
    if (!list_empty(&manager->closing)) {
        loop_defer(manager->loop, LOOP_NEXT, task);
    }
}

/* Lets the client that has waited longest for a session try again. */
static void share_manager_answer_refused(struct share_manager *manager)
{
    struct list *link = list_pop_front(&manager->refused);
    if (link != NULL) {
        share_request_hurry(container_of(link, struct share_request, refused));
    }
}

void share_session_close(struct share_session *session)
{
    struct share_manager *manager = session->manager;
    if (session->request != NULL) {
        share_request_fail(session->request, KAFKA_SHARE_SESSION_NOT_FOUND);
    }
    map_remove(&manager->sessions, &session->node);
    slots_leave(&manager->slots, &session->slot);
    share_manager_answer_refused(manager);
    list_remove(&session->link);
    list_push_back(&manager->closing, &session->link);
    loop_defer(manager->loop, LOOP_ADVANCE, &manager->close);
}

void share_sessions_close(struct list *sessions)
{
    list_each (it, sessions) {
        share_session_close(container_of(it, struct share_session, link));
    }
}

/* ---- opening and finding ----------------------------------------------------------------------*/

static bool share_session_is_of(const struct map_node *node, const void *key)
{
    const struct share_session *session = container_of(node, struct share_session, node);
    const struct share_request *request = key;
    return text_equal(session->member_id, request->member_id) &&
           text_equal(session->group_id, request->group_id);
}

/* A consumer is silent while it works on records, at most until their locks expire. */
static uint64_t share_session_used_ns(const struct slot_entry *slot)
{
    const struct share_session *session = container_of(slot, struct share_session, slot);
    int32_t lock_ms = session->entries.n > 0 ? session->settings.config.lock_duration_ms : 0;
    return session->request != NULL ? UINT64_MAX : session->used_ns + ms_to_ns(lock_ms);
}

/* Returns NULL at the limit of sessions or of their memory. At the limit of sessions, an idle
 * session of another user may give way. */
static struct share_session *share_session_new(struct share_manager *manager,
                                               const struct share_request *request, uint64_t hash)
{
    const struct coord *coord = manager->coord;
    struct text group = request->group_id, member = request->member_id;
    struct config_layers layers =
        config_layers_of(meta_image(coord->meta), coord->replicas->node_id, coord->file);
    size_t bytes = sizeof(struct share_session) + group.len + member.len;
    struct text user = text_head(request->user, PRINCIPAL_MAX), principal = account_principal(user);
    bool is_full = (int64_t)manager->sessions.n >=
                   config_number(&layers, SETTING_GROUP_SHARE_MAX_SHARE_SESSIONS);
    uint64_t now_ns = loop_now_ns(manager->loop);
    struct slot_entry *victim = is_full ? slots_find_victim(&manager->slots, user, now_ns) : NULL;
    if ((is_full && victim == NULL) || !share_session_admits(manager, group, principal, bytes)) {
        return NULL;
    }
    if (victim != NULL) {
        slots_displace(&manager->slots, victim, user, now_ns, coord->diag);
        share_session_close(container_of(victim, struct share_session, slot));
    }
    struct share_session *session = mem_zalloc(bytes);
    char *names = (char *)(session + 1);
    session->manager = manager;
    session->group_id = text_part(memcpy(names, group.data, group.len), group.len);
    session->member_id = text_part(memcpy(names + group.len, member.data, member.len), member.len);
    session->owner = manager->last_owner = manager->last_owner % UINT32_MAX + 1;
    list_init(&session->link);
    map_init(&session->entries);
    account_add_owner(manager->account, &session->memory, session->group_id);
    account_charge(&session->memory, mem_cost(bytes));
    account_assign(&session->memory, principal);
    slots_take(&manager->slots, &session->slot, user, now_ns);
    map_insert(&manager->sessions, &session->node, hash);
    return session;
}

struct share_session *share_session_get(struct share_manager *manager,
                                        struct share_request *request)
{
    uint64_t hash = hash_bytes(manager->seed, request->group_id.data, request->group_id.len);
    hash = hash_bytes(hash, request->member_id.data, request->member_id.len);
    struct map_node *node = map_find(&manager->sessions, hash, share_session_is_of, request);
    struct share_session *session =
        node != NULL ? container_of(node, struct share_session, node) : NULL;

    if (request->epoch == SHARE_EPOCH_OPEN && request->sessions != NULL) {
        session = session != NULL ? session : share_session_new(manager, request, hash);
        if (session == NULL) {
            request->error = KAFKA_SHARE_SESSION_LIMIT_REACHED;
            list_push_back(&manager->refused, &request->refused);
            return NULL;
        }
        list_remove(&session->link);
        list_push_back(request->sessions, &session->link);
        map_each (it, &session->entries) {
            container_of(it, struct share_entry, node)->fetches = false;
        }
    } else if (session == NULL) {
        request->error = KAFKA_SHARE_SESSION_NOT_FOUND;
        return NULL;
    } else if (request->epoch != session->epoch && request->epoch != SHARE_EPOCH_CLOSE) {
        request->error = KAFKA_INVALID_SHARE_SESSION_EPOCH;
        return NULL;
    }
    session->epoch = wire_counter_next(request->epoch);
    return session;
}

/* ---- the manager ------------------------------------------------------------------------------*/

static void share_manager_invalidate(void *manager, const struct share_key *key)
{
    struct share_partition *sp = share_partition_find(manager, key);
    if (sp != NULL) {
        share_partition_unload(sp, KAFKA_INVALID_RECORD_STATE);
    }
}

struct share_manager *share_manager_new(struct coord *coord)
{
    struct share_manager *manager = mem_zalloc(sizeof *manager);
    manager->coord = coord;
    manager->loop = coord->loop;
    manager->account = &coord->accounts.of[ACCOUNT_FETCH_SESSIONS];
    manager->seed = coord->replicas->seed;
    map_init(&manager->sessions);
    slots_init(&manager->slots, "share session", share_session_used_ns);
    map_init(&manager->partitions);
    list_init(&manager->refused);
    list_init(&manager->closing);
    list_init(&manager->read_aheads);
    loop_task_init(&manager->close, share_sessions_release);
    coord->persister.invalidated = share_manager_invalidate;
    coord->persister.arg = manager;
    return manager;
}

struct slots *share_manager_slots(struct share_manager *manager, uint64_t *ret_n_sessions)
{
    *ret_n_sessions = manager != NULL ? manager->sessions.n : 0;
    return manager != NULL ? &manager->slots : NULL;
}

void share_manager_free(struct share_manager *manager)
{
    if (manager == NULL) {
        return;
    }
    manager->coord->persister.invalidated = NULL;
    map_each (it, &manager->partitions) {
        share_partition_unload(container_of(it, struct share_partition, node),
                               KAFKA_NOT_LEADER_OR_FOLLOWER);
    }
    map_each (it, &manager->sessions) {
        share_session_close(container_of(it, struct share_session, node));
    }
    while (!list_empty(&manager->refused)) {
        share_manager_answer_refused(manager);
    }
    while (!list_empty(&manager->closing)) {
        share_sessions_reap(manager);
    }
    map_each (it, &manager->partitions) {
        share_partition_free(container_of(it, struct share_partition, node));
    }
    loop_task_cancel(&manager->close);
    map_release(&manager->sessions);
    map_release(&manager->partitions);
    free(manager);
}
