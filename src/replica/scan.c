/* Passes over replicas and topics, within the budget of each turn. */
#include <chronik/replica/scan.h>

#include <chronik/replica/replicas.h>

static void replica_scan_continue(struct loop_task *task)
{
    struct replica_scan *scan = container_of(task, struct replica_scan, task);
    struct replicas *r = scan->replicas;
    while (scan->next != &r->partitions) {
        if (loop_is_spent(r->loop)) {
            loop_defer(r->loop, LOOP_NEXT, task);
            return;
        }
        struct partition *p = container_of(scan->next, struct partition, link);
        scan->next = scan->next->next;
        scan->visit(scan, p);
        loop_spend(r->loop, 1);
    }
    if (scan->repeats) {
        scan->repeats = false;
        scan->next = r->partitions.next;
        loop_defer(r->loop, LOOP_NEXT, task);
    } else {
        list_remove(&scan->link);
    }
    if (scan->done != NULL) {
        scan->done(scan);
    }
}

void replica_scan_init(struct replica_scan *scan, struct replicas *r,
                       void (*visit)(struct replica_scan *scan, struct partition *p),
                       void (*done)(struct replica_scan *scan))
{
    *scan = (struct replica_scan){ .replicas = r, .visit = visit, .done = done };
    list_init(&scan->link);
    loop_task_init(&scan->task, replica_scan_continue);
}

void replica_scan_start(struct replica_scan *scan)
{
    struct replicas *r = scan->replicas;
    scan->repeats = replica_scan_is_running(scan);
    if (!scan->repeats) {
        list_push_back(&r->scans, &scan->link);
        scan->next = r->partitions.next;
        replica_scan_continue(&scan->task);
    }
}

void replica_scan_stop(struct replica_scan *scan)
{
    list_remove(&scan->link);
    loop_task_cancel(&scan->task);
}

void replica_scans_skip(struct partition *p)
{
    list_each (it, &p->replicas->scans) {
        struct replica_scan *scan = container_of(it, struct replica_scan, link);
        if (scan->next == &p->link) {
            scan->next = p->link.next;
        }
    }
}

/* ---- topics -----------------------------------------------------------------------------------*/

const struct image_topic *topic_cursor_get(struct topic_cursor *cursor, const struct image *image)
{
    const struct image_topic *topic = image_topic_by_id(image, &cursor->id);
    if (topic != NULL && cursor->index < topic->n_partitions) {
        return topic;
    }
    topic = image_topic_after(image, text_of(cursor->name));
    if (topic != NULL) {
        free(cursor->name);
        *cursor = (struct topic_cursor){ .id = topic->id, .name = mem_strdup(topic->name) };
    }
    return topic;
}

void topic_cursor_release(struct topic_cursor *cursor)
{
    free(cursor->name);
    *cursor = (struct topic_cursor){ .name = NULL };
}
