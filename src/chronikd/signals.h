/* Signals, mounts, and the watchdog of systemd.
 *
 *   SIGTERM, SIGINT   a clean stop; a second signal exits at once
 *   SIGHUP            reloads log levels and keys from the settings (reload.c)
 *   SIGUSR1           logs the state of the broker (state_dump.c) */
#ifndef CHRONIK_CHRONIKD_SIGNALS_H
#define CHRONIK_CHRONIKD_SIGNALS_H

#include "reload.h"

struct signals {
    struct broker *broker;
    struct reload *reload;
    struct file *metadata_dir; /* NULL if it is the first log directory */
    struct timer watchdog;
    uint64_t watchdog_ns; /* 0: there is no watchdog */
};

/* Installs the handlers; `signals` must outlive the loop. */
void signals_start(struct signals *signals, struct broker *broker,
                   const struct options_source *source);

/* Call it after the loop has ended. */
void signals_end(struct signals *signals);

#endif
