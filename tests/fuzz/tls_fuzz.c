/* Clients over TLS, whose records are cut where no frame ends, arrive in pieces, and may be forged:
 * from the socket through OpenSSL to the reader of frames. The same bytes come to a plain listener
 * at once.
 *
 * Whatever comes: both are answered alike, as far as they are; both are closed, or none; and behind
 * a forged record nothing is taken.
 *
 * An input: how large the pieces are; which byte on the way is forged, 0 for none; then records,
 * each a length and its bytes. */
#include "../support/certificates.h"

#include "io/tls/internal.h"
#include "server/clients/conn.h"

#include <arpa/inet.h>
#include <chronik/api/api.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <sys/ioctl.h>
#include <unistd.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* One broker's listeners for all inputs; it is never ready, so that it answers from itself. */
static struct fuzz {
    struct loop *loop;
    struct diag diag;
    struct api api;
    struct response_memory responses;
    struct server *server;
    uint16_t plain_port, tls_port;
    SSL_CTX *ctx;
} fuzz;

/* A client: NULL without TLS. */
struct end {
    int fd;
    SSL *ssl;
    struct buf got;
    bool ended;
};

/* ---- the broker -------------------------------------------------------------------------------*/

static void be_silent(struct diag *diag, enum diag_level level, enum diag_module module,
                      const char *message)
{
    (void)diag, (void)level, (void)module, (void)message;
}

static struct tls *server_tls(void)
{
    struct made own = make(&(struct wish){ .name = "own", .names = "DNS:localhost" });
    struct text values[TLS_SETTINGS] = { 0 };
    struct buf key = { 0 }, certificate = { 0 };
    struct tls_problem problem;
    put_key(&own, NULL, &key);
    put_certificate(&own, &certificate);
    values[TLS_KEYSTORE_KEY] = text_part((char *)key.data, key.len);
    values[TLS_KEYSTORE_CHAIN] = text_part((char *)certificate.data, certificate.len);
    struct tls *tls = tls_server(values, &problem);
    check(tls != NULL);
    buf_release(&key);
    buf_release(&certificate);
    made_free(&own);
    return tls;
}

static void open_server(void)
{
    static const struct image_configs NOTHING = { .n = 0 };
    const struct server_limits limits = { .frame_bytes_max = MIB(1),
                                          .memory_bytes = MIB(8),
                                          .connections_max = 100,
                                          .connections_per_ip_max = 100,
                                          .pipeline_max = 8,
                                          .idle_ns = 600 * NS_PER_S,
                                          .quota_step_ns = NS_PER_S,
                                          .quota_window_ns = NS_PER_S,
                                          .frame_ns = 600 * NS_PER_S };
    check(loop_new(LOOP_THREADS, &fuzz.loop) == 0);
    diag_init(&fuzz.diag, DIAG_DEBUG, be_silent);
    api_init(&fuzz.api, fuzz.loop, &fuzz.diag, &NOTHING, 0);
    response_memory_init(&fuzz.responses, fuzz.loop);
    fuzz.server = server_new(fuzz.loop, &fuzz.diag, &fuzz.api, &fuzz.responses, &limits);
    struct tls *tls = server_tls();
    check(server_listen(fuzz.server, "PLAINTEXT", "127.0.0.1", 0, NULL, NULL, &fuzz.plain_port) ==
          0);
    check(server_listen(fuzz.server, "SSL", "127.0.0.1", 0, tls, NULL, &fuzz.tls_port) == 0);
    tls_unref(tls);
    fuzz.ctx = SSL_CTX_new(TLS_client_method());
}

struct turn {
    struct loop_task task;
};

static void stop_turn(struct loop_task *task)
{
    (void)task;
    loop_stop(fuzz.loop);
}

static void run_turn(void)
{
    struct turn turn;
    loop_task_init(&turn.task, stop_turn);
    loop_defer(fuzz.loop, LOOP_ADVANCE, &turn.task);
    fuzz.loop->uv.stop_flag = 0; /* of a stop that came behind the last turn */
    loop_run(fuzz.loop);
}

/* Returns true if the connection has unread input, and is not paused. */
static bool is_busy(const struct conn *conn)
{
    const struct stream *stream = conn->stream;
    const struct tls_handshake *handshake = stream->tls != NULL ? stream->tls->handshake : NULL;
    int waiting = 0;
    if (stream->fd < 0 || (conn->paused != 0 && handshake == NULL)) {
        return false;
    }
    check(ioctl(stream->fd, FIONREAD, &waiting) == 0);
    return waiting > 0 || (handshake != NULL && handshake->working);
}

/* Until the broker has taken all that was sent, and said what it has to say. */
static void settle(void)
{
    for (unsigned quiet = 0; quiet < 3; quiet++) {
        run_turn();
        list_each (it, &fuzz.server->conns) {
            quiet = is_busy(container_of(it, struct conn, link)) ? 0 : quiet;
        }
    }
}

