/* Relates a backup to the metadata. */
#include <chronik/meta/backup.h>

/* Returns true if both images have a random id in common: of a topic, or of a Raft directory. */
static bool backup_is_related(const struct image *image, const struct image *backup)
{
    for (size_t i = 0; i < image_topic_count(backup); i++) {
        if (image_topic_by_id(image, &image_topic_at(backup, i)->id) != NULL) {
            return true;
        }
    }
    for (size_t i = 0; i < image_broker_count(backup); i++) {
        const struct image_broker *then = image_broker_at(backup, i);
        const struct image_broker *now = image_broker(image, then->id);
        if (now != NULL && !uuid_is_zero(&now->raft_directory) &&
            uuid_equal(&now->raft_directory, &then->raft_directory)) {
            return true;
        }
    }
    return false;
}

enum history_case backup_compare(const struct image *image, const struct image *backup)
{
    struct history_mark mark = history_mark_of(backup);
    if (history_mark_is_set(&mark)) {
        return history_compare(image, &mark, 0);
    }
    if (!backup_is_related(image, backup)) {
        return HISTORY_FOREIGN;
    }
    return image_base(backup) > image_base(image) ? HISTORY_NEWER : HISTORY_EMPTY;
}
