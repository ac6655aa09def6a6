/* Settings as people have them: files in other encodings and of other kinds, references, files of
 * Apache Kafka's clusters, environments of its images. */
#include "options_fixture.h"

/* ---- files of other kinds ---------------------------------------------------------------------*/

static void a_file_in_utf16_is_read(void **state)
{
    static const char LITTLE[] = "\xff\xfe"
                                 "n\0u\0m\0.\0p\0a\0r\0t\0i\0t\0i\0o\0n\0s\0=\0"
                                 "7\0\r\0\n\0";
    struct fixture *s = *state;
    for (unsigned without_mark = 0; without_mark < 2; without_mark++) {
        file_of(s, LITTLE + 2 * without_mark, sizeof LITTLE - 1 - 2 * without_mark);
        assert_int_equal(run(s), 0);
        assert_string_equal(value(s, "num.partitions"), "7");
        assert_int_equal(s->options.n_messages, 0);
        unlink(s->file);
        free(s->argv[--s->argc]);
    }
    file(s, "\xef\xbb\xbfnum.partitions=7\n");
    assert_int_equal(run(s), 0);
    assert_string_equal(value(s, "num.partitions"), "7");
}

static void a_file_that_sets_nothing_is_not_taken_for_one_of_settings(void **state)
{
    struct fixture *s = *state;
    static const char *const OTHERS[] = {
        "{\n  \"num.partitions\": 3,\n  \"listeners\": \"x\"\n}\n",
        "kafka:\n  num.partitions: 3\n",
        "bootstrap.servers=a:9092\nacks=all\n",
        "<properties>\n</properties>\n",
    };
    for (unsigned i = 0; i < countof(OTHERS); i++) {
        file(s, OTHERS[i]);
        refused(s, "it has to be a properties file");
        unlink(s->file);
        free(s->argv[--s->argc]);
    }
    file(s, "# nothing yet\n");
    assert_int_equal(run(s), 0);
    assert_true(said(s, DIAG_WARN, "the file sets nothing"));
}

static void values_in_other_encodings_are_refused(void **state)
{
    struct fixture *s = *state;
    file(s, "# Z\xfcrich\nbroker.rack=Z\xfcrich\n");
    refused(s, ":2: the value of broker.rack is not in UTF-8");
}

static void habits_of_other_formats_are_named(void **state)
{
    struct fixture *s = *state;
    file(s, "num.partitions=3 # three\nlog.dirs=\"/data\"\nbroker.rack='a'\n");
    assert_int_equal(run(s), EXIT_CONFIG);
    assert_true(said(s, DIAG_ERROR, "at least 1; a comment needs a line of its own"));
    assert_true(said(s, DIAG_ERROR, "log.dirs=\"/data\": the quotes count as a part"));
    assert_true(said(s, DIAG_WARN, "the value of broker.rack: leave the quotes out"));
    arg(s, "--data-dir=D:\\kafka");
    refused(s, "a path of Windows");
}

static void names_count_without_capitals_and_unseen_characters(void **state)
{
    struct fixture *s = *state;
    file(s, "NUM.PARTITIONS=3\n\xe2\x80\x8b"
            "broker.rack=a\nmax.connections=\xc2\xa0"
            "9\n");
    assert_int_equal(run(s), 0);
    assert_string_equal(value(s, "num.partitions"), "3");
    assert_string_equal(value(s, "broker.rack"), "a");
    assert_string_equal(value(s, "max.connections"), "9");
    assert_true(said(s, DIAG_WARN, ":1: NUM.PARTITIONS is read as num.partitions"));
}

/* ---- references -------------------------------------------------------------------------------*/

