/* A request of a test, which keeps its result. */
#ifndef CHRONIK_TESTS_UNIT_BUCKET_OUTCOME_H
#define CHRONIK_TESTS_UNIT_BUCKET_OUTCOME_H

#include "../io/io_test.h"

#include <chronik/bucket/bucket.h>
#include <errno.h>

struct outcome {
    struct bucket_request req;
    struct loop *loop;
    unsigned n_done;
    int error;
    char text[1024]; /* the message, the data, or the start of "key:size key:size " */
    char token[128];
    size_t n_objects;
    struct bucket_rules rules;
};

static inline void outcome_done(struct bucket_request *req, const struct bucket_result *result)
{
    struct outcome *outcome = container_of(req, struct outcome, req);
    struct buf text = { 0 };
    buf_printf(&text, "%s", result->error != 0 ? result->message : "");
    buf_put(&text, result->data.bytes.data, result->data.bytes.len);
    for (size_t i = 0; i < result->n_objects; i++) {
        buf_printf(&text, "%s:%d ", result->objects[i].key, (int)result->objects[i].size);
    }
    buf_put_u8(&text, 0);
    snprintf(outcome->text, sizeof outcome->text, "%s", (char *)text.data);
    snprintf(outcome->token, sizeof outcome->token, "%s", result->token ? result->token : "");
    buf_release(&text);
    outcome->n_done++;
    outcome->error = result->error;
    outcome->n_objects = result->n_objects;
    outcome->rules = result->rules;
    loop_stop(outcome->loop);
}

/* Waits for the request, and returns its error. */
static inline int outcome_wait(struct outcome *outcome)
{
    while (outcome->req.op != NULL) {
        loop_run(outcome->loop);
    }
    return outcome->error;
}

static inline struct slice slice_of(const char *text)
{
    return (struct slice){ .bytes = bytes_of(text, strlen(text)) };
}

#endif
