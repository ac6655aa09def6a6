/* A naive schema registry that follows the committed records of _schemas, and forgets none.
 *
 * Each record must keep the rules of ids, versions and compatibility, and have a request that
 * caused it. Each response must be right at some offset between the committed ends at its request
 * and at its arrival. Otherwise the life fails.
 *
 * Subjects and schemas are numbers. The model shares no code with the registry. */
#ifndef CHRONIK_TESTS_SIM_CHECKERS_SCHEMA_MODEL_H
#define CHRONIK_TESTS_SIM_CHECKERS_SCHEMA_MODEL_H

#include <chronik/base/text.h>

#define SCHEMAS_TOPIC  "_schemas"
#define CHECKED_TOPIC  "v0" /* its values need an id of subject 0 */
#define SUBJECT_FORMAT "v%d-value"

enum { SCHEMA_TEXT_MAX = 160, SCHEMA_LATEST = -1 };

enum schema_op {
    SCHEMA_REGISTER,
    SCHEMA_DELETE_VERSION,
    SCHEMA_DELETE_SUBJECT,
    SCHEMA_LOOK_UP,
    SCHEMA_GET_ID,
    SCHEMA_GET_VERSION,
    SCHEMA_LIST_VERSIONS,
    SCHEMA_VALIDATE, /* a Produce to CHECKED_TOPIC */
};

struct schema_version {
    int subject, number, id, schema;
};

struct schema_request {
    enum schema_op op;
    struct schema_version of; /* the parts that the operation names */
    bool deleted_too;         /* deleted=true, or permanent=true */

    /* The model's. */
    uint64_t sent_ns;
    int64_t sent_at; /* the committed end then */
    bool is_answered;
    int64_t acted_at; /* the end of a record that no other request can have caused; 0: none */
};

struct node;
struct partition;
struct schema_model;

/* Returns the schema's text, escaped for a JSON string. */
const char *schema_text(int schema, char text[SCHEMA_TEXT_MAX]);

struct schema_model *schema_model_new(void);

/* Takes the records that the node has appended or committed in its last turn. */
void schema_model_turn(struct schema_model *model, const struct node *node,
                       const struct partition *p);

/* The request stays allocated: without a response it may act at any later time. */
void schema_model_send(struct schema_model *model, struct schema_request *request);

/* `error` is the error_code, or 0. Not for a response that leaves the outcome open. */
void schema_model_answer(struct schema_model *model, struct schema_request *request, int error,
                         const char *body);

/* Draws a version of the subject, mostly a recent one. It may be deleted, or not exist yet. */
struct schema_version schema_model_draw(const struct schema_model *model, int subject);

/* Returns the number and the id that a new schema of the subject would get now. */
struct schema_version schema_model_next(const struct schema_model *model, int subject);

#endif