static void references_are_resolved_in_file_and_environment_only(void **state)
{
    struct fixture *s = *state;
    char dir_reference[128];
    file(s, "rack=east\nparts=6\n");
    free(s->argv[--s->argc]);
    char *reference = mem_sprintf("KAFKA_NUM_PARTITIONS=${file:%s:parts}", s->file);
    env(s, reference);
    free(reference);
    snprintf(dir_reference, sizeof dir_reference, "SOURCE=%s", s->file);
    env(s, dir_reference);
    env(s, "POD=pod-1\r\n"); /* the line break is dropped */
    char first[64];
    snprintf(first, sizeof first, "%s", s->file);
    char *content = mem_sprintf("broker.rack=r-${env:POD}-${mine:%s:rack}\n"
                                "config.providers=mine\nconfig.providers.mine.class=org.apache."
                                "kafka.common.config.provider.FileConfigProvider\n",
                                first);
    file(s, content);
    free(content);
    arg(s, "--override=metadata.log.dir=${env:POD}");
    assert_int_equal(run(s), 0);
    assert_string_equal(value(s, "num.partitions"), "6");
    assert_string_equal(value(s, "broker.rack"), "r-pod-1-east");
    assert_string_equal(value(s, "metadata.log.dir"), "${env:POD}");
    assert_int_equal(s->options.n_messages, 0);
    unlink(first);
}

static void references_that_stand_for_nothing_are_refused_by_name(void **state)
{
    struct fixture *s = *state;
    static const char *const BAD[][2] = {
        { "broker.rack=${vault:a:b}", "there is no provider vault here" },
        { "broker.rack=${env:NOT_THERE}", "there is no NOT_THERE in the environment" },
        { "broker.rack=${file:/nonexistent:a}", "cannot read /nonexistent: No such file" },
        { "broker.rack=${env:POD", "the closing } is missing" },
        { "advertised.host.name=${vault:a}", "there is no provider vault here" },
    };
    for (unsigned i = 0; i < countof(BAD); i++) {
        file(s, BAD[i][0]);
        refused(s, BAD[i][1]);
        unlink(s->file);
        free(s->argv[--s->argc]);
    }
    file(s, "ssl.keystore.type=${vault:a:b}\nnum.io.threads=${vault:c}\nbroker.rack=${HOME}\n");
    assert_int_equal(run(s), 0); /* the first two change nothing, the third is text */
    assert_string_equal(value(s, "broker.rack"), "${HOME}");
}

static void what_references_stand_for_is_not_repeated(void **state)
{
    struct fixture *s = *state;
    struct buf out = { 0 };
    env(s, "TOKEN=hush");
    file(s, "broker.rack=${env:TOKEN}\nchronik.cluster.secret=${env:TOKEN}\n");
    assert_int_equal(run(s), 0);
    assert_string_equal(s->options.secret, "hush");
    options_print(&s->options, &out);
    assert_null(memmem(out.data, out.len, "hush", 4));
    assert_non_null(memmem(out.data, out.len, "broker.rack=${env:TOKEN}", 24));
    buf_release(&out);
    env(s, "KAFKA_NUM_PARTITIONS=${env:TOKEN}");
    env(s, "KAFKA_LISTENERS=${env:TOKEN}");
    refused(s, "num.partitions=${env:TOKEN}: allowed is");
    for (size_t i = 0; i < s->options.n_messages; i++) {
        assert_null(strstr(s->options.messages[i].text, "hush"));
    }
}

/* ---- alone or not -----------------------------------------------------------------------------*/

static void a_node_of_a_larger_cluster_does_not_start_alone(void **state)
{
    struct fixture *s = *state;
    static const char *const OTHERS[] = {
        "broker.id=1\nzookeeper.connect=zk1:2181,zk2:2181,zk3:2181/kafka\n",
        "broker.id=1\nzookeeper.connect=elsewhere:2181\n",
        "broker.id=1\nzookeeper.connect=localhost:2181,10.0.0.2:2181\n",
        "process.roles=broker\ncontroller.quorum.voters=100@elsewhere:9093\n",
    };
    for (unsigned i = 0; i < countof(OTHERS); i++) {
        file(s, OTHERS[i]);
        refused(s, "this node would be a cluster of its own");
        unlink(s->file);
        free(s->argv[--s->argc]);
    }
}

