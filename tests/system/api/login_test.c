/* Logins on a listener that wants one: what is served before, each mechanism, and every refusal. */
#include "../../support/certificates.h"
#include "logins.h"

#include <chronik/io/file.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <time.h>

/* Passwords that must never be seen anywhere. */
#define ADMIN_PASSWORD "planted-admin-4711"
#define USER_PASSWORD  "planted-user-4712"

static const char *const SETTINGS[] = {
    "listeners=SASL_PLAINTEXT://localhost:0",
    "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
    ("listener.name.sasl_plaintext.plain.sasl.jaas.config=PlainLoginModule required "
     "user_admin=\"" ADMIN_PASSWORD "\";"),
    "chronik.log.level=debug",
    NULL,
};

/* ---- users ------------------------------------------------------------------------------------*/

/* The administrator gives the user a password, or takes it away. */
static void set_user_with(struct daemon *daemon, const char *user, enum sasl_mechanism mechanism,
                          const char *password, int32_t rounds)
{
    struct client admin;
    uint8_t salted[CRYPTO_HASH_MAX];
    struct alter_user_scram_credentials_request in = { .n_deletions = 0 };
    struct alter_user_scram_credentials_request_deletion deletion = { text_of(user),
                                                                      (int8_t)mechanism };
    struct alter_user_scram_credentials_request_upsertion upsertion = {
        .name = text_of(user),
        .mechanism = (int8_t)mechanism,
        .iterations = rounds,
        .salt = bytes_of(user, strlen(user)),
        .salted_password = bytes_of(salted, scram_key_len(mechanism)),
    };
    if (password != NULL) {
        crypto_pbkdf2(mechanism == SASL_SCRAM_256 ? CRYPTO_HASH_256 : CRYPTO_HASH_512,
                      text_of(password), upsertion.salt, (uint32_t)rounds, salted);
        in.upsertions = &upsertion;
        in.n_upsertions = 1;
    } else {
        in.deletions = &deletion;
        in.n_deletions = 1;
    }
    client_open(&admin, daemon);
    assert_error(log_in_plain(&admin, "admin", ADMIN_PASSWORD), KAFKA_NONE);
    assert_error(CALL(&admin, alter_user_scram_credentials, 0, &in)->results[0].error, KAFKA_NONE);
    client_close(&admin);
}

static void set_user(struct daemon *daemon, const char *user, enum sasl_mechanism mechanism,
                     const char *password)
{
    set_user_with(daemon, user, mechanism, password, 4096);
}

/* ---- the tests --------------------------------------------------------------------------------*/

static void nothing_is_served_before_a_login(void **state)
{
    const struct metadata_request metadata = { .n_topics = 0 };
    const struct sasl_authenticate_request early = { bytes_of("\0admin\0x", 8) };
    struct api_versions_request versions = api_versions_request_default;
    struct client client;
    versions.client_software_name = versions.client_software_version = text_of("1");
    versions.node_id = -1;
    client_open(&client, *state);
    assert_error(CALL(&client, api_versions, 4, &versions)->error, KAFKA_NONE);
    client_send(&client, &wire_metadata, 12, &metadata);
    assert_true(client_is_shut(&client));
    client_close(&client);
    client_open(&client, *state);
    client_send(&client, &wire_sasl_authenticate, 2, &early);
    assert_true(client_is_shut(&client));
    client_close(&client);
}

static void frames_are_small_before_a_login(void **state)
{
    static const uint8_t PREFIX[] = { 0, 1, 0, 1 };
    struct client client;
    client_open(&client, *state);
    client_send_bytes(&client, bytes_of(PREFIX, sizeof PREFIX));
    assert_true(client_is_shut(&client));
    client_close(&client);
}

static void users_of_the_settings_log_in_with_plain(void **state)
{
    struct client client;
    client_open(&client, *state);
    assert_error(log_in_plain(&client, "admin", ADMIN_PASSWORD), KAFKA_NONE);
    assert_serves(&client);
    assert_error(agree(&client, 1, "PLAIN")->error, KAFKA_ILLEGAL_SASL_STATE); /* once is enough */
    client_close(&client);
}

