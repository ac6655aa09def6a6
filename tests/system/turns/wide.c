/* Sends requests with very long lists, made from the schemas.
 *
 *     wide --list         prints the API and the name of each list that a request can have:
 *                         "fetch topics.partitions"; and "fetch all" for a request without lists
 *     wide PORT --fill    fills the broker with what requests can ask for
 *     wide PORT           reads lines "API LIST COUNT": sends such a request, and prints the errors
 *                         in the reply when the loop of the broker has gone on to another one
 *
 * The other lists of a request have one item. Half of the items name what exists; the others are
 * unknown to the broker. */
#include "../../support/daemon.h"
#include "../../support/test.h"
#include "../../support/walk.h"
#include "fill.h"
#include "wire/codec/fields.h"

#include <chronik/api/table.h>
#include <chronik/wire/api.h>
#include <chronik/wire/records.h>
#include <time.h>

struct wide {
    struct client client;
    struct arena arena; /* of a request */
    const struct wire_api *api;
    int16_t version;
    const struct wire_field *list; /* that has many items; NULL: none, and null means all */
    int32_t count;
    struct bytes records;
    struct uuid topic_ids[FILLED];
    struct init_producer_id_response producer; /* of the first transactional id */
    struct join_group_response member;
    char member_id[100];
    int32_t n_asked;
};

/* ---- the lists of a schema --------------------------------------------------------------------*/

typedef void found_list(void *arg, const char *path, const struct wire_field *list,
                        int16_t version);

/* Each list, its place in the request, and the newest version that has it. */
static void find_lists(const struct wire_struct *s, const char *path, int16_t version,
                       found_list *found, void *arg)
{
    for (unsigned i = 0; i < s->n_fields; i++) {
        const struct wire_field *f = &s->fields[i];
        int16_t newest = (int16_t)min_i64(version, f->until);
        char name[200];
        snprintf(name, sizeof name, "%s%s%s", path, *path != '\0' ? "." : "", f->name);
        if (f->since > newest) {
            continue;
        }
        if (f->kind == WIRE_ARRAY) {
            found(arg, name, f, newest);
        }
        if (f->of != NULL) {
            find_lists(f->of, name, newest, found, arg);
        }
    }
}

static bool has_list(const struct wire_field *f, const struct wire_field *list)
{
    if (f == list) {
        return true;
    }
    for (unsigned i = 0; f->of != NULL && i < f->of->n_fields; i++) {
        if (has_list(&f->of->fields[i], list)) {
            return true;
        }
    }
    return false;
}

/* ---- a request --------------------------------------------------------------------------------*/

/* Values with which handlers go as far as for a client. Other strings are names, other numbers
 * their defaults; in a list and of a partition the item's place. */
