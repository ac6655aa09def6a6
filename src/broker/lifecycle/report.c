/* Reports the topics of directories that the cluster does not know, and waits until they are
 * adopted or rejected.
 *
 * A job first reads Apache Kafka's metadata log, which has the topics' settings and in-sync sets.
 * After the adoption that log goes stale, and must not be used again if chronikd's own metadata is
 * lost one day: a marker file beside it records how far it went. */

#include <chronik/broker/inventory.h>
#include <chronik/io/file.h>
#include <chronik/io/job.h>
#include <chronik/meta/adoption.h>
#include <chronik/meta/kafka_metadata.h>
#include <chronik/storage/log.h>
#include <chronik/storage/producers.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "broker/internal.h"
#include "broker/membership/discovery.h"

static const char TAKEN_OVER[] = "chronik-taken-over";

enum { NAMES_BYTES = 200 }; /* approximate length of each list of names in the log message */

struct report {
    struct broker *broker;
    struct job job;
    uint64_t stores; /* the mask of those that are reported */
    bool has_logs;   /* in these */
    bool is_kafkas;  /* see inventory_is_kafkas() */
    char *kafka_dir;
    struct kafka_metadata kafka; /* has no image if there is no usable log */
    int error;                   /* from reading Kafka's log */
    int unmarked;                /* from writing the stray marker */
};

uint64_t report_unknown_stores(const struct broker *broker)
{
    const struct image_broker *self = broker_self(broker);
    uint64_t unknown = 0;
    for (size_t i = 0; i < broker->stores.n; i++) {
        const struct uuid *id = &store_identity(broker->stores.items[i])->directory_id;
        const struct image_directory *directory = self ? image_directory(self, id) : NULL;
        unknown |= (uint64_t)(directory == NULL || !directory->known) << i;
    }
    return unknown;
}

static void report_each_log(const struct report *report, void (*visit)(struct log *log, void *arg),
                            void *arg)
{
    for (size_t i = 0; i < report->broker->stores.n; i++) {
        if (report->stores >> i & 1) {
            store_each(report->broker->stores.items[i], visit, arg);
        }
    }
}

/* ---- Kafka's metadata -------------------------------------------------------------------------*/

char *report_kafka_dir(const struct broker *broker)
{
    return mem_sprintf("%s/%s", broker->options->metadata_dir, KRAFT_LOG_DIR);
}

/* Returns true if the log was already adopted in its present state. */
static bool is_taken_over(const char *dir)
{
    char *path = mem_sprintf("%s/%s", dir, TAKEN_OVER);
    struct buf now = { 0 }, then = { 0 };
    kraft_log_fingerprint(dir, &now);
    bool taken = now.len > 0 && file_load(path, KIB(4), &then) == 0 &&
                 bytes_equal(buf_bytes(&now), buf_bytes(&then));
    buf_release(&now);
    buf_release(&then);
    free(path);
    return taken;
}

/* Marks Kafka's metadata log as used up. */
static void report_note_adopted(struct broker *broker)
{
    char *dir = report_kafka_dir(broker), *path = mem_sprintf("%s/%s", dir, TAKEN_OVER);
    struct buf now = { 0 };
    kraft_log_fingerprint(dir, &now);
    int error = now.len > 0 && !is_taken_over(dir) ? file_replace(path, buf_bytes(&now)) : 0;
    if (error != 0) {
        diag_warn(broker->diag, DIAG_BROKER,
                  "cannot write %s: %s; if %s is ever lost, delete %s too, or Apache Kafka's old "
                  "settings apply again",
                  path, strerror(-error), broker->options->raft_dir, dir);
    }
    buf_release(&now);
    free(path);
    free(dir);
}

/* Like any job, this one waits if no file descriptor is free. */
static void load_kafka(struct job *job)
{
    struct report *report = container_of(job, struct report, job);
    report->unmarked = report->has_logs ? stray_logs_expect(report->broker) : 0;
    report->error = is_taken_over(report->kafka_dir)
                        ? -ENOENT
                        : kafka_metadata_load(report->kafka_dir, &report->kafka);
}

