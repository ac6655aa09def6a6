/* Where chronikctl begins: flag, file, environment. Nothing is connected to. */
#include "../../support/test.h"

#include "tools/shell/profile.h"

#include <chronik/io/file.h>
#include <unistd.h>

static const char *no_variable(const char *name)
{
    (void)name;
    return NULL;
}

static const char *a_variable(const char *name)
{
    return strcmp(name, "CHRONIK_BROKERS") == 0 ? "variable:1" : NULL;
}

static void say_nothing(struct bytes bytes)
{
    assert_true(bytes.len > 0);
}

/* Reads the profile with the file's content (NULL: no file) and the flag; what it says is the exit
 * code, and `*ret_text` the addresses. The caller frees them. */
static int read_profile(const char *content, size_t len, const char *flag, bool has_variable,
                        char **ret_text)
{
    char path[] = "/tmp/chronik-profile-XXXXXX";
    const struct platform platform = {
        .print_error = say_nothing,
        .variable = has_variable ? a_variable : no_variable,
    };
    struct cluster_choice choice = { .brokers = flag };
    struct admin admin;
    struct shell shell;
    struct client_options options = { .name = "test" };
    shell_init(&shell, &platform, &admin);
    if (content != NULL) {
        int fd = mkstemp(path);
        assert_int_equal(write(fd, content, len), (int)len);
        close(fd);
        choice.file = path;
    }
    bool ok = profile_read(&shell, &choice, &options);
    assert_true(ok == (shell.code == CTL_OK));
    *ret_text = ok ? text_dup(options.bootstrap) : NULL;
    shell_release(&shell);
    if (content != NULL) {
        unlink(path);
    }
    return shell.code;
}

static void expect_profile(const char *content, size_t len, const char *flag, bool has_variable,
                           const char *expected)
{
    char *text;
    assert_int_equal(read_profile(content, len, flag, has_variable, &text), CTL_OK);
    assert_string_equal(text, expected);
    free(text);
}

#define FILE_OF(s) s, sizeof(s) - 1

static void the_flag_counts_first_then_the_file_then_the_environment(void **state)
{
    (void)state;
    expect_profile(FILE_OF("bootstrap.servers=file:1\n"), "flag:1", true, "flag:1");
    expect_profile(FILE_OF("bootstrap.servers=file:1\n"), NULL, true, "file:1");
    expect_profile(NULL, 0, NULL, true, "variable:1");
    expect_profile(NULL, 0, NULL, false, "localhost:9092");
    expect_profile(FILE_OF("client.id=x\n"), "flag:1", false, "flag:1");
    expect_profile(FILE_OF("client.id=x\n"), NULL, true, "variable:1"); /* Kafka's files lack it */
}

static void files_are_read_as_people_save_them(void **state)
{
    (void)state;
    expect_profile(FILE_OF("\357\273\277bootstrap.servers = one:1,two:2\r\nacks=all\r\n"), NULL,
                   false, "one:1,two:2");
    expect_profile(FILE_OF("# mine\n\n  BOOTSTRAP.SERVERS: one:1  \n"), NULL, false, "one:1");
    expect_profile(FILE_OF("bootstrap.servers=\302\240one:1\302\240"), NULL, false, "one:1");
    expect_profile(FILE_OF("security.protocol=plaintext\nbootstrap.servers=one:1\n"), NULL, false,
                   "one:1");
    expect_profile(FILE_OF("Security.Protocol=ssl\nbootstrap.servers=one:1\n"), NULL, false,
                   "one:1");
    expect_profile(FILE_OF("\377\376b\0o\0o\0t\0s\0t\0r\0a\0p\0.\0s\0e\0r\0v\0e\0r\0s\0=\0a\0:\0"
                           "1\0\n\0"),
                   NULL, false, "a:1");
}

static const char *a_secret(const char *name)
{
    return strcmp(name, "ADMIN") == 0 ? "s3cret" : NULL;
}

static void references_in_the_file_are_resolved(void **state)
{
    (void)state;
    static const char FILE[] = "bootstrap.servers=a:1\nsecurity.protocol=SASL_PLAINTEXT\n"
                               "sasl.mechanism=PLAIN\nconfig.providers=e\n"
                               "config.providers.e.class=org.apache.kafka.EnvVarConfigProvider\n"
                               "sasl.jaas.config=PlainLoginModule required username=\"u\" "
                               "password=\"${e:%s}\";\n";
    for (unsigned is_there = 0; is_there < 2; is_there++) {
        char path[] = "/tmp/chronik-profile-XXXXXX";
        const struct platform platform = { .print_error = say_nothing, .variable = a_secret };
        const struct cluster_choice choice = { .file = path };
        struct admin admin;
        struct shell shell;
        struct client_options options = { .name = "test" };
        shell_init(&shell, &platform, &admin);
        dprintf(mkstemp(path), FILE, is_there ? "ADMIN" : "OTHER");
        assert_int_equal(profile_read(&shell, &choice, &options), is_there);
        assert_true(!is_there || text_is(options.login.password, "s3cret"));
        unlink(path);
        shell_release(&shell);
    }
}

static void unsupported_client_settings_are_refused(void **state)
{
    (void)state;
    static const char *const BAD[] = {
        "bootstrap.servers=a:1\nsecurity.protocol=SASL_SSL\n",
        "bootstrap.servers=a:1\nsecurity.protocol=SASL_PLAINTEXT\n",
        "bootstrap.servers=a:1\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=NTLM\n",
        "bootstrap.servers=a:1\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n",
        "bootstrap.servers=a:1\nsecurity.protocol=SASL_PLAINTEXT\nsasl.jaas.config=A b;\n",
        "bootstrap.servers=a:1\nsecurity.protocol=SSL\nssl.truststore.location=/nowhere\n",
        "client.id=x\n",
        "",
    };
    char *text;
    for (unsigned i = 0; i < countof(BAD); i++) {
        assert_int_equal(read_profile(BAD[i], strlen(BAD[i]), NULL, false, &text),
                         CTL_MISCONFIGURED);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_flag_counts_first_then_the_file_then_the_environment),
        cmocka_unit_test(files_are_read_as_people_save_them),
        cmocka_unit_test(references_in_the_file_are_resolved),
        cmocka_unit_test(unsupported_client_settings_are_refused),
    };
    return cmocka_run_group_tests_name("profile", tests, NULL, NULL);
}
