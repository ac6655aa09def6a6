/* The TLS context of a client's file. librdkafka has settings that Java lacks: separate files for
 * the key and the certificate, and a directory of authorities. They are read into Java's settings
 * for PEM text, which a mirror and the registry's client take over. */
#include "profile.h"
#include "profile_names.h"

#include <chronik/base/encoding.h>
#include <chronik/io/crypto.h>
#include <chronik/io/file.h>
#include <fnmatch.h>

/* Appends a file as lines of UTF-8. Returns 0 or -errno. */
static int profile_append_pem(const char *path, struct buf *to)
{
    struct buf content = { 0 };
    int error = file_load(path, PROFILE_MAX, &content);
    encoding_to_utf8(&content);
    buf_put(to, content.data, content.len);
    buf_put_u8(to, '\n');
    crypto_wipe_buf(&content);
    return error;
}

/* Takes "probe" for the system's authorities, and of a directory the files that OpenSSL takes. */
static struct text profile_read_authorities(struct shell *shell, struct text values[TLS_SETTINGS])
{
    struct text *location = &values[TLS_TRUSTSTORE_LOCATION], why = TEXT_NULL;
    const char *path = arena_printf(&shell->line, "%.*s", TEXT_ARG(*location)).data;
    struct dir_entry *entries;
    struct buf pem = { 0 };
    size_t n;
    if (text_is(*location, "probe") && !file_exists(path)) {
        *location = TEXT_NULL;
    }
    if (location->len == 0 || values[TLS_TRUSTSTORE_CERTIFICATES].len > 0 ||
        dir_list(path, &entries, &n) != 0) {
        return TEXT_NULL;
    }
    for (size_t i = 0; i < n; i++) {
        if (fnmatch("????????.[0-9]", entries[i].name, 0) == 0) { /* a link may dangle */
            profile_append_pem(arena_printf(&shell->line, "%s/%s", path, entries[i].name).data,
                               &pem);
        }
    }
    if (pem.len == 0) {
        why = arena_printf(&shell->line,
                           "ssl.truststore.location: the directory has no certificate under a "
                           "hashed name: run openssl rehash %s",
                           path);
    }
    *location = TEXT_NULL;
    values[TLS_TRUSTSTORE_CERTIFICATES] =
        arena_text(&shell->line, text_part((char *)pem.data, pem.len));
    buf_release(&pem);
    dir_list_free(entries, n);
    return why;
}

/* Fills in `values[setting]` from the file that the setting `name` has, unless Java's settings
 * take precedence. Returns null, or the fault. */
static struct text profile_read_pem_file(struct shell *shell, const char *name,
                                         struct text values[TLS_SETTINGS], enum tls_setting setting)
{
    struct text why = TEXT_NULL, path = profile_lookup(shell, shell->settings, name, &why);
    struct buf pem = { 0 };
    if (path.len > 0 && values[setting].len + values[TLS_KEYSTORE_LOCATION].len == 0) {
        int error =
            profile_append_pem(arena_printf(&shell->line, "%.*s", TEXT_ARG(path)).data, &pem);
        if (error != 0) {
            why = arena_printf(&shell->line, "%s: cannot read it: %s", name, strerror(-error));
        }
        values[setting] = arena_text(&shell->line, text_part((char *)pem.data, pem.len));
        crypto_wipe_buf(&pem);
    }
    return why;
}

static struct text profile_make_tls(struct shell *shell, const struct text values[TLS_SETTINGS])
{
    struct tls_problem problem;
    memcpy(shell->trust, values, sizeof shell->trust);
    shell->tls = tls_client(values, &problem);
    return shell->tls != NULL ? TEXT_NULL
                              : arena_printf(&shell->line, "%s: %s",
                                             tls_setting_name(problem.setting), problem.text);
}

struct text profile_open_tls(struct shell *shell, struct text values[TLS_SETTINGS])
{
    struct text with_files[TLS_SETTINGS], *suites = &values[TLS_CIPHER_SUITES];
    if (suites->len > 0 && (memchr(suites->data, '_', suites->len) == NULL ||
                            memchr(suites->data, ':', suites->len) != NULL)) {
        shell_note(shell,
                   "%s: warning: ssl.cipher.suites is ignored, because it is in OpenSSL's syntax. "
                   "Only standard names are supported, as in TLS_AES_128_GCM_SHA256,...",
                   shell->file);
        *suites = TEXT_NULL;
    }
    struct text why = profile_read_authorities(shell, values);
    if (why.data != NULL) {
        return why;
    }
    memcpy(with_files, values, sizeof with_files);
    struct text key = profile_lookup(shell, shell->settings, "ssl.key.location", &why);
    if (!tls_names_keystore(values) &&
        text_equal(key, profile_lookup(shell, shell->settings, "ssl.certificate.location", &why))) {
        with_files[TLS_KEYSTORE_LOCATION] = key;
    }
    why = profile_read_pem_file(shell, "ssl.key.location", with_files, TLS_KEYSTORE_KEY);
    if (why.data == NULL) {
        why = profile_read_pem_file(shell, "ssl.certificate.location", with_files,
                                    TLS_KEYSTORE_CHAIN);
    }
    why = why.data == NULL ? profile_make_tls(shell, with_files) : why;
    /* Earlier releases ignored these files, and the listener may need no certificate. */
    if (why.data != NULL && profile_make_tls(shell, values).data == NULL) {
        shell_note(shell, "%s: warning: %s. No client certificate is presented.", shell->file,
                   profile_respell(shell, why.data));
        return TEXT_NULL;
    }
    return why;
}