/* ---- the log message --------------------------------------------------------------------------*/

/* "a, b and 7 more" */
struct names {
    struct buf text;
    unsigned n_more;
};

static void add_name(struct names *names, const char *setting, const char *name)
{
    if (names->text.len >= NAMES_BYTES) {
        names->n_more++;
        return;
    }
    buf_printf(&names->text, "%s%s%s%s", names->text.len > 0 ? ", " : "", setting,
               setting[0] ? " of " : "", name);
}

static void put_names(struct names *names, const char *what, struct buf *to)
{
    if (names->text.len > 0) {
        buf_printf(to, "%s%s: %.*s", to->len > 0 ? "; " : "", what, (int)names->text.len,
                   (char *)names->text.data);
    }
    if (names->n_more > 0) {
        buf_printf(to, " and %u more", names->n_more);
    }
    buf_release(&names->text);
}

/* Adds the settings that Kafka had and the cluster does not have. */
static void add_lost(const struct image *image, const struct image_configs *had,
                     enum image_resource type, const char *resource, struct names *lost)
{
    const struct image_configs *has = image_configs(image, type, text_of(resource));
    for (size_t i = 0; had != NULL && i < had->n; i++) {
        if (image_config(has, text_of(had->items[i].name)).data == NULL) {
            add_name(lost, had->items[i].name, resource[0] ? resource : "all brokers");
        }
    }
}

static void describe_not_adopted(const struct report *report, const struct image *image,
                                 struct buf *to)
{
    const struct image *kafka = report->kafka.image;
    struct names topics = { .n_more = 0 }, settings = { .n_more = 0 }, users = { .n_more = 0 };
    struct buf left = { 0 };
    char broker[12];
    for (size_t i = 0; kafka != NULL && i < image_topic_count(kafka); i++) {
        const struct image_topic *topic = image_topic_at(kafka, i);
        if (image_topic_by_id(image, &topic->id) == NULL) {
            add_name(&topics, "", topic->name);
        } else {
            add_lost(image, &topic->configs, IMAGE_TOPIC, topic->name, &settings);
        }
    }
    for (size_t i = 0; kafka != NULL && i < image_credential_count(kafka); i++) {
        const struct image_credential *c = image_credential_at(kafka, i);
        if (image_credential(image, text_of(c->user), c->scram.mechanism) == NULL) {
            add_name(&users, "", c->user);
        }
    }
    if (kafka != NULL) {
        snprintf(broker, sizeof broker, "%" PRId32, report->broker->node_id);
        add_lost(image, image_configs(kafka, IMAGE_BROKER, text_of("")), IMAGE_BROKER, "",
                 &settings);
        add_lost(image, image_configs(kafka, IMAGE_BROKER, text_of(broker)), IMAGE_BROKER, broker,
                 &settings);
        const struct image_configs *had;
        struct text group;
        for (size_t i = 0; (had = image_configs_at(kafka, IMAGE_GROUP, i, &group)) != NULL; i++) {
            add_lost(image, had, IMAGE_GROUP, group.data, &settings);
        }
        kafka_metadata_name_left(&report->kafka, &left);
        if (quotas_count(image_quotas(kafka)) > 0 && quotas_count(image_quotas(image)) == 0) {
            buf_printf(&left, "%squotas", left.len > 0 ? ", " : "");
        }
    }
    put_names(&topics, "not taken over: topics without a log", to);
    put_names(&settings, "not taken over: settings", to);
    put_names(&users, "not taken over: users", to);
    if (kafka != NULL && acl_count(image_acl(kafka)) > acl_count(image_acl(image))) {
        buf_printf(to, "%snot taken over: access rules", to->len > 0 ? "; " : "");
    }
    if (left.len > 0) {
        buf_printf(to, "; not taken over: %.*s", (int)left.len, (char *)left.data);
    }
    buf_release(&left);
}

