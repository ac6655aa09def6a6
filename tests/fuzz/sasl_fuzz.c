/* Sequences of logins into a whole broker, on a machine of the simulator: mechanisms; messages that
 * are right, wrong or none, with a header and without, one by one or all at once. Sessions end, and
 * the user is removed and made again.
 *
 * Whatever comes: no other request is answered before a login, or after the session or the user has
 * ended; and the right password still works afterwards.
 *
 * An input is a list of steps, each a byte that says what and some that say how. */
#include "input.h"
#include "lone_broker.h"

#include <chronik/io/net.h>
#include <chronik/sasl/scram.h>
#include <chronik/wire/frame.h>
#include <stdio.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define USER     "app"
#define PASSWORD "that nobody guesses"

enum {
    STEPS_MAX = 48,
    PORT = 9094,
    SESSION_MS = 2000,
    IDS = 0x5a5a0000, /* of our requests: so no message of a login begins */
    ID_MASK = 0xffff,
    REQUESTS_MAX = 2 * STEPS_MAX, /* of a connection */
};

/* A connection that wants to be let in. */
struct stranger {
    struct stream *stream; /* NULL: not connected */
    struct buf in;
    int32_t n_requests;
    struct {
        const struct wire_api *api;
        uint64_t at_ns;
    } asked[REQUESTS_MAX];
    bool raw_sasl; /* its messages have no header */
    enum sasl_mechanism mechanism;
    struct scram_client scram;
    bool has_begun;         /* with SCRAM */
    struct text question;   /* the broker's last message, in the arena */
    bool has_proved;        /* it has sent what only the password gives */
    uint64_t good_until_ns; /* its session; 0: it has none */
    bool was_served;
};

struct fuzz {
    struct bytes in;
    struct lone_broker lone;
    struct stranger stranger;
    struct arena arena;
    unsigned n_changed; /* answers to changes of the user */
};

/* ---- answers ----------------------------------------------------------------------------------*/

static void take_message(struct fuzz *f, struct bytes message)
{
    struct stranger *s = &f->stranger;
    s->question = arena_text(&f->arena, text_part((const char *)message.data, message.len));
    if (s->has_proved) {
        s->good_until_ns = world->now_ns + SESSION_MS * NS_PER_MS;
    }
}

static void take_frame(struct fuzz *f, struct bytes frame)
{
    struct stranger *s = &f->stranger;
    struct sasl_authenticate_response answer;
    int32_t id = frame.len >= sizeof id ? (int32_t)load_be32(frame.data) : 0;
    size_t left;
    if ((id & ~ID_MASK) != IDS) {
        take_message(f, frame);
        return;
    }
    const struct wire_api *api = s->asked[id & ID_MASK].api;
    if (api == &wire_sasl_authenticate) {
        struct wire_error error =
            frame_parse_response(frame, api, 1, &f->arena, &id, &answer, &left);
        check(error.result == WIRE_OK && left == 0);
        take_message(f, answer.auth_bytes);
    } else if (api == &wire_metadata) {
        if (s->asked[id & ID_MASK].at_ns > s->good_until_ns) {
            world_fail("a stranger is answered");
        }
        s->was_served = true;
    }
}

static void on_data(struct stream *stream, struct bytes data)
{
    struct fuzz *f = stream_owner(stream);
    struct buf *in = &f->stranger.in;
    size_t at = 0;
    buf_put(in, data.data, data.len);
    while (in->len - at >= FRAME_PREFIX &&
           in->len - at - FRAME_PREFIX >= load_be32(in->data + at)) {
        uint32_t len = load_be32(in->data + at);
        at += FRAME_PREFIX + len;
        take_frame(f, bytes_of(in->data + at - len, len));
    }
    memmove(in->data, in->data + at, in->len - at);
    in->len -= at;
}

static void on_opened(struct stream *stream)
{
    (void)stream;
}

static void on_closed(struct stream *stream, int error)
{
    struct stranger *s = &((struct fuzz *)stream_owner(stream))->stranger;
    (void)error;
    if (s->stream == stream) {
        scram_client_release(&s->scram);
        buf_release(&s->in);
        *s = (struct stranger){ .was_served = s->was_served };
    }
}

static const struct stream_handler HANDLER = { .opened = on_opened,
                                               .data = on_data,
                                               .closed = on_closed };

