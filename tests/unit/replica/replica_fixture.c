/* What the tests of replicas share. */
#include "replica_fixture.h"

#include "../../support/leap.h"
#include "../meta/image_case.h"

#include <chronik/meta/bucket_record.h>
#include <chronik/storage/log.h>

enum { HANGS_S = 120 }; /* a test that waits for what never comes is killed */

/* ---- the metadata, as the test writes it -----------------------------------------------------*/

const struct image *meta_image(const struct meta *meta)
{
    return meta->image;
}

void meta_note_bucket(struct meta *meta, const char *fault)
{
    (void)meta, (void)fault;
}

void meta_note_bucket_view(struct meta *meta, const struct bucket_view *view)
{
    (void)meta, (void)view;
}

bool meta_is_controller(const struct meta *meta)
{
    (void)meta;
    return false;
}

static void note_hidden(struct meta *meta, const struct meta_set_hidden_request *request)
{
    const struct meta_set_hidden_request_change *from = &request->changes[0];
    assert_int_equal(request->n_changes, 1);
    memcpy(meta->hidden_ends, from->ends, (size_t)from->n_ends * sizeof *from->ends);
    memcpy(meta->hidden_since_ms, from->since_ms, (size_t)from->n_ends * sizeof *from->since_ms);
    meta->hidden = (struct command_set_hidden_change){ .topic_id = from->topic_id,
                                                       .partition = from->partition,
                                                       .leader_epoch = from->leader_epoch,
                                                       .version = from->version,
                                                       .epoch = from->epoch,
                                                       .released = from->released,
                                                       .holder = from->holder,
                                                       .held_ms = from->held_ms,
                                                       .ends = meta->hidden_ends,
                                                       .n_ends = from->n_ends,
                                                       .since_ms = meta->hidden_since_ms,
                                                       .n_since_ms = from->n_since_ms };
}

void meta_cancel(struct meta *meta, struct meta_request *request)
{
    if (request == (struct meta_request *)&meta->hiding) {
        meta->hiding.done = NULL;
    }
}

struct meta_request *meta_ask(struct meta *meta, enum meta_request_kind kind, const void *request,
                              uint64_t deadline_ns, meta_done *done, void *arg)
{
    const struct meta_change_isr_request *in = request;
    (void)deadline_ns;
    if (kind == META_REPORT_DAMAGE) {
        meta->n_damaged++;
        return NULL;
    }
    if (kind == META_UPDATE_DIRECTORIES) {
        meta->directories = (struct asked){ .done = done, .arg = arg };
        return NULL;
    }
    if (kind == META_SET_HIDDEN) {
        assert_null(meta->hiding.done);
        note_hidden(meta, request);
        meta->hiding = (struct asked){ .done = done, .arg = arg };
        return (struct meta_request *)&meta->hiding;
    }
    assert_int_equal(kind, META_CHANGE_ISR);
    for (int32_t i = 0; i < in->n_partitions; i++) {
        assert_true(meta->n_asked < PROPOSALS);
        struct asked *asked = &meta->asked[meta->n_asked++];
        assert_true(in->partitions[i].n_isr <= NODES);
        *asked = (struct asked){ .partition = in->partitions[i], .done = done, .arg = arg };
        memcpy(asked->members, in->partitions[i].isr,
               (size_t)in->partitions[i].n_isr * sizeof *asked->members);
        asked->partition.isr = asked->members;
        asked->partition.informed = NULL;
    }
    return NULL;
}

static const struct image_partition *state_of(const struct replica_fixture *fx)
{
    return partition_of(fx->image, "t", 0);
}

static void change_with(struct replica_fixture *fx, int32_t leader, const char *isr,
                        int8_t recovery, bool moves)
{
    const struct image_partition *now = state_of(fx);
    struct command_change_partitions_change c = command_change_partitions_change_default;
    int32_t members[NODES];
    c.n_elr = c.n_replicas = c.n_adding = c.n_removing = c.n_directories = -1;
    c.topic_id = image_topic(fx->image, text_of("t"))->id;
    c.leader_epoch = now->leader_epoch;
    c.partition_epoch = now->epoch;
    c.leader = leader == now->leader ? c.leader : leader;
    c.recovery = recovery;
    c.isr = members;
    c.n_isr = (int32_t)strlen(isr);
    for (int32_t i = 0; i < c.n_isr; i++) {
        members[i] = isr[i] - '0';
    }
    if (moves) {
        c.replicas = members;
        c.n_replicas = c.n_isr;
    }
    const struct command_change_partitions command = { .changes = &c, .n_changes = 1 };
    assert_int_equal(apply_one(fx->image, COMMAND_CHANGE_PARTITIONS, &command).error, KAFKA_NONE);
}

