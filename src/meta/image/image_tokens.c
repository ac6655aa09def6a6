/* Delegation tokens, sorted by id. */
#include "internal.h"
#include "meta/sorted.h"

static int token_id_order(const void *item, const void *id)
{
    return text_compare(text_of((*(struct image_token *const *)item)->id),
                        *(const struct text *)id);
}

size_t image_token_from(const struct image *image, struct text id)
{
    return sorted_lower_bound(image->tokens, image->n_tokens, sizeof(void *), &id, token_id_order);
}

size_t image_token_count(const struct image *image)
{
    return image->n_tokens;
}

const struct image_token *image_token_at(const struct image *image, size_t i)
{
    check(i < image->n_tokens);
    return image->tokens[i];
}

const struct image_token *image_token(const struct image *image, struct text id)
{
    size_t at = image_token_from(image, id);
    return at < image->n_tokens && text_is(id, image->tokens[at]->id) ? image->tokens[at] : NULL;
}

static void free_token(struct image_token *token)
{
    layout_release(&TOKEN_LAYOUT, token);
    free(token);
}

bool image_put_token(struct image *image, const struct command_set_token *from)
{
    size_t at = image_token_from(image, from->id);
    bool valid = from->id.len > 0 && from->owner.len > 0 && image_name_fits(from->id) &&
                 image_name_fits(from->owner) && image_name_fits(from->requester);
    for (int32_t i = 0; i < from->n_renewers; i++) {
        valid = valid && image_name_fits(from->renewers[i]);
    }
    if (!valid) {
        return false;
    }
    struct image_token *token = mem_zalloc(sizeof *token);
    layout_import(&TOKEN_LAYOUT, token, meta_command_set_token.request, from);
    if (image_token(image, from->id) != NULL) {
        free_token(image->tokens[at]);
    } else {
        image->tokens = mem_grow(image->tokens, &image->tokens_cap, image->n_tokens + 1,
                                 sizeof(struct image_token *));
        SORTED_OPEN(image->tokens, image->n_tokens, at);
    }
    image->tokens[at] = token;
    return true;
}

bool image_drop_token(struct image *image, struct text id)
{
    size_t at = image_token_from(image, id);
    if (image_token(image, id) == NULL) {
        return false;
    }
    free_token(image->tokens[at]);
    SORTED_REMOVE(image->tokens, image->n_tokens, at);
    return true;
}

void image_free_tokens(struct image *image)
{
    for (size_t i = 0; i < image->n_tokens; i++) {
        free_token(image->tokens[i]);
    }
    free(image->tokens);
}
