/* The topology of a Kafka Streams application, and what follows from it for the topics that exist.
 *
 * Subtopologies read source topics, pass records to each other through repartition topics, and save
 * their state in changelog topics. Each has one task for each partition of its widest input. A
 * repartition topic has a fixed number of partitions, or as many as its writer has tasks, or as
 * many as the topics that it is joined with; a changelog has one for each task.
 *
 * Pure functions. (Kafka 4.4: streams.topics.InternalTopicManager) */
#ifndef CHRONIK_SRC_COORD_GROUPS_STREAMS_TOPOLOGY_H
#define CHRONIK_SRC_COORD_GROUPS_STREAMS_TOPOLOGY_H

#include "tasks.h"

#include <chronik/coord/streams.h>
#include <chronik/coord/streams_record.h> /* generated from src/coord/schema/streams.rec */

enum {
    TOPOLOGY_BYTES_MAX = 500 << 10,
    TOPOLOGY_SUBTOPOLOGIES_MAX = 1000,
    TOPOLOGY_NAMES_MAX = 5000,       /* of topics, each time that they are named */
    TOPOLOGY_PARTITIONS_MAX = 50000, /* that all subtopologies read together; bounds the tasks */
};

struct topology_topic {
    struct text name;
    const struct streams_topology_value_topic_info *info; /* NULL: not an internal topic */
    bool is_source, is_repartition;
    int32_t reader;       /* index of the subtopology that reads it; -1: none does */
    int32_t n_partitions; /* set by the caller of topology_configure(); 0: it does not exist */
    int32_t n_wanted;     /* of an internal topic */
};

struct subtopology {
    const struct streams_topology_value_subtopology *spec;
    /* The inputs are source topics, then repartition topics. Sinks and changelogs follow. */
    struct topology_topic **inputs, **sinks, **changelogs;
    int32_t n_inputs;
    int32_t n_tasks;
};

struct topology {
    struct bytes value; /* of its record */
    int32_t epoch;
    struct subtopology *subtopologies; /* "0", "1", … "10": by length, then by bytes */
    size_t n_subtopologies;
    struct topology_topic *topics; /* by name */
    size_t n_topics;

    /* Of topology_configure(). Counts of tasks hold only while it is ready. */
    bool is_ready;
    enum streams_status status; /* why it is not */
    char detail[1024];
    size_t n_tasks, n_stateful_tasks;
};

/* The value of the record for the topology of a request. */
struct bytes topology_encode(const struct streams_group_heartbeat_request_topology *topology,
                             struct arena *arena);

/* The topology of a record, which points into `value`. Else NULL and a sentence that says what is
 * wrong with it. */
struct topology *topology_parse(struct bytes value, struct arena *arena, struct text *ret_message);

bool topology_equal(const struct topology *a, const struct topology *b);

/* Decides the numbers of partitions and tasks, or why the topics do not fit. */
void topology_configure(struct topology *topology);

/* Returns true for an internal topic that has to be created. */
static inline bool topology_topic_is_missing(const struct topology_topic *topic)
{
    return topic->info != NULL && topic->n_partitions == 0;
}

/* The order of subtopologies. */
int subtopology_id_compare(struct text a, struct text b);

/* NULL, and -1: there is none of that name. */
struct topology_topic *topology_find_topic(const struct topology *topology, struct text name);
int32_t topology_find_subtopology(const struct topology *topology, struct text id);

/* ---- tasks in messages ------------------------------------------------------------------------*/

/* Requests, replies and records list the tasks of a role by subtopology. Their elements have
 * different types, each of which is a prefix of struct streams_current_value_task_set. */
struct task_lists {
    const void *at;
    size_t size; /* of an element */
    int32_t n;
};

#define TASK_LISTS(message, field)                                                                 \
    ((struct task_lists){ (message)->field, sizeof *(message)->field, (message)->n_##field })

/* The lists of all roles of a message, as an initialiser. */
#define TASK_LISTS_BY_ROLE(message, suffix)                                                        \
    {                                                                                              \
        TASK_LISTS(message, active_tasks##suffix), TASK_LISTS(message, standby_tasks##suffix),     \
            TASK_LISTS(message, warmup_tasks##suffix)                                              \
    }

size_t task_lists_count(const struct task_lists lists[TASK_ROLES]);

/* The tasks of the lists; `epoch` for those without their own. Those of unknown subtopologies are
 * left out. */
struct tasks topology_get_tasks(const struct topology *topology,
                                const struct task_lists lists[TASK_ROLES], int32_t epoch,
                                struct arena *arena);

/* The lists of a role, as `*ret_n` elements of `size` bytes. */
void *topology_list_tasks(const struct topology *topology, const struct tasks *tasks,
                          enum task_role role, size_t size, struct arena *arena, int32_t *ret_n);

#define TASK_LISTS_PUT(message, field, topology, tasks, role, arena)                               \
    ((message)->field = topology_list_tasks(topology, tasks, role, sizeof *(message)->field,       \
                                            arena, &(message)->n_##field))

/* Sets the lists of all roles in a message. */
#define TASK_LISTS_PUT_BY_ROLE(message, suffix, topology, tasks, arena)                            \
    (TASK_LISTS_PUT(message, active_tasks##suffix, topology, tasks, TASK_ACTIVE, arena),           \
     TASK_LISTS_PUT(message, standby_tasks##suffix, topology, tasks, TASK_STANDBY, arena),         \
     TASK_LISTS_PUT(message, warmup_tasks##suffix, topology, tasks, TASK_WARMUP, arena))

#endif
