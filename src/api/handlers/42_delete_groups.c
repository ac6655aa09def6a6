/* DeleteGroups (key 42): deletes groups that have no members, and their offsets or the states of
 * their share partitions. Each is answered when its deletion is committed.
 *
 * Version notes: from 3 on an error may have a message; as in Kafka, these errors have none. */
#include "handlers.h"

#include "api/audit/internal.h"

struct deletion {
    struct coord_wait wait;
    struct deletions *all;
    struct delete_groups_response_result *reply;
};

struct deletions {
    struct request *request;
    size_t n_waiting;
    bool all_asked;
};

static void delete_groups_answer(struct deletions *all)
{
    if (all->all_asked && all->n_waiting == 0) {
        request_reply(all->request);
    }
}

static void delete_groups_done(struct coord_wait *wait, enum kafka_error error)
{
    struct deletion *deletion = container_of(wait, struct deletion, wait);
    if (error != KAFKA_NONE) {
        deletion->reply->error = (int16_t)error;
    }
    deletion->all->n_waiting--;
    delete_groups_answer(deletion->all);
}

static void delete_groups_share_done(struct share_admin *admin, enum kafka_error error)
{
    delete_groups_done(&((struct deletion *)admin->arg)->wait, error);
}

static void delete_one(struct deletions *all, struct text id,
                       struct delete_groups_response_result *reply)
{
    struct request *request = all->request;
    struct deletion *deletion = request_alloc(request, 1, sizeof *deletion);
    enum kafka_error error;
    struct groups *groups = api_groups(request, id, ACL_DELETE, &error);

    *deletion = (struct deletion){ .all = all, .reply = reply };
    deletion->wait.done = delete_groups_done;
    list_init(&deletion->wait.link);
    reply->group_id = id;
    if (groups != NULL && share_group_exists(groups, id)) {
        struct share_admin *admin =
            api_share_admin(request, SHARE_DELETE_GROUP, id, 0, delete_groups_share_done);
        admin->arg = deletion;
        all->n_waiting++;
        share_admin_start(groups, admin);
        return;
    }
    if (groups != NULL) {
        audit_note_group(request, groups, id, &reply->error);
        error = groups_delete(groups, id);
    }
    reply->error = (int16_t)error;
    if (groups_deletion_waits(error) && !coord_wait(groups_log(groups), &deletion->wait)) {
        all->n_waiting++;
    }
}

void handle_delete_groups(struct request *request)
{
    const struct delete_groups_request *in = request->body;
    struct delete_groups_response *out = request->reply;
    struct deletions *all = request_alloc(request, 1, sizeof *all);
    size_t n = (size_t)in->n_group_ids;
    const uint8_t *repeats = api_repeats(request, in->group_ids, n);

    all->request = request;
    out->results = request_items(request, n, delete_groups_response_result);
    for (size_t i = 0; i < n; i++) {
        if (repeats[i] != API_AGAIN) {
            delete_one(all, in->group_ids[i], &out->results[out->n_results++]);
        }
    }
    all->all_asked = true;
    delete_groups_answer(all);
}