static void a_node_joins_the_members_in_its_file(void **state)
{
    struct fixture *s = *state;
    static const char *const JOINS[] = {
        "process.roles=broker\nnode.id=4\ncontroller.quorum.bootstrap.servers=localhost:9093\n",
        ("process.roles=broker,controller\nchronik.cluster.secret=s\n"
         "controller.quorum.bootstrap.servers=elsewhere:9093\n"),
    };
    for (unsigned i = 0; i < countof(JOINS); i++) {
        file(s, JOINS[i]);
        assert_int_equal(run(s), 0);
        assert_int_equal(s->options.n_seeds, 1);
        assert_false(said(s, DIAG_INFO, "process.roles")); /* not among those that change nothing */
        unlink(s->file);
        free(s->argv[--s->argc]);
    }
    arg(s, "--join=elsewhere:9093");
    refused(s, "the secret of that cluster is missing");
}

static const char KAFKAS_FILE[] = "process.roles=broker,controller\nnode.id=1\n"
                                  "controller.quorum.bootstrap.servers=localhost:9093\n"
                                  "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\n"
                                  "controller.listener.names=CONTROLLER\n";

/* As images and test suites start it. */
static void kafkas_file_with_other_listeners_starts_alone(void **state)
{
    struct fixture *s = *state;
    file(s, KAFKAS_FILE);
    arg(s, "--override=listeners=PLAINTEXT://127.0.0.1:28092");
    assert_int_equal(run(s), 0);
    assert_int_equal(s->options.n_seeds, 0);
    arg(s, "--join=localhost:9093");
    assert_int_equal(run(s), 0);
    assert_int_equal(s->options.n_seeds, 1);
}

static void one_machine_starts_alone(void **state)
{
    struct fixture *s = *state;
    static const char *const ALONE[] = {
        "broker.id=1\nzookeeper.connect=localhost:2181\n",
        "broker.id=1\nzookeeper.connect=127.0.0.1:2181/kafka\n",
        "broker.id=1\nzookeeper.connect=myhost.example.net:2181\n",
        "broker.id=1\nzookeeper.connect=here:2181\n",
        "zookeeper.connect=10.0.0.1:2181\nadvertised.listeners=PLAINTEXT://10.0.0.1:9092\n",
        "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@broker:29093\n",
        "zookeeper.connect=elsewhere:2181\ncontroller.quorum.voters=1@localhost:9093\n",
    };
    for (unsigned i = 0; i < countof(ALONE); i++) {
        file(s, ALONE[i]);
        assert_int_equal(run(s), 0);
        unlink(s->file);
        free(s->argv[--s->argc]);
    }
}

static void a_directory_that_has_served_goes_on(void **state)
{
    struct fixture *s = *state;
    file(s, "zookeeper.connect=zk1:2181,zk2:2181\n");
    has_served(s, true);
    assert_int_equal(run(s), 0);
    assert_true(said(s, DIAG_WARN, "stays one since its log directory has data"));
}

/* The file may be the same on all machines; the flag is meant. */
static void a_founder_joins_no_other_cluster(void **state)
{
    struct fixture *s = *state;
    has_served(s, true);
    file(s, "controller.quorum.bootstrap.servers=elsewhere:9093\n");
    assert_int_equal(run(s), 0);
    assert_true(said(s, DIAG_INFO, "stays in it since its log directory has data"));
    assert_false(options_join(&s->options) || s->options.asks_to_join);
    arg(s, "--join=localhost:9093");
    assert_int_equal(run(s), 0);
    assert_true(s->options.asks_to_join && !options_join(&s->options));
}

static void a_node_for_development_does_not_wait_for_calls(void **state)
{
    struct fixture *s = *state;
    assert_int_equal(run(s), 0);
    assert_false(s->options.awaits_calls);
    arg(s, "--listen=127.0.0.1:9192");
    assert_int_equal(run(s), 0);
    assert_false(s->options.awaits_calls);
    arg(s, "--listen=0.0.0.0:9092");
    assert_int_equal(run(s), 0);
    assert_true(s->options.awaits_calls);
    arg(s, "--dev");
    assert_int_equal(run(s), 0);
    assert_false(s->options.awaits_calls);
}

