/* Backups of the metadata. The input is tried as the key of one, and as its open record, under a
 * head that is right.
 *
 * Nothing crashes; what is accepted can be backed up and read again. */
#include <chronik/base/crc32c.h>
#include <chronik/meta/backup.h>
#include <chronik/meta/features.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const uint8_t SALT[CRYPTO_SALT];
    const struct text key = text_of("key");
    char *name = mem_sprintf(BACKUP_PREFIX "%.*s", (int)size, (const char *)data);
    struct buf object = { 0 }, again = { 0 };
    struct backup backup, second;
    uint64_t number;
    free(backup_parse_key(name, &number));
    free(name);

    buf_put(&object, "CKmb\0\0\0\1\0\0\0\0", 12);
    buf_put_be16(&object, LEVEL_OF_REMOTE_STORAGE);
    buf_put_zeros(&object, 16);
    buf_put_be32(&object, (uint32_t)size);
    buf_put(&object, data, size);
    store_be32(object.data + 8, crc32c(0, object.data + 12, object.len - 12));
    if (backup_decode(buf_bytes(&object), &key, 1, &backup) == 0) {
        if (image_level(backup.image) >= LEVEL_OF_REMOTE_STORAGE) {
            backup_encode(backup.image, 0, key, SALT, &again);
            check(backup_decode(buf_bytes(&again), &key, 1, &second) == 0 && second.is_unsealed);
            image_free(second.image);
        }
        image_free(backup.image);
    }
    buf_release(&object);
    buf_release(&again);
    return 0;
}
