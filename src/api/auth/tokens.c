/* The secrets of delegation tokens, and the removal of expired tokens. */
#include <chronik/api/tokens.h>

#include <chronik/meta/config.h>

enum {
    SWEEP_MAX = 1000, /* tokens per sweep */
    SWEEP_TIMEOUT_S = 30,
};

void tokens_secret(const struct tokens *tokens, struct text id, uint8_t ret_secret[TOKEN_MAC])
{
    crypto_mac(CRYPTO_HASH_512, bytes_of(tokens->key.data, tokens->key.len),
               bytes_of(id.data, id.len), ret_secret);
}

int64_t tokens_fingerprint(const uint8_t secret[TOKEN_MAC])
{
    uint8_t digest[CRYPTO_SHA256];
    crypto_digest(CRYPTO_HASH_256, bytes_of(secret, TOKEN_MAC), digest);
    return (int64_t)load_be64(digest);
}

const struct image_token *tokens_find(const struct tokens *tokens, struct bytes secret)
{
    const struct image *image = meta_image(tokens->meta);
    uint8_t right[TOKEN_MAC];
    int64_t mark = secret.len == TOKEN_MAC ? tokens_fingerprint(secret.data) : 0;
    for (size_t i = 0; i < image_token_count(image) && secret.len == TOKEN_MAC; i++) {
        const struct image_token *token = image_token_at(image, i);
        if (token->mark == mark) {
            tokens_secret(tokens, text_of(token->id), right);
            return crypto_equal(right, secret.data, sizeof right) ? token : NULL;
        }
    }
    return NULL;
}

struct token_login *tokens_login(struct tokens *tokens, struct text id,
                                 enum sasl_mechanism mechanism)
{
    return &tokens->logins[hash_bytes((uint64_t)mechanism, id.data, id.len) %
                           countof(tokens->logins)];
}

/* ---- expiry -----------------------------------------------------------------------------------*/

static void tokens_swept(void *arg, enum kafka_error error, const void *response)
{
    (void)arg, (void)error, (void)response; /* the next sweep retries */
}

static void tokens_sweep(struct timer *timer)
{
    struct tokens *tokens = container_of(timer, struct tokens, sweep);
    const struct image *image = meta_image(tokens->meta);
    int64_t now_ms = loop_wall_ms(tokens->loop);
    struct meta_change_tokens_request ask = { .n_tokens = 0 };
    ask.tokens = mem_zalloc_array(SWEEP_MAX, sizeof *ask.tokens);
    for (size_t i = 0; i < image_token_count(image) && ask.n_tokens < SWEEP_MAX; i++) {
        const struct image_token *token = image_token_at(image, i);
        if (token->expires_ms < now_ms) {
            ask.tokens[ask.n_tokens++] = (struct meta_change_tokens_request_token){
                .id = text_of(token->id),
                .owner = text_of(token->owner),
                .requester = text_of(""),
                .is_removed = true,
            };
        }
    }
    if (ask.n_tokens > 0 && meta_is_controller(tokens->meta)) {
        meta_change_tokens(tokens->meta, &ask,
                           loop_now_ns(tokens->loop) + SWEEP_TIMEOUT_S * NS_PER_S, tokens_swept,
                           NULL);
    }
    free(ask.tokens);
    timer_set_in(timer, tokens->sweep_ns);
}

/* ---- setup and teardown -----------------------------------------------------------------------*/

/* Capped like every duration, so that adding the time cannot overflow. */
static int64_t tokens_duration_ms(const struct config_layers *config, enum broker_setting setting)
{
    return (int64_t)(ms_to_ns(config_number(config, setting)) / NS_PER_MS);
}

void tokens_init(struct tokens *tokens, struct loop *loop, const struct image_configs *file)
{
    const struct config_layers own = { .file = file };
    *tokens = (struct tokens){
        .loop = loop,
        .key = config_text(&own, SETTING_DELEGATION_TOKEN_SECRET_KEY),
        .expiry_ms = tokens_duration_ms(&own, SETTING_DELEGATION_TOKEN_EXPIRY_TIME_MS),
        .max_ms = tokens_duration_ms(&own, SETTING_DELEGATION_TOKEN_MAX_LIFETIME_MS),
        .sweep_ns =
            ms_to_ns(config_number(&own, SETTING_DELEGATION_TOKEN_EXPIRY_CHECK_INTERVAL_MS)),
    };
    timer_init(&tokens->sweep, loop, tokens_sweep);
}

void tokens_start(struct tokens *tokens, struct meta *meta)
{
    tokens->meta = meta;
    if (tokens_are_on(tokens)) {
        timer_set_in(&tokens->sweep, tokens->sweep_ns);
    }
}

void tokens_release(struct tokens *tokens)
{
    timer_cancel(&tokens->sweep);
    crypto_wipe(tokens->logins, sizeof tokens->logins);
}
