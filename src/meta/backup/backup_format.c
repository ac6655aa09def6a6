/* The format of a backup of the metadata. Numbers are big-endian.
 *
 *      0  "CKmb"
 *      4  u32  version of this layout
 *      8  u32  CRC-32C of all that follows
 *     12  i16  version of the two records
 *     14  i64  time of writing, ms since 1970
 *     22  u32  users
 *     26  u32  secrets
 *     30  u32  length of the open record
 *     34       the open record: an image_state without secrets
 *              the sealed record: an image_state with the secrets, and all `resources`
 *
 * A backup is input from outside the cluster, so whatever a restore relies on is validated. */
#include <chronik/base/hex.h>
#include <chronik/meta/backup.h>

#include "meta/image/internal.h"

#include <chronik/base/crc32c.h>
#include <chronik/meta/features.h>
#include <chronik/meta/state.h>

#include <errno.h>

enum { BACKUP_VERSION = 1, BACKUP_CHECKED_AT = 12, BACKUP_HEAD = 34 };

static const char BACKUP_MAGIC[] = "CKmb", BACKUP_PURPOSE[] = "backup";

void backup_derive_key(struct text secret, char ret_key[BACKUP_KEY_LEN + 1])
{
    static const char LABEL[] = "chronik backup key";
    uint8_t mac[CRYPTO_SHA256];
    crypto_mac(CRYPTO_HASH_256, bytes_of(LABEL, sizeof LABEL - 1),
               bytes_of(secret.len > 0 ? secret.data : "", secret.len), mac);
    hex_format(bytes_of(mac, sizeof mac), ret_key);
    crypto_wipe(mac, sizeof mac);
}

static void backup_copy_secrets(struct image_state *to, const struct image_state *from)
{
    to->decoy_key = from->decoy_key;
    to->credentials = from->credentials;
    to->n_credentials = from->n_credentials;
    to->tokens = from->tokens;
    to->n_tokens = from->n_tokens;
    to->authorities = from->authorities;
    to->n_authorities = from->n_authorities;
    to->resources = from->resources;
    to->n_resources = from->n_resources;
}

/* ---- encoding ---------------------------------------------------------------------------------*/

/* Gives `open` the resources of `all` without passwords, and returns the number of those. */
static uint32_t backup_strip_passwords(struct image_state *open, const struct image_state *all,
                                       struct arena *arena)
{
    uint32_t n_passwords = 0;
    open->resources = arena_zalloc_array(arena, (size_t)all->n_resources, sizeof *open->resources);
    for (int32_t i = 0; i < all->n_resources; i++) {
        const struct image_state_resource *from = &all->resources[i];
        struct image_state_resource to = { .type = from->type, .name = from->name };
        to.configs = arena_zalloc_array(arena, (size_t)from->n_configs, sizeof *to.configs);
        for (int32_t k = 0; k < from->n_configs; k++) {
            const struct config_def *def = config_find(CONFIG_BROKER, from->configs[k].name);
            if (from->type == IMAGE_BROKER && (def == NULL || def->type == CONFIG_PASSWORD)) {
                n_passwords++;
            } else {
                to.configs[to.n_configs++] = from->configs[k];
            }
        }
        if (to.n_configs > 0) {
            open->resources[open->n_resources++] = to;
        }
    }
    return n_passwords;
}

static uint32_t backup_count_users(const struct image_state *state)
{
    uint32_t n = 0;
    for (int32_t i = 0; i < state->n_credentials; i++) {
        n += i == 0 || !text_equal(state->credentials[i].user, state->credentials[i - 1].user);
    }
    return n;
}

void backup_encoder_init(struct backup_encoder *e, const struct image *image, int64_t time_ms,
                         struct text key, const uint8_t salt[CRYPTO_SALT])
{
    const struct image_state none = image_state_default;
    struct image_state open, secret = none;
    struct arena arena = { 0 };
    int16_t version = wire_version_at(&meta_image_state, image_level(image));
    struct buf head = { 0 };

    image_to_state(image, &arena, &open);
    backup_copy_secrets(&secret, &open);
    backup_copy_secrets(&open, &none);
    uint32_t n_passwords = backup_strip_passwords(&open, &secret, &arena);
    struct bytes second = message_encode(meta_image_state.request, version, &secret, &arena);

    buf_put(&head, BACKUP_MAGIC, 4);
    buf_put_be32(&head, BACKUP_VERSION);
    buf_put_be32(&head, 0);
    buf_put_be16(&head, (uint16_t)version);
    buf_put_be64(&head, (uint64_t)time_ms);
    buf_put_be32(&head, backup_count_users(&secret));
    buf_put_be32(&head, (uint32_t)secret.n_credentials + (uint32_t)secret.n_tokens + n_passwords);
    buf_put_be32(&head, 0);
    e->open = image_encoder_of_state(image, &open, version, buf_bytes(&head), NULL);
    e->sealed = (struct buf){ 0 };
    crypto_seal(key, BACKUP_PURPOSE, salt, second, &e->sealed);
    buf_release(&head);
    arena_release(&arena);
}

