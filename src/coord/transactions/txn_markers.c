/* The end of a transaction: a marker in each of its partitions.
 *
 * The happy path: the record that decides is committed; each leader is told which of its partitions
 * get a marker, and answers when that is committed; after the last one the log says that the
 * transaction is complete, and the next one may begin.
 *
 * The decision stands whatever happens here. What fails is tried again, with the leaders of then,
 * also by the next coordinator: a second marker does no harm. A node without a lease sends no
 * markers and takes no refusal seriously, since its successor may have completed the transaction.
 *
 * A partition is its topic's name and its number, as in the log: a topic that was deleted and made
 * anew within the transaction may have records of it, and gets a marker. Only a partition that is
 * missing needs none. This node judges that by metadata at least as new as those of every leader
 * that asked about the partition. (A leader that asked an earlier coordinator had older metadata
 * than those that made this node the coordinator.)
 *
 * A restore that displaces a topic moves its records to a successor with another name. The marker
 * then goes to the successor too, whose leader accepts it once the records have been copied. */
#include "internal.h"

#include <chronik/base/backoff.h>
#include <chronik/coord/question.h> /* generated from src/coord/schema/question.api */
#include <chronik/meta/displaced.h>
#include <inttypes.h>

enum {
    RETRY_MS = 10,      /* the first time; then twice as long each time */
    RETRY_MAX_MS = 200, /* the next transaction waits, too */
    NO_LEADER = -1,
    UNNEEDED = -2,
    NAMED_MS = 1,

    /* A transaction that began so long after a displacement has no records in the successor. The
     * margin covers the differences between clocks, and leaders that lag. */
    DISPLACED_MARGIN_MS = 3600 * 1000,
};

/* A topic in which a partition needs a marker. Targets get their markers in the order of `ms`. */
struct marker_target {
    const struct image_topic *topic;
    int64_t ms; /* of its displacement; NAMED_MS for the topic that has the name */
};

struct marker_place {
    size_t at;  /* in txn->partitions, which stay as they are until all have their marker */
    int64_t ms; /* of the target */
};

/* One call to a leader, with its partitions. */
struct marker_call {
    struct coord_call call;
    struct list link; /* in txn->marking */
    struct txn *txn;
    size_t n;
    struct marker_place places[];
};

static void marker_call_free(struct marker_call *m)
{
    coord_call_cancel(&m->call);
    list_remove(&m->link);
    free(m);
}

/* The node that leads the partition's next target; NO_LEADER at the moment, or UNNEEDED. */
static int32_t marker_leader(const struct txn *txn, const struct txn_partition *p,
                             struct marker_target *ret_target)
{
    const struct image *image = coord_image(txn->all->log);
    struct marker_target to = { p->marked_ms == 0 ? image_topic(image, p->topic) : NULL, NAMED_MS };
    if (image_index(image) < p->image_index) {
        return NO_LEADER;
    }
    if (to.topic == NULL || p->index < 0 || p->index >= to.topic->n_partitions) {
        int64_t after_ms = max_i64(p->marked_ms, txn->id->facts.start_ms - DISPLACED_MARGIN_MS);
        struct displacement next = displacement_next(image, p->topic, p->index, after_ms);
        to = (struct marker_target){ next.successor, next.ms };
    }
    if (to.topic == NULL) {
        return UNNEEDED;
    }
    *ret_target = to;
    return to.topic->partitions[p->index].leader;
}

static void markers_again(struct txn *txn)
{
    if (!timer_is_set(&txn->timer)) {
        uint64_t delay_ms = backoff_delay(RETRY_MS, txn->n_retries++, RETRY_MAX_MS);
        timer_set_in(&txn->timer, delay_ms * NS_PER_MS);
    }
}

static void markers_complete(struct txn *txn)
{
    struct transactions *t = txn->all;
    struct text name = txn_id_name(txn->id);
    struct txn_facts next = txn_completed(&txn->id->facts);
    if (!kept_outcomes_record(txn) ||
        txn_append(t, name, TEXT_NULL, &next, NULL, 0) != KAFKA_NONE) {
        markers_again(txn);
        return;
    }
    txn_calls_wake(t, name); /* the record has freed `txn` */
}

/* ---- one leader -------------------------------------------------------------------------------*/

/* Returns true if the partition needs no further marker. A leader that knows a later epoch has seen
 * a later transaction, which cannot begin before this one is complete. */
static bool marker_is_there(const struct txn *txn, const struct txn_partition *p,
                            enum kafka_error error)
{
    bool is_outdated = error == KAFKA_INVALID_PRODUCER_EPOCH && coord_is_active(txn->all->log);
    if (is_outdated) {
        diag_error(
            txn->all->log->diag, DIAG_COORD,
            "a partition rejected a transaction marker because it has a newer producer epoch: "
            "compare the consumed records with the produced ones "
            "transactional_id=%.*s topic=%.*s partition=%" PRId32 " epoch=%d",
            TEXT_ARG(txn_id_name(txn->id)), TEXT_ARG(p->topic), p->index,
            (int)txn->id->facts.epoch);
    }
    return error == KAFKA_NONE || is_outdated;
}

