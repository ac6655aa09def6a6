/* A directory as Apache Kafka leaves it. */
#include "legacy.h"

#include <chronik/meta/image.h>
#include <chronik/storage/kafka_files.h>
#include <chronik/wire/records.h>
#include <zlib.h>

#include "../checkers/history.h"

static void put_file(struct drive *drive, const char *dir, const char *name, struct bytes content)
{
    char *path = mem_sprintf("%s/%s", dir, name);
    struct inode *inode;
    check(drive_create(drive, path, false, &inode) == 0);
    check(drive_write_durable(drive, inode, content.data, content.len, 0) == 0);
    free(path);
}

static void put_text(struct drive *drive, const char *dir, const char *name, char *text)
{
    put_file(drive, dir, name, bytes_of(text, strlen(text)));
    free(text);
}

/* The path of a partition's directory, which says whose it is. */
static char *put_directory(struct drive *drive, unsigned topic, unsigned partition)
{
    char *dir = mem_sprintf("/data/t%u-%u", topic, partition), text[UUID_TEXT_LEN + 1];
    struct uuid id = legacy_id(topic);
    check(drive_create(drive, dir, true, NULL) == 0);
    put_text(drive, dir, FILE_PARTITION_METADATA,
             mem_sprintf("version: 0\ntopic_id: %s\n", uuid_format(&id, text)));
    return dir;
}

/* One record, that is deleted: it says which epoch was the last one. */
static void put_segment(struct drive *drive, const char *dir)
{
    struct batch_builder builder;
    batch_builder_init(&builder);
    batch_builder_add(&builder, 0, bytes_of("k", 1), bytes_of("v", 1), bytes_of(NULL, 0), 0);
    struct bytes batch = batch_builder_finish(&builder);
    uint8_t *raw = mem_dup(batch.data, batch.len);
    batch_stamp(raw, LEGACY_START - 1, IMAGE_EPOCH_ADOPTED_MAX - 1);
    char name[LOG_FILE_NAME_SIZE];
    log_file_format(&(struct log_file_name){ .offset = LEGACY_START - 1 }, name);
    put_file(drive, dir, name, bytes_of(raw, batch.len));
    free(raw);
    batch_builder_release(&builder);
}

/* ---- with records -----------------------------------------------------------------------------*/

static void put_bytes(struct buf *to, struct bytes bytes)
{
    buf_put_be32(to, (uint32_t)bytes.len);
    buf_put(to, bytes.data, bytes.len);
}

/* chronik/wire/message_set.h has the picture. */
static void put_message(struct buf *to, int64_t offset, int8_t magic, struct bytes key,
                        struct bytes value)
{
    struct buf body = { 0 };
    buf_put_u8(&body, (uint8_t)magic);
    buf_put_u8(&body, 0);
    if (magic == 1) {
        buf_put_be64(&body, (uint64_t)INT64_C(1600000000000) + (uint64_t)offset);
    }
    put_bytes(&body, key);
    put_bytes(&body, value);
    buf_put_be64(to, (uint64_t)offset);
    buf_put_be32(to, (uint32_t)body.len + 4);
    buf_put_be32(to, (uint32_t)crc32(0, body.data, (uInt)body.len));
    buf_put(to, body.data, body.len);
    buf_release(&body);
}

static void put_batch(struct buf *to, int64_t offset, int32_t epoch, struct bytes key,
                      struct bytes value)
{
    struct batch_builder builder;
    batch_builder_init(&builder);
    batch_builder_add(&builder, INT64_C(1600000000000) + offset, key, value, bytes_of(NULL, 0), 0);
    struct bytes batch = batch_builder_finish(&builder);
    buf_put(to, batch.data, batch.len);
    batch_stamp(to->data + to->len - batch.len, offset, epoch);
    batch_builder_release(&builder);
}

static void put_records(struct drive *drive, const char *dir, unsigned key,
                        const struct legacy_records *records)
{
    enum { EPOCH = 5, LOWER_EPOCH = 3, VALUE_BYTES = 40 };
    struct buf segment = { 0 };
    char name[LOG_FILE_NAME_SIZE];
    struct log_file_name file = { .kind = LOG_FILE_SEGMENT };
    unsigned n = records->n_old + records->n_new;
    for (unsigned i = 0; i < n; i++) {
        struct buf value = { 0 };
        uint8_t number[4];
        store_be32(number, i);
        value_encode(key, (int32_t)i, VALUE_BYTES, &value);
        struct bytes k = bytes_of(number, sizeof number);
        if (i < records->n_old) {
            put_message(&segment, i, records->magic, k, buf_bytes(&value));
        } else {
            bool lower = records->epochs_fall && i > records->n_old + records->n_new / 2;
            put_batch(&segment, i, lower ? LOWER_EPOCH : EPOCH, k, buf_bytes(&value));
        }
        buf_release(&value);
        if (i + 1 == records->n_old || i + 1 == n) {
            put_file(drive, dir, log_file_format(&file, name), buf_bytes(&segment));
            buf_clear(&segment);
            file.offset = i + 1;
        }
    }
    buf_release(&segment);
}

void legacy_put_records(struct drive *drive, unsigned n_topics, unsigned n_partitions,
                        const struct legacy_records *records)
{
    struct inode *data;
    check(drive_create(drive, "/data", true, &data) == 0);
    for (unsigned k = 0; k < n_topics * n_partitions; k++) {
        char *dir = put_directory(drive, k / n_partitions, k % n_partitions);
        put_records(drive, dir, k, records);
        drive_sync_names(drive, drive_find(drive, dir), drive->seq);
        free(dir);
    }
    drive_sync_names(drive, data, drive->seq);
    drive_sync_names(drive, drive->root, drive->seq);
}

struct uuid legacy_id(unsigned topic)
{
    struct uuid id;
    memset(id.bytes, 'A' + (int)topic, sizeof id.bytes);
    return id;
}

static void put_log(struct drive *drive, unsigned topic, unsigned partition)
{
    char *dir = put_directory(drive, topic, partition);
    struct inode *inode = drive_find(drive, dir);
    put_text(drive, dir, FILE_LEADER_EPOCHS,
             mem_sprintf("0\n1\n%d %d\n", IMAGE_EPOCH_ADOPTED_MAX - 1, LEGACY_START - 1));
    put_segment(drive, dir);
    drive_sync_names(drive, inode, drive->seq);
    free(dir);
}

void legacy_put(struct drive *drive, unsigned n_topics, unsigned n_partitions)
{
    struct inode *data;
    struct buf starts = { 0 };
    check(drive_create(drive, "/data", true, &data) == 0);
    buf_printf(&starts, "0\n%u\n", n_topics * n_partitions);
    for (unsigned t = 0; t < n_topics; t++) {
        for (unsigned p = 0; p < n_partitions; p++) {
            put_log(drive, t, p);
            buf_printf(&starts, "t%u %u %d\n", t, p, LEGACY_START);
        }
    }
    put_file(drive, "/data", FILE_LOG_STARTS, buf_bytes(&starts));
    buf_release(&starts);
    drive_sync_names(drive, data, drive->seq);
    drive_sync_names(drive, drive->root, drive->seq);
}
