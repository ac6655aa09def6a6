/* The topic that `topic copy` and `topic import` write to: its partitions and its settings.
 * A function that returns false has reported the cause. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_COPY_TARGET_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_COPY_TARGET_H

#include "tools/admin/polling.h"
#include "tools/admin/requests.h"
#include "tools/chronikctl/ctl.h"

#include <chronik/client/leaders.h>

enum { LAYOUT_SETTINGS_MAX = 256 };

/* What a new target takes from its source. The texts must outlive admin_reset(). */
struct topic_layout {
    int32_t n_partitions;
    int32_t n_replicas; /* -1: the cluster's default */
    bool is_inferred;   /* only the records are known, so `n_partitions` is a lower bound */
    bool is_compacted;
    int64_t retention_ms; /* the user expects older records to be deleted; -1: none */
    struct create_topics_request_config settings[LAYOUT_SETTINGS_MAX];
    int32_t n_settings;
};

/* Adds or replaces a setting; a null value removes the setting. Returns false, without a report, if
 * there are too many settings. */
bool layout_set(struct topic_layout *layout, struct text name, struct text value);

/* Reads the number of partitions and the topic-level settings. */
bool layout_read(struct shell *shell, const struct topic *topic, struct topic_layout *layout);

struct copy_target {
    struct ctl *ctl;
    const char *name;
    struct topic_layout layout;

    /* Set by the functions below. */
    struct leaders leaders; /* of this topic alone */
    struct uuid id;         /* when the topic was opened; zero: the cluster has no ids */
    int64_t max_batch_bytes;
    int64_t retention_ms; /* -1: records are not deleted by age */
    bool is_compacted;

    unsigned suspended; /* one bit for each timestamp setting that target_restore() restores */
};

/* Applies the flags to the layout, and checks that the cluster can be changed. */
bool target_prepare(struct copy_target *target);

/* Checks the rights on the topic together with those in `needed`, and then creates the topic if it
 * is missing. target_close() follows, also after a failure. */
bool target_open(struct copy_target *target, struct rights *needed);
void target_close(struct copy_target *target);

/* Sets `max_batch_bytes`, `retention_ms` and `is_compacted`. Updates `suspended`, which an earlier
 * run may have left, to the settings that would replace or reject the source's timestamps. */
bool target_read_settings(struct copy_target *target);

/* Suspends those settings, and waits until all leaders know that. */
bool target_suspend(struct copy_target *target);

/* Restores those settings, and clears `suspended`. */
bool target_restore(struct copy_target *target);

/* Looks up the leaders. Returns false if the topic was deleted and created again. */
bool target_refresh(struct copy_target *target);

static inline int32_t target_leader(const struct copy_target *target, int32_t partition)
{
    return leaders_of(&target->leaders, 0, partition);
}

/* Begins the time for the retries of one step. */
struct polling target_polling(const struct copy_target *target);

/* Pauses before a retry, resets the admin arenas, and looks up the leaders. Returns false, after
 * reporting `error` for `name`, if the error is final or if the time is up. */
bool target_retry(struct copy_target *target, struct polling *polling, const char *name,
                  int16_t error);

#endif