static void messages_without_header_are_understood(void **state)
{
    struct client client;
    client_open(&client, *state);
    assert_error(agree(&client, 0, "PLAIN")->error, KAFKA_NONE);
    struct text message = plain_message(&client, "admin", ADMIN_PASSWORD);
    client_send_frame(&client, bytes_of(message.data, message.len));
    struct bytes answer = client_read_frame(&client);
    assert_true(answer.data != NULL && answer.len == 0);
    assert_serves(&client);
    client_close(&client);
    client_open(&client, *state);
    assert_error(agree(&client, 0, "PLAIN")->error, KAFKA_NONE);
    client_send_frame(&client, bytes_of("\0admin\0wrong", 12));
    assert_true(client_is_shut(&client));
    client_close(&client);
}

static void users_of_the_metadata_log_in_with_each_mechanism(void **state)
{
    struct client client;
    set_user(*state, "a,b=c", SASL_SCRAM_256, USER_PASSWORD);
    set_user(*state, "a,b=c", SASL_SCRAM_512, USER_PASSWORD);
    for (enum sasl_mechanism m = SASL_SCRAM_256; m <= SASL_SCRAM_512; m++) {
        client_open(&client, *state);
        assert_error(log_in_scram(&client, m, "a,b=c", USER_PASSWORD), KAFKA_NONE);
        assert_serves(&client);
        client_close(&client);
    }
    for (unsigned i = 0; i < 2; i++) { /* the second one is not hashed again */
        client_open(&client, *state);
        assert_error(log_in_plain(&client, "a,b=c", USER_PASSWORD), KAFKA_NONE);
        assert_serves(&client);
        client_close(&client);
    }
}

static void a_remembered_password_ends_with_its_change(void **state)
{
    for (unsigned i = 0; i < 2; i++) {
        struct client client;
        set_user(*state, "rotated", SASL_SCRAM_256, i == 0 ? USER_PASSWORD : "another one");
        client_open(&client, *state);
        assert_error(log_in_plain(&client, "rotated", USER_PASSWORD),
                     i == 0 ? KAFKA_NONE : KAFKA_SASL_AUTHENTICATION_FAILED);
        client_close(&client);
    }
}

static uint64_t now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* Each costs the same frames, is answered late and alike, and ends the connection. */
static void wrong_users_and_passwords_are_refused_alike(void **state)
{
    static const struct {
        enum sasl_mechanism mechanism;
        const char *user, *why;
    } CASES[] = {
        { SASL_PLAIN, "admin", "the password is wrong" },
        { SASL_PLAIN, "nobody", "there is no such user" },
        { SASL_PLAIN, "half", "the password is wrong" },
        { SASL_SCRAM_512, "half", "the password is wrong" },
        { SASL_SCRAM_512, "nobody", "there is no such user" },
        { SASL_SCRAM_256, "half",
          "the user has SCRAM-SHA-512 only, the client used SCRAM-SHA-256" },
        { SASL_SCRAM_256, "admin", "the user has PLAIN only" },
    };
    set_user(*state, "half", SASL_SCRAM_512, USER_PASSWORD);
    for (size_t i = 0; i < countof(CASES); i++) {
        struct client client;
        uint64_t begin = now_ms();
        client_open(&client, *state);
        enum kafka_error error =
            CASES[i].mechanism == SASL_PLAIN
                ? log_in_plain(&client, CASES[i].user, "wrong")
                : log_in_scram(&client, CASES[i].mechanism, CASES[i].user, "wrong");
        assert_error(error, KAFKA_SASL_AUTHENTICATION_FAILED);
        assert_true(now_ms() - begin >= 100);
        assert_true(client_is_shut(&client));
        client_close(&client);
    }
    char *said = daemon_output(*state);
    assert_non_null(strstr(said, "login failed: the password is wrong user=admin mechanism=PLAIN"));
    free(said);
}

static void other_mechanisms_are_refused_with_a_list(void **state)
{
    struct client client;
    client_open(&client, *state);
    struct sasl_handshake_response *out = agree(&client, 1, "GSSAPI");
    assert_error(out->error, KAFKA_UNSUPPORTED_SASL_MECHANISM);
    assert_int_equal(out->n_mechanisms, 3);
    assert_text(out->mechanisms[2], "SCRAM-SHA-512");
    assert_true(client_is_shut(&client));
    client_close(&client);
}

static void a_deleted_user_is_logged_out(void **state)
{
    struct client client;
    set_user(*state, "guest", SASL_SCRAM_256, USER_PASSWORD);
    set_user(*state, "guest", SASL_SCRAM_512, USER_PASSWORD);
    client_open(&client, *state);
    assert_error(log_in_scram(&client, SASL_SCRAM_256, "guest", USER_PASSWORD), KAFKA_NONE);
    set_user(*state, "guest", SASL_SCRAM_256, NULL);
    assert_serves(&client); /* one password is left */
    set_user(*state, "guest", SASL_SCRAM_512, NULL);
    assert_true(client_is_shut(&client));
    client_close(&client);
}

