/* Finding batches in the files of a drive. */
#include "stored.h"

#include <chronik/storage/kafka_files.h>

#include "world.h"

enum { CRC_AT = 17 }; /* in a batch: what lies behind it is covered by its CRC */

void each_stored_batch(const struct name *dir,
                       void (*visit)(void *arg, const struct stored_batch *found), void *arg)
{
    for (size_t f = 0; dir->inode->is_dir && f < dir->inode->names.n; f++) {
        const struct name *file = &dir->inode->names.items[f];
        struct log_file_name name;
        if (!log_file_parse(text_of(file->text), &name) || name.kind != LOG_FILE_SEGMENT ||
            name.state != LOG_FILE_LIVE) {
            continue;
        }
        const struct content *content = &file->inode->content;
        struct stored_batch found = { .dir = dir->text, .file = file->inode };
        while (found.at < content->len &&
               batch_parse(bytes_of(content->data + found.at, content->len - found.at),
                           &found.batch) == KAFKA_NONE) {
            if (batch_crc_ok(&found.batch)) {
                visit(arg, &found);
            }
            found.at += found.batch.raw.len;
        }
    }
}

void each_journalled_batch(const struct name *dir,
                           void (*visit)(void *arg, const struct stored_batch *found), void *arg)
{
    for (size_t f = 0; f < dir->inode->names.n; f++) {
        struct stored_batch found = { .dir = dir->text, .file = dir->inode->names.items[f].inode };
        const struct content *content = &found.file->content;
        for (; found.at < content->len; found.at++) {
            struct bytes rest = bytes_of(content->data + found.at, content->len - found.at);
            if (batch_parse(rest, &found.batch) == KAFKA_NONE && batch_crc_ok(&found.batch)) {
                visit(arg, &found);
            }
        }
    }
}

void choose_batch(void *arg, const struct stored_batch *found)
{
    struct choice *choice = arg;
    if (once_in(++choice->n)) {
        choice->chosen = *found;
    }
}

void stored_batch_rot(const struct stored_batch *stored)
{
    uint64_t at = stored->at + between(CRC_AT, stored->batch.raw.len - 1);
    drive_rot(stored->file, at, (unsigned)between(0, 7));
}
