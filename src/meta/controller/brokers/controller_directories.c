/* The log directories of brokers.
 *
 * A broker with several (KIP-858) chooses the directory of each replica, and assigns the replica to
 * it here. It also says which directories have failed; their replicas are treated as those of a
 * fenced broker.
 *
 * A registration is compared with the directories that the broker had before. directory_judge()
 * decides about each old and each new directory. */
#include "controller_plan.h"

/* ---- registration -----------------------------------------------------------------------------*/

struct directory_registration {
    const struct meta_register_broker_request *request;
    const struct image_broker *before;
    struct decision *d;
    struct meta_register_broker_request_further *open; /* the first one, then the further ones */
    bool *unused;                                      /* of each of these */
    size_t n_open;
    struct examined_directory *examined; /* the directories of `before`, then the new ones */
    size_t n_examined;
    bool several; /* the broker has, or had, more than one */
};

static void registration_list_open(struct directory_registration *g)
{
    const struct meta_register_broker_request *request = g->request;
    g->n_open = 1 + (size_t)request->n_further;
    g->open = arena_zalloc_array(g->d->arena, g->n_open, sizeof *g->open);
    g->unused = arena_zalloc_array(g->d->arena, g->n_open, sizeof *g->unused);
    g->open[0] = (struct meta_register_broker_request_further){
        .id = request->n_directories > 0 ? request->directories[0] : UUID_ZERO,
        .damaged = request->damaged,
        .mark = request->mark,
    };
    if (request->n_places > 0) {
        g->open[0].path = request->places[0].path;
        g->open[0].mount = request->places[0].mount;
        g->open[0].bytes = request->places[0].bytes;
    }
    for (size_t i = 1; i < g->n_open; i++) {
        g->open[i] = request->further[i - 1];
    }
}

/* Finds a registered directory among the open directories, or else what is at its path. */
static struct examined_directory registration_locate(const struct directory_registration *g,
                                                     const struct image_directory *registered)
{
    struct examined_directory directory = { .registered = registered };
    struct directory_facts *facts = &directory.facts;
    facts->is_clean = g->request->previous_epoch == g->before->epoch;
    facts->presence = g->several ? PRESENCE_REMOVED : PRESENCE_REPLACED;
    if (g->request->unopened > 0) {
        facts->presence = PRESENCE_UNOPENED;
    }
    for (size_t i = 0; i < g->n_open && facts->presence != PRESENCE_OPEN; i++) {
        bool is_same = uuid_equal(&g->open[i].id, &registered->id);
        if (is_same || (registered->path != NULL && text_is(g->open[i].path, registered->path))) {
            directory.found = &g->open[i];
            facts->presence = is_same ? PRESENCE_OPEN : PRESENCE_REPLACED;
            facts->is_optional =
                i > 0 && (is_same || image_directory(g->before, &g->open[i].id) == NULL);
        }
    }
    return directory;
}

static void registration_examine(struct directory_registration *g, struct examination *x)
{
    size_t n_before = g->before != NULL ? g->before->n_directories : 0;
    int32_t n_unopened = 0;
    g->examined = arena_zalloc_array(x->arena, n_before + g->n_open, sizeof *g->examined);
    for (size_t i = 0; i < n_before; i++) {
        g->examined[g->n_examined++] = registration_locate(g, &g->before->directories[i]);
        n_unopened += g->examined[i].facts.presence == PRESENCE_UNOPENED;
    }
    for (size_t i = 0; i < g->n_open; i++) {
        if (g->before == NULL || image_directory(g->before, &g->open[i].id) == NULL) {
            g->examined[g->n_examined++].found = &g->open[i];
        }
    }
    for (size_t i = 0; i < g->n_examined; i++) {
        examination_add(x, &g->examined[i]);
    }
    for (size_t i = 0; i < n_before && node_plan_has(x->plan, PROBLEM_METADATA_OLDER); i++) {
        examination_add_as_old(x, &g->examined[i]);
    }
    if (n_unopened < g->request->unopened) {
        node_plan_add(x->plan, PROBLEM_DIRECTORY_UNREADABLE, text_of("log.dirs"),
                      text_of("This node has never used it."), TEXT_NULL);
    }
}