struct summary {
    const struct image *image;
    const struct image_topic *last, *last_leaderless; /* the logs of a topic are mostly adjacent */
    struct names taken, unknown, leaderless;
};

/* Returns true if no replica is known that could lead; with such a replica the election only
 * waits. */
static bool is_leaderless(const struct image *image, const struct log *log)
{
    const struct image_partition *p = image_partition(image, log_topic_id(log), log_partition(log));
    return p != NULL && p->n_isr == 0 && p->n_elr == 0;
}

/* A topic's logs may lie in several directories. */
static void add_topic(struct names *names, const char *topic)
{
    struct text rest = text_part((const char *)names->text.data, names->text.len);
    while (rest.len > 0) {
        if (text_is(text_trim(text_cut(&rest, ',')), topic)) {
            return;
        }
    }
    add_name(names, "", topic);
}

static void summarize_log(struct log *log, void *arg)
{
    struct summary *s = arg;
    const struct image_topic *topic = image_topic_by_id(s->image, log_topic_id(log));
    if (topic == NULL) {
        return;
    }
    if (topic != s->last) {
        add_topic(topic->adopted && !topic->internal ? &s->unknown : &s->taken, topic->name);
    }
    if (topic != s->last_leaderless && is_leaderless(s->image, log)) {
        add_topic(&s->leaderless, topic->name);
        s->last_leaderless = topic;
    }
    s->last = topic;
}

/* Logs one line that says what was adopted and what was not. */
static void log_adoption(const struct report *report)
{
    struct broker *broker = report->broker;
    struct summary s = { .image = meta_image(broker->meta) };
    struct buf text = { 0 };
    report_each_log(report, summarize_log, &s);
    put_names(&s.taken, "topics were taken over with their settings", &text);
    put_names(&s.unknown,
              "topics were taken over without their settings, and keep everything until their "
              "cleanup.policy and retention are set",
              &text);
    put_names(&s.leaderless,
              "partitions without a leader, since no replica here was in sync "
              "(docs/operate/troubleshooting.md), of",
              &text);
    describe_not_adopted(report, s.image, &text);
    if (report->error != 0 && report->error != -ENOENT) {
        buf_printf(&text, "%s%s cannot be read: %s", text.len > 0 ? "; " : "", report->kafka_dir,
                   report->error == -ENOTSUP ? "a newer Apache Kafka wrote it"
                                             : strerror(-report->error));
    }
    if (text.len > 0) {
        diag_warn(broker->diag, DIAG_BROKER, "%.*s", (int)text.len, (char *)text.data);
    }
    buf_release(&text);
}

/* ---- the report -------------------------------------------------------------------------------*/

static void report_release(struct report *report)
{
    kafka_metadata_release(&report->kafka);
    free(report->kafka_dir);
    free(report);
}

static void report_reported(void *arg, enum kafka_error error, const void *response)
{
    struct report *report = arg;
    struct broker *broker = report->broker;
    const struct meta_report_directory_response *answer = response;
    /* After a recovery of the voters, superseded() restarts the node. */
    if (broker->state != BROKER_REPORTING ||
        (error == KAFKA_NONE && answer->error == KAFKA_BROKER_ID_NOT_REGISTERED)) {
        report_release(report);
        return;
    }
    if (error != KAFKA_NONE || answer->error != KAFKA_NONE) {
        diag_error(broker->diag, DIAG_BROKER,
                   "the controller did not adopt the topics in this node's log directories, so the "
                   "node stops error=%s %.*s",
                   kafka_error_name(error != KAFKA_NONE ? error : (enum kafka_error)answer->error),
                   TEXT_ARG(error == KAFKA_NONE ? answer->message : TEXT_NULL));
        report_release(report);
        broker_fail(broker, EXIT_STORAGE);
        return;
    }
    check(broker->step == STARTUP_REPORT);
    log_adoption(report);
    report_note_adopted(broker);
    report_release(report);
    stray_logs_move(broker, answer);
}

