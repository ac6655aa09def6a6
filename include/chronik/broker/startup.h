/* The steps of a start, in their order (src/broker/lifecycle/startup.c). */
#ifndef CHRONIK_BROKER_STARTUP_H
#define CHRONIK_BROKER_STARTUP_H

#include <chronik/base/bytes.h>

struct broker;

enum startup_step {
    STARTUP_OPEN_DIRECTORIES,
    STARTUP_CHECK_IDENTITY,
    STARTUP_FIND_METADATA,
    STARTUP_JOIN,
    STARTUP_OPEN_METADATA,
    STARTUP_LISTEN,
    STARTUP_REGISTER,
    STARTUP_WRITE_IDENTITY,
    STARTUP_KEEP_FORKED,
    STARTUP_STAMP,
    STARTUP_REPORT,
    STARTUP_RESTORE,
    STARTUP_START_REPLICAS,
    STARTUP_AWAIT_CALLS,
    STARTUP_UNFENCE,
    STARTUP_SERVE,
};

/* Runs the current step, for the first time or again. A stopping broker runs no step. */
void startup_run(struct broker *broker);

/* Ends the current step, and runs the next step. */
void startup_next(struct broker *broker);

/* Returns what the broker is doing, in a few words. */
const char *startup_text(const struct broker *broker);

/* Appends that text and what the step waits for: one line, for the log and for /readyz. */
void startup_explain(const struct broker *broker, struct buf *to);

#endif