static void a_directory_of_one_of_several_kafkas_has_not_served(void **state)
{
    struct fixture *s = *state;
    file(s, "zookeeper.connect=zk1:2181,zk2:2181\n");
    has_served(s, false);
    refused(s, "this node would be a cluster of its own");
}

static void several_machines_need_a_secret(void **state)
{
    struct fixture *s = *state;
    arg(s, "--node-id=1");
    arg(s, "--peers=1@localhost:9093,2@127.0.0.1:9094,3@loop:9095");
    assert_int_equal(run(s), 0);
    free(s->argv[2]);
    s->argv[2] = mem_strdup("--peers=1@localhost:9093,2@10.0.0.2:9094,3@10.0.0.3:9095");
    refused(s, "10.0.0.2 is not there: give every node the same chronik.cluster.secret.file");
    free(s->argv[2]);
    s->argv[2] = mem_strdup("--peers=1@here:9093,2@nobody:9094,3@elsewhere:9095");
    refused(s, "without a secret nodes listen for each other on loopback only");
    has_served(s, true);
    assert_int_equal(run(s), 0);
    assert_true(said(s, DIAG_WARN, "without a secret"));
}

/* ---- images -----------------------------------------------------------------------------------*/

static void image_defaults(struct fixture *s)
{
    env(s, "STATE_DIRECTORY=/var/lib/chronikd");
    env(s, "CHRONIKD_IMAGE_LISTENERS=PLAINTEXT://0.0.0.0:9092");
    env(s, "CHRONIKD_IMAGE_ADMIN_LISTENER=0.0.0.0:9644");
}

static void an_image_is_weaker_than_whatever_its_user_says(void **state)
{
    struct fixture *s = *state;
    image_defaults(s);
    assert_int_equal(run(s), 0);
    is_listener(&s->options.listeners[0], "PLAINTEXT", "", 9092, "myhost", 9092);
    assert_string_equal(s->options.admin_host, "0.0.0.0");
    file(s, "listeners=PLAINTEXT://:1\n");
    assert_int_equal(run(s), 0);
    assert_int_equal(s->options.listeners[0].port, 1);
    env(s, "KAFKA_LISTENERS=PLAINTEXT://:2");
    assert_int_equal(run(s), 0);
    assert_int_equal(s->options.listeners[0].port, 2);
    env(s, "CHRONIKD_LISTENERS=PLAINTEXT://:3");
    assert_int_equal(run(s), 0);
    assert_int_equal(s->options.listeners[0].port, 3);
    arg(s, "--listen=:4");
    assert_int_equal(run(s), 0);
    assert_int_equal(s->options.listeners[0].port, 4);
}

static void kafkas_compose_file_starts(void **state)
{
    struct fixture *s = *state;
    image_defaults(s);
    env(s, "KAFKA_NODE_ID=1");
    env(s, "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,"
           "PLAINTEXT_HOST:PLAINTEXT");
    env(s, "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT_HOST://localhost:9092,PLAINTEXT://broker:19092");
    env(s, "KAFKA_PROCESS_ROLES=broker,controller");
    env(s, "KAFKA_CONTROLLER_QUORUM_VOTERS=1@broker:29093");
    env(s, "KAFKA_INTER_BROKER_LISTENER_NAME=PLAINTEXT");
    env(s, "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER");
    env(s, "CLUSTER_ID=4L6g3nShT-eMCtK--X86sw");
    assert_int_equal(run(s), 0); /* without KAFKA_LISTENERS: where it is advertised */
    assert_int_equal(s->options.n_listeners, 2);
    is_listener(&s->options.listeners[0], "PLAINTEXT_HOST", "", 9092, "localhost", 9092);
    is_listener(&s->options.listeners[1], "PLAINTEXT", "", 19092, "broker", 19092);
    env(s, "KAFKA_LISTENERS=CONTROLLER://:29093,PLAINTEXT_HOST://:9092,PLAINTEXT://:19093");
    assert_int_equal(run(s), 0);
    is_listener(&s->options.listeners[1], "PLAINTEXT", "", 19093, "broker", 19092);
}