static void markers_answered(struct coord_call *call, const void *answer)
{
    struct marker_call *m = container_of(call, struct marker_call, call);
    const struct txn_end_response *out = answer;
    struct txn *txn = m->txn;
    bool all = true;
    for (size_t i = 0; i < m->n; i++) {
        struct txn_partition *p = &txn->partitions[m->places[i].at];
        enum kafka_error error = out != NULL && (size_t)out->n_errors == m->n
                                     ? (enum kafka_error)out->errors[i]
                                     : KAFKA_NOT_LEADER_OR_FOLLOWER;
        bool is_there = marker_is_there(txn, p, error);
        struct marker_target next;
        p->marked_ms = is_there ? m->places[i].ms : p->marked_ms;
        p->marker =
            is_there && marker_leader(txn, p, &next) == UNNEEDED ? MARKER_THERE : MARKER_DUE;
        all = all && is_there;
    }
    marker_call_free(m);
    if (all) {
        markers_send(txn);
    } else {
        markers_again(txn);
    }
}

static bool markers_have_moved(const struct coord_call *call)
{
    const struct marker_call *m = container_of(call, struct marker_call, call);
    struct marker_target to;
    for (size_t i = 0; i < m->n; i++) {
        if (marker_leader(m->txn, &m->txn->partitions[m->places[i].at], &to) != call->node) {
            return true;
        }
    }
    return false;
}

/* Sends the leader all of its partitions that wait for a marker. */
static void markers_call_leader(struct txn *txn, int32_t leader)
{
    struct coord_log *log = txn->all->log;
    struct txn_end_request request = txn_end_request_default;
    struct marker_call *m = mem_zalloc(sizeof *m + txn->n_partitions * sizeof *m->places);
    request.partitions = mem_zalloc_array(txn->n_partitions, sizeof *request.partitions);
    for (size_t i = 0; i < txn->n_partitions; i++) {
        struct txn_partition *p = &txn->partitions[i];
        struct marker_target to = { 0 };
        if (p->marker == MARKER_DUE && marker_leader(txn, p, &to) == leader) {
            p->marker = MARKER_SENT;
            m->places[m->n++] = (struct marker_place){ i, to.ms };
            request.partitions[request.n_partitions++] = (struct txn_end_request_partition){
                .topic_id = to.topic->id,
                .partition = p->index,
                .leader_epoch = to.topic->partitions[p->index].leader_epoch,
                .is_displaced = to.ms != NAMED_MS,
            };
        }
    }
    request.producer_id = txn->id->facts.producer_id;
    request.producer_epoch = txn->id->facts.epoch;
    request.raised = txn->id->facts.raised;
    request.committed = txn->id->facts.state == TXN_PREPARE_COMMIT;
    request.coordinator_epoch = log->epoch;
    m->txn = txn;
    m->call.done = markers_answered;
    list_push_back(&txn->marking, &m->link);
    coord_call_leader(log->calls, &m->call, leader, &coord_txn_end, &request, markers_have_moved);
    free(request.partitions);
}

/* ---- all of them ------------------------------------------------------------------------------*/

void markers_send(struct txn *txn)
{
    bool complete = true, again = false;
    if (!coord_is_active(txn->all->log)) {
        markers_again(txn);
        return;
    }
    for (size_t i = 0; i < txn->n_partitions; i++) {
        struct txn_partition *p = &txn->partitions[i];
        struct marker_target to;
        int32_t leader = p->marker == MARKER_DUE ? marker_leader(txn, p, &to) : NO_LEADER;
        if (leader == UNNEEDED) {
            p->marker = MARKER_THERE;
        } else if (leader >= 0) {
            markers_call_leader(txn, leader);
        }
        complete = complete && p->marker == MARKER_THERE;
        again = again || p->marker == MARKER_DUE;
    }
    if (complete) {
        markers_complete(txn);
    } else if (again) {
        markers_again(txn);
    }
}

/* After a timeout the decision may still be committed. */
static void markers_decided(struct coord_wait *wait, enum kafka_error error)
{
    struct txn *txn = container_of(wait, struct txn, prepared);
    if (error == KAFKA_NONE) {
        markers_send(txn);
    } else if (error == KAFKA_COORDINATOR_NOT_AVAILABLE) {
        markers_begin(txn);
    } /* else another node coordinates, and goes on with it */
}

void markers_begin(struct txn *txn)
{
    txn->n_retries = 0;
    if (coord_wait(txn->all->log, &txn->prepared)) {
        markers_send(txn);
    }
}

void markers_init(struct txn *txn)
{
    txn->prepared.done = markers_decided;
    list_init(&txn->prepared.link);
    list_init(&txn->marking);
}

void markers_cancel(struct txn *txn)
{
    coord_wait_cancel(&txn->prepared);
    list_each (it, &txn->marking) {
        marker_call_free(container_of(it, struct marker_call, link));
    }
}
