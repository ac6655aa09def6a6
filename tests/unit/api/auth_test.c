/* Passwords and rights, checked without a Kafka request by a broker in the simulator. */
#include "../../sim/world/network.h"
#include "../../sim/world/node.h"

#include <chronik/api/api.h>
#include <chronik/meta/features.h>
#include <stdio.h>

static const struct net_address ADDRESS = { .ip = { [10] = 0xff, 0xff, 10, 0, 0, 7 } };

struct caller {
    struct auth_attempt attempt; /* first: the callbacks get it */
    struct arena arena;
    bool has_left;
    unsigned n_results;
    enum auth_result result;
};

static bool caller_is_connected(const struct auth_attempt *attempt)
{
    return !((const struct caller *)attempt)->has_left;
}

static void caller_done(struct auth_attempt *attempt, enum auth_result result)
{
    struct caller *caller = (struct caller *)attempt;
    caller->n_results++;
    caller->result = result;
    arena_release(&caller->arena);
}

static void caller_start(struct caller *caller, struct node *node, const char *user,
                         const char *password)
{
    static struct image_config alice = { "alice", "secret" };
    static const struct image_configs PASSWORDS = { &alice, 1 };
    static const struct login_rules RULES = { .passwords = &PASSWORDS };
    *caller = (struct caller){ 0 };
    caller->attempt = (struct auth_attempt){
        .api = &node->broker->api,
        .arena = &caller->arena,
        .rules = &RULES,
        .mechanism = SASL_PLAIN,
        .is_connected = caller_is_connected,
        .done = caller_done,
        .client = { text_of(""), &ADDRESS, "WEB", TEXT_NULL },
    };
    struct machine *was = machine_enter(&node->machine);
    auth_check_password(&caller->attempt, text_of(user), text_of(password));
    machine_leave(was);
}

static void each_attempt_gets_one_result(struct node *node)
{
    static const struct {
        const char *user, *password;
        enum auth_result result;
    } CASES[] = {
        { "alice", "secret", AUTH_ACCEPTED }, { "bob", "leaves during the job", AUTH_ABANDONED },
        { "alice", "Secret", AUTH_REFUSED },  { "bob", "leaves the queue", AUTH_ABANDONED },
        { "bob", "secret", AUTH_REFUSED },
    };
    struct caller callers[countof(CASES)];
    for (size_t i = 0; i < countof(CASES); i++) {
        caller_start(&callers[i], node, CASES[i].user, CASES[i].password);
        callers[i].has_left = CASES[i].result == AUTH_ABANDONED;
    }
    world_run(world->now_ns + 10 * NS_PER_S);
    for (size_t i = 0; i < countof(CASES); i++) {
        check(callers[i].n_results == 1 && callers[i].result == CASES[i].result);
        check(text_is(callers[i].attempt.client.user, CASES[i].user));
    }
}

static void rights_follow_the_user_unless_the_authorizer_is_off(struct api *api)
{
    const struct auth_client alice = { text_of("alice"), &ADDRESS, "WEB", TEXT_NULL };
    const struct auth_client bob = { text_of("bob"), &ADDRESS, "WEB", TEXT_NULL };
    check(auth_permits_or_logs(api, &alice, "POST", ACL_TOPIC, text_of("t"), ACL_WRITE));
    check(!auth_permits_or_logs(api, &bob, "POST", ACL_TOPIC, text_of("t"), ACL_WRITE));
    check(!auth_permits(api, &bob, ACL_TOPIC, text_of("t"), ACL_WRITE));
    api->authorizer.is_on = false;
    check(auth_permits(api, &bob, ACL_TOPIC, text_of("t"), ACL_WRITE));
}

static void groups_count_before_the_level_is_raised(void)
{
    static struct node older;
    node_init(&older, 'o', 2, NULL, MIB(64));
    older.level = LEVEL_OF_TEAMS - 1;
    node_start(&older);
    world_run(world->now_ns + 60 * NS_PER_S);
    check(node_serves(&older));
    const struct request request = { .api = &older.broker->api,
                                     .principal.groups = blob_adopt(mem_strdup("ops"), 3) };
    check(text_is(authorize_groups_of(&request), "ops"));
    blob_unref(request.principal.groups);
}

int main(void)
{
    struct node node;
    world_open(mem_zalloc(sizeof *world), 1);
    network_open(mem_zalloc(sizeof *network), 100000);
    node_init(&node, 'n', 1, NULL, MIB(64));
    node_set(&node,
             "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    node_set(&node, "super.users=User:alice");
    node_start(&node);
    world_run(world->now_ns + 60 * NS_PER_S);
    check(node_serves(&node));
    each_attempt_gets_one_result(&node);
    struct machine *was = machine_enter(&node.machine);
    rights_follow_the_user_unless_the_authorizer_is_off(&node.broker->api);
    machine_leave(was);
    groups_count_before_the_level_is_raised();
    check(!world->failed);
    printf("passed\n");
    return 0;
}
