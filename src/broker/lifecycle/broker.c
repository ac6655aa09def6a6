/* The broker's life cycle, in the order of the states in broker.h. It begins and ends here;
 * startup.c and shutdown.c have the steps between. */
#include "broker/internal.h"

#include <chronik/base/refusal.h>
#include <chronik/base/states.h>
#include <chronik/io/offload.h>
#include <chronik/io/pool.h>
#include <chronik/mirror/status.h>
#include <errno.h>
#include <inttypes.h>

static const struct state BROKER_STATES[] = {
    [BROKER_RECOVERING] = {
        .name = "recovering",
        .next = STATE(BROKER_JOINING) | STATE(BROKER_STOPPING),
        .initial = true,
    },
    [BROKER_JOINING] = {
        .name = "joining",
        .next = STATE(BROKER_REPORTING) | STATE(BROKER_STOPPING),
    },
    [BROKER_REPORTING] = {
        .name = "reporting",
        .next = STATE(BROKER_SERVING) | STATE(BROKER_STOPPING),
    },
    [BROKER_SERVING] = { .name = "serving", .next = STATE(BROKER_STOPPING) },
    [BROKER_STOPPING] = { .name = "stopping", .next = STATE(BROKER_STOPPED) },
    [BROKER_STOPPED] = { .name = "stopped" },
};

enum { COMPLAIN_S = 5 };

/* The default memory for one directory's log tails. Reused memory stays in the CPU caches, while
 * touching a page for the first time costs more than everything else that is done with a record. */
enum { TAIL_BYTES = 128 * 1024 * 1024 };

void broker_move(struct broker *broker, enum broker_state state)
{
    state_move(BROKER_STATES, &broker->state, state);
}

void broker_fail(struct broker *broker, int exit_code)
{
    check(exit_code != EXIT_CLEAN);
    broker->exit_code = exit_code;
    broker_stop(broker);
}

void broker_restart(struct broker *broker, enum restart_action action)
{
    check(broker->state < BROKER_STOPPING);
    broker->consent.action = action;
    broker->restarts = true;
    broker_stop(broker);
}

void broker_fail_write(struct broker *broker, int error)
{
    diag_error(broker->diag, DIAG_BROKER, "cannot write into %s: %s; check the directory",
               broker->options->data_dir, strerror(-error));
    broker_fail(broker, EXIT_STORAGE);
}

int64_t broker_setting(const struct broker *broker, enum broker_setting which)
{
    struct config_layers layers = options_layers(broker->options);
    return config_number(&layers, which);
}

static void broker_repeat_step(struct timer *timer)
{
    startup_run(container_of(timer, struct broker, step_again));
}

static void watchdog_expired(struct timer *timer)
{
    struct broker *broker = container_of(timer, struct broker, watchdog);
    if (broker->state == BROKER_STOPPING) {
        diag_error(broker->diag, DIAG_BROKER,
                   "the stop took longer than chronik.shutdown.timeout.ms; exiting now");
        loop_stop(broker->loop);
        return;
    }
    struct buf reason = { 0 };
    startup_explain(broker, &reason);
    diag_warn(broker->diag, DIAG_BROKER, "not serving yet: %.*s", (int)reason.len,
              (char *)reason.data);
    buf_release(&reason);
    timer_set_in(timer, COMPLAIN_S * NS_PER_S);
}

/* ---- start -----------------------------------------------------------------------------------*/

static bool always_offloads(const struct broker *broker)
{
    struct config_layers layers = options_layers(broker->options);
    return text_is(config_text(&layers, SETTING_CHRONIK_NETWORK_OFFLOAD), "always");
}

void broker_configure_threads(struct broker *broker, const struct config_layers *layers)
{
    offload_configure(broker->loop, (unsigned)config_number(layers, SETTING_NUM_NETWORK_THREADS),
                      always_offloads(broker));
}

/* One processor is the loop's, and one is left to the kernel's network and disk work. */
static void reserve_threads(struct broker *broker)
{
    struct config_layers layers = options_layers(broker->options);
    int64_t spare = always_offloads(broker) ? config_number(&layers, SETTING_NUM_NETWORK_THREADS)
                                            : (int64_t)process_processors() - 2;
    loop_reserve_threads(broker->loop, broker->options->data_dirs, broker->options->n_data_dirs,
                         (unsigned)min_i64(max_i64(spare, 0), OFFLOAD_THREADS_MAX));
    offload_limit_memory(broker->loop, budget_network_bytes(broker_memory_bytes(broker)));
    broker_configure_threads(broker, &layers);
}

uint64_t broker_memory_bytes(const struct broker *broker)
{
    uint64_t bytes = (uint64_t)broker_setting(broker, SETTING_CHRONIK_MEMORY_BYTES);
    return bytes != 0 ? bytes : min_u64(process_memory_total() / BUDGET_FACTOR, GIB(4));
}