static void bitnamis_environment_starts(void **state)
{
    struct fixture *s = *state;
    image_defaults(s);
    env(s, "KAFKA_CFG_NODE_ID=0");
    env(s, "KAFKA_CFG_PROCESS_ROLES=controller,broker");
    env(s, "KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093");
    env(s, "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT");
    env(s, "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@kafka:9093");
    env(s, "KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER");
    env(s, "KAFKA_KRAFT_CLUSTER_ID=abcdefghijklmnopqrstuv");
    env(s, "KAFKA_CREATE_TOPICS=a:1:1");
    env(s, "KAFKA_NUM_PARTITONS=3");
    env(s, "KAFKA_PORT=tcp://10.0.0.1:9092");
    assert_int_equal(run(s), 0);
    assert_int_equal(s->options.node_id, 0);
    is_listener(&s->options.listeners[0], "PLAINTEXT", "", 9092, "myhost", 9092);
    assert_string_equal(s->options.cluster_id, "abcdefghijklmnopqrstuv");
    assert_true(said(s, DIAG_WARN, "KAFKA_CREATE_TOPICS changes nothing here"));
    assert_true(said(s, DIAG_WARN, "did you mean num.partitions?"));
}

static void a_port_of_its_own_that_is_advertised_is_mapped_to_the_images(void **state)
{
    struct fixture *s = *state;
    image_defaults(s); /* docker run -p 19092:9092 */
    env(s, "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:19092");
    assert_int_equal(run(s), 0);
    is_listener(&s->options.listeners[0], "PLAINTEXT", "", 9092, "localhost", 19092);
}

/* ---- invitations ------------------------------------------------------------------------------*/

static void invite(struct fixture *s, const void *content, size_t len)
{
    char flag[80];
    if (s->file[0] != '\0') {
        unlink(s->file);
        free(s->argv[--s->argc]);
    }
    file_of(s, content, len);
    snprintf(flag, sizeof flag, "--join=@%s", s->file);
    free(s->argv[--s->argc]);
    arg(s, flag);
}

#define SERVERS  "controller.quorum.bootstrap.servers=one:9093,two:9094\n"
#define CLUSTER  "cluster.id=abcdefghijklmnopqrstuv\n"
#define PASSWORD "chronik.cluster.secret=it is one\n"

static void an_invitation_is_read_as_people_save_it(void **state)
{
    static const char *const FILES[] = {
        "# For people\n" SERVERS CLUSTER PASSWORD,
        "\xef\xbb\xbf" SERVERS CLUSTER PASSWORD,
        "controller.quorum.bootstrap.servers=one:9093,two:9094\r\n\r\n"
        "cluster.id=abcdefghijklmnopqrstuv\r\nchronik.cluster.secret=it is one\r\n",
        "  Controller.Quorum.Bootstrap.Servers = one:9093, two:9094  \n"
        "Cluster.Id : abcdefghijklmnopqrstuv\t\nCHRONIK.CLUSTER.SECRET = it is one \xc2\xa0\n",
        "controller.quorum.bootstrap.servers=one:9093,two:9094\rcluster.id=abcdefghijklmnopqrstuv\r"
        "chronik.cluster.secret=it is one\r",
    };
    struct fixture *s = *state;
    env(s, "CHRONIKD_CLUSTER_SECRET_FILE=/there/is/none"); /* it is weaker */
    for (unsigned i = 0; i < countof(FILES); i++) {
        invite(s, FILES[i], strlen(FILES[i]));
        assert_int_equal(run(s), 0);
        assert_int_equal(s->options.n_seeds, 2);
        assert_string_equal(s->options.seeds[1].host, "two");
        assert_int_equal(s->options.seeds[1].port, 9094);
        assert_string_equal(s->options.cluster_id, "abcdefghijklmnopqrstuv");
        assert_string_equal(s->options.secret, "it is one");
    }
}

