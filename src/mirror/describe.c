/* The response to DescribeMirrors: the metadata, and what this node's parts add to it. Topics come
 * in pages, so that no response takes a long turn. */
#include "internal.h"

#include "mirror/copy/copy.h"

#include <chronik/wire/api.h>

static struct text describe_text(struct arena *arena, const char *s)
{
    return s != NULL ? arena_text(arena, text_of(s)) : TEXT_NULL;
}

int64_t describe_age_ms(const struct mirrors *all, uint64_t then_ns)
{
    return then_ns != 0 ? (int64_t)((loop_now_ns(all->loop) - then_ns) / NS_PER_MS) : -1;
}

static void describe_mirror(const struct mirror *m, struct arena *arena,
                            struct describe_mirrors_response_mirror *to)
{
    const struct image_mirror *from = mirror_metadata(m);
    *to = (struct describe_mirrors_response_mirror){
        .name = describe_text(arena, m->name),
        .is_paused = from->is_paused,
        .settings = arena_zalloc_array(arena, (size_t)from->n_settings + MIRROR_SETTINGS,
                                       sizeof *to->settings),
        .excluded = arena_zalloc_array(arena, (size_t)from->n_excluded, sizeof *to->excluded),
        .problem = describe_text(arena, m->problem),
        .silent_ms = describe_age_ms(m->all, m->heard_ns),
        .discovered_ms = -1,
    };
    discovery_describe(m, arena, to);
    offset_sync_describe(m->offsets, arena, to);
    for (int32_t i = 0; i < from->n_settings; i++) {
        to->settings[to->n_settings].name = describe_text(arena, from->settings[i].name);
        to->settings[to->n_settings++].value = describe_text(arena, from->settings[i].value);
    }
    for (enum mirror_setting i = 0; i < MIRROR_SETTINGS; i++) {
        if (mirror_setting_is_secret(i) && m->settings[i][0] != '\0') {
            to->settings[to->n_settings++].name = text_of(mirror_setting_name(i));
        }
    }
    for (int32_t i = 0; i < from->n_excluded; i++) {
        to->excluded[to->n_excluded++] = describe_text(arena, from->excluded[i]);
    }
}

void describe_partition(const struct mirrors *all, const struct image_topic *topic, int32_t index,
                        struct describe_mirrors_response_partition *to)
{
    const struct image_partition *from = &topic->partitions[index];
    const struct partition *p = replicas_partition(all->replicas, &topic->id, index);
    *to = (struct describe_mirrors_response_partition){
        .leader = from->leader,
        .leader_epoch = from->leader_epoch,
        .stage = from->mirror->stage,
        .fault = from->mirror->fault,
        .is_stale = from->mirror->is_stale,
        .is_partial = from->mirror->is_partial && from->mirror->stage == MIRROR_STAGE_COPYING,
        .is_refilling = from->mirror->is_refilling,
        .fork = from->mirror->fork,
        .mirrored_end = mirror_current_end(from->mirror),
        .stopped_ms = from->mirror->own_epoch > 0 && mirror_current_end(from->mirror) >= 0
                          ? from->mirror->caught_up_ms
                          : 0,
        .skipped = from->mirror->skipped,
        .high_watermark = -1,
        .log_end = -1,
        .source_end = -1,
        .source_stable_end = -1,
        .silent_ms = -1,
        .behind_ms = -1,
        .bytes = -1,
        .bytes_per_s = -1,
    };
    if (p != NULL && p->role == PARTITION_LEADER) {
        to->high_watermark = p->high_watermark;
        to->log_end = log_end(p->log);
        /* Below level 15, only a short log shows that it was set aside. */
        to->is_refilling |= to->stage == MIRROR_STAGE_COPYING && to->log_end < from->mirror->cut;
        if (p->copier != NULL) {
            copier_describe(p->copier, to);
        }
    }
}

static void describe_mirrored_topic(const struct mirrors *all, const struct image_topic *topic,
                                    struct arena *arena, struct describe_mirrors_response_topic *to)
{
    *to = (struct describe_mirrors_response_topic){
        .name = describe_text(arena, topic->name),
        .id = topic->id,
        .mirror = describe_text(arena, topic->mirror),
        .source_topic_id = topic->source_topic_id,
        .state = topic->mirror_state,
        .fault = topic->mirror_fault,
        .first_epoch = topic->first_epoch,
        .partitions = arena_alloc_array(arena, (size_t)topic->n_partitions, sizeof *to->partitions),
        .n_partitions = topic->n_partitions,
        .obstacle =
            describe_text(arena, discovery_obstacle(mirrors_find(all, topic->mirror), topic)),
    };
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        describe_partition(all, topic, i, &to->partitions[i]);
    }
}

static int describe_compare_names(const void *a, const void *b)
{
    return text_compare(*(const struct text *)a, *(const struct text *)b);
}

static void describe_topics(const struct mirrors *all,
                            const struct describe_mirrors_request *request, struct arena *arena,
                            struct describe_mirrors_response *to)
{
    const struct image *image = meta_image(all->meta);
    size_t n_named = (size_t)request->n_topics,
           n = n_named > 0 ? n_named : image_topic_count(image);
    const struct image_topic *previous = NULL;
    int64_t n_partitions = 0;
    if (n_named > 0) {
        qsort(request->topics, n_named, sizeof *request->topics, describe_compare_names);
    }
    to->topics = arena_alloc_array(arena, min_u64(n, DESCRIBE_PAGE_TOPICS), sizeof *to->topics);
    for (size_t i = n_named > 0 ? 0 : image_topic_from(image, request->cursor); i < n; i++) {
        const struct image_topic *topic =
            n_named > 0 ? image_topic(image, request->topics[i]) : image_topic_at(image, i);
        if (topic == NULL || topic == previous || topic->mirror_state == MIRROR_NONE ||
            text_compare(text_of(topic->name), request->cursor) < 0 ||
            (request->mirror.data != NULL &&
             !text_equal(request->mirror, text_of(topic->mirror)))) {
            continue;
        }
        if (to->n_topics == DESCRIBE_PAGE_TOPICS || n_partitions >= DESCRIBE_PAGE_PARTITIONS) {
            to->next_cursor = describe_text(arena, topic->name);
            break;
        }
        describe_mirrored_topic(all, topic, arena, &to->topics[to->n_topics++]);
        n_partitions += topic->n_partitions;
        previous = topic;
    }
    loop_spend(all->loop, (uint64_t)n_partitions + n_named);
}

void mirrors_describe(const struct mirrors *all, const struct describe_mirrors_request *request,
                      struct arena *arena, struct describe_mirrors_response *response)
{
    const struct image *image = meta_image(all->meta);
    if (request->mirror.data != NULL && image_mirror(image, request->mirror) == NULL) {
        response->error = KAFKA_RESOURCE_NOT_FOUND;
        response->message = arena_printf(arena, "there is no mirror %.*s",
                                         TEXT_ARG(text_head(request->mirror, MIRROR_NAME_MAX)));
        return;
    }
    response->mirrors =
        arena_alloc_array(arena, image_mirror_count(image), sizeof *response->mirrors);
    for (size_t i = 0; i < image_mirror_count(image); i++) {
        const char *name = image_mirror_at(image, i)->name;
        if (request->mirror.data == NULL || text_is(request->mirror, name)) {
            describe_mirror(mirrors_find(all, name), arena,
                            &response->mirrors[response->n_mirrors++]);
        }
    }
    describe_topics(all, request, arena, response);
}