void set_level(struct replica_fixture *fx, int16_t level)
{
    struct command_set_features_feature f = { text_of(LEVEL_FEATURE), level };
    const struct command_set_features c = { .features = &f, .n_features = 1 };
    assert_int_equal(apply_one(fx->image, COMMAND_SET_FEATURES, &c).error, KAFKA_NONE);
}

void change(struct replica_fixture *fx, int32_t leader, const char *isr)
{
    change_with(fx, leader, isr, -1, false);
}

struct command_change_partitions_change blank_change(struct replica_fixture *fx)
{
    const struct image_partition *now = state_of(fx);
    struct command_change_partitions_change c = command_change_partitions_change_default;
    c.n_isr = c.n_elr = c.n_replicas = c.n_adding = c.n_removing = c.n_directories = -1;
    c.topic_id = image_topic(fx->image, text_of("t"))->id;
    c.leader_epoch = now->leader_epoch;
    c.partition_epoch = now->epoch;
    return c;
}

void apply_change(struct replica_fixture *fx, struct command_change_partitions_change *c)
{
    const struct command_change_partitions command = { .changes = c, .n_changes = 1 };
    assert_int_equal(apply_one(fx->image, COMMAND_CHANGE_PARTITIONS, &command).error, KAFKA_NONE);
}

void make_eligible(struct replica_fixture *fx, int32_t id)
{
    struct command_change_partitions_change c = blank_change(fx);
    c.elr = &id;
    c.n_elr = 1;
    apply_change(fx, &c);
}

void move_to(struct replica_fixture *fx, int32_t leader, const char *replicas)
{
    change_with(fx, leader, replicas, -1, true);
}

void change_uncleanly(struct replica_fixture *fx, int32_t leader)
{
    char isr[2] = { (char)('0' + leader), 0 };
    change_with(fx, leader, isr, IMAGE_RECOVERING, false);
}

void tell(struct replica_fixture *fx, int32_t id)
{
    replicas_topic_changed(&fx->nodes[id].replicas, image_topic(fx->image, text_of("t")));
}

void tell_all(struct replica_fixture *fx)
{
    for (int32_t id = 1; id <= NODES; id++) {
        tell(fx, id);
    }
}

void begin_new_life(struct replica_fixture *fx, int32_t id)
{
    apply_register(fx->image, id, (uint8_t)image_index(fx->image), NULL);
    apply_state(fx->image, id, false);
}

int64_t epoch_of(const struct replica_fixture *fx, int32_t id)
{
    return image_broker(fx->image, id)->epoch;
}

void make_topic(struct replica_fixture *fx, int32_t n, bool in_sync)
{
    static const int32_t replicas[] = { 1, 2, 3 };
    assert_int_equal(apply_topic(fx->image, "t", 1, 1, replicas, n).error, KAFKA_NONE);
    if (!in_sync) {
        change(fx, 1, "1");
    }
    tell_all(fx);
    run_ms(fx, 1);
}

/* ---- links ------------------------------------------------------------------------------------*/

struct frame {
    struct list link;
    struct line *line;
    bool to_leader;
    struct buf bytes;
};

static void put_frame(struct line *line, bool to_leader, struct chain *chain)
{
    struct frame *frame = mem_zalloc(sizeof *frame);
    frame->line = line;
    frame->to_leader = to_leader;
    chain_copy(chain, buf_reserve(&frame->bytes, chain->len));
    frame->bytes.len = chain->len;
    chain_release(chain);
    list_push_back(&line->fx->frames, &frame->link);
    if (!timer_is_set(&line->fx->deliver)) {
        timer_set_in(&line->fx->deliver, 0);
    }
}