struct filling {
    const struct broker *broker;
    const struct image *image;
    struct meta_report_directory_request *request;
    size_t cap_topics;
};

static struct meta_report_directory_request_topic *topic_of(struct filling *f,
                                                            const struct log *log)
{
    struct meta_report_directory_request *request = f->request;
    for (int32_t i = request->n_topics; i > 0; i--) {
        if (uuid_equal(&request->topics[i - 1].id, log_topic_id(log))) {
            return &request->topics[i - 1];
        }
    }
    request->topics = mem_grow(request->topics, &f->cap_topics, (size_t)request->n_topics + 1,
                               sizeof *request->topics);
    struct meta_report_directory_request_topic *topic = &request->topics[request->n_topics++];
    *topic = (struct meta_report_directory_request_topic){ .id = *log_topic_id(log),
                                                           .name = log_topic(log) };
    topic->partition_count = inventory_partitions(f->broker, &topic->id);
    return topic;
}

/* Ids that the counter can never reach are ignored, since a client may have invented them. */
static int64_t highest_producer_id(struct log *log)
{
    size_t n;
    struct producer_pin *pins = producers_pins(log_producers(log), &n); /* by id */
    while (n > 0 && pins[n - 1].producer_id > PRODUCER_ID_MAX) {
        n--;
    }
    int64_t highest = n > 0 ? pins[n - 1].producer_id : -1;
    free(pins);
    return highest;
}

/* Returns true if the log needs no report: the metadata assigns the replica to this node, or has
 * decided the partition without it. */
static bool is_decided(const struct filling *f, const struct log *log)
{
    const struct image_partition *p =
        image_partition(f->image, log_topic_id(log), log_partition(log));
    return p != NULL && (p->recovery != IMAGE_UNDECIDED ||
                         image_has(p->replicas, p->n_replicas, f->broker->node_id));
}

static void add_log(struct log *log, void *arg)
{
    struct filling *f = arg;
    f->request->highest_producer_id =
        max_i64(f->request->highest_producer_id, highest_producer_id(log));
    if (is_decided(f, log) || !broker_log_counts(f->broker, log)) {
        return;
    }
    struct meta_report_directory_request_topic *topic = topic_of(f, log);
    topic->logs = mem_realloc_array(topic->logs, (size_t)topic->n_logs + 1, sizeof *topic->logs);
    topic->logs[topic->n_logs++] = (struct meta_report_directory_request_log){
        .partition = log_partition(log),
        .last_epoch = log_last_epoch(log),
        .end_offset = log_durable_end(log),
    };
}

static void report_send(struct report *report)
{
    enum { WAIT_S = 3600 };
    struct broker *broker = report->broker;
    const struct config_layers layers = options_layers(broker->options);
    const char *roles = config_broker_setting(SETTING_PROCESS_ROLES)->name;
    struct buf image = { 0 };
    struct meta_report_directory_request_kafka kafka = { .epoch = report->kafka.end.epoch,
                                                         .end_offset = report->kafka.end.offset };
    struct meta_report_directory_request request = {
        .epoch = meta_broker_epoch(broker->meta),
        .directory =
            store_identity(broker->stores.items[__builtin_ctzll(report->stores)])->directory_id,
        .highest_producer_id = -1,
        .metadata_index = inventory_index(broker),
        .used_kraft = report->is_kafkas && config_set_get(layers.file, text_of(roles)) != NULL,
    };
    struct filling filling = { .image = meta_image(broker->meta),
                               .broker = broker,
                               .request = &request };
    report_each_log(report, add_log, &filling);
    if (report->kafka.image != NULL) {
        kafka_metadata_encode(&report->kafka, image_level(filling.image), &image);
        kafka.image = buf_bytes(&image);
        request.kafka = &kafka;
    }
    if (request.n_topics > 0) {
        diag_info(broker->diag, DIAG_BROKER,
                  "reporting topics that the cluster does not know topics=%" PRId32,
                  request.n_topics);
    }
    meta_report_directory(broker->meta, &request, loop_now_ns(broker->loop) + WAIT_S * NS_PER_S,
                          report_reported, report);
    for (int32_t i = 0; i < request.n_topics; i++) {
        free(request.topics[i].logs);
    }
    free(request.topics);
    buf_release(&image);
}