static int listen_all(struct broker *broker)
{
    const struct options *options = broker->options;
    struct server_limits limits = { .pipeline_max = 64, .frame_ns = 30 * NS_PER_S };
    limits.frame_bytes_max = (uint64_t)broker_setting(broker, SETTING_SOCKET_REQUEST_MAX_BYTES);
    uint64_t memory = broker_memory_bytes(broker);
    int64_t request_bytes = broker_setting(broker, SETTING_QUEUED_MAX_REQUEST_BYTES);
    limits.memory_bytes =
        request_bytes > 0 ? (uint64_t)request_bytes
                          : budget_request_bytes(memory, offload_stats(broker->loop)->threads > 0);
    limits.socket_bytes = budget_bytes(memory, BUDGET_SOCKETS);
    int64_t buffer_bytes = broker_setting(broker, SETTING_SOCKET_RECEIVE_BUFFER_BYTES);
    limits.socket_bytes_min = buffer_bytes < 0 ? UINT64_MAX : (uint64_t)buffer_bytes;
    limits.connections_max = (unsigned)broker_setting(broker, SETTING_MAX_CONNECTIONS);
    limits.connections_per_ip_max =
        (unsigned)broker_setting(broker, SETTING_MAX_CONNECTIONS_PER_IP);
    limits.login_bytes_max = (uint64_t)broker_setting(broker, SETTING_SASL_SERVER_MAX_RECEIVE_SIZE);
    int64_t idle_ms = broker_setting(broker, SETTING_CONNECTIONS_MAX_IDLE_MS);
    limits.idle_ns = ms_to_ns(idle_ms < 0 ? INT64_MAX : idle_ms);
    uint64_t steps = (uint64_t)broker_setting(broker, SETTING_QUOTA_WINDOW_NUM);
    limits.quota_step_ns =
        (uint64_t)broker_setting(broker, SETTING_QUOTA_WINDOW_SIZE_SECONDS) * NS_PER_S;
    limits.quota_window_ns = max_u64(steps - 1, 1) * limits.quota_step_ns;
    broker->server =
        server_new(broker->loop, broker->diag, &broker->api, &broker->replicas.responses, &limits);
    broker->ports = mem_zalloc_array(options->n_listeners, sizeof *broker->ports);
    broker->login_rules = mem_zalloc_array(options->n_listeners, sizeof *broker->login_rules);
    for (unsigned i = 0; i < options->n_listeners; i++) {
        const struct options_listener *l = &options->listeners[i];
        struct login_rules *rules = &broker->login_rules[i];
        *rules = (struct login_rules){ .mechanisms = l->mechanisms,
                                       .passwords = &l->passwords,
                                       .kerberos = l->kerberos,
                                       .session_ms = l->session_ms };
        if (l->issuer.place != NULL) {
            char *path = mem_sprintf("%s/chronik-oauth-keys.%s", options->data_dir, l->name);
            rules->issuer = issuer_new(broker->loop, broker->diag, &l->issuer, path);
            free(path);
        }
        int error = server_listen(broker->server, l->name, l->host, l->port, l->tls,
                                  l->mechanisms != 0 ? rules : NULL, &broker->ports[i]);
        if (error != 0) {
            require_descriptor("socket", error);
            diag_error(broker->diag, DIAG_BROKER,
                       "cannot listen: %s; free the port or change `%s` name=%s at=%s:%u",
                       strerror(-error), l->is_registry ? "chronik.registry.listener" : "listeners",
                       l->name, l->host, l->port);
            return EXIT_UNAVAILABLE;
        }
        server_trust_proxies(broker->server, l->name, l->proxy_networks);
    }
    return 0;
}

static double broker_count_open(const void *arg)
{
    const struct options *options = arg;
    unsigned n = 0;
    for (unsigned i = 0; i < options->n_listeners; i++) {
        n += options->listeners[i].is_open;
    }
    return n;
}

/* Only a warning: the network may be trusted. */
static void warn_open_listeners(struct broker *broker)
{
    const struct options *options = broker->options;
    metrics_gauge(&broker->metrics, "chronikd_open_listeners",
                  "PLAINTEXT listeners that other machines can reach.", "", broker_count_open,
                  options);
    for (unsigned i = 0; i < options->n_listeners; i++) {
        if (options->listeners[i].is_open) {
            diag_warn(broker->diag, DIAG_BROKER,
                      "any client that reaches port %u may do everything, and nothing is "
                      "encrypted: start "
                      "with --secure, or keep the port in a network that you trust",
                      broker->ports[i]);
            return;
        }
    }
}