static const struct {
    const char *owner, *field; /* the struct's name begins like this; NULL: any */
    int64_t number;
    const char *text;
} VALUES[] = {
    { "describe_acls_request", "resource_type_filter", 1, NULL },
    { "describe_acls_request", "pattern_type_filter", 1, NULL },
    { "describe_acls_request", "operation", 1, NULL },
    { "describe_acls_request", "permission_type", 1, NULL },
    { NULL, "acks", 1, NULL },
    { "delete_topics_request", "timeout_ms", 120000,
      NULL }, /* under callgrind, on a busy machine */
    { NULL, "timeout_ms", 10000, NULL },
    { NULL, "session_timeout_ms", 10000, NULL },
    { NULL, "rebalance_timeout_ms", 10000, NULL },
    { NULL, "validate_only", true, NULL },
    { NULL, "resource_type", 2, NULL },
    { NULL, "resource_type_filter", 2, NULL },
    { NULL, "operation", 3, NULL },
    { NULL, "permission_type", 3, NULL },
    { NULL, "principal", 0, "User:name" },
    { NULL, "host", 0, "*" },
    { NULL, "entity_type", 0, "user" },
    { NULL, "key", 0, "producer_byte_rate" },
    { NULL, "mechanism", 1, NULL },
    { NULL, "iterations", 4096, NULL },
    { NULL, "feature", 0, "metadata.version" },
    { NULL, "transactional_id_pattern", 0, "name-[0-9]+" },
    { "fetch_request", "max_bytes", 1, NULL },
    { "fetch_request", "partition_max_bytes", 1, NULL },
    { "fetch_request", "session_epoch", -1, NULL },
    { "metadata_request", "allow_auto_topic_creation", false, NULL },
    { "join_group_request", "group_id", 0, "joined" },
    { "join_group_request", "member_id", 0, "" },
    { "sync_group_request", "group_id", 0, "joined" },
    { "sync_group_request", "protocol_name", 0, "name-0" },
    { NULL, "protocol_type", 0, "consumer" },
    { "leave_group_request", "group_id", 0, "joined" },
    { "consumer_group_heartbeat_request", "member_id", 0, "member" },
    { "consumer_group_heartbeat_request", "server_assignor", 0, "uniform" },
    { "share_group_heartbeat_request", "member_id", 0, "member" },
    { "streams_group_heartbeat_request", "member_id", 0, "member" },
    { "streams_group_heartbeat_request_task", "subtopology_id", 0, "name-0" },
    { "streams_group_heartbeat_request_topic_info", "partitions", 0, NULL },
    { "alter_share_group_offsets_request", "group_id", 0, "altered" },
    { "delete_share_group_offsets_request", "group_id", 0, "altered" },
    { "create_topics_request", "num_partitions", -1, NULL },
    { "create_topics_request", "replication_factor", -1, NULL },
    { "create_topics_request", "broker_ids", 1, NULL },
    { "create_topics_request_config", "name", 0, "retention.ms" },
    { "create_partitions_request", "count", FILLED_PARTITIONS + 1, NULL },
    { "create_partitions_request", "broker_ids", 1, NULL },
    { "alter_configs_request_config", "name", 0, "retention.ms" },
    { "incremental_alter_configs_request_config", "name", 0, "retention.ms" },
    { "describe_configs_request", "configuration_keys", 0, "retention.ms" },
    { NULL, "value", 0, "1000" },
};

static int wide_find_value(const struct wire_struct *s, const struct wire_field *f)
{
    for (size_t i = 0; i < countof(VALUES); i++) {
        const char *owner = VALUES[i].owner != NULL ? VALUES[i].owner : "";
        if (strcmp(VALUES[i].field, f->name) == 0 && strncmp(owner, s->name, strlen(owner)) == 0) {
            return (int)i;
        }
    }
    return -1;
}

/* Which of the known ones item `i` names, or -1. */
static int32_t wide_known(int32_t i)
{
    return i % 2 == 0 ? i / 2 % FILLED : -1;
}

static struct text wide_name(struct wide *wide, int32_t i)
{
    int32_t known = wide_known(i);
    return known >= 0 ? arena_printf(&wide->arena, "name-%d", known)
                      : arena_printf(&wide->arena, "other-%d", i);
}

/* Returns true for the heartbeats of consumer, share and streams groups. */
static bool has_members(const struct wire_api *api)
{
    return api == &wire_consumer_group_heartbeat || api == &wire_share_group_heartbeat ||
           api == &wire_streams_group_heartbeat;
}

/* Each heartbeat has a group of its own, whose epochs no earlier request has moved. */
static struct text wide_group(struct wide *wide)
{
    return arena_printf(&wide->arena, "members-%d", wide->n_asked);
}

static void wide_text(struct wide *wide, const struct wire_struct *s, const struct wire_field *f,
                      int32_t i, struct text *to)
{
    int value = wide_find_value(s, f);
    if (has_members(wide->api) && strcmp(f->name, "group_id") == 0) {
        *to = wide_group(wide);
    } else if (wide->api == &wire_streams_group_heartbeat && strcmp(f->name, "name") == 0) {
        *to = arena_printf(&wide->arena, "internal-%d", i);
    } else if (wide->list == NULL && field_can_be_null(f, wide->version)) {
        *to = TEXT_NULL;
    } else if (value >= 0 && VALUES[value].text != NULL) {
        *to = text_of(VALUES[value].text);
    } else if (strcmp(f->name, "member_id") == 0) {
        *to = text_of(wide->member_id);
    } else {
        *to = wide_name(wide, i);
    }
}

