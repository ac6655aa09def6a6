/* A simulated HTTP client of the nodes' registry listeners. It keeps one idle connection a node. */
#ifndef CHRONIK_TESTS_SIM_WORKLOAD_WEB_CLIENT_H
#define CHRONIK_TESTS_SIM_WORKLOAD_WEB_CLIENT_H

#include "client.h"

enum { NODE_REGISTRY_PORT = 8081 };

struct web_client {
    struct loop *loop;
    struct web_link *idle[CLIENT_NODES_MAX];
};

/* `status` is 0 if no response has come. */
typedef void web_answer(void *arg, unsigned status, const char *body);

/* `line` is "METHOD TARGET". `done` is called exactly once, never from inside. */
void web_ask(struct web_client *client, unsigned node, const char *line, const char *body,
             uint64_t timeout_ns, web_answer *done, void *arg);

#endif
