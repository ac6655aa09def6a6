/* A cluster deletes objects only after a recent read of the bucket's owner (rule T10). */
#include "replica_fixture.h"

#include "replica/remote/internal.h"

static void an_old_read_of_the_owner_permits_no_deletion(void **state)
{
    (void)state;
    static struct replica_fixture fx;
    replica_fixture_init(&fx, 1);
    struct remote_storage storage = { .replicas = &fx.nodes[1].replicas,
                                      .loop = fx.loop,
                                      .config.tick_ns = NS_PER_S };
    storage.owner = (struct remote_owner){ .storage = &storage,
                                           .was_read = true,
                                           .read_ns = loop_now_ns(fx.loop),
                                           .backoff.until_ns = UINT64_MAX };
    const char *cluster_id = image_cluster_id(fx.image);
    assert_int_equal(owner_permits_deletion(&storage, cluster_id, 0), 0);
    run_ms(&fx, 61 * 1000);
    assert_int_equal(owner_permits_deletion(&storage, cluster_id, 0), -EAGAIN);
    assert_true(storage.owner.is_wanted);
    replica_fixture_release(&fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_old_read_of_the_owner_permits_no_deletion),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
