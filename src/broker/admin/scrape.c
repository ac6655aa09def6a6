/* Responses to /metrics, and to a DescribeHealth request for that page.
 *
 * The series of topics and groups are written in steps, between which the loop serves clients. A
 * job joins a large page, and compresses it if the client accepts gzip, as Prometheus does:
 *
 * node metrics -> end offsets from other leaders -> topics -> groups -> gzip */
#include "broker/internal.h"

#include <chronik/coord/group_page.h>
#include <chronik/replica/topic_metrics.h>
#include <chronik/wire/api.h>
#include <chronik/wire/compress.h>

enum { STEP_NS = 500000 };          /* of the loop's time */
enum { JOIN_INLINE_MAX = 1 << 20 }; /* bytes of the groups */

struct scrape {
    struct list link; /* in broker->scrapes */
    struct broker *broker;
    /* One of these requests is set, until the broker stops and only the job goes on. */
    struct http_request *request;
    struct request *describe;
    struct topic_metrics topics;
    struct group_page groups;
    struct loop_task next;
    bool per_partition;
    bool is_gzip;
    struct buf page, parts[GROUP_PAGE_PARTS]; /* the parts follow the page */
    struct job job;
    bool in_job; /* the job owns the buffers */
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
    loop_task_cancel(&scrape->next);
    topic_metrics_release(&scrape->topics);
    if (scrape->groups.survey.coord != NULL) {
        group_page_release(&scrape->groups);
    }
    if (scrape->describe != NULL) {
        struct describe_health_response *out = scrape->describe->reply;
        if (reply.body.len > 0) {
            out->metrics =
                bytes_of(arena_dup(&scrape->describe->arena, reply.body.data, reply.body.len),
                         reply.body.len);
        }
        buf_release(&reply.body);
        request_reply(scrape->describe);
    } else {
        http_respond(scrape->request, &reply);
    }
    scrape->describe = NULL;
    scrape->request = NULL;
}

static void scrape_assemble(struct job *job)
{
    struct scrape *scrape = container_of(job, struct scrape, job);
    for (size_t i = 0; i < countof(scrape->parts); i++) {
        buf_put(&scrape->page, scrape->parts[i].data, scrape->parts[i].len);
        buf_release(&scrape->parts[i]);
    }
    if (scrape->is_gzip) {
        struct buf compressed = { 0 };
        codec_compress(CODEC_GZIP, 0, buf_bytes(&scrape->page), &compressed);
        buf_release(&scrape->page);
        scrape->page = compressed;
    }
}

static void scrape_assembled(struct job *job)
{
    struct scrape *scrape = container_of(job, struct scrape, job);
    if (scrape->request != NULL || scrape->describe != NULL) {
        scrape_respond(scrape, &scrape->page, scrape->is_gzip);
    }
    buf_release(&scrape->page);
    free(scrape);
}

static bool scrape_accepts_gzip(const struct scrape *scrape)
{
    struct text codings = http_header(scrape->request, "Accept-Encoding");
    return codings.len > 0 && memmem(codings.data, codings.len, "gzip", 4) != NULL;
}

static void scrape_step(struct loop_task *task)
{
    struct scrape *scrape = container_of(task, struct scrape, next);
    if (!topic_metrics_write(&scrape->topics, STEP_NS) ||
        !group_page_write(&scrape->groups, STEP_NS)) {
        loop_spend(scrape->broker->loop, loop_budget(scrape->broker->loop));
        loop_defer(scrape->broker->loop, LOOP_NEXT, task);
        return;
    }
    topic_metrics_append(&scrape->topics, &scrape->page);
    group_page_take(&scrape->groups, scrape->parts);
    size_t bytes = 0;
    for (size_t i = 0; i < countof(scrape->parts); i++) {
        bytes += scrape->parts[i].len;
    }
    scrape->is_gzip = scrape->describe != NULL || scrape_accepts_gzip(scrape);
    scrape->in_job = scrape->is_gzip || bytes > JOIN_INLINE_MAX;
    if (scrape->in_job) {
        job_start(scrape->broker->loop, &scrape->job, scrape_assemble, scrape_assembled);
    } else {
        scrape_assemble(&scrape->job);
        scrape_assembled(&scrape->job);
    }
}

static void scrape_offsets_fetched(struct group_page *groups)
{
    scrape_step(&container_of(groups, struct scrape, groups)->next);
}

static void scrape_fetch_offsets(struct loop_task *task)
{
    struct scrape *scrape = container_of(task, struct scrape, next);
    loop_task_init(task, scrape_step);
    topic_metrics_init(&scrape->topics, &scrape->broker->replicas, scrape->per_partition);
    group_page_init(&scrape->groups, &scrape->broker->coord, scrape->per_partition,
                    scrape_offsets_fetched);
}

/* Returns NULL if `max` scrapes are running. The scrape continues in a later turn. */
static struct scrape *scrape_new(struct broker *broker, bool per_partition, unsigned max)
{
    unsigned n = 0;
    list_each (link, &broker->scrapes) {
        n++;
    }
    if (n >= max) {
        return NULL;
    }
    struct scrape *scrape = mem_zalloc(sizeof *scrape);
    scrape->broker = broker;
    scrape->per_partition = per_partition;
    metrics_render(&broker->metrics, &scrape->page);
    metrics_render(&broker->cluster_metrics, &scrape->page);
    list_push_back(&broker->scrapes, &scrape->link);
    loop_task_init(&scrape->next, scrape_fetch_offsets);
    loop_defer(broker->loop, LOOP_NEXT, &scrape->next);
    return scrape;
}

void scrape_start(struct broker *broker, struct http_request *request, bool per_partition)
{
    enum { SCRAPES_MAX = 16 }; /* at a time: the other connections remain for probes */
    struct scrape *scrape = scrape_new(broker, per_partition, SCRAPES_MAX);
    if (scrape == NULL) {
        struct http_reply reply = { .status = 503 };
        buf_printf(&reply.body, "too many scrapes at a time\n");
        http_respond(request, &reply);
        return;
    }
    scrape->request = request;
}

void scrape_describe(struct broker *broker, struct request *request)
{
    enum { SCRAPES_MAX = 8 }; /* lower, so that clients cannot lock Prometheus out */
    struct scrape *scrape = scrape_new(broker, false, SCRAPES_MAX);
    if (scrape == NULL) {
        request_reply(request);
        return;
    }
    scrape->describe = request;
}

void scrapes_end(struct broker *broker)
{
    for (struct list *first; (first = list_first(&broker->scrapes)) != NULL;) {
        struct scrape *scrape = container_of(first, struct scrape, link);
        struct buf nothing = { 0 };
        scrape_respond(scrape, &nothing, false);
        if (!scrape->in_job) {
            buf_release(&scrape->page);
            free(scrape);
        }
    }
}
