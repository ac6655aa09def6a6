/* The keys of remote segments and manifests. */
#include <chronik/base/hex.h>
#include <chronik/storage/remote_format.h>

#include <ctype.h>
#include <inttypes.h>

/* A cluster id may be any text. */
static struct buf remote_escape(const char *cluster_id)
{
    struct buf id = { 0 };
    for (const unsigned char *c = (const unsigned char *)cluster_id; *c != '\0'; c++) {
        bool is_plain = (*c < 128 && isalnum(*c)) || *c == '-' || *c == '_';
        buf_printf(&id, is_plain ? "%c" : ".%02x", *c);
    }
    return id;
}

char *remote_owner_key(const char *cluster_id)
{
    struct buf key = remote_escape(cluster_id);
    buf_put(&key, "/owner", sizeof "/owner");
    return (char *)key.data;
}

char *remote_prefix(const char *cluster_id, const struct uuid *topic_id, int32_t partition)
{
    struct buf prefix = remote_escape(cluster_id);
    char topic[UUID_TEXT_LEN + 1];
    buf_printf(&prefix, "/%s/", uuid_format(topic_id, topic));
    if (partition >= 0) {
        buf_printf(&prefix, "%" PRId32 "/", partition);
    }
    buf_put_u8(&prefix, '\0');
    return (char *)prefix.data;
}

char *remote_key(const char *prefix, const struct remote_name *name)
{
    if (name->is_manifest) {
        return mem_sprintf("%sm-%016" PRIx64 "-%08" PRIx32 "-%08" PRIx32, prefix,
                           (uint64_t)name->base, (uint32_t)name->epoch, (uint32_t)name->mark);
    }
    return mem_sprintf("%s%c-%016" PRIx64 "-%016" PRIx64 "-%08" PRIx32 "-%08" PRIx32, prefix,
                       name->is_leaf ? 'l' : 's', (uint64_t)name->base, (uint64_t)name->end,
                       (uint32_t)name->epoch, (uint32_t)name->mark);
}

/* Takes the next field, of exactly so many digits. */
static bool remote_name_field(struct text *rest, size_t digits, uint64_t *ret_n)
{
    struct text field = text_cut(rest, '-');
    return field.len == digits && hex_to_u64(field, ret_n) && *ret_n <= INT64_MAX;
}

bool remote_name_parse(struct text text, struct remote_name *ret_name)
{
    struct text rest = text_cut(&text, '.'), kind = text_cut(&rest, '-');
    bool is_manifest = text_is(kind, "m"), is_leaf = text_is(kind, "l");
    uint64_t base, end = 0, epoch, mark;
    if (!(is_manifest || is_leaf || text_is(kind, "s")) || !remote_name_field(&rest, 16, &base) ||
        !(is_manifest || remote_name_field(&rest, 16, &end)) ||
        !remote_name_field(&rest, 8, &epoch) || !remote_name_field(&rest, 8, &mark) ||
        rest.data != NULL || epoch > INT32_MAX) {
        return false;
    }
    *ret_name = (struct remote_name){ is_manifest,    (int64_t)base,           (int64_t)end,
                                      (int32_t)epoch, (int32_t)(uint32_t)mark, is_leaf };
    return true;
}
