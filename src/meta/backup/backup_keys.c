/* The keys of backups in the bucket. */
#include <chronik/base/hex.h>
#include <chronik/meta/backup.h>

#include <inttypes.h>

enum { NUMBER_DIGITS = 16, MARK_DIGITS = 8 };

static bool backup_is_plain(char c)
{
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '-' ||
           c == '_';
}

void backup_put_id(const char *cluster_id, struct buf *to)
{
    for (const char *c = cluster_id; *c != '\0'; c++) {
        buf_printf(to, backup_is_plain(*c) ? "%c" : ".%02x", (unsigned char)*c);
    }
}

char *backup_parse_id(struct text escaped)
{
    char *id = mem_zalloc(escaped.len + 1);
    size_t n = 0;
    for (size_t i = 0; i < escaped.len; i++) {
        uint64_t byte;
        if (backup_is_plain(escaped.data[i])) {
            id[n++] = escaped.data[i];
        } else if (escaped.data[i] == '.' && i + 2 < escaped.len &&
                   hex_to_u64(text_part(escaped.data + i + 1, 2), &byte) && byte != 0 &&
                   !backup_is_plain((char)byte)) {
            id[n++] = (char)byte;
            i += 2;
        } else {
            n = 0;
            break;
        }
    }
    if (n == 0) {
        free(id);
        return NULL;
    }
    return id;
}

static char *backup_key_of(const char *cluster_id, const char *name)
{
    struct buf key = { 0 };
    buf_printf(&key, BACKUP_PREFIX);
    backup_put_id(cluster_id, &key);
    buf_printf(&key, "%s", name);
    buf_put_u8(&key, '\0');
    return (char *)key.data;
}

char *backup_prefix(const char *cluster_id)
{
    return backup_key_of(cluster_id, "/");
}

char *backup_stamp_prefix(const char *cluster_id)
{
    return backup_key_of(cluster_id, ".stamps/");
}

char *backup_object_key(const char *cluster_id, uint64_t number, uint32_t mark)
{
    char *name = mem_sprintf("/%016" PRIx64 "-%08" PRIx32, number, mark);
    char *key = backup_key_of(cluster_id, name);
    free(name);
    return key;
}

char *backup_parse_key(const char *key, uint64_t *ret_number)
{
    struct text name = text_of(key);
    uint64_t mark;
    if (!text_starts_with(name, BACKUP_PREFIX)) {
        return NULL;
    }
    text_cut(&name, '/');
    struct text escaped = text_cut(&name, '/');
    bool is_backup =
        name.len == NUMBER_DIGITS + 1 + MARK_DIGITS && name.data[NUMBER_DIGITS] == '-' &&
        hex_to_u64(text_part(name.data, NUMBER_DIGITS), ret_number) && *ret_number < INT64_MAX &&
        hex_to_u64(text_part(name.data + NUMBER_DIGITS + 1, MARK_DIGITS), &mark);
    return is_backup ? backup_parse_id(escaped) : NULL;
}