/* ---- clients ----------------------------------------------------------------------------------*/

static void end_open(struct end *end, uint16_t port, bool secure)
{
    const struct sockaddr_in to = { .sin_family = AF_INET,
                                    .sin_port = htons(port),
                                    .sin_addr = { htonl(INADDR_LOOPBACK) } };
    int yes = 1;
    *end = (struct end){ .fd = socket(AF_INET, SOCK_STREAM, 0) };
    setsockopt(end->fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
    check(connect(end->fd, (const struct sockaddr *)&to, sizeof to) == 0);
    uint64_t before = fuzz.server->counters.connections_total;
    while (fuzz.server->counters.connections_total == before) {
        run_turn();
    }
    if (secure) {
        end->ssl = SSL_new(fuzz.ctx);
        SSL_set_bio(end->ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
        SSL_set_connect_state(end->ssl);
    }
}

static void end_hear(struct end *end)
{
    uint8_t data[16 * 1024];
    ssize_t len;
    while ((len = recv(end->fd, data, sizeof data, MSG_DONTWAIT)) > 0) {
        if (end->ssl != NULL) {
            BIO_write(SSL_get_rbio(end->ssl), data, (int)len);
        } else {
            buf_put(&end->got, data, (size_t)len);
        }
    }
    end->ended = end->ended || len == 0 || (errno != EAGAIN && errno != EINTR);
    while (end->ssl != NULL && SSL_is_init_finished(end->ssl) &&
           (len = SSL_read(end->ssl, data, sizeof data)) > 0) {
        buf_put(&end->got, data, (size_t)len);
    }
}

/* Sends what OpenSSL has written, in pieces; the byte at `forged` is another one. */
static void end_carry(struct end *end, size_t piece, size_t forged)
{
    uint8_t data[16 * 1024];
    size_t at = 0;
    int len;
    while ((len = BIO_read(SSL_get_wbio(end->ssl), data, (int)piece)) > 0) {
        if (forged >= at && forged < at + (size_t)len) {
            data[forged - at] ^= 1;
        }
        at += (size_t)len;
        send(end->fd, data, (size_t)len, MSG_NOSIGNAL);
        settle();
    }
    end_hear(end);
}

static void end_shake(struct end *end)
{
    while (SSL_do_handshake(end->ssl) != 1) {
        check(!end->ended);
        end_carry(end, 16 * 1024, SIZE_MAX);
    }
    end_carry(end, 16 * 1024, SIZE_MAX);
}

static void end_close(struct end *end)
{
    SSL_free(end->ssl);
    close(end->fd);
    buf_release(&end->got);
}

/* ---- the fuzzer -------------------------------------------------------------------------------*/

/* The same bytes without their cuts. */
static void send_plainly(struct end *end, struct bytes records)
{
    struct buf all = { 0 };
    while (records.len > 0) {
        size_t len = min_u64(records.data[0], records.len - 1);
        buf_put(&all, records.data + 1, len);
        records = bytes_part(records, len + 1, records.len - len - 1);
    }
    if (all.len > 0) {
        send(end->fd, all.data, all.len, MSG_NOSIGNAL);
    }
    buf_release(&all);
    settle();
    end_hear(end);
}

static void compare(const struct end *plain, const struct end *secure, bool is_forged)
{
    size_t len = min_u64(plain->got.len, secure->got.len);
    check(len == 0 || memcmp(plain->got.data, secure->got.data, len) == 0);
    if (!is_forged) {
        check(plain->ended == secure->ended);
        check(plain->ended || plain->got.len == secure->got.len);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct end plain, secure;
    if (size < 3) {
        return 0;
    }
    if (fuzz.loop == NULL) {
        open_server();
    }
    struct bytes records = bytes_of(data + 2, size - 2);
    size_t piece = (size_t)1 << data[0] % 15, forged = data[1] > 0 ? data[1] - 1u : SIZE_MAX;
    end_open(&plain, fuzz.plain_port, false);
    end_open(&secure, fuzz.tls_port, true);
    end_shake(&secure);
    for (struct bytes rest = records; rest.len > 0;) {
        size_t len = min_u64(rest.data[0], rest.len - 1);
        if (len > 0) {
            SSL_write(secure.ssl, rest.data + 1, (int)len);
        }
        rest = bytes_part(rest, len + 1, rest.len - len - 1);
    }
    end_carry(&secure, piece, forged);
    send_plainly(&plain, records);
    compare(&plain, &secure, data[1] > 0);
    ERR_clear_error();
    end_close(&plain);
    end_close(&secure);
    list_each (it, &fuzz.server->conns) {
        conn_abort(container_of(it, struct conn, link)); /* what it asks for may wait */
    }
    while (!list_empty(&fuzz.server->conns)) {
        run_turn();
    }
    return 0;
}
