/* TLS without cryptography. Links between nodes shake hands: both ends say something random, which
 * makes the exporter, and what follows is plain. The first byte is that of real TLS, which a
 * release that speaks none takes for nonsense. Now and then a handshake fails.
 *
 * Clients speak without TLS: settings that ask for it are refused. */
#include <chronik/io/tls_pem.h>
#include <errno.h>
#include <stdio.h>

#include "io_stream.h"

enum { RECORD_OF_HANDSHAKE = 0x16, FAILS_ONCE_IN = 100 };

struct tls {
    uint32_t refs;
};

const char *tls_setting_name(enum tls_setting setting)
{
    (void)setting;
    return "ssl.keystore.location";
}

static struct tls *refuse(struct tls_problem *ret_problem)
{
    ret_problem->setting = TLS_KEYSTORE_LOCATION;
    snprintf(ret_problem->text, sizeof ret_problem->text, "simulated clients do not speak TLS");
    return NULL;
}

struct tls *tls_server(const struct text values[TLS_SETTINGS], struct tls_problem *ret_problem)
{
    (void)values;
    return refuse(ret_problem);
}

struct tls *tls_client(const struct text values[TLS_SETTINGS], struct tls_problem *ret_problem)
{
    (void)values;
    return refuse(ret_problem);
}

bool tls_read_pem(const struct text values[TLS_SETTINGS], const struct tls *client,
                  struct arena *arena, struct tls_pem *ret_pem, struct tls_problem *ret_problem)
{
    (void)values, (void)client, (void)arena, (void)ret_problem;
    *ret_pem = (struct tls_pem){ .key = TEXT_NULL };
    return true;
}

bool tls_check_pem_key(const struct text values[TLS_SETTINGS], int iterations_max,
                       struct tls_problem *ret_problem)
{
    (void)values, (void)iterations_max;
    refuse(ret_problem);
    return false;
}

struct tls *tls_node(void)
{
    struct tls *tls = mem_zalloc(sizeof *tls);
    return tls_ref(tls);
}

/* NULL is a plain listener. */
struct tls *tls_ref(struct tls *tls)
{
    if (tls != NULL) {
        tls->refs++;
    }
    return tls;
}

void tls_unref(struct tls *tls)
{
    if (tls != NULL && --tls->refs == 0) {
        free(tls);
    }
}

void tls_examine(const struct tls *tls, const char *host, struct buf *out)
{
    (void)host, (void)out;
    check(tls == NULL);
}

bool tls_has_certificate(const struct tls *tls)
{
    check(tls == NULL);
    return false;
}

int64_t tls_expiry(const struct tls *tls)
{
    check(tls == NULL);
    return 0;
}

struct tls_date tls_expiry_date(const struct tls *tls)
{
    check(tls == NULL);
    return (struct tls_date){ "never" };
}

/* ---- handshakes -------------------------------------------------------------------------------*/

void stream_secure(struct stream *stream, struct tls *tls)
{
    stream->secure = tls != NULL;
}

void stream_secure_tunnel(struct stream *stream, struct tls *tls, const char *host)
{
    (void)stream, (void)tls;
    check(host == NULL); /* no life has a forward proxy */
}

void stream_secure_if_asked(struct stream *stream, struct tls *tls)
{
    stream_secure(stream, tls);
    stream->may_be_plain = true;
}

void stream_deprioritize(struct stream *stream)
{
    check(stream->secure);
}

unsigned tls_waiting_clients(const struct loop *loop)
{
    (void)loop;
    return 0;
}

const char *stream_user(const struct stream *stream)
{
    (void)stream;
    return NULL;
}

const char *stream_tls_problem(const struct stream *stream)
{
    return stream->problem;
}

void stream_exporter(const struct stream *stream, uint8_t ret_bytes[TLS_EXPORTER])
{
    for (unsigned i = 0; i < TLS_EXPORTER; i++) {
        ret_bytes[i] = stream->said[i + 1] ^ stream->heard[i + 1];
    }
}

static void shake_say(struct stream *stream)
{
    stream->said[0] = RECORD_OF_HANDSHAKE;
    prng_fill(&world->prng, stream->said + 1, TLS_EXPORTER);
    const struct slice slice = { .bytes = bytes_of(stream->said, SHAKE_BYTES) };
    side_send(stream->side, SEGMENT_DATA, &slice, 1, SHAKE_BYTES);
}

static void shake_fail(struct stream *stream, const char *problem)
{
    stream->problem = problem;
    stream_end(stream, -EPROTO, false);
}

void shake_begin(struct stream *stream)
{
    stream_move(stream, STREAM_HANDSHAKING);
    if (stream->dialled) {
        shake_say(stream);
    }
    loop_ready(stream->loop, &stream->ready);
}

void shake_go_on(struct stream *stream)
{
    struct side *side = stream->side;
    size_t len = side->in.len - side->in_at;
    if (len > 0 && side->in.data[side->in_at] != RECORD_OF_HANDSHAKE && stream->may_be_plain) {
        stream->secure = false;
        stream_opened(stream);
    } else if (len >= SHAKE_BYTES && !world->is_scripted && once_in(FAILS_ONCE_IN)) {
        shake_fail(stream, "it speaks in another way");
    } else if (len >= SHAKE_BYTES) {
        memcpy(stream->heard, side->in.data + side->in_at, SHAKE_BYTES);
        side->in_at += SHAKE_BYTES;
        if (!stream->dialled) {
            shake_say(stream);
        }
        stream_opened(stream);
        stream->handler->opened(stream);
    } else if (side->ended && stream->dialled) {
        shake_fail(stream, "it closed the connection");
    } else if (side->ended) {
        stream_end(stream, 0, false);
    }
}
