/* Sets the site up with the tools themselves, and forks it for each input. */
#include "site.h"

#include "../sim/workload/client.h"
#include "../sim/world/network.h"
#include "../support/tokens.h"
#include "tamper.h"

#include <chronik/http/server.h>
#include <chronik/meta/features.h>
#include <jansson.h>
#include <sanitizer/allocator_interface.h>
#include <sanitizer/common_interface_defs.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SITE_NODES = 3, SITE_CPU_S = 15 };

static struct {
    struct world world;
    struct network network;
    struct node nodes[SITE_NODES + 1];
    struct signer signer;
    struct http_server *provider;
    struct tls *tls;
    struct arena arena;
    uint8_t *counters, *shared; /* libFuzzer's coverage counters, and the child's copy */
    size_t n_counters;
} site;

static const char RESOURCES[] =
    "topics:\n"
    "- {name: orders, partitions: 2, replicas: 2, settings: {retention.ms: 30d}}\n"
    "- {name: jobs, partitions: 1}\n"
    "- {name: gone, partitions: 1}\n"
    "- {name: dlq.jobs, partitions: 1, settings: {errors.deadletterqueue.group.enable: true}}\n"
    "groups: [{name: workers, settings: {share.auto.offset.reset: earliest,\n"
    "          errors.deadletterqueue.topic.name: dlq.jobs}}]\n"
    "policies: [{prefix: orders, rules: {max.total.partitions: 20}}]\n"
    "schemas: [{subject: orders-value, compatibility: FULL, versions: {file: order.avsc}}]\n"
    "quotas: [{user: app, producer_byte_rate: 10M}]\n"
    "users: [{name: app, password-file: password}]\n"
    "acls: [{principal: team, allow: read, topic: orders*}]\n";

static const char *const SETTINGS[] = {
    "chronik.cluster.secret=a secret of the simulator",
    "chronik.admin.listener=",
    "chronik.journal.chunk.bytes=65536",
    "chronik.journal.bytes=1048576",
    "chronik.disk.reserve.bytes=65536",
    "offsets.topic.num.partitions=1",
    "transaction.state.log.num.partitions=1",
    "share.coordinator.state.topic.num.partitions=1",
    "group.initial.rebalance.delay.ms=0",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS;User:app",
    "delegation.token.secret.key=another secret of the simulator",
    "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
    "sasl.oauthbearer.jwks.endpoint.url=https://idp/keys",
    "sasl.oauthbearer.expected.audience=kafka",
    "sasl.oauthbearer.expected.issuer=https://idp",
};

/* ---- the provider -----------------------------------------------------------------------------*/

const char *site_token(struct text nonce)
{
    struct buf claims = { 0 };
    unsigned status;
    long long now_s = sound_wall_ms() / 1000;
    buf_printf(&claims,
               "{\"iss\":\"https://idp\",\"sub\":\"app\",\"aud\":\"kafka\",\"azp\":\"kafka\","
               "\"iat\":%lld,\"exp\":%lld,\"nonce\":\"%.*s\"}",
               now_s, now_s + 6, TEXT_ARG(nonce));
    tamper_document("claims", &status, &claims);
    buf_put_u8(&claims, '\0');
    return sign_token(&site.arena, &site.signer, "{\"alg\":\"EdDSA\",\"kid\":\"k\"}",
                      (char *)claims.data)
        .data;
}