static void report_loaded(struct job *job)
{
    struct report *report = container_of(job, struct report, job);
    struct broker *broker = report->broker;
    int error = broker->state == BROKER_REPORTING ? report->unmarked : -ECANCELED;
    if (error == 0) {
        report_send(report);
        return;
    }
    report_release(report);
    if (file_error_is_full(error)) {
        broker->directories.report_lacks_space = true;
        timer_set_in(&broker->step_again, NS_PER_S);
    } else if (error != -ECANCELED) {
        broker_fail_write(broker, error);
    }
}

void report_start(struct broker *broker)
{
    broker->directories.report_lacks_space = false;
    if (report_unknown_stores(broker) == 0) {
        report_note_adopted(broker);
        stray_logs_move(broker, NULL);
        return;
    }
    if (diagnosis_awaits_nodes(broker)) {
        timer_set_in(&broker->step_again, NS_PER_S);
        return;
    }
    struct report *report = mem_zalloc(sizeof *report);
    report->broker = broker;
    report->is_kafkas = inventory_is_kafkas(broker);
    report->kafka_dir = report_kafka_dir(broker);
    report->stores = report_unknown_stores(broker);
    for (size_t i = 0; i < broker->stores.n; i++) {
        report->has_logs |=
            (report->stores >> i & 1) && store_recovery(broker->stores.items[i])->logs > 0;
    }
    job_start(broker->loop, &report->job, load_kafka, report_loaded);
}

void report_name_missing(const struct broker *broker, struct buf *to)
{
    const struct image *image = meta_image(broker->meta);
    struct meta_quorum quorum;
    meta_quorum(broker->meta, &quorum);
    for (unsigned i = 0; i < quorum.n_voters; i++) {
        int32_t id = quorum.voters[i].id;
        if (image_broker(image, id) == NULL && !image_is_removed(image, id)) {
            buf_printf(to, "%s%" PRId32, to->len > 0 ? ", " : "", id);
        }
    }
}

void report_explain(const struct broker *broker, struct buf *to)
{
    const struct image *image = meta_image(broker->meta);
    struct buf missing = { 0 };
    if (broker->directories.report_lacks_space) {
        buf_printf(to, ": the disk of %s is full; free space", broker->options->data_dir);
        return;
    }
    report_name_missing(broker, &missing);
    inventory_misses_brokers(broker, &missing);
    bool awaits_fenced = missing.len == 0 && report_unknown_stores(broker) != 0;
    for (size_t i = 0; awaits_fenced && i < image_broker_count(image); i++) {
        const struct image_broker *b = image_broker_at(image, i);
        if (adoption_misses(b) || meta_adoption_awaits(broker->meta, b)) {
            buf_printf(&missing, "%s%" PRId32, missing.len > 0 ? ", " : "", b->id);
        }
    }
    if (missing.len > 0) {
        buf_printf(to,
                   ", which happens when all nodes have started; missing: %.*s. Start the "
                   "missing nodes with their disks",
                   (int)missing.len, (const char *)missing.data);
        addresses_explain(broker, "; not reached: ", to);
        buf_printf(to, ". If the disks are lost for good, see " PROBLEM_MANUAL
                       "#all-copies-of-the-metadata");
    } else if (!meta_is_controller(broker->meta)) {
        buf_printf(to, "; see the log of the controller, node %" PRId32,
                   meta_controller(broker->meta));
    }
    buf_release(&missing);
}
