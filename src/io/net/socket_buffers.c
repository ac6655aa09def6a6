/* The limits of the kernel's buffers for a socket.
 *
 * The kernel grows a receive buffer as the link needs it, until the buffer is locked at its limit
 * (Linux 5.15). A buffer above the limit must still take the window that it has advertised: dropped
 * data would make the peer's retransmissions back off for minutes. So the window is clamped first,
 * and the buffer shrinks once the peer has used up the old window (Linux 6.2). */
#include "internal.h"

#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>

#ifndef SO_BUF_LOCK
#define SO_BUF_LOCK 72
#endif

enum {
    RCVBUF_LOCKED = 2,
    RCVBUF_SETTABLE = 416 << 10, /* bytes that the default of net.core.rmem_max allows */
    RCVBUF_SEGMENTS_MIN = 4,     /* a peer waits for a window that holds a whole segment */
    TCP_INFO_RCV_WND_AT = 232,
};

/* The C library's struct tcp_info may end before tcpi_rcv_wnd. */
union socket_info {
    struct tcp_info known;
    uint32_t words[TCP_INFO_RCV_WND_AT / 4 + 1];
};

static void socket_set(const struct stream *stream, int level, int option, uint64_t value)
{
    int number = (int)value;
    setsockopt(stream->fd, level, option, &number, sizeof number);
}

/* Returns true if the buffer needs no further step. */
static bool socket_shrink_input(const struct stream *stream, uint32_t size, uint32_t bytes)
{
    union socket_info info = { .words = { 0 } };
    socklen_t len = sizeof info.words;
    uint32_t unread = 0;
    if (getsockopt(stream->fd, IPPROTO_TCP, TCP_INFO, &info, &len) != 0 ||
        len < sizeof info.words) {
        return true;
    }
    uint64_t least = RCVBUF_SEGMENTS_MIN * (uint64_t)info.known.tcpi_advmss;
    uint64_t target = max_u64(bytes, least);
    if (size <= target || ioctl(stream->fd, SIOCINQ, &unread) != 0) {
        return true;
    }
    uint64_t reachable = min_u64(target, RCVBUF_SETTABLE);
    uint64_t promised = ((uint64_t)unread + info.words[TCP_INFO_RCV_WND_AT / 4]) / 8 * 9;
    if (promised <= min_u64(size, RCVBUF_SETTABLE)) { /* the kernel doubles the value */
        socket_set(stream, SOL_SOCKET, SO_RCVBUF, max_u64(promised, target) / 2);
    }
    socket_set(stream, IPPROTO_TCP, TCP_WINDOW_CLAMP,
               promised <= reachable ? target : reachable / 4 * 3);
    return false;
}

void stream_limit_buffers(struct stream *stream, uint32_t bytes)
{
    uint32_t size = 0;
    socklen_t len = sizeof size;
    bytes &= ~1u; /* like every size that SO_RCVBUF sets */
    if (stream->is_input_settled && bytes == stream->unsent_max) {
        return;
    }
    getsockopt(stream->fd, SOL_SOCKET, SO_RCVBUF, &size, &len);
    bool locks = bytes != 0 && size >= bytes;
    if (locks != stream->is_input_locked) {
        socket_set(stream, SOL_SOCKET, SO_BUF_LOCK, locks ? RCVBUF_LOCKED : 0);
        socket_set(stream, IPPROTO_TCP, TCP_WINDOW_CLAMP, size);
        stream->is_input_locked = locks;
    }
    stream->is_input_settled = locks && (size == bytes || socket_shrink_input(stream, size, bytes));
    if (bytes != stream->unsent_max) {
        socket_set(stream, IPPROTO_TCP, TCP_NOTSENT_LOWAT, bytes);
        stream->unsent_max = bytes;
    }
}
