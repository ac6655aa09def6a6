/* Responses to /metrics.
 *
 * The series of topics and groups are written in steps, between which the loop serves clients. A
 * job compresses the page if the client accepts gzip, as Prometheus does:
 *
 * node metrics -> end offsets from other leaders -> topics -> groups -> gzip */
#include "broker/internal.h"

#include <chronik/coord/group_page.h>
#include <chronik/replica/topic_metrics.h>
#include <chronik/wire/compress.h>

enum { STEP_NS = 500000 }; /* of the loop's time */

struct scrape {
    struct list link; /* in broker->scrapes */
    struct broker *broker;
    struct http_request *request; /* NULL: the broker has stopped, only the job goes on */
    struct topic_metrics topics;
    struct group_page groups;
    struct timer next;
    bool per_partition;
    struct job compression;
    struct buf page, compressed;
    bool is_compressing; /* the job owns both buffers */
};

/* Takes over the page. */
static void scrape_respond(struct scrape *scrape, struct buf *page, bool is_gzip)
{
    static const char *const GZIP[] = { "Content-Encoding", "gzip", NULL };
    struct http_reply reply = { .content_type = "text/plain; version=0.0.4; charset=utf-8",
                                .headers = is_gzip ? GZIP : NULL,
                                .body = *page };
    *page = (struct buf){ 0 };
    list_remove(&scrape->link);
    timer_cancel(&scrape->next);
    topic_metrics_release(&scrape->topics);
    if (scrape->groups.coord != NULL) {
        group_page_release(&scrape->groups);
    }
    http_respond(scrape->request, &reply);
    scrape->request = NULL;
}

static void scrape_compress(struct job *job)
{
    struct scrape *scrape = container_of(job, struct scrape, compression);
    codec_compress(CODEC_GZIP, 0, buf_bytes(&scrape->page), &scrape->compressed);
}

static void scrape_compressed(struct job *job)
{
    struct scrape *scrape = container_of(job, struct scrape, compression);
    if (scrape->request != NULL) {
        scrape_respond(scrape, &scrape->compressed, true);
    }
    buf_release(&scrape->page);
    buf_release(&scrape->compressed);
    free(scrape);
}

static bool scrape_accepts_gzip(const struct scrape *scrape)
{
    struct text codings = http_header(scrape->request, "Accept-Encoding");
    return codings.len > 0 && memmem(codings.data, codings.len, "gzip", 4) != NULL;
}

static void scrape_step(struct timer *timer)
{
    struct scrape *scrape = container_of(timer, struct scrape, next);
    if (!topic_metrics_write(&scrape->topics, STEP_NS) ||
        !group_page_write(&scrape->groups, STEP_NS)) {
        timer_set_in(timer, 0);
        return;
    }
    topic_metrics_append(&scrape->topics, &scrape->page);
    group_page_put(&scrape->groups, &scrape->page);
    if (scrape_accepts_gzip(scrape)) {
        scrape->is_compressing = true;
        job_start(scrape->broker->loop, &scrape->compression, scrape_compress, scrape_compressed);
    } else {
        scrape_respond(scrape, &scrape->page, false);
        free(scrape);
    }
}

static void scrape_offsets_fetched(struct group_page *groups)
{
    scrape_step(&container_of(groups, struct scrape, groups)->next);
}

static void scrape_fetch_offsets(struct timer *timer)
{
    struct scrape *scrape = container_of(timer, struct scrape, next);
    timer_init(timer, scrape->broker->loop, scrape_step);
    topic_metrics_init(&scrape->topics, &scrape->broker->replicas, scrape->per_partition);
    group_page_init(&scrape->groups, &scrape->broker->coord, scrape->per_partition,
                    scrape_offsets_fetched);
}

void scrape_start(struct broker *broker, struct http_request *request, bool per_partition)
{
    enum { SCRAPES_MAX = 16 }; /* at a time: the other connections remain for probes */
    unsigned n = 0;
    list_each (link, &broker->scrapes) {
        n++;
    }
    if (n == SCRAPES_MAX) {
        struct http_reply reply = { .status = 503 };
        buf_printf(&reply.body, "too many scrapes at a time\n");
        http_respond(request, &reply);
        return;
    }
    struct scrape *scrape = mem_zalloc(sizeof *scrape);
    scrape->broker = broker;
    scrape->request = request;
    scrape->per_partition = per_partition;
    metrics_render(&broker->metrics, &scrape->page);
    metrics_render(&broker->cluster_metrics, &scrape->page);
    list_push_back(&broker->scrapes, &scrape->link);
    timer_init(&scrape->next, broker->loop, scrape_fetch_offsets);
    timer_set_in(&scrape->next, 0);
}

void scrapes_end(struct broker *broker)
{
    for (struct list *first; (first = list_first(&broker->scrapes)) != NULL;) {
        struct scrape *scrape = container_of(first, struct scrape, link);
        struct buf nothing = { 0 };
        scrape_respond(scrape, &nothing, false);
        if (!scrape->is_compressing) {
            buf_release(&scrape->page);
            free(scrape);
        }
    }
}