/* Sends a message of a login, and does not wait. */
static int32_t begin_to_say(struct client *client, struct text message)
{
    const struct sasl_authenticate_request in = { bytes_of(message.data, message.len) };
    return client_send(client, &wire_sasl_authenticate, 2, &in);
}

static void assert_sent_away(struct client *client)
{
    client_read_frame(client); /* whatever it says, if anything */
    assert_true(client_is_shut(client));
    client_close(client);
}

/* One client has yet to prove that it has the password, the other one's waits to be hashed behind
 * those of many. */
static void who_is_removed_meanwhile_is_not_let_in(void **state)
{
    struct client begun, hashed[32]; /* the last one has the password */
    struct scram_client scram;
    struct text proof;
    set_user(*state, "late", SASL_SCRAM_256, USER_PASSWORD);
    client_open(&begun, *state);
    assert_error(agree(&begun, 1, "SCRAM-SHA-256")->error, KAFKA_NONE);
    scram_client_init(&scram, SASL_SCRAM_256);
    struct sasl_authenticate_response *question =
        say(&begun, scram_client_begin(&scram, text_of("late"), text_of("nonce")));
    assert_true(scram_client_prove(&scram, question->auth_bytes, text_of(USER_PASSWORD), &proof));
    for (unsigned i = 0; i < countof(hashed); i++) {
        client_open(&hashed[i], *state);
        assert_error(agree(&hashed[i], 1, "PLAIN")->error, KAFKA_NONE);
    }
    for (unsigned i = 0; i < countof(hashed); i++) {
        bool is_last = i == countof(hashed) - 1;
        begin_to_say(&hashed[i],
                     plain_message(&hashed[i], "late", is_last ? USER_PASSWORD : "wrong"));
    }
    set_user(*state, "late", SASL_SCRAM_256, NULL);
    begin_to_say(&begun, proof);
    assert_sent_away(&begun);
    for (unsigned i = 0; i < countof(hashed); i++) {
        assert_sent_away(&hashed[i]);
    }
    scram_client_release(&scram);
}

/* Runs after the others: all of them have logged at level debug. */
static void passwords_are_nowhere_in_the_log(void **state)
{
    char *said = daemon_output(*state);
    assert_non_null(strstr(said, "password set for=half mechanism=SCRAM-SHA-512 user=admin "));
    assert_null(strstr(said, "planted"));
    free(said);
}

static void sessions_end_unless_the_client_logs_in_again(void **state)
{
    static const char *const SHORT[] = {
        "listeners=SASL_PLAINTEXT://localhost:0", "sasl.enabled.mechanisms=PLAIN",
        "sasl.jaas.config=PlainLoginModule required user_admin=\"" ADMIN_PASSWORD "\" "
        "user_other=\"" ADMIN_PASSWORD "\";",
        "connections.max.reauth.ms=300", NULL
    };
    const struct metadata_request metadata = { .n_topics = 0 };
    struct daemon daemon;
    struct client lazy, busy, sly;
    (void)state;
    daemon_init(&daemon);
    daemon_start(&daemon, SHORT);
    client_open(&lazy, &daemon);
    client_open(&busy, &daemon);
    client_open(&sly, &daemon);
    assert_error(log_in_plain(&lazy, "admin", ADMIN_PASSWORD), KAFKA_NONE);
    assert_error(log_in_plain(&sly, "admin", ADMIN_PASSWORD), KAFKA_NONE);
    uint64_t end = now_ms() + 400;
    while (now_ms() < end) {
        assert_error(log_in_plain(&busy, "admin", ADMIN_PASSWORD), KAFKA_NONE);
        assert_serves(&busy);
    }
    assert_error(log_in_plain(&sly, "other", ADMIN_PASSWORD), KAFKA_SASL_AUTHENTICATION_FAILED);
    client_send(&lazy, &wire_metadata, 12, &metadata);
    assert_true(client_is_shut(&lazy));
    client_close(&lazy);
    client_close(&busy);
    client_close(&sly);
    daemon_stop(&daemon);
    daemon_release(&daemon);
}

