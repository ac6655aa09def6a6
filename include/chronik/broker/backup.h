/* Backups of the metadata, and the restore of a new cluster from one (docs/operate/backups.md). */
#ifndef CHRONIK_BROKER_BACKUP_H
#define CHRONIK_BROKER_BACKUP_H

#include <chronik/broker/options.h>
#include <chronik/io/timer.h>
#include <chronik/meta/backup.h>

struct broker;

struct stored_topic {
    struct uuid remote_id;
    char *name;
};

/* A backup that the bucket lists under this cluster's id. */
struct stored_backup {
    char *key; /* NULL: it is deleted */
    uint64_t size;
    enum history_case relation;  /* HISTORY_MISSING: it cannot be decoded */
    int64_t found_at;            /* image_base() when that was found; 0: it has yet to be read */
    bool is_refused;             /* the store has refused a request for it */
    struct stored_topic *topics; /* of a stray: those that were lost when it was read */
    size_t n_topics;
};

/* The state of backup/prune.c. */
struct backup_prune {
    struct stored_backup *backups, *current; /* the oldest first; that of the request */
    size_t n_backups;
    struct bucket_request request;
};

/* The state of backup/untiered.c. */
struct untiered_scan {
    int64_t accepted_at;           /* of the bucket record, when the scan began */
    struct untiered_topic *topics; /* by id */
    size_t n_topics, next;
    unsigned n_ticks;
    struct bucket_request request;
};

/* The state of backup/writer.c. */
struct backup_writer {
    struct timer timer;
    struct backup_encoder encoder;
    struct loop_task encode; /* its next step */
    struct bucket_request request;
    bool is_current;       /* this node has begun a backup since it became the controller: */
    uint64_t index, base;  /* of that backup's image */
    char *key;             /* of its object */
    uint64_t number;       /* in that key */
    unsigned n_intervals;  /* since it was written or looked for */
    uint64_t stored_ns;    /* when this controller's last backup was stored; 0: none was */
    uint64_t due_ns;       /* since when a backup has been due; 0: none is */
    char *failure;         /* of the last write; NULL: it has succeeded */
    bool has_warned;       /* of a missing secret */
    bool omits_secrets;    /* for lack of one */
    uint64_t number_above; /* of a backup that was found with a higher one; 0: none */
    uint64_t found_ns;     /* when it was first found */
    struct backup_prune prune;
    struct image *lost_image; /* of the newest stray that was read while topics are awaited */
    uint64_t lost_number;     /* of that backup */
    int64_t returned_at;      /* the acceptance whose lost topics the controller has been given */
    struct untiered_scan untiered;
};

/* Does nothing on a node without a bucket. */
void backup_writer_start(struct broker *broker);
void backup_writer_controller_changed(struct broker *broker);
void backup_writer_stop(struct broker *broker);

/* Returns the seconds for which a backup has been due. `arg` is the broker. */
double backup_writer_lag_s(const void *arg);

/* Takes the list of the cluster's backups. Returns their highest number if that is above the
 * writer's, else 0. */
uint64_t backup_prune_start(struct broker *broker, const struct bucket_result *list);
void backup_prune_step(struct broker *broker);

/* Call when the list is current. Passes on the lost topics once all backups have been read. */
void backup_prune_return_topics(struct broker *broker);
void backup_prune_release(struct backup_prune *prune);
bool stored_backup_is_stray(const struct stored_backup *backup);

void untiered_tick(struct broker *broker);
void untiered_release(struct untiered_scan *scan);

/* Returns true if this controller has found objects of a topic that never had a remote range. */
bool untiered_has_objects(const struct untiered_scan *scan, const struct image_topic *topic);

/* Before the first start with --restore: looks for the backup, and appends a description to
 * `found`, which stays empty if there is nothing to confirm. Returns 0, or the exit code after
 * logging the reason. */
int restore_preview(const struct options *options, struct diag *diag, struct buf *found);

/* Returns false, after logging the reason, if --restore does not fit the cluster at which this node
 * has registered. */
bool restore_is_consistent(const struct broker *broker);

/* Returns true if the cluster has yet to be restored; startup_run() is called when it is. */
bool restore_start(struct broker *broker);
void restore_stop(struct broker *broker);

#endif
