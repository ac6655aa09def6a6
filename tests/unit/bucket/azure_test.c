/* Requests to Azure Blob Storage, and what becomes of the responses. Nothing is sent anywhere. */
#include "fake_http.h"

#include <chronik/io/file.h>
#include <unistd.h>

#define URL "azure://account/records/p"
#define BLOB(name, more)                                                                           \
    "<Blob><Name>" name "</Name><Content-Length>1</Content-Length>" more "</Blob>"
#define TOKEN(name) "{\"access_token\":\"" name "\",\"expires_in\":3600}"

static int open_url(const char *url)
{
    return open_with((struct bucket_options){ .url = url, .account_key = "a2V5" });
}

static void respond_with_page(const char *blobs, const char *marker)
{
    char *page = mem_sprintf(
        "<EnumerationResults><Blobs>%s</Blobs><NextMarker>%s</NextMarker></EnumerationResults>",
        blobs, marker);
    respond(200, "", page);
    free(page);
}

static void begin_list(void)
{
    bucket_list(f.bucket, &f.out.req, "a/", NULL, outcome_done);
}

static void each_form_of_url_leads_to_its_container(void **state)
{
    (void)state;
    static const char *const URLS[][2] = {
        { URL, "https://account.blob.core.windows.net/records/p/k" },
        { "https://account.blob.core.chinacloudapi.cn/records/",
          "https://account.blob.core.chinacloudapi.cn/records/k" },
        { "azure+http://[::1]:10000/account/records", "http://[::1]:10000/account/records/k" },
    };
    for (size_t i = 0; i < countof(URLS); i++) {
        assert_int_equal(open_url(URLS[i][0]), 0);
        begin_get();
        assert_string_equal(next_call()->url, URLS[i][1]);
        assert_has(next_call()->headers, "SharedKey account:");
    }
    static const char *const WRONG[] = {
        "azure://",
        "azure://account",
        "azure:///records",
        "azure://store.test/records",
        "azure://account/Records",
        "azure://account/records/a./b",
        "azure+http://store.test/records",
        "https://account-secondary.blob.core.windows.net/records",
        "https://account.dfs.core.windows.net/records",
    };
    for (size_t i = 0; i < countof(WRONG); i++) {
        assert_int_equal(open_url(WRONG[i]), -EINVAL);
    }
}

static void only_blob_not_found_means_missing(void **state)
{
    (void)state;
    open_url(URL);
    assert_int_equal(get(404, "", ERROR("BlobNotFound")), -ENOENT);
    assert_int_equal(get(404, "x-ms-error-code: BlobNotFound\r\n", ""), -ENOENT);
    assert_int_equal(get(400, "", ERROR("BlobNotFound")), -EPROTO);
    assert_int_equal(get(404, "", ERROR("ContainerNotFound")), -ENXIO);
    assert_int_equal(get(404, "", ERROR("ResourceNotFound")), -EACCES);
    assert_int_equal(get(409, "", ERROR("BlobArchived")), -EACCES);
    assert_int_equal(get(404, "", ""), -EPROTO);

    bucket_delete(f.bucket, &f.out.req, "k", outcome_done);
    respond(404, "", ERROR("BlobNotFound"));
    assert_int_equal(outcome_wait(&f.out), 0);
    bucket_delete(f.bucket, &f.out.req, "k", outcome_done);
    respond(404, "", ERROR("ContainerNotFound"));
    assert_int_equal(outcome_wait(&f.out), -ENXIO);
}

static void a_write_has_to_be_answered_with_created(void **state)
{
    (void)state;
    open_url(URL);
    bucket_put(f.bucket, &f.out.req, "k", slice_of("data"), outcome_done);
    respond(200, "", "<html>Please log in</html>");
    assert_int_equal(f.out.error, -EPROTO);
}

static void short_pages_are_joined_without_their_directories(void **state)
{
    (void)state;
    open_url(URL);
    begin_list();
    respond_with_page("", "2!a&amp;=");
    assert_has(next_call()->url, "marker=2%21a%26%3D&maxresults=1000&prefix=p%2Fa%2F");
    respond_with_page(BLOB("p/a/d", "<ResourceType>directory</ResourceType>") BLOB("p/a/d/x", ""),
                      "next");
    respond(503, "", ERROR("ServerBusy"));
    assert_has(next_call()->url, "marker=next&maxresults=999");
    respond_with_page("<Blob><Name Encoded=\"true\">p%2Fa%2F%EF%BF%BF</Name></Blob>", "last");
    respond_with_page(BLOB("p/a/d-1", ""), "");
    assert_int_equal(outcome_wait(&f.out), 0);
    assert_string_equal(f.out.text, "a/d/x:1 a/d-1:1 ");
    assert_string_equal(f.out.token, "");
}

