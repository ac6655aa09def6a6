/* Requests the topic's metadata with auto-creation until it has leaders. */
#include "await.h"

enum {
    AWAIT_PAUSE_MS = 100,
    AWAIT_MISSING = 10, /* tries; then the topic is not auto-created */
    AWAIT_LEADERS = 100,
};

bool await_topic(struct admin *admin, const char *name, struct topics *ret_topics,
                 enum await_origin *origin)
{
    struct metadata_request_topic asked = { .name = text_of(name) };
    struct metadata_request request = { .topics = &asked, .n_topics = 1 };
    bool was_missing = false, is_ready = false, may_come = true;
    for (unsigned n = 0; !is_ready && may_come; n++) {
        const struct metadata_response *response =
            admin_request(admin, &wire_metadata, 4, CLIENT_ANY, &request);
        if (response == NULL || response->n_topics != 1) {
            return false;
        }
        enum kafka_error error = response->topics->error;
        bool is_missing = error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        was_missing |= is_missing;
        is_ready = error == KAFKA_NONE && response->topics->n_partitions > 0;
        for (int32_t i = 0; is_ready && i < response->topics->n_partitions; i++) {
            is_ready = response->topics->partitions[i].leader_id >= 0;
        }
        may_come = n < (is_missing ? AWAIT_MISSING : AWAIT_LEADERS) &&
                   (error == KAFKA_NONE || kafka_error_retriable(error));
        if (!is_ready && may_come && request.allow_auto_topic_creation) {
            admin_sleep(admin, AWAIT_PAUSE_MS);
        }
        request.allow_auto_topic_creation = !admin->is_read_only; /* the first one only looks */
    }
    if (origin != NULL && was_missing) {
        *origin = is_ready ? AWAIT_CREATED : AWAIT_NOT_CREATED;
    }
    return topics_read(admin, (struct names){ .items = &name, .n = 1 }, ret_topics) &&
           ret_topics->n == 1;
}