static void wide_number(struct wide *wide, const struct wire_struct *s, const struct wire_field *f,
                        uint8_t kind, int32_t i, void *to)
{
    int value = wide_find_value(s, f);
    bool is_partition = strncmp(f->name, "partition", 9) == 0;
    bool is_listed = wide->list != NULL && (wide->list == f || wide->list->of == s);
    int64_t n = i;
    if (value >= 0) {
        n = VALUES[value].number;
    } else if (strstr(f->name, "producer_id") != NULL) {
        n = wide->producer.producer_id;
    } else if (strstr(f->name, "producer_epoch") != NULL) {
        n = wide->producer.producer_epoch;
    } else if (strcmp(f->name, "generation") == 0 ||
               (has_members(wide->api) && strcmp(f->name, "member_epoch") == 0)) {
        n = wide->member.generation;
    } else if (is_partition && wide->api == &wire_streams_group_heartbeat) {
        n = i % FILLED_PARTITIONS;
    } else if (is_partition && wide_known(i) >= 0) {
        n = is_listed ? i / 2 % FILLED_PARTITIONS : 0;
    } else if (!is_partition && f->kind != WIRE_ARRAY) {
        return;
    }
    memcpy(to, &n, kind_c_size[kind]); /* the low bytes come first */
}

static void wide_struct(struct wide *wide, const struct wire_struct *s, int32_t i, void *out);

static void wide_value(struct wide *wide, const struct wire_struct *s, const struct wire_field *f,
                       uint8_t kind, int32_t i, void *to)
{
    if (kind == WIRE_STRING) {
        wide_text(wide, s, f, i, to);
    } else if (kind == WIRE_BYTES) {
        *(struct bytes *)to = bytes_of("0123456789abcdef0123456789abcdef", 32);
    } else if (kind == WIRE_RECORDS) {
        *(struct records *)to = (struct records){ .view = wide->records };
    } else if (kind == WIRE_UUID) {
        int32_t known = wide_known(i);
        *(struct uuid *)to = known >= 0 ? wide->topic_ids[known] : (struct uuid){ { 1 } };
    } else if (kind == WIRE_STRUCT) {
        wide_struct(wide, f->of, i, to);
    } else if (kind != WIRE_FLOAT64) {
        wide_number(wide, s, f, kind, i, to);
    }
}

/* Is there a list in it that can be null, and then means all? */
static bool has_all(const struct wire_field *f, int16_t version)
{
    bool found = false;
    for (unsigned i = 0; f->of != NULL && i < f->of->n_fields; i++) {
        const struct wire_field *inner = &f->of->fields[i];
        found |= inner->kind == WIRE_ARRAY && field_can_be_null(inner, version);
    }
    return found;
}

/* -1: null. Where replicas go is left to the broker, unless that is the list in question. */
static int32_t wide_count(const struct wide *wide, const struct wire_field *f)
{
    bool is_free =
        wide->list != NULL && strcmp(f->name, "assignments") == 0 && !has_list(f, wide->list);
    if (strcmp(f->name, "copartition_groups") == 0 && wide->list == f) {
        return (int32_t)min_i64(wide->count, 200); /* more need too much memory for their bytes */
    }
    if (strcmp(f->name, "topic_configs") == 0 && wide->list == f) {
        return (int32_t)min_i64(wide->count, 100); /* more are refused */
    }
    if (wide->list == f) {
        return f->max != 0 ? (int32_t)min_i64(wide->count, f->max) : wide->count;
    }
    if (wide->api == &wire_streams_group_heartbeat) { /* a topology needs no more than a source */
        return has_list(f, wide->list) || strcmp(f->name, "subtopologies") == 0 ||
               (strcmp(f->name, "source_topics") == 0 && f->element == WIRE_STRING);
    }
    if (wide->list != NULL && !is_free) {
        return 1;
    }
    return field_can_be_null(f, wide->version) ? -1 : !is_free && has_all(f, wide->version);
}