static void count_frame(struct line *line, const struct frame *frame)
{
    line->n_fetches += frame->bytes.data[0] == FEED_FETCH;
    line->n_progress += frame->bytes.data[0] == FEED_PROGRESS;
    line->n_records += frame->bytes.data[0] == FEED_RECORDS;
    if (!frame->to_leader) {
        line->record_bytes_most = max_u64(line->record_bytes_most, frame->bytes.len);
    }
}

static void drop_frame(struct frame *frame)
{
    list_remove(&frame->link);
    buf_release(&frame->bytes);
    free(frame);
}

static void deliver_frame(struct frame *frame)
{
    struct line *line = frame->line;
    int error = 0;
    count_frame(line, frame);
    if (frame->to_leader && line->feed != NULL) {
        error = feed_receive(line->feed, buf_bytes(&frame->bytes));
    } else if (!frame->to_leader) {
        error = fetcher_receive(&line->follower->replicas, line->leader->id, line->kind,
                                buf_bytes(&frame->bytes));
    }
    assert_int_equal(error, 0);
    drop_frame(frame);
}

static void deliver(struct timer *timer)
{
    struct replica_fixture *fx = container_of(timer, struct replica_fixture, deliver);
    struct list ready;
    list_init(&ready);
    list_splice_back(&ready, &fx->frames);
    list_each (it, &ready) {
        struct frame *frame = container_of(it, struct frame, link);
        if (frame->line->hold && !frame->to_leader) {
            list_remove(&frame->link);
            list_push_back(&fx->frames, &frame->link);
        } else {
            deliver_frame(frame);
        }
    }
    if (!list_empty(&fx->frames)) {
        timer_set_in(timer, NS_PER_MS);
    }
}

static void send_records(void *link, struct chain *frame)
{
    put_frame(link, false, frame);
}

static size_t count_unsent(void *link)
{
    return ((struct line *)link)->unsent;
}

static const struct feed_transport FEED = { send_records, count_unsent };

struct line *line_of(struct replica_fixture *fx, int32_t follower, int32_t leader,
                     enum fetcher_kind kind)
{
    return &fx->lines[follower][leader][kind];
}

void open_line(struct line *line)
{
    line->feed = feed_new(&line->leader->replicas, line->follower->id,
                          line->kind == FETCHER_CATCH_UP, &FEED, line);
    fetcher_opened(&line->follower->replicas, line->leader->id, line->kind);
}

void close_line(struct line *line)
{
    list_each (it, &line->fx->frames) {
        struct frame *frame = container_of(it, struct frame, link);
        if (frame->line == line) {
            drop_frame(frame);
        }
    }
    if (line->feed != NULL) {
        feed_free(line->feed);
        line->feed = NULL;
        fetcher_closed(&line->follower->replicas, line->leader->id, line->kind);
    }
}

static void want(void *arg, int32_t leader, enum fetcher_kind kind, bool wanted)
{
    struct node *node = arg;
    struct line *line = line_of(node->fx, node->id, leader, kind);
    assert_true(wanted);
    line->fx = node->fx;
    line->follower = node;
    line->leader = &node->fx->nodes[leader];
    line->kind = kind;
}

static void send_to_leader(void *arg, int32_t leader, enum fetcher_kind kind, struct chain *frame)
{
    struct node *node = arg;
    put_frame(line_of(node->fx, node->id, leader, kind), true, frame);
}

static const struct fetcher_transport TRANSPORT = { want, send_to_leader };

static void each_line(struct replica_fixture *fx, void (*visit)(struct line *line))
{
    struct line *lines = &fx->lines[0][0][0];
    for (size_t i = 0; i < sizeof fx->lines / sizeof *lines; i++) {
        if (lines[i].fx != NULL) {
            visit(&lines[i]);
        }
    }
}

static void open_if_closed(struct line *line)
{
    if (line->feed == NULL && line->leader->store != NULL) {
        open_line(line);
    }
}

void connect_nodes(struct replica_fixture *fx)
{
    each_line(fx, open_if_closed);
}

/* ---- running ----------------------------------------------------------------------------------*/

static void ticked(struct timer *timer)
{
    struct replica_fixture *fx = container_of(timer, struct replica_fixture, tick);
    if (fx->until(fx)) {
        loop_stop(fx->loop);
    } else {
        timer_set_in(timer, NS_PER_MS);
    }
}

