/* What requests need: docs/operate/access.md ends with the table. With CHRONIK_WRITE_DOCS set, it
 * is written there. And whole requests are refused in a way that every version can carry. */
#include "../../support/test.h"

#include <chronik/api/api.h>
#include <chronik/wire/api.h>
#include <chronik/wire/codec.h>

#ifndef CHRONIK_DOCS
#define CHRONIK_DOCS "docs/operate" /* from the top of the repository */
#endif
#define PAGE CHRONIK_DOCS "/access.md"
#define HEAD "| request | may need |\n|---|---|\n"

static void put_table(struct buf *to)
{
    buf_printf(to, "%s", HEAD);
    for (unsigned i = 0; i < api_table_count; i++) {
        const struct api_right *right = api_table[i].needs.rights;
        buf_printf(to, "| %s | %s", api_table[i].wire->name, right->type == 0 ? "nothing" : "");
        for (const char *between = ""; right->type != 0; right++, between = ", ") {
            buf_printf(to, "%s%s %s", between, acl_operation_word(right->operation),
                       acl_type_word(right->type));
        }
        buf_printf(to, " |\n");
    }
}

static void the_page_ends_with_the_table(void **state)
{
    (void)state;
    enum { PAGE_MAX = 64 * 1024 };
    struct buf table = { 0 }, page = { 0 };
    put_table(&table);
    FILE *f = fopen(PAGE, "r");
    assert_non_null(f);
    page.len = fread(buf_reserve(&page, PAGE_MAX), 1, PAGE_MAX, f);
    fclose(f);
    const uint8_t *at = memmem(page.data, page.len, HEAD, sizeof HEAD - 1);
    size_t len = at != NULL ? (size_t)(at - page.data) : page.len;
    if (getenv("CHRONIK_WRITE_DOCS") != NULL) {
        f = fopen(PAGE, "w");
        assert_non_null(f);
        assert_int_equal(fwrite(page.data, 1, len, f), len);
        assert_int_equal(fwrite(table.data, 1, table.len, f), table.len);
        assert_int_equal(fclose(f), 0);
    } else if (!bytes_equal(buf_bytes(&table), bytes_part(buf_bytes(&page), len, page.len - len))) {
        fail_msg("docs/operate/access.md does not match src/api/table.c: run "
                 "`ninja -C build/check docs`");
    }
    buf_release(&table);
    buf_release(&page);
}

static const struct wire_field *find_field(const struct wire_struct *s, const char *name)
{
    for (unsigned i = 0; i < s->n_fields; i++) {
        if (strcmp(s->fields[i].name, name) == 0) {
            return &s->fields[i];
        }
    }
    return NULL;
}

/* Where a request as a whole is refused, its answer is the default with an error in it. */
static void whole_requests_have_an_error_for_the_refusal(void **state)
{
    (void)state;
    for (unsigned i = 0; i < api_table_count; i++) {
        const struct wire_api *api = api_table[i].wire;
        if (!api_table[i].needs.whole) {
            continue;
        }
        const struct wire_field *error = find_field(api->response, "error");
        assert_non_null(error);
        assert_true(error->is_error);
        for (int16_t v = api->min_version; v <= api->max_version; v++) {
            struct chain bytes = { 0 };
            wire_encode(api->response, v, wire_is_flexible(api, v), api->response->defaults,
                        &bytes);
            assert_true(bytes.len > 0);
            chain_release(&bytes);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_page_ends_with_the_table),
        cmocka_unit_test(whole_requests_have_an_error_for_the_refusal),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