static void wide_list(struct wide *wide, const struct wire_struct *s, const struct wire_field *f,
                      int32_t i, void *out)
{
    int32_t n = wide_count(wide, f);
    size_t size = element_size(f);
    uint8_t *items = arena_zalloc_array(&wide->arena, (size_t)max_i64(n, 0), size);
    store_pointer((uint8_t *)out + f->offset, items);
    *field_count(f, out) = n;
    for (int32_t item = 0; item < n; item++) {
        wide_value(wide, s, f, f->element, f == wide->list ? item : i, items + (size_t)item * size);
    }
}

static void wide_struct(struct wide *wide, const struct wire_struct *s, int32_t i, void *out)
{
    wire_defaults(s, out);
    for (unsigned at = 0; at < s->n_fields; at++) {
        const struct wire_field *f = &s->fields[at];
        if (!field_in(f, wide->version)) {
            continue;
        }
        if (f->kind == WIRE_ARRAY) {
            wide_list(wide, s, f, i, out);
        } else if (!field_is_pointer(f)) {
            wide_value(wide, s, f, f->kind, i, (uint8_t *)out + f->offset);
        }
    }
}

/* ---- what exists ------------------------------------------------------------------------------*/

/* A member of a group gets its assignments after it has joined. */
static void wide_join(struct wide *wide)
{
    struct join_group_request in = join_group_request_default;
    struct join_group_request_protocol protocol = { .name = wide_name(wide, 0),
                                                    .metadata = bytes_of("", 0) };
    in.group_id = text_of("joined");
    in.member_id = text_of("");
    in.protocol_type = text_of("consumer");
    in.group_instance_id = wide_name(wide, 0);
    in.session_timeout_ms = in.rebalance_timeout_ms = 10000;
    in.protocols = &protocol;
    in.n_protocols = 1;
    wide->member = *CALL(&wide->client, join_group, 9, &in);
    assert_int_equal(wide->member.error, KAFKA_NONE);
    snprintf(wide->member_id, sizeof wide->member_id, "%.*s", (int)wide->member.member_id.len,
             wide->member.member_id.data);
}

/* A member of a consumer group, which then changes its subscription and says what it owns. */
static void wide_join_consumer(struct wide *wide)
{
    struct consumer_group_heartbeat_request in = consumer_group_heartbeat_request_default;
    in.group_id = wide_group(wide);
    in.member_id = text_of("member");
    in.instance_id = wide_name(wide, 0);
    in.rebalance_timeout_ms = 10000;
    in.n_subscribed_topic_names = in.n_topic_partitions = 0;
    struct consumer_group_heartbeat_response *out =
        CALL(&wide->client, consumer_group_heartbeat, 1, &in);
    assert_int_equal(out->error, KAFKA_NONE);
    wide->member.generation = out->member_epoch;
}

/* Adds what a valid subtopology needs beside the list in question: the topics that copartition
 * groups refer to, and a sink for each repartition source. */
