/* Hanging transactions: those that are open in a partition, and that no coordinator will end. */
#ifndef CHRONIK_TOOLS_ADMIN_HANGING_H
#define CHRONIK_TOOLS_ADMIN_HANGING_H

#include "admin.h"

struct hanging_txn {
    const struct describe_health_response_open_txn *open;
    int32_t leader;
};

struct hanging_txns {
    struct hanging_txn *items; /* by topic, partition and offset */
    size_t n;
    /* These have blocked consumers beyond the timeout that the producer's coordinator knows. */
    struct hanging_txn *overdue;
    size_t n_overdue;
    const char *gap; /* why there may be more; NULL: there are none on these nodes */
};

/* Asks these nodes, and reports nothing. It finds none unless all coordinators are among them. */
struct hanging_txns hanging_find(struct admin *admin, const int32_t *nodes, size_t n_nodes);

/* Writes an abort marker. A failure is reported. */
void hanging_abort(struct admin *admin, const struct hanging_txn *txn);

#endif