bool backup_encoder_step(struct backup_encoder *e, size_t len, struct buf *ret_backup)
{
    struct buf all;
    if (!image_encoder_step(e->open, len, &all)) {
        return false;
    }
    store_be32(all.data + 30, (uint32_t)(all.len - BACKUP_HEAD));
    buf_put(&all, e->sealed.data, e->sealed.len);
    store_be32(all.data + 8, crc32c(0, all.data + BACKUP_CHECKED_AT, all.len - BACKUP_CHECKED_AT));
    *ret_backup = all;
    return true;
}

void backup_encoder_release(struct backup_encoder *e)
{
    image_encoder_free(e->open);
    e->open = NULL;
    buf_release(&e->sealed);
}

void backup_encode(const struct image *image, int64_t time_ms, struct text key,
                   const uint8_t salt[CRYPTO_SALT], struct buf *ret_backup)
{
    struct backup_encoder e;
    backup_encoder_init(&e, image, time_ms, key, salt);
    backup_encoder_step(&e, SIZE_MAX, ret_backup);
    backup_encoder_release(&e);
}

/* ---- decoding ---------------------------------------------------------------------------------*/

static bool backup_topic_is_valid(const struct image_topic *topic)
{
    for (int32_t i = 0; i < topic->n_origins; i++) {
        const struct image_origin *o = &topic->origins[i];
        if (o->cluster_id[0] == '\0' || o->below_epoch <= (i > 0 ? o[-1].below_epoch : 0) ||
            (topic->is_mounted && o->is_owned)) {
            return false;
        }
    }
    return topic->n_partitions > 0 && image_replication(topic) > 0 && !uuid_is_zero(&topic->id) &&
           topic_name_fault(text_of(topic->name)) == NULL &&
           topic->n_origins <= IMAGE_ORIGINS_MAX && (topic->n_origins > 0 || !topic->is_mounted);
}

static bool backup_image_is_valid(const struct image *image)
{
    bool is_valid = image->cluster_id[0] != '\0' &&
                    image->n_partitions <= IMAGE_CLUSTER_PARTITIONS_MAX &&
                    image->next_producer_id >= 0 && image->next_producer_id < INT64_MAX / 2;
    for (size_t i = 0; i < image->n_topics; i++) {
        is_valid = is_valid && backup_topic_is_valid(image->topics[i]);
    }
    for (size_t i = 0; i < image->n_deleted; i++) {
        is_valid = is_valid && backup_topic_is_valid(image->deleted[i]);
    }
    return is_valid;
}

/* Adds the secrets to `state` if a key opens them. Returns false if they are malformed. */
static bool backup_unseal(struct bytes sealed, int16_t version, const struct text *keys,
                          size_t n_keys, struct arena *arena, struct image_state *state,
                          bool *ret_is_unsealed)
{
    for (size_t i = 0; i < n_keys && !*ret_is_unsealed; i++) {
        struct buf plain = { 0 };
        const struct image_state *secret = NULL;
        *ret_is_unsealed = crypto_open(keys[i], BACKUP_PURPOSE, sealed, &plain);
        if (*ret_is_unsealed) {
            secret = message_decode(meta_image_state.request, version, buf_bytes(&plain), arena);
        }
        buf_release(&plain);
        if (secret != NULL) {
            backup_copy_secrets(state, secret);
        } else if (*ret_is_unsealed) {
            return false;
        }
    }
    return true;
}

int backup_decode(struct bytes from, const struct text *keys, size_t n_keys,
                  struct backup *ret_backup)
{
    if (from.len < BACKUP_CHECKED_AT || memcmp(from.data, BACKUP_MAGIC, 4) != 0 ||
        load_be32(from.data + 8) !=
            crc32c(0, from.data + BACKUP_CHECKED_AT, from.len - BACKUP_CHECKED_AT)) {
        return -EBADMSG;
    }
    if (load_be32(from.data + 4) > BACKUP_VERSION) {
        return -ENOTSUP;
    }
    if (load_be32(from.data + 4) == 0 || from.len < BACKUP_HEAD) {
        return -EBADMSG;
    }
    int16_t version = (int16_t)load_be16(from.data + 12);
    size_t len = load_be32(from.data + 30), rest = from.len - BACKUP_HEAD;
    struct backup backup = { .time_ms = (int64_t)load_be64(from.data + 14),
                             .n_users = load_be32(from.data + 22),
                             .n_secrets = load_be32(from.data + 26) };
    if (version > meta_image_state.max_version) {
        return -ENOTSUP;
    }
    if (version < LEVEL_OF_REMOTE_STORAGE || len > rest || backup.time_ms < 0) {
        return -EBADMSG;
    }
    struct arena arena = { 0 };
    struct image_state *state = message_decode(meta_image_state.request, version,
                                               bytes_part(from, BACKUP_HEAD, len), &arena);
    if (state != NULL && backup_unseal(bytes_part(from, BACKUP_HEAD + len, rest - len), version,
                                       keys, n_keys, &arena, state, &backup.is_unsealed)) {
        backup.image = image_from_state(state);
    }
    arena_release(&arena);
    int error = backup.image == NULL || !backup_image_is_valid(backup.image) ? -EBADMSG
                : image_level(backup.image) > LEVEL_MAX                      ? -ENOTSUP
                                                                             : 0;
    if (error != 0) {
        image_free(backup.image);
        return error;
    }
    *ret_backup = backup;
    return 0;
}