void run_until(struct replica_fixture *fx, bool (*until)(struct replica_fixture *fx))
{
    fx->until = until;
    timer_set_in(&fx->tick, 0);
    loop_run(fx->loop);
}

static bool always(struct replica_fixture *fx)
{
    (void)fx;
    return true;
}

void run_ms(struct replica_fixture *fx, uint64_t ms)
{
    fx->until = always;
    timer_set_in(&fx->tick, ms * NS_PER_MS);
    loop_run(fx->loop);
}

void run_durable(struct replica_fixture *fx, int32_t id)
{
    const struct log *log = partition_at(fx, id)->log;
    while (log_durable_end(log) < log_end(log)) {
        run_ms(fx, 1);
    }
    run_ms(fx, 1);
}

/* ---- nodes ------------------------------------------------------------------------------------*/

static void store_opened(void *arg, int error, const char *message)
{
    struct node *node = arg;
    if (error != 0) {
        print_message("%s\n", message);
    }
    assert_int_equal(error, 0);
    node->opened = true;
    loop_stop(node->fx->loop);
}

static void store_failed(void *arg, int error, const char *message)
{
    (void)arg, (void)error;
    fail_msg("%s", message);
}

static void store_has_room(void *arg)
{
    fetchers_resume(&((struct node *)arg)->replicas);
}

static void log_damaged(void *arg, const struct log *log)
{
    replicas_log_damaged(&((struct node *)arg)->replicas, log);
}

static bool retains(void *arg, const struct log *log)
{
    return feeds_may_delete(&((struct node *)arg)->replicas, log);
}

static void retired(void *arg, const struct log *log, const struct log_retired *segment)
{
    (void)segment;
    feeds_deleted(&((struct node *)arg)->replicas, log);
}

static const struct store_events EVENTS = { .opened = store_opened,
                                            .failed = store_failed,
                                            .room = store_has_room,
                                            .damaged = log_damaged,
                                            .retains = retains,
                                            .retired = retired };

static void store_closed(void *arg, int error)
{
    struct node *node = arg;
    (void)error;
    node->closed = true;
    loop_stop(node->fx->loop);
}

static void start_node(struct replica_fixture *fx, int32_t id)
{
    struct node *node = &fx->nodes[id];
    const struct store_config config = { .tail_bytes = MIB(8),
                                         .journal_chunk_bytes = MIB(2),
                                         .journal_bytes_max = MIB(64),
                                         .producers = &node->producers,
                                         .write_age_ns = NS_PER_MS,
                                         .checkpoint_idle_ns = 20 * NS_PER_MS };
    node->opened = node->closed = false;
    accounts_init(&node->accounts, MIB(64));
    producer_pool_init(&node->producers, fx->loop, &node->accounts.of[ACCOUNT_PRODUCERS]);
    node->meta = (struct meta){ .image = fx->image };
    replicas_init(&node->replicas, fx->loop, &fx->diag, id, &fx->file);
    node->replicas.fetch_max_bytes = 64 * 1024;
    node->replicas.fetch_response_max_bytes = MIB(1);
    node->replicas.fetch_wait_max_ms = 5;
    node->replicas.transport = &TRANSPORT;
    node->replicas.transport_arg = node;
    node->store = store_open(fx->loop, node->dir, &config, &EVENTS, node);
    while (!node->opened) {
        loop_run(fx->loop);
    }
    node->stores = (struct stores){ .items = &node->store, .n = 1 };
    replicas_start(&node->replicas, &node->stores, &node->meta, NULL, NULL);
}

