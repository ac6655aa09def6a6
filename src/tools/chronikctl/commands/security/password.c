/* Passwords from a file, the terminal, or standard input. */
#include "password.h"

#include <chronik/base/encoding.h>
#include <chronik/io/crypto.h>
#include <chronik/io/file.h>
#include <chronik/io/process.h>

enum { PASSWORD_FILE_MAX = 64 << 10 /* bytes */ };

struct text password_read(struct ctl *ctl, const char *what, const char *path)
{
    struct buf content = { 0 }, access = { 0 };
    int error = file_load(path, PASSWORD_FILE_MAX, &content);
    struct text password = encoding_first_line(&content);
    if (error != 0) {
        process_explain_access(path, error, &access);
        ctl_fail(ctl, CTL_FAILED, "cannot read the %s from %s: %s%.*s", what, path,
                 strerror(-error), (int)access.len, (char *)access.data);
    } else if (password.len == 0) {
        ctl_fail(ctl, CTL_FAILED, "%s has no %s: it is empty", path, what);
    }
    password = password.len > 0 ? arena_text(&ctl->admin.arena, password) : TEXT_NULL;
    buf_release(&content);
    buf_release(&access);
    return password;
}

struct text password_ask(struct ctl *ctl, const char *user)
{
    char line[1024] = "", *question = mem_sprintf("Password of %s: ", user);
    ctl->shell.platform->ask_secret(question, line, sizeof line);
    struct text password = text_trim(text_of(line));
    if (password.len == 0) {
        ctl_fail(ctl, CTL_FAILED, "there is no password: type it, or use --password-file FILE");
    }
    password = password.len > 0 ? arena_text(&ctl->admin.arena, password) : TEXT_NULL;
    crypto_wipe(line, sizeof line);
    free(question);
    return password;
}
