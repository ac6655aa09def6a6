/* The table of recent clients (recent.h). */
#include <chronik/api/recent.h>

#include <chronik/io/timer.h>
#include <chronik/wire/error.h>

/* The allocator's header and padding, and at most two buckets of a map. */
enum { RECENT_OVERHEAD = 24 + 2 * sizeof(void *) };

_Static_assert(RECENT_NAME_MAX <= UINT8_MAX, "a row keeps the length of a name in a byte");

struct recent_key {
    uint64_t identity;
    const struct uuid *topic_id;
};

void recent_init(struct recent *recent, size_t max_bytes, uint64_t seed, uint64_t now_ns)
{
    static const size_t EIGHTHS[] = {
        [RECENT_USES] = 5, [RECENT_CONTACTS] = 2, [RECENT_FAILURES] = 1
    };
    *recent = (struct recent){ .seed = seed, .since_ns = now_ns };
    for (size_t i = 0; i < RECENT_KIND_COUNT; i++) {
        map_init(&recent->parts[i].rows);
        recent->parts[i].max_bytes = max_bytes / 8 * EIGHTHS[i];
    }
}

void recent_release(struct recent *recent)
{
    for (size_t i = 0; i < RECENT_KIND_COUNT; i++) {
        map_each (node, &recent->parts[i].rows) {
            free(container_of(node, struct recent_row, node));
        }
        map_release(&recent->parts[i].rows);
    }
}

/* ---- keys -------------------------------------------------------------------------------------*/

static uint64_t recent_hash_text(uint64_t seed, struct text text)
{
    return hash_bytes(seed, text.len > 0 ? text.data : "", text.len);
}

/* A connection keeps its client id as a string, which ends at the first zero byte. */
static struct text recent_shorten(struct text name)
{
    name = text_head(name.len > 0 ? name : text_of(""), RECENT_NAME_MAX);
    return text_part(name.data, strnlen(name.data, name.len));
}

uint64_t recent_identity(const struct recent *recent, const struct recent_client *client)
{
    uint64_t hash = recent_hash_text(recent->seed + (client->user.data != NULL), client->user);
    hash = recent_hash_text(hash + client->has_password, recent_shorten(client->id));
    hash = recent_hash_text(hash, recent_shorten(client->software));
    return hash_bytes(hash, client->address.ip, sizeof client->address.ip) | 1;
}

/* Topic ids are random, and the map mixes the bits. */
static inline uint64_t recent_hash(const struct recent_key *key)
{
    uint64_t bits;
    memcpy(&bits, key->topic_id, sizeof bits);
    return key->identity ^ bits;
}

static bool recent_has_key(const struct map_node *node, const void *arg)
{
    const struct recent_row *row = container_of(node, const struct recent_row, node);
    const struct recent_key *key = arg;
    return row->identity == key->identity && uuid_equal(&row->topic_id, key->topic_id);
}

static inline struct recent_row *recent_find(const struct recent_part *part, uint64_t identity,
                                             const struct uuid *topic_id)
{
    const struct recent_key key = { identity, topic_id };
    struct map_node *node = map_find(&part->rows, recent_hash(&key), recent_has_key, &key);
    return node != NULL ? container_of(node, struct recent_row, node) : NULL;
}

/* ---- rows -------------------------------------------------------------------------------------*/

struct recent_row *recent_touch(struct recent *recent, enum recent_kind kind, uint64_t identity,
                                const struct uuid *topic_id, uint64_t now_ns)
{
    struct recent_row *row = recent_find(&recent->parts[kind], identity, topic_id);
    if (row != NULL) {
        recent_mark_seen(&recent->parts[kind], row, now_ns);
    }
    return row;
}

static size_t recent_names_len(const struct recent_row *row)
{
    return (size_t)row->id_len + row->user_len + row->software_len;
}

static size_t recent_row_size(enum recent_kind kind, size_t names_len)
{
    return sizeof(struct recent_row) + names_len +
           (kind == RECENT_FAILURES ? RECENT_REASON_MAX + 1 : 0);
}