static void stop_node(struct replica_fixture *fx, int32_t id)
{
    struct node *node = &fx->nodes[id];
    for (int32_t other = 1; other <= NODES; other++) {
        for (unsigned kind = 0; kind < FETCHER_KINDS; kind++) {
            struct line *as_follower = line_of(fx, id, other, (enum fetcher_kind)kind);
            struct line *as_leader = line_of(fx, other, id, (enum fetcher_kind)kind);
            if (as_follower->fx != NULL) {
                close_line(as_follower);
            }
            if (as_leader->fx != NULL) {
                close_line(as_leader);
            }
            *as_follower = (struct line){ .fx = NULL };
        }
    }
    for (unsigned i = 0; i < node->meta.n_asked; i++) {
        const struct asked *asked = &node->meta.asked[i];
        if (i == 0 || asked->arg != asked[-1].arg) { /* a request may have several partitions */
            asked->done(asked->arg, KAFKA_REQUEST_TIMED_OUT, NULL);
        }
    }
    replicas_release(&node->replicas);
    store_abandon(node->store, store_closed, node);
    while (!node->closed) {
        loop_run(fx->loop);
    }
    store_free(node->store);
    producer_pool_release(&node->producers);
    node->store = NULL;
}

void node_restart(struct replica_fixture *fx, int32_t id)
{
    stop_node(fx, id);
    start_node(fx, id);
}

static void note_said(struct diag *diag, enum diag_level level, enum diag_module module,
                      const char *message)
{
    struct replica_fixture *fx = container_of(diag, struct replica_fixture, diag);
    (void)module;
    if (level <= DIAG_WARN) {
        snprintf(fx->said, sizeof fx->said, "%s", message);
    }
}

void replica_fixture_init(struct replica_fixture *fx, int min_isr)
{
    alarm(HANGS_S);
    char value[2] = { (char)('0' + min_isr), 0 };
    *fx = (struct replica_fixture){ .family = FAMILY_CUMULATIVE,
                                    .loop = leap_loop_new(),
                                    .dir = test_dir() };
    config_set_put(&fx->file, text_of("min.insync.replicas"), text_of(value));
    fx->image = image_with_brokers(NODES, NULL);
    diag_init(&fx->diag, DIAG_INFO, note_said);
    list_init(&fx->frames);
    timer_init(&fx->deliver, fx->loop, deliver);
    timer_init(&fx->tick, fx->loop, ticked);
    for (int32_t id = 1; id <= NODES; id++) {
        fx->nodes[id].fx = fx;
        fx->nodes[id].id = id;
        fx->nodes[id].dir = mem_sprintf("%s/%d", fx->dir, (int)id);
        start_node(fx, id);
    }
}

void replica_fixture_release(struct replica_fixture *fx)
{
    for (int32_t id = 1; id <= NODES; id++) {
        stop_node(fx, id);
        free(fx->nodes[id].dir);
    }
    timer_cancel(&fx->deliver);
    timer_cancel(&fx->tick);
    image_free(fx->image);
    config_set_release(&fx->file);
    loop_free(fx->loop);
    test_dir_remove(fx->dir);
}

/* ---- records ----------------------------------------------------------------------------------*/

struct partition *partition_at(struct replica_fixture *fx, int32_t id)
{
    struct topic_replicas *topic = replicas_topic(&fx->nodes[id].replicas, text_of("t"));
    struct partition *p = topic ? topic_partition(topic, 0) : NULL;
    assert_non_null(p);
    return p;
}

int64_t end_at(struct replica_fixture *fx, int32_t id)
{
    return log_end(partition_at(fx, id)->log);
}

static struct buf make_batch(struct replica_fixture *fx, unsigned n, size_t len, int64_t producer,
                             int32_t sequence)
{
    struct batch_builder b;
    char *value = mem_zalloc(len < 32 ? 32 : len);
    batch_builder_init(&b);
    b.producer_id = producer;
    b.producer_epoch = producer >= 0 ? fx->producer_epoch : -1;
    b.base_sequence = sequence;
    for (unsigned i = 0; i < n; i++) {
        snprintf(value, 32, "%lld", (long long)fx->ids++);
        batch_builder_add(&b, 1000, bytes_of(NULL, 0), bytes_of(value, len < 32 ? 32 : len),
                          bytes_of(NULL, 0), 0);
    }
    batch_builder_finish(&b);
    struct buf out = b.out;
    b.out = (struct buf){ 0 };
    batch_builder_release(&b);
    free(value);
    return out;
}

