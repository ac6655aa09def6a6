/* The broker's log directories: opening them, their identity, their failures, closing them.
 *
 * The first directory has the node's own files, and has to open. Any other may fail, at the start
 * or later: it is offline until the next start, and the node serves on with the rest. The process
 * ends when the directory with the metadata fails, or the last one; or if the controller does not
 * learn of a failure within log.dir.failure.timeout.ms. */
#ifndef CHRONIK_BROKER_DIRECTORIES_H
#define CHRONIK_BROKER_DIRECTORIES_H

#include <chronik/io/timer.h>
#include <chronik/storage/stores.h>

struct broker;

struct broker_directory {
    struct broker *broker;
    struct store *store;
    bool is_open;
    bool is_late;             /* the start does not wait for it */
    bool is_done;             /* closed, or could not be opened: the store may be freed */
    bool followers_are_first; /* they were resumed first when the store last had room again */
    struct timer timeout;     /* log.dir.failure.timeout.ms */
};

struct broker_directories {
    struct broker_directory items[STORES_MAX]; /* of options->data_dirs */
    struct store *usable[STORES_MAX];          /* the items of broker->stores */
    unsigned n_opening, n_closing;
    size_t n_rejected; /* open, but not used: the controller expects others at their paths */
    bool are_closed;
    bool report_lacks_space;
};

/* Opens all, each with a share of the memory and the files in `config`; then calls
 * startup_next(). */
void directories_open(struct broker *broker, const struct store_config *config);

/* The step that determines the node's id, and refuses directories of other nodes or clusters. */
void directories_check_identity(struct broker *broker);

/* Closes all cleanly, unless some are still being recovered; then calls shutdown_cluster(). */
void directories_close(struct broker *broker);
void directories_free(struct broker *broker);

/* Returns the first directory's identity, with the cluster id and node id that any of them has. */
struct store_identity directories_identity(const struct broker *broker);

/* Writes the cluster id ("": none) and the node's id where they differ; `done` gets 0 or -errno,
 * and may be called at once. */
void directories_set_identity(struct broker *broker, const char *cluster_id,
                              void (*done)(void *arg, int error));

/* Returns the broker epoch in which all directories that are not new were stopped cleanly, or
 * -1. */
int64_t directories_clean_epoch(const struct broker *broker);

/* Returns the number of logs that the directories had when they were opened. */
uint64_t directories_count_logs(const struct broker *broker);

/* After the registration: stops using directories that the controller has not accepted. Returns
 * false, after logging, if the cluster's level does not allow several. */
bool directories_registered(struct broker *broker);

/* Returns true if the node cannot serve without the store: it has the metadata, or no other is
 * online. */
bool directory_is_vital(const struct broker *broker, const struct store *store);

/* Goes on with the start as if the directory, which is still opening, had failed. */
void directory_skip(struct broker_directory *directory);

#endif