static void a_fetch_does_not_outlast_its_session(void **state)
{
    static const char *const SHORT[] = {
        "listeners=SASL_PLAINTEXT://localhost:0", "sasl.enabled.mechanisms=PLAIN",
        ("sasl.jaas.config=PlainLoginModule required user_admin=\"" ADMIN_PASSWORD "\";"),
        "connections.max.reauth.ms=2000", NULL
    };
    enum { WAIT_MS = 60000 };
    struct create_topics_request_topic topic = { .name = text_of("quiet"),
                                                 .num_partitions = 1,
                                                 .replication_factor = 1 };
    const struct create_topics_request create = { .topics = &topic,
                                                  .n_topics = 1,
                                                  .timeout_ms = WAIT_MS };
    struct fetch_request_partition partition = fetch_request_partition_default;
    struct fetch_request_topic wanted = { .name = text_of("quiet"),
                                          .partitions = &partition,
                                          .n_partitions = 1 };
    struct fetch_request fetch = fetch_request_default;
    struct daemon daemon;
    struct client client;
    (void)state;
    partition.partition_max_bytes = fetch.max_bytes = 1 << 20;
    fetch.max_wait_ms = WAIT_MS;
    fetch.min_bytes = 1;
    fetch.topics = &wanted;
    fetch.n_topics = 1;
    daemon_init(&daemon);
    daemon_start(&daemon, SHORT);
    client_open(&client, &daemon);
    assert_error(log_in_plain(&client, "admin", ADMIN_PASSWORD), KAFKA_NONE);
    assert_error(CALL(&client, create_topics, 4, &create)->topics[0].error, KAFKA_NONE);
    uint64_t begin = now_ms();
    assert_error(CALL(&client, fetch, 11, &fetch)->error, KAFKA_NONE);
    assert_true(now_ms() - begin < WAIT_MS / 2);
    client_close(&client);
    daemon_stop(&daemon);
    daemon_release(&daemon);
}

static bool has_answer(const struct client *client)
{
    char byte;
    return recv(client->fd, &byte, 1, MSG_DONTWAIT | MSG_PEEK) >= 0;
}

/* Passwords are compared one after the other: those of another address come in between. The daemon
 * is stopped while the logins are sent, so a delay of the test cannot change the result. */
static void logins_of_one_address_wait_for_each_other(void **state)
{
    enum { MANY = 40 };
    struct daemon *daemon = *state;
    struct client many[MANY], other;
    char user[MANY + 1][32];
    for (unsigned i = 0; i <= MANY; i++) {
        snprintf(user[i], sizeof user[i], "fair-%u", i);
        set_user_with(daemon, user[i], SASL_SCRAM_256, USER_PASSWORD, 16384);
    }
    client_open_from(&other, daemon, INADDR_LOOPBACK + 1);
    assert_error(agree(&other, 1, "PLAIN")->error, KAFKA_NONE);
    for (unsigned i = 0; i < MANY; i++) {
        client_open(&many[i], daemon);
        assert_error(agree(&many[i], 1, "PLAIN")->error, KAFKA_NONE);
    }
    assert_int_equal(kill(daemon->pid, SIGSTOP), 0);
    for (unsigned i = 0; i < MANY; i++) {
        begin_to_say(&many[i], plain_message(&many[i], user[i], USER_PASSWORD));
    }
    int32_t asked = begin_to_say(&other, plain_message(&other, user[MANY], USER_PASSWORD));
    assert_int_equal(kill(daemon->pid, SIGCONT), 0);
    for (unsigned i = 0; i < MANY * 3 / 4; i++) {
        client_read_frame(&many[i]);
    }
    bool has_overtaken = has_answer(&other);
    const struct sasl_authenticate_response *answer =
        client_receive(&other, &wire_sasl_authenticate, 2, asked);
    assert_error(answer->error, KAFKA_NONE);
    for (unsigned i = 0; i < MANY; i++) {
        client_close(&many[i]);
    }
    client_close(&other);
    assert_true(has_overtaken);
    client_open(&other, daemon); /* behind the attempts that are left */
    assert_error(log_in_plain(&other, user[0], "wrong"), KAFKA_SASL_AUTHENTICATION_FAILED);
    client_close(&other);
}