/* ---- requests ---------------------------------------------------------------------------------*/

static void be_connected(struct fuzz *f)
{
    struct stranger *s = &f->stranger;
    if (s->stream == NULL) {
        s->stream = stream_connect(f->lone.machine->loop, "n1", PORT, &HANDLER, f);
        scram_client_init(&s->scram, SASL_SCRAM_256);
    }
}

static void ask(struct fuzz *f, const struct wire_api *api, int16_t version, const void *body)
{
    struct stranger *s = &f->stranger;
    struct chain out = { 0 };
    be_connected(f);
    s->asked[s->n_requests].api = api;
    s->asked[s->n_requests].at_ns = world->now_ns;
    const struct request_header header = { .api_key = api->key,
                                           .api_version = version,
                                           .correlation_id = IDS | s->n_requests++ };
    frame_put_request(&out, api, &header, body);
    stream_send(s->stream, &out);
}

static void agree(struct fuzz *f, enum sasl_mechanism mechanism, bool raw_sasl)
{
    const struct sasl_handshake_request request = { .mechanism =
                                                        text_of(sasl_mechanism_name(mechanism)) };
    ask(f, &wire_sasl_handshake, raw_sasl ? 0 : 1, &request);
    f->stranger.raw_sasl = raw_sasl;
    f->stranger.mechanism = mechanism;
    f->stranger.has_begun = false;
}

static void say(struct fuzz *f, struct text message)
{
    struct chain out = { 0 };
    uint8_t prefix[FRAME_PREFIX];
    be_connected(f);
    if (!f->stranger.raw_sasl) {
        const struct sasl_authenticate_request request = { .auth_bytes = bytes_of(message.data,
                                                                                  message.len) };
        ask(f, &wire_sasl_authenticate, 1, &request);
        return;
    }
    store_be32(prefix, (uint32_t)message.len);
    chain_put(&out, prefix, sizeof prefix);
    chain_put(&out, message.data, message.len);
    stream_send(f->stranger.stream, &out);
}

/* What comes next of the mechanism, as far as it is known; with the password, or another one. */
static void say_properly(struct fuzz *f, bool is_right)
{
    struct stranger *s = &f->stranger;
    const char *password = is_right ? PASSWORD : "another";
    struct text message;
    be_connected(f);
    if (s->mechanism == SASL_PLAIN) {
        message = arena_printf(&f->arena, "%c" USER "%c%s", 0, 0, password);
        s->has_proved = s->has_proved || is_right;
    } else if (!s->has_begun) {
        scram_client_release(&s->scram);
        scram_client_init(&s->scram, s->mechanism);
        message = scram_client_begin(&s->scram, text_of(USER), text_of("x"));
        s->has_begun = true;
    } else if (scram_client_prove(&s->scram, bytes_of(s->question.data, s->question.len),
                                  text_of(password), &message)) {
        s->has_proved = s->has_proved || is_right;
        s->has_begun = false;
    } else {
        return;
    }
    say(f, message);
}

static void ask_for_topics(struct fuzz *f)
{
    const struct metadata_request request = { .n_topics = -1 };
    ask(f, &wire_metadata, 12, &request);
}

/* ---- the user ---------------------------------------------------------------------------------*/

static void changed(void *arg, const void *response)
{
    const struct alter_user_scram_credentials_response *answer = response;
    struct fuzz *f = arg;
    check(answer != NULL && answer->n_results == 1 && answer->results[0].error == KAFKA_NONE);
    f->n_changed++;
}

static void change_user(struct fuzz *f, const struct alter_user_scram_credentials_request *request)
{
    unsigned before = f->n_changed;
    struct machine *was = machine_enter(f->lone.machine);
    client_ask(&f->lone.client, 0, &wire_alter_user_scram_credentials, 0, request, 60 * NS_PER_S,
               changed, f);
    machine_leave(was);
    while (f->n_changed == before) {
        lone_broker_pass(100 * NS_PER_MS);
    }
}

