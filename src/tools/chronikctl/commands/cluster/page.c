/* Fetches a page of a node, and waits for it. */
#include "page.h"

#include "tools/shell/profile_proxy.h"

#include <chronik/http/get.h>
#include <chronik/meta/config.h>
#include <chronik/wire/compress.h>
#include <errno.h>

enum {
    PAGE_MAX = 256 << 20, /* bytes */
    PAGE_NOT_READY = 503, /* the status of /readyz, whose body then has the reason */
};

const char *const NODE_PAGE_PATHS[NODE_PAGE_COUNT] = { "/readyz", "/metrics" };

struct page_request {
    struct ctl *ctl;
    const struct https_request *get;
    struct page page;
    bool is_done;
};

static void page_done(void *arg, struct text document, const char *problem)
{
    struct page_request *request = arg;
    struct arena *arena = &request->ctl->admin.arena;
    request->page.body =
        document.len > 0 ? arena_text(arena, document) : text_of(problem == NULL ? "" : NULL);
    request->page.problem = problem != NULL ? arena_printf(arena, "%s", problem).data : NULL;
    request->page.status = https_status(request->get);
    request->is_done = true;
    loop_stop(request->ctl->admin.loop);
}

struct page page_get(struct ctl *ctl, const char *host, uint16_t port, const char *path)
{
    struct page_request request = { .ctl = ctl };
    const char *url =
        arena_printf(&ctl->admin.arena,
                     strchr(host, ':') != NULL ? "http://[%s]:%u%s" : "http://%s:%u%s", host, port,
                     path)
            .data;
    if (ctl->shell.is_visitor) { /* no ACL protects that listener */
        return (struct page){ .problem = "a shared console does not use HTTP listeners" };
    }
    if (!http_url_is_valid(url)) { /* the host comes from the cluster */
        return (struct page){ .problem = "the address is not valid" };
    }
    struct text why;
    const struct https_options options = {
        .url = url,
        .proxy = profile_proxy_in(&ctl->shell, ctl->shell.settings, &why),
        .max_bytes = PAGE_MAX,
        .silence_ms = ctl->admin.patience_ms,
    };
    if (options.proxy == NULL) {
        return (struct page){ .problem = why.data };
    }
    request.get = https_send(ctl->admin.loop, &options, page_done, &request);
    while (!request.is_done) {
        loop_run(ctl->admin.loop);
    }
    return request.page;
}

static struct page page_read_http(struct ctl *ctl, const struct cluster_view *view,
                                  const struct node_view *node, size_t kind)
{
    for (const struct node_view *other = view->nodes; other < view->nodes + view->n_nodes;
         other++) {
        if (other != node && other->admin_port == node->admin_port &&
            text_equal(other->host, node->host)) {
            return (struct page){ .problem = "another node has the same HTTP address" };
        }
    }
    const char *host = arena_printf(&ctl->admin.arena, "%.*s", TEXT_ARG(node->host)).data;
    struct page page = page_get(ctl, host, node->admin_port, NODE_PAGE_PATHS[kind]);
    if (page.problem == NULL || (kind == NODE_PAGE_READINESS && page.status == PAGE_NOT_READY)) {
        return (struct page){ .body = page.body };
    }
    return (struct page){ .problem = page.problem };
}

void page_read_node(struct ctl *ctl, const struct cluster_view *view, const struct node_view *node,
                    struct page pages[NODE_PAGE_COUNT])
{
    struct arena *arena = &ctl->admin.arena;
    const struct describe_health_request request = { .pages = true };
    const struct client_call *call =
        admin_lacks(&ctl->admin, ACL_DESCRIBE_CONFIGS)
            ? NULL
            : admin_begin(&ctl->admin, &wire_describe_health, 1, node->id, &request);
    const struct describe_health_response *response = call ? admin_try(&ctl->admin, call) : NULL;
    struct codec_scratch scratch = { .zstd = NULL };
    struct bytes metrics;
    if (response != NULL && response->metrics.len > 0 &&
        codec_decompress(CODEC_GZIP, response->metrics, PAGE_MAX, &scratch, &metrics) == 0) {
        pages[NODE_PAGE_READINESS] =
            (struct page){ .body = text_part((const char *)response->readiness.data,
                                             response->readiness.len) };
        pages[NODE_PAGE_METRICS] =
            (struct page){ .body = arena_text(arena,
                                              text_part((const char *)metrics.data, metrics.len)) };
        codec_scratch_release(&scratch);
        return;
    }
    codec_scratch_release(&scratch);
    const char *why = call == NULL ? kafka_error_text(KAFKA_CLUSTER_AUTHORIZATION_FAILED)
                      : call->error == -EPROTONOSUPPORT ? "the broker does not offer the page"
                      : response == NULL                ? client_error_text(call->error)
                      : response->error != KAFKA_NONE   ? kafka_error_text(response->error)
                                                        : "the node is starting or busy";
    for (size_t i = 0; i < NODE_PAGE_COUNT; i++) {
        pages[i] = page_read_http(ctl, view, node, i);
        if (pages[i].problem != NULL) {
            pages[i].problem =
                arena_printf(arena, "%.*s:%u (chronik.admin.listener): %s; Kafka listener: %s",
                             TEXT_ARG(node->host), node->admin_port, pages[i].problem, why)
                    .data;
        }
    }
}

const char *page_local_variable(const struct ctl *ctl)
{
    const char *value = ctl->shell.platform->variable("CHRONIKD_CHRONIK_ADMIN_LISTENER");
    return value != NULL ? value : ctl->shell.platform->variable("CHRONIKD_ADMIN_LISTENER");
}

void page_find_local(struct ctl *ctl, const char **ret_host, uint16_t *ret_port)
{
    const char *variable = page_local_variable(ctl);
    const char *usual = config_broker_setting(SETTING_CHRONIK_ADMIN_LISTENER)->value;
    struct text host;
    if (variable == NULL || !text_to_host_port(text_of(variable), &host, ret_port)) {
        check(text_to_host_port(text_of(usual), &host, ret_port));
    }
    bool is_all = host.len == 0 || text_is(host, "0.0.0.0") || text_is(host, "::");
    *ret_host = is_all ? "localhost" : arena_printf(&ctl->shell.line, "%.*s", TEXT_ARG(host)).data;
}
