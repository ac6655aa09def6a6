/* Tokens, in a runtime directory of the test's own. */
#include "../../support/test.h"

#include <chronik/io/file.h>
#include <chronik/io/token.h>
#include <unistd.h>

static char runtime[] = "/dev/shm/token-test-XXXXXX";

static uint8_t *map_number(uint32_t number)
{
    struct uuid name = UUID_ZERO;
    store_be32(name.bytes, number);
    uint8_t *token = token_map(&name);
    assert_non_null(token);
    return token;
}

static void a_token_outlives_its_mapping(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 3; i++) {
        uint8_t *token = map_number(1);
        assert_int_equal(token[TOKEN_BYTES - 1]++, i);
        token_unmap(token);
    }
}

static void only_unmapped_tokens_are_displaced(void **state)
{
    (void)state;
    struct dir_entry *entries;
    size_t n;
    uint8_t *kept = map_number(2);
    kept[0] = 7;
    for (uint32_t i = 0; i < TOKENS_MAX + 10; i++) {
        token_unmap(map_number(100 + i));
    }
    char *dir = mem_sprintf("%s/chronikd-%u", runtime, (unsigned)geteuid());
    assert_int_equal(dir_list(dir, &entries, &n), 0);
    assert_in_range(n, TOKENS_MAX / 2, TOKENS_MAX);
    dir_list_free(entries, n);
    free(dir);
    token_unmap(kept);
    kept = map_number(2);
    assert_int_equal(kept[0], 7);
    token_unmap(kept);
}

static int make_runtime(void **state)
{
    (void)state;
    return mkdtemp(runtime) != NULL ? setenv("RUNTIME_DIRECTORY", runtime, 1) : -1;
}

static int remove_runtime(void **state)
{
    (void)state;
    return dir_remove_all(runtime);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_token_outlives_its_mapping),
        cmocka_unit_test(only_unmapped_tokens_are_displaced),
    };
    return cmocka_run_group_tests(tests, make_runtime, remove_runtime);
}