static void append(struct replica_fixture *fx, struct partition *p, int32_t epoch, unsigned n,
                   size_t len)
{
    struct buf bytes = make_batch(fx, n, len, -1, -1);
    struct log_append in = { .batches = buf_bytes(&bytes),
                             .leader_epoch = epoch,
                             .mode = APPEND_ASSIGN,
                             .log_append_ms = -1 };
    while (log_append(p->log, &in) == -EAGAIN) {
        run_ms(fx, 1);
    }
    partition_appended(p);
    buf_release(&bytes);
}

void put_batch(struct replica_fixture *fx, int32_t id, unsigned n, size_t value_len)
{
    append(fx, partition_at(fx, id), partition_at(fx, id)->leader_epoch, n, value_len);
}

void put_batch_to(struct replica_fixture *fx, struct partition *p, size_t value_len)
{
    append(fx, p, p->leader_epoch, 1, value_len);
}

void put_records(struct replica_fixture *fx, int32_t id, unsigned n)
{
    put_batch(fx, id, n, 32);
}

void put_of_epoch(struct replica_fixture *fx, int32_t id, int32_t epoch, unsigned n)
{
    append(fx, partition_at(fx, id), epoch, n, 32);
}

static void stop_loop(struct log_read *read, int error)
{
    assert_int_equal(error, 0);
    loop_stop(read->arg);
}

struct buf content_of(struct replica_fixture *fx, int32_t id, int64_t offset)
{
    const struct partition *p = partition_at(fx, id);
    struct buf out = { 0 };
    while (offset < log_end(p->log)) {
        struct log_read read = { .offset = offset,
                                 .below = INT64_MAX,
                                 .max_bytes = MIB(1),
                                 .at_least_one = true,
                                 .done = stop_loop,
                                 .arg = fx->loop };
        int error = log_read(p->log, &read);
        if (error == -EINPROGRESS) {
            loop_run(fx->loop);
            error = 0;
        }
        assert_int_equal(error, 0);
        chain_copy(&read.batches, buf_reserve(&out, read.batches.len));
        out.len += read.batches.len;
        offset = read.next;
        chain_release(&read.batches);
    }
    return out;
}

void assert_same_logs(struct replica_fixture *fx, int32_t a, int32_t b)
{
    int64_t start = log_start_offset(partition_at(fx, a)->log);
    assert_int_equal(end_at(fx, a), end_at(fx, b));
    assert_int_equal(start, log_start_offset(partition_at(fx, b)->log));
    struct buf left = content_of(fx, a, start), right = content_of(fx, b, start);
    assert_true(bytes_equal(buf_bytes(&left), buf_bytes(&right)));
    buf_release(&left);
    buf_release(&right);
}

static void produced(struct produce *produce)
{
    struct sent *sent = container_of(produce, struct sent, produce);
    assert_true(sent->waits && !sent->done);
    sent->done = true;
}

void send_batch(struct replica_fixture *fx, int32_t id, struct sent *sent, int16_t acks,
                int64_t producer, int32_t sequence)
{
    *sent = (struct sent){ .bytes = make_batch(fx, 1, 32, producer, sequence) };
    assert_int_equal(batch_parse(buf_bytes(&sent->bytes), &sent->batch), KAFKA_NONE);
    sent->produce = (struct produce){ .batch = &sent->batch,
                                      .acks = acks,
                                      .family = fx->family,
                                      .is_rewind = fx->rewinds,
                                      .done = produced };
    list_init(&sent->produce.link);
    enum produce_outcome outcome = partition_produce(partition_at(fx, id), &sent->produce);
    assert_int_not_equal(outcome, PRODUCE_NO_ROOM);
    sent->waits = outcome == PRODUCE_WAITS;
    sent->done = outcome == PRODUCE_DONE;
}

void sent_release(struct sent *sent)
{
    assert_true(sent->done);
    buf_release(&sent->bytes);
}

bool same_ends(struct replica_fixture *fx)
{
    int64_t want = end_at(fx, 1);
    return log_durable_end(partition_at(fx, 2)->log) == want &&
           log_durable_end(partition_at(fx, 3)->log) == want;
}

bool all_committed(struct replica_fixture *fx)
{
    return same_ends(fx) && partition_at(fx, 1)->high_watermark == end_at(fx, 1) &&
           partition_at(fx, 2)->high_watermark == end_at(fx, 1) &&
           partition_at(fx, 3)->high_watermark == end_at(fx, 1);
}
