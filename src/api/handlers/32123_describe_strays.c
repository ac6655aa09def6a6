/* DescribeStrays (key 32123, private): a page of the stray logs in one log directory.
 *
 * The response comes from memory. The client waits for a scan by repeating the request, so a disk
 * that hangs holds nothing here. */
#include "handlers.h"

#include <chronik/storage/stray_dirs.h>
#include <chronik/wire/api.h>

enum { STRAYS_PAGE = 250 };

static void describe_strays_of(struct request *request, const struct store *store)
{
    const struct describe_strays_request *in = request->body;
    struct describe_strays_response *out = request->reply;
    size_t n;
    const struct stray_dir *dirs = stray_dirs(store, &n), *last = stray_dirs_find(store, in->after);
    if (in->after.len > 0 && last == NULL) {
        out->error = KAFKA_RESOURCE_NOT_FOUND; /* it was dropped meanwhile */
        return;
    }
    size_t to = last != NULL ? (size_t)(last - dirs) + 1 : 0;
    out->strays = request_items(request, min_u64(n, STRAYS_PAGE), describe_strays_response_stray);
    while (to < n && out->n_strays < STRAYS_PAGE) {
        const struct stray_dir *dir = &dirs[to++];
        if (permits(request, ACL_TOPIC, text_of(dir->topic), ACL_DESCRIBE)) {
            out->strays[out->n_strays++] = (struct describe_strays_response_stray){
                .path = request_text(request, dir->path),
                .topic = request_text(request, dir->topic),
                .topic_id = dir->topic_id,
                .partition = dir->partition,
                .start = dir->start,
                .end = dir->end,
                .last_epoch = dir->last_epoch,
                .size = (int64_t)dir->bytes,
                .why = request_text(request, dir->why),
            };
        }
    }
    if (to < n) {
        out->directory = in->directory;
        out->after = out->strays[out->n_strays - 1].path;
    }
}

void handle_describe_strays(struct request *request)
{
    const struct describe_strays_request *in = request->body;
    struct describe_strays_response *out = request->reply;
    const struct stores *stores = request->api->replicas->stores;
    if (in->directory < 0 || (size_t)in->directory >= stores->n) {
        out->error = KAFKA_LOG_DIR_NOT_FOUND;
        request_reply(request);
        return;
    }
    for (size_t i = 0; in->rescans && i < stores->n; i++) {
        stray_dirs_scan(stores->items[i]);
    }
    out->is_settled = stray_dirs_are_settled(stores->items[in->directory]);
    out->directory = (size_t)in->directory + 1 < stores->n ? in->directory + 1 : -1;
    describe_strays_of(request, stores->items[in->directory]);
    request_reply(request);
}