/* The provider has no state: an authorization code is the nonce of its login. */
static void site_provide(void *arg, struct http_request *request)
{
    struct http_reply reply = { .status = 200, .content_type = "application/json" };
    (void)arg;
    if (strcmp(request->path, "/keys") == 0) {
        buf_printf(&reply.body, "{\"keys\":[%s]}", signer_jwk(&site.arena, &site.signer).data);
        tamper_document("keys", &reply.status, &reply.body);
    } else if (strcmp(request->path, "/token") == 0) {
        struct text form = text_part((const char *)request->body.data, request->body.len),
                    code = text_of("");
        while (form.len > 0) {
            struct text value = text_cut(&form, '&');
            code = text_is(text_cut(&value, '='), "code") ? value : code;
        }
        const char *access = site_token(code), *id = site_token(code);
        buf_printf(&reply.body,
                   "{\"access_token\":\"%s\",\"expires_in\":4,\"id_token\":\"%s\","
                   "\"refresh_token\":\"r\",\"scope\":\"openid\"}",
                   access, id);
        tamper_document("tokens", &reply.status, &reply.body);
    } else {
        buf_printf(&reply.body,
                   "{\"issuer\":\"https://idp\",\"jwks_uri\":\"https://idp/keys\","
                   "\"authorization_endpoint\":\"https://idp/login\","
                   "\"token_endpoint\":\"https://idp/token\","
                   "\"end_session_endpoint\":\"https://idp/logout\","
                   "\"token_endpoint_auth_methods_supported\":[\"client_secret_basic\"]}");
        tamper_document("discovery", &reply.status, &reply.body);
    }
    http_respond(request, &reply);
}

static void site_accepted(void *arg, struct stream *stream)
{
    (void)arg;
    http_accept(site.provider, stream, site.tls);
}

static void site_start_provider(void)
{
    static const uint8_t KEY[32] = { 1 }; /* a fixed key makes the runs repeatable */
    const struct http_options options = { .handler = site_provide,
                                          .max_body = MIB(1),
                                          .memory_bytes = MIB(16),
                                          .max_connections = 64,
                                          .request_s = 10,
                                          .methods = "GET, POST" };
    struct machine *machine = client_machine("idp"), *was = machine_enter(machine);
    struct listener *listener;
    site.signer =
        (struct signer){ EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, KEY, sizeof KEY), "k",
                         "EdDSA" };
    site.tls = tls_node();
    site.provider = http_server_new(machine->loop, &options);
    check(listener_open(machine->loop, "idp", 443, site_accepted, NULL, &listener) == 0);
    machine_leave(was);
}

/* ---- the clusters -----------------------------------------------------------------------------*/

static void site_start_node(struct node *node, char cluster, int32_t id, const char *peers)
{
    node_init(node, cluster, id, peers, MIB(1024));
    for (size_t i = 0; i < countof(SETTINGS); i++) {
        node_set(node, "%s", SETTINGS[i]);
    }
    const char *host = node->machine.name;
    node_set(node, "listeners=PLAINTEXT://%s:9092,SASL_PLAINTEXT://%s:9094", host, host);
    node_set(node, "chronik.registry.listener=http://%s:8081", host);
    node->level = LEVEL_MAX;
    node_start(node);
}

struct node *site_add_cluster(void)
{
    site_start_node(&site.nodes[SITE_NODES], 'm', 1, NULL);
    workstation_wait(NULL, NS_PER_S);
    return &site.nodes[SITE_NODES];
}

void site_prepare(const char *bootstrap, const char *command)
{
    char *line = mem_sprintf("%s --bootstrap-server %s", command, bootstrap);
    if (workstation_run(line, false, 60 * NS_PER_S) != 0) {
        fprintf(stderr, "ERROR: %s has failed; CHRONIK_FUZZ_TRACE=1 shows why\n", line);
        abort();
    }
}

static void site_answered(void *arg, const void *response)
{
    const struct init_producer_id_response *given = response;
    if (arg != NULL && given != NULL && given->error == KAFKA_NONE) {
        *(struct init_producer_id_response *)arg = *given;
    }
}

/* Registers a transactional id, which no command does. The lookup creates the coordinator. */
static void site_add_transactional_id(void)
{
    static struct client client;
    static struct init_producer_id_response producer = { .producer_id = -1 };
    const struct init_producer_id_request init = { .transactional_id = text_of("payments"),
                                                   .transaction_timeout_ms = 600000 };
    client_init(&client, workstation, SITE_NODES);
    workstation_run("transaction describe payments --bootstrap-server n1:9092", false, NS_PER_S);
    for (unsigned i = 0; producer.producer_id < 0; i++) {
        check(i < 100);
        client_ask(&client, i % SITE_NODES, &wire_init_producer_id, 1, &init, NS_PER_S,
                   site_answered, &producer);
        workstation_wait(NULL, NS_PER_S / 4);
    }
}