/* Every address has a turn of its own, also among many: no first attempt waits for a second one. */
static void addresses_do_not_share_their_turns(void **state)
{
    enum { ADDRESSES = 128, WAIT_MS = 60000 };
    enum { OVERTAKEN_MAX = 4 }; /* network threads may reorder the answers */
    struct client *first = calloc(2 * ADDRESSES, sizeof *first), *second = first + ADDRESSES;
    struct pollfd answers[ADDRESSES];
    struct client barrier;
    unsigned n_waiting = 0;
    set_user_with(*state, "turns", SASL_SCRAM_256, USER_PASSWORD, 16384);
    for (unsigned i = 0; i < 2 * ADDRESSES; i++) {
        client_open_from(&first[i], *state, INADDR_LOOPBACK + 1 + i % ADDRESSES);
        assert_error(agree(&first[i], 1, "PLAIN")->error, KAFKA_NONE);
    }
    for (unsigned i = 0; i < ADDRESSES; i++) {
        begin_to_say(&first[i], plain_message(&first[i], "turns", "wrong"));
    }
    client_open(&barrier, *state); /* the broker reads the first attempts meanwhile */
    assert_error(agree(&barrier, 1, "PLAIN")->error, KAFKA_NONE);
    client_close(&barrier);
    for (unsigned i = 0; i < ADDRESSES; i++) {
        begin_to_say(&second[i], plain_message(&second[i], "turns", "wrong"));
        answers[i] = (struct pollfd){ .fd = second[i].fd, .events = POLLIN };
    }
    assert_true(poll(answers, ADDRESSES, WAIT_MS) > 0);
    for (unsigned i = 0; i < ADDRESSES; i++) {
        n_waiting += !has_answer(&first[i]);
    }
    for (unsigned i = 0; i < 2 * ADDRESSES; i++) {
        client_close(&first[i]);
    }
    free(first);
    assert_in_range(n_waiting, 0, OVERTAKEN_MAX);
}

static void unknown_users_are_asked_as_known_ones(void **state)
{
    static const char *const ALONE[] = {
        "listeners=SASL_PLAINTEXT://localhost:0", "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512",
        ("sasl.jaas.config=PlainLoginModule required user_admin=\"" ADMIN_PASSWORD "\";"), NULL
    };
    static const char *const NAMES[] = { "known", "unknown" };
    struct daemon daemon;
    (void)state;
    daemon_init(&daemon);
    daemon_start(&daemon, ALONE);
    set_user_with(&daemon, "known", SASL_SCRAM_512, USER_PASSWORD, 8192);
    for (unsigned i = 0; i < countof(NAMES); i++) {
        struct client client;
        struct scram_client scram;
        client_open(&client, &daemon);
        assert_error(agree(&client, 1, "SCRAM-SHA-512")->error, KAFKA_NONE);
        scram_client_init(&scram, SASL_SCRAM_512);
        struct bytes asked =
            say(&client, scram_client_begin(&scram, text_of(NAMES[i]), text_of("n")))->auth_bytes;
        assert_non_null(memmem(asked.data, asked.len, ",i=8192", 7));
        scram_client_release(&scram);
        client_close(&client);
    }
    daemon_stop(&daemon);
    daemon_release(&daemon);
}

/* Who connects and says nothing cannot keep others out. */
static void the_oldest_newcomer_makes_room(void **state)
{
    static const char *const FEW[] = { "listeners=SASL_PLAINTEXT://localhost:0",
                                       "sasl.enabled.mechanisms=PLAIN",
                                       ("sasl.jaas.config=PlainLoginModule required "
                                        "user_admin=\"" ADMIN_PASSWORD "\";"),
                                       "max.connections=8", NULL };
    struct daemon daemon;
    struct client user, silent[4];
    (void)state;
    daemon_init(&daemon);
    daemon_start(&daemon, FEW);
    client_open(&user, &daemon);
    assert_error(log_in_plain(&user, "admin", ADMIN_PASSWORD), KAFKA_NONE);
    for (unsigned i = 0; i < countof(silent); i++) { /* three may wait: a quarter, and one */
        client_open(&silent[i], &daemon);
    }
    assert_true(client_is_shut(&silent[0]));
    assert_error(log_in_plain(&silent[3], "admin", ADMIN_PASSWORD), KAFKA_NONE);
    assert_serves(&user);
    for (unsigned i = 0; i < countof(silent); i++) {
        client_close(&silent[i]);
    }
    client_close(&user);
    daemon_stop(&daemon);
    daemon_release(&daemon);
}

