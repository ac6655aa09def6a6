/* Frames that wait for their check on a network thread, and the frames behind them.
 *
 * Several frames of a link can be checked at the same time. They are delivered in their order of
 * arrival, and the link stops reading while too many bytes wait.
 *
 * What can go wrong: the link closes. Its waiting frames are then dropped like unread input, and a
 * frame that a thread still reads is freed when its job is done. */
#include "peer_link.h"

#include <chronik/io/offload.h>
#include <chronik/server/link_check.h>

enum { LINK_WAITING_MAX = 2 << 20 }; /* bytes at which reading stops */

struct waiting_frame {
    struct list place;      /* in link->checks.waiting */
    struct peer_link *link; /* NULL: closed */
    struct blob *blob;
    struct job job;
    bool is_being_checked;
    bool (*passes)(struct bytes frame);
    bool has_passed;
};

void link_check_frames(struct peer_link *link, bool (*passes)(struct bytes frame))
{
    check(link->state == LINK_OPEN);
    link->checks.passes = passes;
}

bool link_frame_has_passed(const struct peer_link *link)
{
    return link->checks.has_passed;
}

static size_t waiting_frame_weight(const struct waiting_frame *frame)
{
    return sizeof *frame + frame->blob->len;
}

static void waiting_frame_free(struct waiting_frame *frame)
{
    blob_unref(frame->blob);
    free(frame);
}

/* Takes over the reference. */
static struct waiting_frame *link_add_waiting(struct peer_link *link, struct blob *blob)
{
    struct waiting_frame *frame = mem_zalloc(sizeof *frame);
    frame->link = link;
    frame->blob = blob;
    list_push_back(&link->checks.waiting, &frame->place);
    link->checks.waiting_bytes += waiting_frame_weight(frame);
    if (link->checks.waiting_bytes >= LINK_WAITING_MAX) {
        stream_pause(link->stream);
    }
    return frame;
}

static void link_deliver_waiting(struct peer_link *link)
{
    struct link_checks *checks = &link->checks;
    bool is_paused = checks->waiting_bytes >= LINK_WAITING_MAX;
    while (!list_empty(&checks->waiting) && !link->closing) {
        struct waiting_frame *frame =
            container_of(list_first(&checks->waiting), struct waiting_frame, place);
        if (frame->is_being_checked) {
            break;
        }
        list_remove(&frame->place);
        checks->waiting_bytes -= waiting_frame_weight(frame);
        checks->has_passed = frame->has_passed;
        int result = link->peers->handler->received(link->peers->arg, link,
                                                    bytes_of(frame->blob->data, frame->blob->len));
        checks->has_passed = false;
        waiting_frame_free(frame);
        if (result < 0) {
            link_reject_input(link, result);
        }
    }
    if (is_paused && checks->waiting_bytes < LINK_WAITING_MAX && !link->closing) {
        stream_resume(link->stream);
    }
}

static void frame_check_run(struct job *job)
{
    struct waiting_frame *frame = container_of(job, struct waiting_frame, job);
    frame->has_passed = frame->passes(bytes_of(frame->blob->data, frame->blob->len));
}

static void frame_check_done(struct job *job)
{
    struct waiting_frame *frame = container_of(job, struct waiting_frame, job);
    frame->is_being_checked = false;
    if (frame->link == NULL) {
        waiting_frame_free(frame);
    } else {
        link_deliver_waiting(frame->link);
    }
}

bool link_check_take(struct peer_link *link, struct blob *blob)
{
    struct loop *loop = link->peers->loop;
    if (link->checks.passes == NULL || blob->len == 0) {
        return false;
    }
    if (offload_is_due(loop, NULL, blob->len)) {
        struct waiting_frame *frame = link_add_waiting(link, blob_ref(blob));
        frame->is_being_checked = true;
        frame->passes = link->checks.passes;
        offload_start(loop, &frame->job, frame_check_run, frame_check_done);
        return true;
    }
    if (list_empty(&link->checks.waiting)) {
        return false;
    }
    link_add_waiting(link, blob_ref(blob));
    return true;
}

void link_check_queue(struct peer_link *link, struct bytes frame)
{
    check(!list_empty(&link->checks.waiting) && frame.len > 0);
    struct blob *copy = blob_new(frame.len);
    memcpy(copy->data, frame.data, frame.len);
    link_add_waiting(link, copy);
}

void link_check_release(struct peer_link *link)
{
    for (struct list *it; (it = list_pop_front(&link->checks.waiting)) != NULL;) {
        struct waiting_frame *frame = container_of(it, struct waiting_frame, place);
        frame->link = NULL;
        if (!frame->is_being_checked) {
            waiting_frame_free(frame);
        }
    }
}
