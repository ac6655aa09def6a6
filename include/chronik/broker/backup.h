/* Backups of the metadata, and the restore of a new cluster from one (docs/operate/restore.md). */
#ifndef CHRONIK_BROKER_BACKUP_H
#define CHRONIK_BROKER_BACKUP_H

#include <chronik/broker/options.h>
#include <chronik/io/timer.h>
#include <chronik/meta/backup.h>

struct broker;

enum { BACKUPS_KEPT = 3, BACKUPS_DELETED_MAX = 16 /* after each backup */ };

/* The state of backup/writer.c. */
struct backup_writer {
    struct timer timer;
    struct bucket_request request;
    bool is_current;       /* this node has written a backup since it became the controller: */
    uint64_t index, base;  /* of that backup's image */
    unsigned n_intervals;  /* since then */
    bool is_failing;       /* and has logged that */
    bool has_warned;       /* of a missing secret */
    uint64_t number;       /* in the key of the last backup that was begun */
    uint64_t number_above; /* of a backup that was found with a higher one; 0: none */
    uint64_t found_ns;     /* when it was first found */
    char *obsolete[BACKUPS_DELETED_MAX]; /* keys to be deleted */
    unsigned n_obsolete;
};

/* Does nothing on a node without a bucket. */
void backup_writer_start(struct broker *broker);
void backup_writer_controller_changed(struct broker *broker);
void backup_writer_stop(struct broker *broker);

/* Before the first start with --restore: looks for the backup, and appends a description to
 * `found`, which stays empty if there is nothing to confirm. Returns 0, or the exit code after
 * logging the reason. */
int restore_preview(const struct options *options, struct diag *diag, struct buf *found);

/* Returns false, after logging the reason, if --restore does not fit the cluster at which this node
 * has registered. */
bool restore_is_consistent(const struct broker *broker);

/* Returns true if the cluster has yet to be restored; broker_serve() is called when it is. */
bool restore_start(struct broker *broker);
void restore_stop(struct broker *broker);

#endif