void site_open(void)
{
    static const char *const COMMANDS[] = {
        "user create app --password-file /password",
        "apply -f /cluster.yaml --yes",
        "produce orders --partition 0 --schema orders-value",
        "produce orders --partition 1 -z zstd",
        "produce jobs",
        "produce gone",
        "topic delete gone --yes",
        "consume orders -g billing -n 4",
        "topic trim orders --before 0=1 --yes",
        "queue consume jobs -g workers -n 1 --acknowledge reject",
    };
    json_set_alloc_funcs(malloc, free); /* free() gets the result of json_dumps() */
    world_open(&site.world, 1);
    world->is_scripted = true;
    world->verbose = getenv("CHRONIK_FUZZ_TRACE") != NULL;
    network_open(&site.network, 100000);
    site_start_provider();
    for (int32_t id = 1; id <= SITE_NODES; id++) {
        site_start_node(&site.nodes[id - 1], 'n', id, "1@n1:9093,2@n2:9093,3@n3:9093");
    }
    workstation_open();
    tamper_aim(workstation);
    workstation_write("/cluster.yaml", RESOURCES);
    workstation_write("/plain", "basic.auth.user.info=app:sesame");
    workstation_write("/password", "sesame");
    workstation_write("/order.avsc", "{\"type\":\"record\",\"name\":\"Order\","
                                     "\"fields\":[{\"name\":\"id\",\"type\":\"int\"}]}");
    workstation_wait(NULL, 5 * NS_PER_S);
    for (size_t i = 0; i < countof(COMMANDS); i++) {
        site_prepare("n1:9092 --command-config /plain", COMMANDS[i]);
    }
    site_add_transactional_id();
    check(workstation_run("consume orders -g live --bootstrap-server n1:9092", false, NS_PER_S) <
          0);
    workstation_freeze(); /* the group keeps its member */
}

/* ---- inputs -----------------------------------------------------------------------------------*/

void __real___sanitizer_cov_8bit_counters_init(uint8_t *start, uint8_t *stop);
void __wrap___sanitizer_cov_8bit_counters_init(uint8_t *start, uint8_t *stop);

void __wrap___sanitizer_cov_8bit_counters_init(uint8_t *start, uint8_t *stop)
{
    site.counters = start;
    site.n_counters = (size_t)(stop - start);
    __real___sanitizer_cov_8bit_counters_init(start, stop);
}

static void site_child_fails(int signum)
{
    __sanitizer_print_stack_trace(); /* NOLINT(bugprone-signal-handler): the child ends anyway */
    _exit(signum);
}

/* Counts are reduced to 1, because the number of a cluster's heartbeats is no new behaviour. */
__attribute__((no_sanitize("address", "undefined", "coverage"))) static void
site_copy_counters(uint8_t *to, const uint8_t *from, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        to[i] = from[i] != 0;
    }
}

void site_fork(void (*run)(struct bytes in), struct bytes in)
{
    size_t n = site.n_counters;
    int status;
    if (site.shared == NULL) {
        site.shared = mmap(NULL, n, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
        check(site.shared != MAP_FAILED);
        __sanitizer_purge_allocator(); /* each child would otherwise empty the same quarantine */
    }
    pid_t child = fork();
    check(child >= 0);
    if (child == 0) {
        __sanitizer_set_death_callback(NULL); /* the parent saves the input */
        signal(SIGABRT, site_child_fails);
        signal(SIGPROF, site_child_fails);
        setitimer(ITIMER_PROF, &(struct itimerval){ .it_value.tv_sec = SITE_CPU_S }, NULL);
        run(in);
        site_copy_counters(site.shared, site.counters, n);
        _exit(0);
    }
    while (waitpid(child, &status, 0) != child) { /* libFuzzer's alarm interrupts the wait */
    }
    if (status != 0) {
        abort();
    }
    memcpy(site.counters, site.shared, n);
}
