/* Frames that are checked on a thread. The jobs are held back here, and run by hand. */
#include "peers_fixture.h"

#include <chronik/io/offload.h>
#include <chronik/server/link_check.h>

enum { JOBS_MAX = 4, LARGE = OFFLOAD_BYTES_MIN };

static struct test test;
static struct peer_link *receiver;
static struct job *jobs[JOBS_MAX];
static unsigned n_jobs;
static char delivered[32]; /* for each frame its first letter, and '+' if it has passed */

__typeof__(offload_is_due) __wrap_offload_is_due;
__typeof__(offload_start) __wrap_offload_start;

bool __wrap_offload_is_due(struct loop *loop, const void *client, size_t bytes)
{
    (void)loop, (void)client;
    return bytes >= LARGE;
}

void __wrap_offload_start(struct loop *loop, struct job *job, void (*run)(struct job *job),
                          void (*done)(struct job *job))
{
    (void)loop;
    assert_true(n_jobs < JOBS_MAX);
    job->run = run;
    job->done = done;
    jobs[n_jobs++] = job;
}

static void run_job(unsigned i)
{
    jobs[i]->run(jobs[i]);
    jobs[i]->done(jobs[i]);
}

static bool is_not_damaged(struct bytes frame)
{
    return frame.data[0] != 'd';
}

static int note_frame(void *arg, struct peer_link *link, struct bytes frame)
{
    size_t len = strlen(delivered);
    (void)arg;
    snprintf(delivered + len, sizeof delivered - len, "%c%s", frame.data[0],
             link_frame_has_passed(link) ? "+" : "");
    return frame.data[0] == 'x' ? -EBADMSG : 0;
}

static void begin_checking(void)
{
    static struct peers_handler handler;
    handler = HANDLER;
    handler.received = note_frame;
    n_jobs = 0;
    delivered[0] = 0;
    begin(&test, NULL);
    run_until_up(&test);
    test.sides[0].peers->handler = &handler;
    receiver = test.sides[0].dialled;
    link_check_frames(receiver, is_not_damaged);
}

/* Hands a frame over, as the link's thread would. */
static bool offer(char letter, size_t len)
{
    struct blob *blob = blob_new(len);
    memset(blob->data, letter, len);
    bool is_taken = link_check_take(receiver, blob);
    blob_unref(blob);
    return is_taken;
}

static void send_letter(char letter)
{
    struct chain chain = { 0 };
    chain_put(&chain, &letter, 1);
    link_send(test.sides[1].accepted, &chain);
}

static void frames_stay_in_order_and_keep_their_own_results(void **state)
{
    (void)state;
    begin_checking();
    assert_false(offer('s', 10));
    assert_true(offer('a', LARGE) && offer('b', 10) && offer('d', LARGE) && offer('e', LARGE));
    size_t before = receiver->checks.waiting_bytes;
    send_letter('f');
    while (receiver->checks.waiting_bytes == before && delivered[0] == 0) {
        run_ms(&test, 1);
    }
    run_job(2);
    assert_string_equal(delivered, "");
    run_job(0);
    assert_string_equal(delivered, "a+b");
    run_job(1);
    assert_string_equal(delivered, "a+bde+f");
    assert_true(offer('g', LARGE));
    run_job(3);
    send_letter('h');
    while (strchr(delivered, 'h') == NULL) {
        run_ms(&test, 1);
    }
    assert_string_equal(delivered, "a+bde+fg+h");
    end(&test);
}

static void reading_stops_while_many_bytes_wait(void **state)
{
    (void)state;
    begin_checking();
    assert_true(offer('a', MIB(2)));
    size_t before = receiver->checks.waiting_bytes;
    send_letter('b');
    run_ms(&test, 100);
    assert_int_equal(receiver->checks.waiting_bytes, before);
    run_job(0);
    while (strchr(delivered, 'b') == NULL && test.sides[0].n_closed == 0) {
        run_ms(&test, 1);
    }
    assert_string_equal(delivered, "a+b");
    end(&test);
}

static void a_refused_frame_closes_the_link_and_drops_the_later_frames(void **state)
{
    (void)state;
    begin_checking();
    assert_true(offer('x', LARGE) && offer('b', 10) && offer('c', LARGE));
    run_job(0);
    assert_true(receiver->closing);
    while (test.sides[0].n_closed == 0) {
        run_ms(&test, 1);
    }
    run_job(1);
    assert_string_equal(delivered, "x+");
    end(&test);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frames_stay_in_order_and_keep_their_own_results),
        cmocka_unit_test(reading_stops_while_many_bytes_wait),
        cmocka_unit_test(a_refused_frame_closes_the_link_and_drops_the_later_frames),
    };
    release_level = LEVEL_MAX;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