void broker_open_stores(struct broker *broker)
{
    uint64_t tail = (uint64_t)broker_setting(broker, SETTING_CHRONIK_TAIL_BYTES);
    int64_t reserve = broker_setting(broker, SETTING_CHRONIK_DISK_RESERVE_BYTES);
    uint64_t memory = broker_memory_bytes(broker);
    const struct store_config config = {
        .memory_bytes = memory / broker->options->n_data_dirs,
        .tail_bytes = tail != 0 ? tail
                                : min_u64(budget_bytes(memory, BUDGET_TAILS),
                                          (uint64_t)TAIL_BYTES * broker->options->n_data_dirs),
        .tail_grows = tail == 0,
        .journal_bytes_max = (uint64_t)broker_setting(broker, SETTING_CHRONIK_JOURNAL_BYTES),
        .journal_chunk_bytes =
            (uint64_t)broker_setting(broker, SETTING_CHRONIK_JOURNAL_CHUNK_BYTES),
        .open_files_max = (unsigned)broker_setting(broker, SETTING_CHRONIK_OPEN_FILES_MAX),
        .reserve_bytes = reserve < 0 ? UINT64_MAX : (uint64_t)reserve,
        .producers = &broker->producers,
        .scrub_bytes = (uint64_t)broker_setting(broker, SETTING_CHRONIK_SCRUB_BYTES_PER_SECOND),
        .scrub_keeps_up = config_set_get(&broker->options->settings,
                                         text_of("chronik.scrub.bytes.per.second")) == NULL,
        .without_remote = broker->options->without_remote,
    };
    struct response_memory *responses = &broker->replicas.responses;
    responses->max = budget_bytes(memory, BUDGET_RESPONSES);
    responses->stores = &broker->stores;
    responses->held_max = config.tail_bytes + responses->max;
    producer_pool_init(&broker->producers, broker->loop,
                       &broker->coord.accounts.of[ACCOUNT_PRODUCERS]);
    directories_open(broker, &config);
}

int broker_start(struct broker *broker, struct loop *loop, struct process_log *log,
                 const struct options *options)
{
    uint8_t random[16];
    *broker = (struct broker){ .loop = loop, .log = log, .diag = &log->diag, .options = options };
    broker->started_ns = loop_clock_ns(loop);
    loop_random(loop, random, sizeof random);
    broker->incarnation = uuid_from_random(random);
    state_start(BROKER_STATES, &broker->state, BROKER_RECOVERING);
    timer_init(&broker->watchdog, loop, watchdog_expired);
    reserve_threads(broker);
    shutdown_init(broker);
    cluster_ca_init(broker);
    list_init(&broker->membership.writes);
    timer_init(&broker->membership.save_again, broker->loop, cluster_save_dismissal);
    timer_init(&broker->step_again, broker->loop, broker_repeat_step);
    consent_init(broker);
    list_init(&broker->scrapes);
    fencing_init(broker);
    readiness_init(broker);
    metrics_init(&broker->metrics);
    metrics_init(&broker->cluster_metrics);
    replicas_init(&broker->replicas, loop, broker->diag, -1, &options->settings);
    broker->replicas.memory_bytes = broker_memory_bytes(broker);
    api_init(&broker->api, loop, broker->diag, &options->settings, broker->replicas.memory_bytes);
    broker->api.authorizer.default_super_user = options->default_super_user;
    coord_init(&broker->coord, loop, broker->diag, &broker->replicas, &options->settings,
               broker_memory_bytes(broker));
    broker_retention_init(broker);
    broker->api.replicas = &broker->replicas;
    broker->api.coord = &broker->coord;

    int code = broker_open_bucket(broker, broker_memory_bytes(broker));
    code = code ? code : listen_all(broker);
    code = code ? code : cluster_open(broker);
    code = code ? code : admin_open(broker);
    if (code != 0) {
        broker->exit_code = code;
        return code;
    }
    registry_listener_open(broker);
    warn_open_listeners(broker);
    server_metrics(broker->server, &broker->metrics);
    replicas_metrics(&broker->replicas, &broker->metrics);
    coord_metrics(&broker->coord, &broker->metrics);
    mirrors_metrics(&broker->api.mirrors, &broker->metrics);
    api_metrics(&broker->api, &broker->metrics);
    timer_set_in(&broker->watchdog, COMPLAIN_S * NS_PER_S);
    consent_watch(broker);
    startup_run(broker);
    return 0;
}

int broker_finish(struct broker *broker)
{
    bool orderly = broker->state == BROKER_STOPPED;
    int exit_code = broker->exit_code;
    if (orderly) {
        diag_info(broker->diag, DIAG_BROKER, "stopped");
        admin_close(broker);
        peers_free(broker->peers);
        voters_clear(broker);
        buf_release(&broker->membership.reached.list);
        api_release(&broker->api);
        /* Completes the requests that still wait in partitions. */
        replicas_release(&broker->replicas);
        server_free(broker->server);
        directories_free(broker);
        producer_pool_release(&broker->producers);
        meta_free(broker->meta);
    }
    metrics_release(&broker->metrics);
    metrics_release(&broker->cluster_metrics);
    consent_release(broker);
    cluster_ca_release(broker);
    for (unsigned i = 0; i < broker->options->n_listeners && broker->login_rules != NULL; i++) {
        issuer_free(broker->login_rules[i].issuer);
    }
    free(broker->ports);
    free(broker->login_rules);
    return exit_code;
}
