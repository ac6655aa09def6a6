/* A simulated machine that runs chronikctl, its console and Kafka's scripts. Their sockets, files,
 * threads and time are the simulator's, so no input reaches the real machine. */
#ifndef CHRONIK_TESTS_FUZZ_WORKSTATION_H
#define CHRONIK_TESTS_FUZZ_WORKSTATION_H

#include "../sim/world/machine.h"

#include <chronik/http/parser.h>

extern struct machine *workstation; /* its host name is "tools" */

void workstation_open(void);
void workstation_write(const char *path, const char *content);

/* Starts a command line, whose words are separated by spaces, and waits for at most `ns`. Returns
 * the exit code, or -1 if the program still runs. */
int workstation_run(const char *line, bool is_screen, uint64_t ns);

/* Stops the running programs for good, but leaves their connections open. */
void workstation_freeze(void);

/* Lets time pass until `*is_done`, which may be NULL, for at most `ns` and a bounded number of
 * events. Aborts if one of the simulator's rules is violated. */
void workstation_wait(const bool *is_done, uint64_t ns);

/* One HTTP request, on a connection of its own. */
struct exchange {
    struct stream *stream;
    struct http_parser response;
    bool is_done;
    struct http_call *call; /* of a tool; NULL for a browser's request */
};

struct exchange *workstation_browse(uint16_t port, struct bytes request);

#endif
