/* The table of client libraries. The first row that matches a connection's ApiVersions request
 * counts. Each row names the versions that were tried, and the tests in tests/system/clients that
 * show its traits. */
#include <chronik/api/library.h>

#include <string.h>

struct library_row {
    int16_t first_version, last_version; /* of the request */
    const char *name, *prefix;           /* of the software's name; NULL: any */
    const char *part;                    /* of the software's name or version; NULL: any */
    struct library library;
};

#define LIBRDKAFKA                                                                                 \
    .family = FAMILY_CUMULATIVE, .rereads_leaders = true, .follows_addresses = true,               \
    .rejoins = true, .drops_positions = true

static const struct library_row LIBRARY_ROWS[] = {
    /* Java 2.8.2 and 4.4.0: every_client, consumer_protocol_test, silent_test. */
    { 3, INT16_MAX, .name = "apache-kafka-java",
      .library = { .family = FAMILY_ORDERLY,
                   .waits_long = true,
                   .rejoins = true,
                   .rereads_leaders = true,
                   .drops_positions = true } },
    /* franz-go 1.22.6: every_client, consumer_protocol_test, silent_test. */
    { 3, INT16_MAX, .name = "kgo",
      .library = { .family = FAMILY_ORDERLY,
                   .refreshes_rarely = true,
                   .pauses_after_reply = true,
                   .rejoins = true,
                   .rereads_leaders = true } },
    /* kafka-python 3.0.13: every_client. */
    { 3, INT16_MAX, .name = "kafka-python", .library = { .family = FAMILY_ORDERLY } },
    /* sarama 1.38.1, 1.45.2 and 1.63.0: every_client. */
    { 3, INT16_MAX, .name = "sarama", .library = { .family = FAMILY_FRAGILE } },
    /* @platformatic/kafka 2.20.0: every_client. */
    { 3, INT16_MAX, .name = "platformatic-kafka", .library = { .family = FAMILY_FRAGILE } },
    /* chronikctl, the console and mirrors, which share a client: copy_test. */
    { 3, INT16_MAX, .prefix = "chronik", .library = { .family = FAMILY_ORDERLY, .is_own = true } },
    /* librdkafka 2.0.2 and 2.16.2, also in Confluent's bindings and in Rust's rdkafka 0.40.0:
     * every_client, sequence_gaps_test, silent_test. From version 5 on, a client may check the id
     * of the node behind an address. */
    { 3, 4, .part = "rdkafka", .library = { LIBRDKAFKA } },
    { 3, 4, .prefix = "confluent-kafka-", .library = { LIBRDKAFKA } },
    /* ClickHouse replaces librdkafka's name and version, according to its source. */
    { 3, 4, .name = "ClickHouse", .library = { LIBRDKAFKA } },
    /* An unknown name may be librdkafka's, because applications can change that name. */
    { 3, INT16_MAX, .library = { .family = FAMILY_CUMULATIVE } },
    /* librdkafka before 1.3, and aiokafka 0.15.0: every_client. */
    { 0, 0, .library = { .family = FAMILY_CUMULATIVE } },
    /* kafkajs 2.2.4: every_client, provider_outage_test. librdkafka begins every connection with
     * ApiVersions, and has never used the versions 1 and 2. kafkajs asks only its first node. */
    { 2, 2, .library = { .family = FAMILY_FRAGILE, .needs_reset = true } },
    /* Further connections of kafkajs, and @platformatic/kafka before its login. */
    { -1, 1, .library = { .family = FAMILY_FRAGILE } },
};

/* The releases of librdkafka that have a defect: tests/system/releases. */
static const struct {
    const char *version;
    struct library library;
} LIBRDKAFKA_RELEASES[] = {
    { "2.4.0", { LIBRDKAFKA, .keeps_first_leader = true } },
    { "2.5.0", { LIBRDKAFKA, .keeps_first_leader = true, .aborts_in_push = true } },
    { "2.5.3", { LIBRDKAFKA, .keeps_first_leader = true } },
    { "2.6.0", { LIBRDKAFKA, .keeps_first_leader = true } },
    { "2.6.1", { LIBRDKAFKA, .keeps_first_leader = true } },
};

/* A binding reports a version such as 1.4-rdkafka-v2.5.0, and a build from git 2.5.0-2-dirty. */
static const struct library *library_find_release(const struct library *library,
                                                  struct text software_version)
{
    struct text release = TEXT_NULL;
    for (bool is_next = true; software_version.len > 0;) {
        struct text word = text_cut(&software_version, '-');
        release = is_next ? word : release;
        is_next = text_ends_with(word, "rdkafka");
    }
    for (size_t i = 0; library->follows_addresses && i < countof(LIBRDKAFKA_RELEASES); i++) {
        if (text_ends_with(release, LIBRDKAFKA_RELEASES[i].version)) {
            return &LIBRDKAFKA_RELEASES[i].library;
        }
    }
    return library;
}

static bool library_text_has(struct text text, const char *part)
{
    return text.len > 0 && memmem(text.data, text.len, part, strlen(part)) != NULL;
}

const struct library *library_find(int16_t version, struct text software_name,
                                   struct text software_version)
{
    for (const struct library_row *row = LIBRARY_ROWS;; row++) {
        check(row < LIBRARY_ROWS + countof(LIBRARY_ROWS));
        if (version >= row->first_version && version <= row->last_version &&
            (row->name == NULL || text_is(software_name, row->name)) &&
            (row->prefix == NULL || text_starts_with(software_name, row->prefix)) &&
            (row->part == NULL || library_text_has(software_name, row->part) ||
             library_text_has(software_version, row->part))) {
            return library_find_release(&row->library, software_version);
        }
    }
}
