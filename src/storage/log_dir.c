/* A log's directory, blocking: for jobs and recovery. */
#include "internal.h"

#include <chronik/io/page_cache.h>
#include <errno.h>
#include <string.h>

int log_dir_id(const char *path, struct uuid *ret_id)
{
    char *file = mem_sprintf("%s/%s", path, FILE_PARTITION_METADATA);
    struct buf content = { 0 };
    int error = file_load(file, KIB(64), &content);
    if (error == 0 && partition_metadata_decode(buf_bytes(&content), ret_id) != 0) {
        error = -ENOENT;
    }
    buf_release(&content);
    free(file);
    return error;
}

int log_dir_write_id(const char *path, const struct uuid *topic_id)
{
    char *name = mem_sprintf("%s/%s", path, FILE_PARTITION_METADATA);
    struct buf content = { 0 };
    struct file *file;
    partition_metadata_encode(topic_id, &content);
    int error = file_open(name, FILE_READ | FILE_WRITE | FILE_CREATE, &file);
    if (error == 0) {
        error = page_cache_drop_failed(file, 0); /* rule 19 */
        error = error == 0 ? file_write_at(file, content.data, content.len, 0) : error;
        if (error == 0 && file_size(file) != (int64_t)content.len) {
            error = file_truncate(file, content.len);
        }
        file_close(file);
    }
    buf_release(&content);
    free(name);
    return error;
}

/* Returns true if the directory holds no data files, as after a creation that hit a full disk. */
static bool is_half_made(const char *path)
{
    struct dir_entry *entries;
    size_t n;
    if (dir_list(path, &entries, &n) != 0) {
        return false;
    }
    bool half_made = n == 0 || (n == 1 && strcmp(entries[0].name, FILE_PARTITION_METADATA) == 0);
    dir_list_free(entries, n);
    return half_made;
}

int log_dir_make(const char *path, const struct uuid *topic_id, const char *stray)
{
    struct uuid id;
    int error = dir_make(path);
    int unknown = error == -EEXIST ? log_dir_id(path, &id) : 0;
    if (error == -EEXIST && unknown == 0 && uuid_equal(&id, topic_id)) {
        return 0;
    }
    if (unknown != 0 && unknown != -ENOENT) {
        return unknown; /* the directory may be this log's */
    }
    if (unknown != 0 && is_half_made(path)) {
        return log_dir_write_id(path, topic_id);
    }
    if (error == -EEXIST) {
        error = file_rename(path, stray);
        error = error == 0 ? dir_make(path) : error;
    }
    return error == 0 ? log_dir_write_id(path, topic_id) : error;
}

int log_dir_make_new(const char *path, const struct uuid *topic_id, const char *stray,
                     bool *ret_set_aside)
{
    int error = dir_make(path);
    if (error != -EEXIST) {
        return error == 0 ? log_dir_write_id(path, topic_id) : error;
    }
    int64_t bytes = stray_measure(path);
    if (bytes < 0 && bytes != -ENOTDIR) {
        return (int)bytes;
    }
    *ret_set_aside = bytes > 0;
    error =
        bytes > 0 ? stray_set_aside(path, stray, "a new log needed the name of its directory") : 0;
    return error == 0 ? log_dir_make(path, topic_id, stray) : error;
}

int log_dir_restore_id(const char *path, const struct uuid *topic_id)
{
    struct uuid id;
    int error = log_dir_id(path, &id);
    if (error != -ENOENT) {
        return error;
    }
    error = log_dir_write_id(path, topic_id);
    return error == 0 ? log_dir_sync(path) : error;
}

int log_dir_sync(const char *path)
{
    char *name = mem_sprintf("%s/%s", path, FILE_PARTITION_METADATA);
    struct file *file;
    int error = file_open(name, FILE_READ, &file);
    if (error == 0) {
        error = file_sync(file);
        file_close(file);
    }
    free(name);
    error = error == -ENOENT ? 0 : error;
    return error == 0 ? dir_sync(path) : error;
}