static void add_user(struct fuzz *f)
{
    static uint8_t salted[CRYPTO_HASH_MAX]; /* takes time, so once for all inputs */
    static bool is_salted;
    struct scram_credential c = {
        .mechanism = SASL_SCRAM_256, .rounds = SCRAM_ROUNDS_MIN, .salt_len = 4, .salt = "salt"
    };
    if (!is_salted) {
        scram_salt_slowly(&c, text_of(PASSWORD), salted);
        is_salted = true;
    }
    struct alter_user_scram_credentials_request_upsertion user = {
        .name = text_of(USER),
        .mechanism = SASL_SCRAM_256,
        .iterations = c.rounds,
        .salt = bytes_of(c.salt, c.salt_len),
        .salted_password = bytes_of(salted, scram_key_len(SASL_SCRAM_256)),
    };
    change_user(f, &(struct alter_user_scram_credentials_request){ .upsertions = &user,
                                                                   .n_upsertions = 1 });
}

/* Clients that logged in with that password are unauthenticated again. */
static void remove_user(struct fuzz *f)
{
    struct alter_user_scram_credentials_request_deletion user = { .name = text_of(USER),
                                                                  .mechanism = SASL_SCRAM_256 };
    change_user(
        f, &(struct alter_user_scram_credentials_request){ .deletions = &user, .n_deletions = 1 });
    f->stranger.good_until_ns = 0;
    f->stranger.has_proved = false;
}

/* ---- steps ------------------------------------------------------------------------------------*/

static void one_step(struct fuzz *f)
{
    uint8_t step = input_byte(&f->in);
    const struct api_versions_request versions = { 0 };
    struct machine *was = machine_enter(f->lone.machine);
    switch (step % 8) {
    case 0:
        agree(f, input_byte(&f->in) % SASL_GSSAPI, step & 16); /* that one needs a KDC */
        break;
    case 1:
    case 2:
        say_properly(f, step % 8 == 1);
        break;
    case 3: {
        struct bytes message = input_bytes(&f->in, input_byte(&f->in));
        say(f, text_part((const char *)message.data, message.len));
        break;
    }
    case 4:
        ask_for_topics(f);
        break;
    case 5:
        ask(f, &wire_api_versions, 0, &versions);
        break;
    case 6:
        if (f->stranger.stream != NULL) {
            stream_close(f->stranger.stream);
        }
        break;
    case 7:
        machine_leave(was);
        if (step & 64) {
            remove_user(f);
            add_user(f);
        } else {
            lone_broker_pass((uint64_t)input_byte(&f->in) * 10 * NS_PER_MS);
        }
        return;
    }
    machine_leave(was);
    if (!(step & 8)) {
        lone_broker_pass(20 * NS_PER_MS);
    }
}

static void be_born(struct fuzz *f)
{
    lone_broker_init(&f->lone);
    node_set(&f->lone.node, "listeners=PLAINTEXT://n1:%d,SASL_PLAINTEXT://n1:%d", NODE_CLIENT_PORT,
             PORT);
    node_set(&f->lone.node, "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512");
    node_set(&f->lone.node, "connections.max.reauth.ms=%d", SESSION_MS);
    lone_broker_start(&f->lone);
    add_user(f);
}

/* On a new connection. */
static void must_let_in(struct fuzz *f, enum sasl_mechanism mechanism)
{
    struct machine *was = machine_enter(f->lone.machine);
    if (f->stranger.stream != NULL) {
        stream_close(f->stranger.stream);
        lone_broker_pass(NS_PER_S);
    }
    f->stranger.was_served = false;
    agree(f, mechanism, false);
    for (int messages = mechanism == SASL_PLAIN ? 1 : 2; messages > 0; messages--) {
        lone_broker_pass(100 * NS_PER_MS);
        say_properly(f, true);
    }
    lone_broker_pass(100 * NS_PER_MS);
    ask_for_topics(f);
    machine_leave(was);
    lone_broker_pass(100 * NS_PER_MS);
    if (!f->stranger.was_served) {
        world_fail("nobody can log in any more with %s", sasl_mechanism_name(mechanism));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct memory engine;
    memory_set_aside(&engine);
    struct fuzz *f = mem_zalloc(sizeof *f);
    f->in = bytes_of(data, size);
    arena_init(&f->arena, 0);
    be_born(f);
    for (unsigned i = 0; i < STEPS_MAX && f->in.len > 0; i++) {
        one_step(f);
    }
    must_let_in(f, size % 2 ? SASL_PLAIN : SASL_SCRAM_256);
    lone_broker_finish(&f->lone, &engine);
    return 0;
}