/* Turns the verdicts into fates. Returns false if a verdict refuses the node. */
static bool registration_judge(struct directory_registration *g, bool has_consent,
                               enum directory_fate *fates, struct command_register_broker *command)
{
    static const enum directory_fate FATES[] = {
        [VERDICT_USE] = DIRECTORY_ONLINE,
        [VERDICT_REFETCH] = DIRECTORY_OLDER,
        [VERDICT_GIVE_UP] = DIRECTORY_LOST,
        [VERDICT_OFFLINE] = DIRECTORY_OFFLINE,
    };
    for (size_t i = 0; i < g->n_examined; i++) {
        struct examined_directory *directory = &g->examined[i];
        directory->facts.has_consent = has_consent;
        struct directory_verdict verdict = directory_judge(&directory->facts);
        if (verdict.action == VERDICT_REFUSE) {
            return false;
        }
        fates[i] = FATES[verdict.action];
        check(fates[i] < DIRECTORY_OLDER || directory->facts.copies != COPIES_NONE || has_consent);
        if (directory->found != NULL && verdict.action == VERDICT_OFFLINE) {
            g->unused[directory->found - g->open] = true;
        } else if (directory->found != NULL && verdict.action == VERDICT_USE &&
                   directory->found->damaged) {
            fates[i] = DIRECTORY_DAMAGED;
        }
        command->is_ahead |= verdict.is_ahead;
    }
    check(!g->unused[0]);
    return true;
}

/* Older metadata may cease to be a problem when another broker serves, so the node waits. */
static enum kafka_error registration_error(const struct examination *x)
{
    bool may_pass = x->c->n_voters > 1 || !controller_is_voter(x->c, x->plan->node_id);
    for (size_t i = 0; i < x->plan->n_problems; i++) {
        may_pass &= x->plan->problems[i].problem == PROBLEM_METADATA_OLDER;
    }
    return may_pass ? KAFKA_BROKER_NOT_AVAILABLE : KAFKA_KAFKA_STORAGE_ERROR;
}

static void command_add_directory(struct command_register_broker *command,
                                  const struct meta_register_broker_request_further *directory)
{
    command->directories[command->n_directories++] = directory->id;
    command->places[command->n_places++] = (struct command_register_broker_place){
        .path = directory->path.data != NULL ? directory->path : text_of(""),
        .mount = directory->mount.data != NULL ? directory->mount : text_of(""),
        .bytes = directory->bytes,
    };
}

/* Lists the open directories that are used, then those that stay registered as offline. */
static void command_list_directories(struct command_register_broker *command,
                                     const struct directory_registration *g,
                                     const enum directory_fate *fates)
{
    size_t n_before = g->before != NULL ? g->before->n_directories : 0, n = g->n_open + n_before;
    command->directories = arena_zalloc_array(g->d->arena, n, sizeof *command->directories);
    command->places = arena_zalloc_array(g->d->arena, n, sizeof *command->places);
    command->offline = arena_zalloc_array(g->d->arena, n, sizeof *command->offline);
    command->n_directories = command->n_places = command->n_offline = 0;
    for (size_t i = 0; i < g->n_open; i++) {
        if (!g->unused[i]) {
            command_add_directory(command, &g->open[i]);
        }
    }
    for (size_t i = 0; i < n_before; i++) {
        const struct image_directory *old = &g->before->directories[i];
        if (fates[i] == DIRECTORY_OFFLINE) {
            command->offline[command->n_offline++] = old->id;
            command_add_directory(command, &(struct meta_register_broker_request_further){
                                               .id = old->id,
                                               .path = text_of(old->path),
                                               .mount = text_of(old->mount),
                                               .bytes = old->bytes });
        }
    }
}

bool controller_has_several_directories(const struct controller *c, const struct decision *d,
                                        const struct meta_register_broker_request *request)
{
    const struct image_broker *b = image_broker(c->image, d->id.node);
    return request->n_directories == 1 &&
           (request->n_further > 0 || request->unopened > 0 || (b != NULL && b->n_directories > 1));
}

