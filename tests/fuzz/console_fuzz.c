/* The requests and login sequences of a shared console with three nodes, and the answers that it
 * gets from the brokers and the identity provider. Whatever happens, the console goes on serving,
 * and answers no query without a login.
 *
 * An input has the edits of tamper.h, and then one step on each line. A step is a letter and its
 * argument. With a capital letter, the next step does not wait for the response.
 *
 *   l WORDS   logs in with the form          t         logs in with a valid token
 *   b         begins single sign-on          f QUERY   finishes it, with further parameters
 *   q WORDS   sends a query                  o         logs out
 *   h LINE    adds a header to later steps   r TEXT    sends raw text, in which | ends a line
 *   x         drops the last connection      w         waits for two seconds
 *   c         changes to the other console, which presents ID tokens */
#include "site.h"
#include "tamper.h"

#include <ctype.h>

int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
size_t LLVMFuzzerMutate(uint8_t *data, size_t size, size_t max_size);
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max_size, unsigned seed);

enum { CONSOLE_PORT = 8080, STEPS_MAX = 16 };

struct browser {
    uint16_t port;
    struct text key, ticket, url; /* the last two are the response of /sso/begin */
    struct buf headers;
    struct exchange *last;
};

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
    static const char *const VARIANTS[] = { "console.oidc.client.secret=sesame",
                                            "console.oidc.token=id" };
    (void)argc, (void)argv;
    site_open();
    for (unsigned i = 0; i < countof(VARIANTS); i++) {
        workstation_write("/console",
                          mem_sprintf(SITE_LOGIN "console.oidc.issuer=https://idp\n"
                                                 "console.oidc.client.id=kafka\n"
                                                 "console.oidc.redirect.uri=http://localhost/\n%s",
                                      VARIANTS[i]));
        char *line =
            mem_sprintf("console --command-config /console --listen tools:%u --plain-http "
                        "--trusted-proxies 10.0.0.0/8 --session-idle 8s --session-lifetime 14s",
                        CONSOLE_PORT + i);
        check(workstation_run(line, false, NS_PER_S / 4) < 0);
    }
    return 0;
}

/* The words of the body are separated by spaces. */
static void browser_post(struct browser *b, const char *path, struct text words)
{
    struct buf request = { 0 };
    buf_printf(&request, "POST %s HTTP/1.1\r\nHost: localhost\r\nX-Chronik-Key: %.*s\r\n", path,
               TEXT_ARG(b->key));
    buf_put(&request, b->headers.data, b->headers.len);
    buf_printf(&request, "Content-Length: %zu\r\n\r\n", words.len + 1);
    for (size_t i = 0; i <= words.len; i++) {
        buf_put_u8(&request, i == words.len || words.data[i] == ' ' ? 0 : (uint8_t)words.data[i]);
    }
    b->last = workstation_browse(b->port, buf_bytes(&request));
}

static const char *browser_parameter(const struct browser *b, const char *name)
{
    for (struct text rest = b->url; rest.len > 0;) {
        struct text value = text_cut(&rest, '&');
        if (text_is(text_cut(&value, '='), name)) {
            return text_dup(value);
        }
    }
    return "";
}

/* Returns true if the step has sent a request. */
static bool browser_step(struct browser *b, int letter, struct text argument)
{
    const struct exchange *before = b->last;
    if (letter == 'l' || letter == 'q') {
        browser_post(b, letter == 'l' ? "/login" : "/ask", argument);
    } else if (letter == 'b' || letter == 'o') {
        browser_post(b, letter == 'b' ? "/sso/begin" : "/logout", argument);
    } else if (letter == 't') {
        browser_post(b, "/login", text_of(mem_sprintf("OAUTHBEARER  %s", site_token(argument))));
    } else if (letter == 'f') {
        browser_post(b, "/sso/finish",
                     text_of(mem_sprintf("%.*s %.*s&state=%s&code=%s", TEXT_ARG(b->ticket),
                                         TEXT_ARG(argument), browser_parameter(b, "state"),
                                         browser_parameter(b, "nonce"))));
    } else if (letter == 'r' && argument.len > 0) {
        struct buf raw = { 0 };
        for (const char *c = argument.data; c < argument.data + argument.len; c++) {
            buf_put(&raw, *c == '|' ? "\r\n" : c, *c == '|' ? 2 : 1);
        }
        b->last = workstation_browse(b->port, buf_bytes(&raw));
    } else if (letter == 'h') {
        buf_printf(&b->headers, "%.*s\r\n", TEXT_ARG(argument));
    } else if (letter == 'x' && b->last != NULL && !b->last->is_done) {
        stream_close(b->last->stream);
    } else if (letter == 'w') {
        workstation_wait(NULL, 2 * NS_PER_S);
    } else if (letter == 'c') {
        b->port ^= 1;
    }
    return b->last != before;
}

static void run_steps(struct bytes in)
{
    struct browser b = { .port = CONSOLE_PORT, .key = text_of(""), .ticket = text_of("") };
    tamper_begin(&in);
    struct text script = text_part((const char *)in.data, in.len);
    for (unsigned i = 0; i < STEPS_MAX && script.len > 0; i++) {
        struct text line = text_cut(&script, '\n');
        int typed = line.len > 0 ? (uint8_t)line.data[0] : 0, letter = tolower(typed);
        if (line.len == 0 || !browser_step(&b, letter, text_part(line.data + 1, line.len - 1))) {
            continue;
        }
        workstation_wait(&b.last->is_done, letter == typed ? 4 * NS_PER_S : NS_PER_MS);
        const struct http_parser *response = &b.last->response;
        struct text body = text_trim(text_part((char *)response->body.data, response->body.len));
        note("step %.*s: %u %.*s", TEXT_ARG(line), response->status, TEXT_ARG(body));
        if (!b.last->is_done || response->status != 200) {
            continue;
        }
        check(letter != 'q' || b.key.len > 0);
        if (letter == 'b') {
            b.ticket = text_cut(&body, '\n');
            b.url = body;
        } else if (strchr("ltf", letter) != NULL) {
            b.key = text_cut(&body, '\n');
        }
    }
    struct browser stranger = { .port = b.port, .key = text_of("") };
    browser_post(&stranger, "/ask", text_of("names"));
    workstation_wait(&stranger.last->is_done, NS_PER_S);
    check(stranger.last->response.status == 401);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    site_fork(run_steps, bytes_of(data, size));
    return 0;
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max_size, unsigned seed)
{
    return seed % 2 == 0 ? tamper_mutate(data, size, max_size, seed)
                         : LLVMFuzzerMutate(data, size, max_size);
}