/* Nor can a machine that sends many keep out those of others. */
static void machines_that_send_many_make_room_first(void **state)
{
    enum { FEW = 3, MANY = 40 }; /* 26 may wait: a quarter, and one */
    static const char *const HUNDRED[] = { "listeners=SASL_PLAINTEXT://localhost:0",
                                           "sasl.enabled.mechanisms=PLAIN",
                                           ("sasl.jaas.config=PlainLoginModule required "
                                            "user_admin=\"" ADMIN_PASSWORD "\";"),
                                           "max.connections=100", NULL };
    struct daemon daemon;
    struct client few[FEW], many[MANY];
    (void)state;
    daemon_init(&daemon);
    daemon_start(&daemon, HUNDRED);
    for (unsigned i = 0; i < FEW; i++) {
        client_open_from(&few[i], &daemon, INADDR_LOOPBACK + 1);
    }
    for (unsigned i = 0; i < MANY; i++) {
        client_open(&many[i], &daemon);
    }
    assert_true(client_is_shut(&many[20])); /* the first one beyond 20 */
    assert_error(log_in_plain(&many[MANY - 1], "admin", ADMIN_PASSWORD), KAFKA_NONE);
    for (unsigned i = 0; i < FEW; i++) {
        assert_error(log_in_plain(&few[i], "admin", ADMIN_PASSWORD), KAFKA_NONE);
        client_close(&few[i]);
    }
    for (unsigned i = 0; i < MANY; i++) {
        client_close(&many[i]);
    }
    daemon_stop(&daemon);
    daemon_release(&daemon);
}

static int start(void **state)
{
    struct daemon *daemon = mem_zalloc(sizeof *daemon);
    daemon_init(daemon);
    daemon_start(daemon, SETTINGS);
    *state = daemon;
    return 0;
}

/* They are looked at from time to time, until the end. */
static void keys_in_files_are_let_go(void **state)
{
    const struct wish wish = { .name = "localhost", .names = "DNS:localhost" };
    struct made made = make(&wish);
    struct buf pem = { 0 };
    struct daemon daemon;
    (void)state;
    daemon_init(&daemon);
    char *setting = mem_sprintf("ssl.keystore.location=%s/key.pem", daemon.directory);
    put_key(&made, NULL, &pem);
    put_certificate(&made, &pem);
    assert_int_equal(file_replace_private(strchr(setting, '/'), buf_bytes(&pem)), 0);
    daemon_start(&daemon, (const char *const[]){ "listeners=SSL://localhost:0", setting, NULL });
    daemon_stop(&daemon);
    daemon_release(&daemon);
    free(setting);
    buf_release(&pem);
    made_free(&made);
}

static void api_versions_after_the_handshake_is_an_illegal_state(void **state)
{
    const struct sasl_handshake_request plain = { .mechanism = text_of("PLAIN") };
    struct client client;
    client_open(&client, *state);
    assert_error(CALL(&client, sasl_handshake, 1, &plain)->error, KAFKA_NONE);
    assert_error(CALL(&client, api_versions, 0, &api_versions_request_default)->error,
                 KAFKA_ILLEGAL_SASL_STATE);
    assert_true(client_is_shut(&client));
    client_close(&client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(api_versions_after_the_handshake_is_an_illegal_state),
        cmocka_unit_test(nothing_is_served_before_a_login),
        cmocka_unit_test(frames_are_small_before_a_login),
        cmocka_unit_test(users_of_the_settings_log_in_with_plain),
        cmocka_unit_test(messages_without_header_are_understood),
        cmocka_unit_test(users_of_the_metadata_log_in_with_each_mechanism),
        cmocka_unit_test(a_remembered_password_ends_with_its_change),
        cmocka_unit_test(wrong_users_and_passwords_are_refused_alike),
        cmocka_unit_test(other_mechanisms_are_refused_with_a_list),
        cmocka_unit_test(a_deleted_user_is_logged_out),
        cmocka_unit_test(who_is_removed_meanwhile_is_not_let_in),
        cmocka_unit_test(passwords_are_nowhere_in_the_log),
        cmocka_unit_test(the_oldest_newcomer_makes_room),
        cmocka_unit_test(machines_that_send_many_make_room_first),
        cmocka_unit_test(sessions_end_unless_the_client_logs_in_again),
        cmocka_unit_test(a_fetch_does_not_outlast_its_session),
        cmocka_unit_test(logins_of_one_address_wait_for_each_other),
        cmocka_unit_test(addresses_do_not_share_their_turns),
        cmocka_unit_test(unknown_users_are_asked_as_known_ones),
        cmocka_unit_test(keys_in_files_are_let_go),
    };
    return cmocka_run_group_tests(tests, start, stop_daemon);
}