static void endless_empty_pages_are_no_complete_list(void **state)
{
    (void)state;
    open_url(URL);
    begin_list();
    for (unsigned i = 0; f.out.n_done == 0; i++) {
        assert_true(i < 1000);
        respond_with_page("", i % 2 == 0 ? "even" : "odd");
    }
    assert_string_not_equal(f.out.token, "");
}

static void an_unsound_page_fails_the_list(void **state)
{
    (void)state;
    static const char *const PAGES[][2] = {
        { BLOB("p/b/x", ""), "" },
        { "<Blob><Name>p/a/y</Name></Blob>", "" },
        { "<Blob><Name>p/a/y", "" },
        { "", "same" },
    };
    open_url(URL);
    for (size_t i = 0; i < countof(PAGES); i++) {
        begin_list();
        respond_with_page(BLOB("p/a/x", ""), "same");
        respond_with_page(PAGES[i][0], PAGES[i][1]);
        assert_int_equal(outcome_wait(&f.out), -EPROTO);
        assert_int_equal(f.out.n_objects, 0);
    }
    begin_list();
    respond(200, "", "<EnumerationResults><Blobs /></EnumerationResults>");
    assert_int_equal(outcome_wait(&f.out), -EPROTO);
    begin_list();
    respond(200, "", "<EnumerationResults><Blobs /><NextMarker /></EnumerationResults>");
    assert_int_equal(outcome_wait(&f.out), 0);
}

static void a_sas_is_escaped_and_never_quoted(void **state)
{
    (void)state;
    const char *sas =
        "https://store.test/c?snapshot=1&sv=1&se=2999-01-01&ske=2049-12-31T23:59Z&sig=a+b%2f";
    open_with((struct bucket_options){ .url = URL, .sas_token = sas });
    begin_get();
    assert_has(next_call()->url, "-02&sv=1&se=2999-01-01&ske=2049-12-31T23%3A59Z&sig=a%2Bb%2F");
    respond(400, DATE, "<Error><Message>Bad URL: /k?sig=a%2Bb%2F</Message></Error>");
    assert_int_equal(outcome_wait(&f.out), -EPROTO);
    assert_null(strstr(f.out.text, "sig="));
    assert_int_equal(get(403, DATE, ERROR("AuthenticationFailed")), -EACCES);
    assert_has(f.out.text, "the SAS expired on Fri, 31 Dec 2049 23:59:00 GMT");
}

static void the_instance_metadata_is_asked_only_on_demand(void **state)
{
    (void)state;
    static const char *const ENVIRONMENT[] = { "AZURE_CLIENT_ID", "me", NULL };
    f.environment = ENVIRONMENT;
    open_with((struct bucket_options){ .url = URL });
    begin_get();
    assert_has(next_call()->url, "/records/p/k");
    assert_null(strstr(next_call()->headers, "authorization"));

    open_with((struct bucket_options){ .url = URL, .credentials = "instance" });
    begin_get();
    assert_has(next_call()->url, "http://169.254.169.254/metadata/identity/oauth2/token?");
    assert_has(next_call()->url, "&client_id=me");
    respond(200, "", TOKEN("two\\nlines"));
    assert_int_equal(outcome_wait(&f.out), -EACCES);
}

static void a_refused_token_is_renewed_from_the_current_file(void **state)
{
    (void)state;
    char path[] = "/tmp/chronik-token-XXXXXX";
    const char *const environment[] = {
        "AZURE_CLIENT_ID", "me", "AZURE_TENANT_ID", "us", "AZURE_FEDERATED_TOKEN_FILE", path, NULL
    };
    close(mkstemp(path));
    assert_int_equal(file_replace(path, slice_of("old").bytes), 0);
    f.environment = environment;
    open_with((struct bucket_options){ .url = URL });
    begin_get();
    assert_string_equal(next_call()->url, "https://login.microsoftonline.com/us/oauth2/v2.0/token");
    respond(200, "", TOKEN("FIRST"));
    assert_has(next_call()->headers, "authorization:Bearer FIRST\n");

    assert_int_equal(file_replace(path, slice_of("new").bytes), 0);
    respond(401, "", ERROR("InvalidAuthenticationInfo"));
    struct bytes form = next_call()->body;
    assert_memory_equal(form.data + form.len - 4, "=new", 4);
    respond(200, "", TOKEN("SECOND"));
    assert_has(next_call()->headers, "authorization:Bearer SECOND\n");
    unlink(path);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(each_form_of_url_leads_to_its_container),
        TEST(only_blob_not_found_means_missing),
        TEST(a_write_has_to_be_answered_with_created),
        TEST(short_pages_are_joined_without_their_directories),
        TEST(endless_empty_pages_are_no_complete_list),
        TEST(an_unsound_page_fails_the_list),
        TEST(a_sas_is_escaped_and_never_quoted),
        TEST(the_instance_metadata_is_asked_only_on_demand),
        TEST(a_refused_token_is_renewed_from_the_current_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