bool controller_register_directories(const struct controller *c,
                                     const struct meta_register_broker_request *request,
                                     struct decision *d, struct meta_register_broker_response *r,
                                     struct command_register_broker *command,
                                     struct registered_directories *ret_directories)
{
    const struct image_broker *before = image_broker(c->image, d->id.node);
    struct directory_registration g = { .request = request, .before = before, .d = d };
    struct examination x = { c, before, d->arena, .plan = node_plan_new(d->id.node) };
    g.several = controller_has_several_directories(c, d, request);
    x.settings_index = request->settings_index;
    registration_list_open(&g);
    registration_examine(&g, &x);

    enum directory_fate *fates = arena_zalloc_array(d->arena, g.n_examined, sizeof *fates);
    enum plan_answer answer =
        examination_answer(&x, request->plan, request->consents, request->accept_loss);
    bool is_granted = answer != PLAN_UNSEEN &&
                      !node_plan_has(x.plan, PROBLEM_DIRECTORY_UNREADABLE) &&
                      registration_judge(&g, answer == PLAN_ACCEPTED, fates, command);
    if ((x.relies_on_others || command->is_ahead) && controller_fencing_may_be_due(c)) {
        is_granted = false; /* a dead broker would seem to serve */
    } else if (!is_granted) {
        r->error = request->plan.data != NULL ? registration_error(&x) : KAFKA_KAFKA_STORAGE_ERROR;
        examination_refuse(&x, &r->message, &r->plan);
    } else {
        if (g.several) {
            command_list_directories(command, &g, fates);
        }
        *ret_directories = (struct registered_directories){ fates, answer == PLAN_ACCEPTED };
    }
    node_plan_free(x.plan);
    return is_granted;
}

/* ---- while the broker runs --------------------------------------------------------------------*/

/* Adds the commands for directories that go offline or come back. Returns false if none does. */
static bool change_offline(struct controller *c, struct decision *d, const struct image_broker *b,
                           const struct meta_update_directories_request *request)
{
    enum directory_fate *fates = arena_zalloc_array(d->arena, b->n_directories, sizeof *fates);
    bool differs = false;
    for (unsigned i = 0; i < b->n_directories; i++) {
        bool offline =
            uuid_is_among(&b->directories[i].id, request->offline, (size_t)request->n_offline);
        fates[i] = offline ? DIRECTORY_OFFLINE : DIRECTORY_ONLINE;
        differs |= offline != b->directories[i].offline;
    }
    if (differs) {
        const struct command_set_directories command = { .broker = b->id,
                                                         .epoch = b->epoch,
                                                         .offline = request->offline,
                                                         .n_offline = request->n_offline };
        struct elector e;
        controller_elector(c, d, &e);
        elector_change_directories(&e, &(struct elector_directories){ b, fates, .assigns = true });
        controller_add_changes(c, d, &e);
        decision_add(d, COMMAND_SET_DIRECTORIES, 0, &command);
    }
    return differs;
}

enum decide_result decide_update_directories(struct controller *c, const void *in,
                                             struct decision *d, void *out)
{
    const struct meta_update_directories_request *request = in;
    struct meta_update_directories_response *r = out;
    const struct image_broker *b = image_broker(c->image, d->id.node);
    if (!controller_epoch_is(c, d, request->epoch)) {
        r->error = KAFKA_STALE_BROKER_EPOCH;
        return DECIDE_DONE;
    }
    if (decision_is_duplicate(c, d, 0) || b->n_directories < 2 ||
        change_offline(c, d, b, request)) {
        return DECIDE_DONE;
    }
    struct elector e;
    controller_elector(c, d, &e);
    for (int32_t i = 0; i < request->n_assignments; i++) {
        const struct meta_update_directories_request_assignment *a = &request->assignments[i];
        const struct image_partition *p = image_partition(c->image, &a->topic_id, a->partition);
        const struct image_directory *directory = image_directory(b, &a->directory);
        if (p != NULL && p->epoch == a->partition_epoch && directory != NULL &&
            image_has(p->replicas, p->n_replicas, b->id) &&
            !(a->is_empty && (p->leader < 0 || p->leader == b->id))) {
            elector_assign(&e, image_topic_by_id(c->image, &a->topic_id), a->partition, b,
                           directory, a->is_empty);
        }
    }
    if (e.outcome.awaits_ends) {
        controller_want_election(c);
    }
    decision_add_changes(d, 0, &e);
    return DECIDE_DONE;
}