static void wide_complete(struct wide *wide,
                          struct streams_group_heartbeat_request_subtopology *sub)
{
    struct arena *arena = &wide->arena;
    int32_t n_sources = sub->n_copartition_groups, n_repartitions = 0;
    if (sub->n_copartition_groups > 0) {
        n_sources = (int32_t)max_i64(n_sources, sub->copartition_groups->n_source_topics);
        n_repartitions = sub->copartition_groups->n_repartition_source_topics;
    }
    if (sub->n_state_changelog_topics + sub->n_repartition_source_topics + n_repartitions > 0) {
        sub->source_topics[0] = text_of("name-1"); /* internal topics get its single partition */
    }
    if (n_sources > 0 && n_repartitions == 0) {
        sub->n_source_topics = n_sources;
        sub->source_topics = arena_alloc_array(arena, (size_t)n_sources, sizeof(struct text));
        for (int32_t i = 0; i < n_sources; i++) {
            sub->source_topics[i] = wide_name(wide, 2 * i);
        }
    }
    if (n_repartitions > 0) {
        sub->n_repartition_source_topics = n_repartitions;
        sub->repartition_source_topics = arena_zalloc_array(arena, (size_t)n_repartitions,
                                                            sizeof *sub->repartition_source_topics);
    }
    if (sub->n_repartition_source_topics > 0) {
        sub->n_repartition_sink_topics = sub->n_repartition_source_topics;
        sub->repartition_sink_topics =
            arena_alloc_array(arena, (size_t)sub->n_repartition_sink_topics, sizeof(struct text));
    }
    for (int32_t i = 0; i < sub->n_repartition_source_topics; i++) {
        sub->repartition_source_topics[i].name = sub->repartition_sink_topics[i] =
            arena_printf(arena, "internal-%d", i);
    }
}

/* A member of a streams group sends its topology when it joins, and its tasks afterwards. */
static void wide_join_streams(struct wide *wide, struct streams_group_heartbeat_request *in)
{
    struct streams_group_heartbeat_request join = *in;
    struct streams_group_heartbeat_request_topology *topology =
        arena_zalloc(&wide->arena, sizeof *topology);
    const struct wire_field *field = wide->api->request->fields;
    while (strcmp(field->name, "topology") != 0) {
        field++;
    }
    wide_struct(wide, field->of, 0, topology);
    if (topology->n_subtopologies > 0) {
        wide_complete(wide, topology->subtopologies);
    }
    join.topology = topology;
    join.member_epoch = join.n_active_tasks = join.n_standby_tasks = join.n_warmup_tasks = 0;
    if (wide->list == NULL || has_list(field, wide->list)) {
        *in = join;
        return;
    }
    join.n_client_tags = join.n_task_offsets = join.n_task_end_offsets = 0;
    struct streams_group_heartbeat_response *out =
        CALL(&wide->client, streams_group_heartbeat, 1, &join);
    assert_int_equal(out->error, KAFKA_NONE);
    in->member_epoch = out->member_epoch;
}

/* Members that stayed would get new targets in the turns of later requests. */
static void wide_leave(struct wide *wide)
{
    void *in = arena_alloc(&wide->arena, wide->api->request->size);
    wire_defaults(wide->api->request, in);
    wide->member.generation = -1;
    for (unsigned i = 0; i < 3; i++) { /* group id, member id and member epoch come first */
        const struct wire_field *f = &wide->api->request->fields[i];
        wide_value(wide, wide->api->request, f, f->kind, 0, (uint8_t *)in + f->offset);
    }
    client_call(&wide->client, wide->api, wide->version, in);
}

/* Asks for the ids that the broker has given to what exists. */
static void wide_learn(struct wide *wide)
{
    struct metadata_request all = metadata_request_default;
    all.n_topics = -1;
    struct metadata_response *out = CALL(&wide->client, metadata, 12, &all);
    for (int32_t i = 0; i < out->n_topics; i++) {
        struct text name = out->topics[i].name;
        int64_t known;
        if (text_cut(&name, '-').len == 4 && text_to_i64(name, &known)) {
            wide->topic_ids[known] = out->topics[i].topic_id;
        }
    }
    wide->producer = fill_transaction(&wide->client, wide_name(wide, 0));
    client_forget(&wide->client);
}

/* ---- asking -----------------------------------------------------------------------------------*/

static void wide_note_error(void *arg, const struct wire_field *f, uint8_t kind, void *value)
{
    bool *seen = arg;
    if (f->is_error && kind == WIRE_INT16) {
        seen[*(uint8_t *)value] = true;
    }
}

