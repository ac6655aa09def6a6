/* Writes that are synced together. Whether what they say is true is tried by tests/sim/power.c. */
#include "storage/segment/sync_batch.h"
#include "../../support/test.h"

#include <chronik/io/file.h>
#include <errno.h>

enum { FILES = 3 };

struct fixture {
    struct sync_batch batch;
    struct sync_batch_write writes[FILES];
    struct file *files[FILES];
    int errors[FILES];
    unsigned done, batches;
};

static void ended(struct sync_batch *batch)
{
    struct fixture *fx = container_of(batch, struct fixture, batch);
    assert_int_equal(fx->done, FILES);
    fx->batches++;
    loop_stop(batch->loop);
}

static void done(struct sync_batch_write *write, int error)
{
    struct fixture *fx = container_of(write->batch, struct fixture, batch);
    assert_true(sync_batch_is_busy(&fx->batch) || fx->done == FILES - 1);
    fx->errors[write - fx->writes] = error;
    fx->done++;
}

static void each_file_has_a_result_of_its_own(void **state)
{
    struct fixture fx = { .done = 0 };
    struct loop *loop;
    (void)state;
    assert_int_equal(loop_new(LOOP_AUTO, &loop), 0);
    sync_batch_init(&fx.batch, loop, ended);
    for (unsigned i = 0; i < FILES; i++) {
        assert_int_equal(file_open("/dev/null", FILE_WRITE, &fx.files[i]), 0);
        sync_batch_add(&fx.batch, &fx.writes[i], fx.files[i], false, done);
    }
    for (unsigned i = 0; i < FILES; i++) {
        assert_int_equal(fx.batch.n_syncing, 0);
        sync_batch_written(&fx.writes[i], i == 1 ? -ENOSPC : 0);
    }
    assert_true(sync_batch_is_busy(&fx.batch));
    loop_run(loop);
    assert_int_equal(fx.batches, 1);
    assert_int_equal(fx.errors[1], -ENOSPC);
    assert_int_equal(fx.errors[0], -EIO); /* a device that takes all, and cannot be synced */
    assert_int_equal(fx.errors[2], -EIO);
    for (unsigned i = 0; i < FILES; i++) {
        file_close(fx.files[i]);
    }
    loop_free(loop);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_file_has_a_result_of_its_own),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
