/* What simulated clients do: make topics, produce to them, consume from them. */
#ifndef CHRONIK_TESTS_SIM_WORKLOAD_WORKLOAD_H
#define CHRONIK_TESTS_SIM_WORKLOAD_WORKLOAD_H

#include <chronik/wire/records.h>

#include "client.h"
#include "../checkers/history.h"

/* ---- who leads what, as one client knows it ---------------------------------------------------*/

/* Keys are partitions of a few topics; key k is partition `k - first key of the topic`. */
struct map_of_leaders {
    struct client *client;
    const struct history *history;
    int32_t *leaders;    /* node number (from 0 on) of each key; -1: not known */
    int32_t *epochs;     /* in which it leads */
    uint32_t *replicas;  /* a bit for each node that has one */
    struct uuid *topics; /* their ids */
    bool asking, abandoned;
    struct timer again;
    void (*changed)(void *arg);
    void *arg;
};

void leaders_init(struct map_of_leaders *leaders, struct client *client,
                  const struct history *history, void (*changed)(void *arg), void *arg);

/* Asks some node, soon. */
void leaders_refresh(struct map_of_leaders *leaders);

/* The answer is not wanted any more. */
void leaders_abandon(struct map_of_leaders *leaders);

/* ---- producers --------------------------------------------------------------------------------*/

struct producer_habits {
    int16_t acks;
    bool idempotent;
    bool eager;           /* see producer.c */
    unsigned window;      /* batches under way for a key */
    unsigned records_max; /* of a batch */
    size_t bytes_max;     /* of a value */
    uint64_t pause_ns;    /* between batches, about */
    uint64_t timeout_ns;
    enum codec codec;
    unsigned session; /* of an idempotent one: it ends once in so many batches; 0: never */
    unsigned first_key, n_keys; /* the keys that it writes to; no keys stand for all keys */
};

struct producer;

struct producer *producer_new(struct client *client, struct history *history, unsigned number,
                              const struct producer_habits *habits);

/* An idempotent one begins nothing new for a while. Then brokers may have forgotten it. */
void producer_rest(struct producer *producer);
void producer_go_on(struct producer *producer);

/* Writes no new records, and finishes what it has begun. Is that done? */
void producer_finish(struct producer *producer);
bool producer_is_done(const struct producer *producer);

/* Returns true if each of its keys has had a batch acknowledged that was begun after that time. */
bool producer_wrote_since(const struct producer *producer, uint64_t ns);

/* Returns how long the producer has been sending without getting any acknowledgement. */
uint64_t producer_waited_ns(const struct producer *producer);

/* Its topic goes: it asks for nothing more. Nothing is freed before the life ends. */
void producer_abandon(struct producer *producer);

/* ---- consumers --------------------------------------------------------------------------------*/

struct consumer;

/* Reads every key from its beginning, and tells the history under that name. */
struct consumer *consumer_new(struct client *client, struct history *history,
                              enum history_reader name);

/* Reads all tables from one node (from 0 on), be it leader or not, and tells the history what it
 * has found there. */
struct consumer *consumer_of_tables(struct client *client, struct history *history, unsigned node);

/* As producer_abandon(). */
void consumer_abandon(struct consumer *consumer);

/* Has it read everything that was acknowledged, or read by others, and as far as the nodes say
 * there is something? */
bool consumer_is_done(const struct consumer *consumer);

/* For a reader of tables that is done: forgets those that have left its node. */
void consumer_drop_moved(const struct consumer *consumer);

/* Says on the trace what it waits for. */
void consumer_explain(const struct consumer *consumer);

/* ---- topics -----------------------------------------------------------------------------------*/

struct topic_maker;

/* Makes a topic, again and again until it is there. `configs`: "name=value name=value". */
struct topic_maker *topic_maker_new(struct client *client, const char *topic, int32_t partitions,
                                    int16_t replication, const char *configs);
bool topic_maker_is_done(const struct topic_maker *maker);

#endif