/* As PowerShell's ">" writes it. */
static void an_invitation_in_utf16_is_read(void **state)
{
    static const char TEXT[] = SERVERS CLUSTER PASSWORD;
    struct fixture *s = *state;
    struct buf wide = { 0 };
    buf_put(&wide, "\xff\xfe", 2);
    for (unsigned i = 0; i < sizeof TEXT - 1; i++) {
        buf_put_u8(&wide, (uint8_t)TEXT[i]);
        buf_put_u8(&wide, 0);
    }
    invite(s, wide.data, wide.len);
    assert_int_equal(run(s), 0);
    assert_string_equal(s->options.secret, "it is one");
    buf_release(&wide);
}

static void what_is_no_invitation_is_refused_by_its_cause(void **state)
{
    static const char *const CASES[][2] = {
        { "", "the file is empty: run `chronikctl invite` again" },
        { "\xef\xbb\xbf\r\n", "the file is empty" },
        { SERVERS CLUSTER, "chronik.cluster.secret is missing: the invitation is not complete" },
        { CLUSTER PASSWORD, "controller.quorum.bootstrap.servers is missing" },
        { SERVERS CLUSTER PASSWORD "log.dirs=/data\n", ":4: this is not an invitation" },
        { "one.example:9093\n", ":1: this is not an invitation" },
    };
    struct fixture *s = *state;
    for (unsigned i = 0; i < countof(CASES); i++) {
        invite(s, CASES[i][0], strlen(CASES[i][0]));
        refused(s, CASES[i][1]);
    }
    free(s->argv[--s->argc]);
    arg(s, "--join=@/there/is/none");
    refused(s, "--join @/there/is/none: cannot read the invitation: No such file");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        FIXTURE_TEST(a_file_in_utf16_is_read),
        FIXTURE_TEST(a_file_that_sets_nothing_is_not_taken_for_one_of_settings),
        FIXTURE_TEST(values_in_other_encodings_are_refused),
        FIXTURE_TEST(habits_of_other_formats_are_named),
        FIXTURE_TEST(names_count_without_capitals_and_unseen_characters),
        FIXTURE_TEST(references_are_resolved_in_file_and_environment_only),
        FIXTURE_TEST(references_that_stand_for_nothing_are_refused_by_name),
        FIXTURE_TEST(what_references_stand_for_is_not_repeated),
        FIXTURE_TEST(a_node_of_a_larger_cluster_does_not_start_alone),
        FIXTURE_TEST(a_node_joins_the_members_in_its_file),
        FIXTURE_TEST(a_founder_joins_no_other_cluster),
        FIXTURE_TEST(a_node_for_development_does_not_wait_for_calls),
        FIXTURE_TEST(kafkas_file_with_other_listeners_starts_alone),
        FIXTURE_TEST(one_machine_starts_alone),
        FIXTURE_TEST(a_directory_that_has_served_goes_on),
        FIXTURE_TEST(a_directory_of_one_of_several_kafkas_has_not_served),
        FIXTURE_TEST(several_machines_need_a_secret),
        FIXTURE_TEST(an_image_is_weaker_than_whatever_its_user_says),
        FIXTURE_TEST(kafkas_compose_file_starts),
        FIXTURE_TEST(bitnamis_environment_starts),
        FIXTURE_TEST(a_port_of_its_own_that_is_advertised_is_mapped_to_the_images),
        FIXTURE_TEST(an_invitation_is_read_as_people_save_it),
        FIXTURE_TEST(an_invitation_in_utf16_is_read),
        FIXTURE_TEST(what_is_no_invitation_is_refused_by_its_cause),
    };
    return cmocka_run_group_tests_name("options as people have them", tests, NULL, NULL);
}