struct recent_row *recent_add(struct recent *recent, enum recent_kind kind,
                              const struct recent_client *client, const struct uuid *topic_id,
                              uint64_t now_ns)
{
    const struct recent_key key = { recent_identity(recent, client), topic_id };
    struct recent_part *part = &recent->parts[kind];
    struct recent_row *row = recent_touch(recent, kind, key.identity, topic_id, now_ns);
    if (row != NULL) {
        return row;
    }
    struct text id = recent_shorten(client->id), user = recent_shorten(client->user),
                software = recent_shorten(client->software);
    size_t size = recent_row_size(kind, id.len + user.len + software.len);
    while (part->bytes + size + RECENT_OVERHEAD > part->max_bytes) {
        check(part->rows.n > 0);
        struct recent_row *oldest = container_of(map_first(&part->rows), struct recent_row, node);
        part->bytes -= recent_row_size(kind, recent_names_len(oldest)) + RECENT_OVERHEAD;
        part->forgotten_ns = max_u64(part->forgotten_ns, oldest->seen_ns);
        map_remove(&part->rows, &oldest->node);
        free(oldest);
    }
    row = mem_zalloc(size);
    *row = (struct recent_row){ .identity = key.identity,
                                .topic_id = *topic_id,
                                .seen_ns = now_ns,
                                .user_hash = recent_hash_text(recent->seed, client->user),
                                .address = client->address,
                                .has_password = client->has_password,
                                .has_user = client->user.data != NULL,
                                .id_len = (uint8_t)id.len,
                                .user_len = (uint8_t)user.len,
                                .software_len = (uint8_t)software.len };
    memcpy(row->names, id.data, id.len);
    memcpy(row->names + id.len, user.data, user.len);
    memcpy(row->names + id.len + user.len, software.data, software.len);
    part->bytes += size + RECENT_OVERHEAD;
    map_insert(&part->rows, &row->node, recent_hash(&key));
    return row;
}

struct recent_client recent_client_of(const struct recent_row *row)
{
    const char *user = row->names + row->id_len;
    return (struct recent_client){
        .id = text_part(row->names, row->id_len),
        .user = row->has_user ? text_part(user, row->user_len) : TEXT_NULL,
        .software = text_part(user + row->user_len, row->software_len),
        .address = row->address,
        .has_password = row->has_password,
    };
}

bool recent_belongs_to(const struct recent *recent, const struct recent_row *row, struct text user)
{
    return row->user_len > 0 && row->user_hash == recent_hash_text(recent->seed, user);
}

/* ---- logins -----------------------------------------------------------------------------------*/

void recent_note_failure(struct recent *recent, const struct recent_client *client,
                         struct text reason, bool is_clients_fault, uint64_t now_ns)
{
    struct recent_row *row = recent_add(recent, RECENT_FAILURES, client, &UUID_ZERO, now_ns);
    char *kept = row->names + recent_names_len(row);
    reason = text_head(reason, RECENT_REASON_MAX);
    memcpy(kept, reason.data, reason.len);
    kept[reason.len] = '\0';
    row->streak = (now_ns - row->error_ns <= RECENT_STREAK_NS ? row->streak : 0) + is_clients_fault;
    row->count++;
    row->error = KAFKA_SASL_AUTHENTICATION_FAILED;
    row->error_ns = now_ns;
}

void recent_note_login(struct recent *recent, const struct recent_client *client)
{
    /* The failures of a user that did not exist yet were noted without the name. */
    struct recent_client failed = *client;
    const struct text users[] = { client->user, text_of("") };
    const struct recent_part *part = &recent->parts[RECENT_FAILURES];
    failed.has_password = false;
    for (size_t i = 0; i < countof(users) && part->rows.n > 0; i++) {
        failed.user = users[i];
        struct recent_row *row = recent_find(part, recent_identity(recent, &failed), &UUID_ZERO);
        if (row != NULL) {
            row->streak = 0;
        }
    }
}

const char *recent_reason(const struct recent_row *row)
{
    return row->names + recent_names_len(row);
}
