/* A share group that works off the life's topics, with a dead-letter queue. Its consumers accept,
 * release, reject and renew records, sleep past their locks, and vanish. Findings:
 *
 *   delivered   a record is handed out after its acceptance or rejection was confirmed, or more
 *               often than the limit allows; an acknowledgement is confirmed although another
 *               consumer has got the record since, or has finished it
 *   delayed     a record is handed out during the delivery delay after its commit, or during the
 *               back-off after a confirmed release, by any leader and whatever wall clocks show
 *   stuck       at the end a record of the log is neither accepted nor in the dead-letter queue
 *
 * Deliveries by a former leader that has yet to learn of its successor are no finding. It is
 * fenced, so confirming their acknowledgements is one. */
#ifndef CHRONIK_TESTS_SIM_WORKLOAD_QUEUE_H
#define CHRONIK_TESTS_SIM_WORKLOAD_QUEUE_H

#include "../world/node.h"
#include "workload.h"

struct queue;

/* Makes the dead-letter queue and sets the group's settings. */
struct queue *queue_new(struct client *client, const struct history *history, struct node *nodes,
                        int16_t replication);

/* Returns true once all nodes have those settings; the consumers begin then. */
bool queue_is_ready(struct queue *queue);

/* From now on consumers accept all records at once. */
void queue_settle(struct queue *queue);

/* Call when producers are done. Returns true once all records are known to be finished. */
bool queue_is_drained(struct queue *queue);

/* Says on the trace which records are not. */
void queue_explain(const struct queue *queue);

#endif