/* Its reply comes in a later turn than the one before. */
static void wide_ask_another(struct client *client)
{
    struct api_versions_request in = api_versions_request_default;
    in.client_software_name = in.client_software_version = text_of("test");
    CALL(client, api_versions, 3, &in);
}

static void wide_ask(struct wide *wide)
{
    bool seen[UINT8_MAX + 1] = { false };
    void *in = arena_alloc(&wide->arena, wide->api->request->size);
    wide->n_asked++;
    wide->member.generation = 0;
    if (wide->api == &wire_sync_group) {
        wide_join(wide);
    } else if (wide->api == &wire_consumer_group_heartbeat) {
        wide_join_consumer(wide);
    }
    wide_struct(wide, wide->api->request, 0, in);
    if (wide->api == &wire_streams_group_heartbeat) {
        wide_join_streams(wide, in);
    }
    void *out = client_call(&wide->client, wide->api, wide->version, in);
    wide_ask_another(&wide->client);
    if (has_members(wide->api)) {
        wide_leave(wide);
    }
    walk(wide->api->response, wide->version, out, wide_note_error, seen);
    for (size_t error = 0; error < countof(seen); error++) {
        if (seen[error]) {
            printf("%s ", kafka_error_name((enum kafka_error)error));
        }
    }
    printf("\n");
    fflush(stdout);
    client_forget(&wide->client);
    arena_reset(&wide->arena);
}

/* ---- the program ------------------------------------------------------------------------------*/

struct search {
    struct wide *wide; /* NULL: each list is printed */
    const struct wire_api *api;
    const char *path;
};

static void wide_found(void *arg, const char *path, const struct wire_field *list, int16_t version)
{
    struct search *search = arg;
    if (search->wide == NULL) {
        printf("%s %s\n", search->api->name, path);
    } else if (strcmp(path, search->path) == 0) {
        search->wide->api = search->api;
        search->wide->list = list;
        search->wide->version = version;
    }
}

/* Looks at the lists of one API, or of every one (NULL). */
static void wide_search(struct search *search, const char *name)
{
    for (unsigned i = 0; i < api_table_count; i++) {
        const struct wire_api *api = search->api = api_table[i].wire;
        if (name == NULL || strcmp(name, api->name) == 0) {
            wide_found(search, "all", NULL, api->advertised_max);
            find_lists(api->request, "", api->advertised_max, wide_found, search);
        }
    }
}

static void wide_serve(struct wide *wide)
{
    char api[64], path[200];
    wide_learn(wide);
    while (scanf("%63s %199s %d", api, path, &wide->count) == 3) {
        wide->api = NULL;
        wide_search(&(struct search){ .wide = wide, .path = path }, api);
        assert_non_null(wide->api);
        wide_ask(wide);
    }
}

int main(int argc, char **argv)
{
    struct wide wide = { 0 };
    struct batch_builder batch;
    static const char zeros[16 * 1024];
    if (argc == 2 && strcmp(argv[1], "--list") == 0) {
        wide_search(&(struct search){ 0 }, NULL);
        return 0;
    }
    if (argc < 2) {
        fprintf(stderr, "usage: wide --list | PORT [--fill]\n");
        return 2;
    }
    client_open(&wide.client, &(struct daemon){ .port = (uint16_t)strtoul(argv[1], NULL, 10) });
    if (argc == 3) {
        fill_broker(&wide.client);
        client_close(&wide.client);
        return 0;
    }
    arena_init(&wide.arena, 0);
    batch_builder_init(&batch);
    batch.codec = CODEC_GZIP; /* 200 bytes hold 16 KiB */
    batch_builder_add(&batch, time(NULL) * 1000, bytes_of(NULL, 0), bytes_of(zeros, sizeof zeros),
                      bytes_of("", 0), 0);
    wide.records = batch_builder_finish(&batch);
    wide_serve(&wide);
    batch_builder_release(&batch);
    arena_release(&wide.arena);
    client_close(&wide.client);
    return 0;
}
