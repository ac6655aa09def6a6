/* The messages by which a client logs in, one after the other. */
#include "internal.h"

void client_login_begin(struct client_login_state *login_state, const struct client_login *login,
                        struct loop *loop, struct text *ret_message)
{
    scram_client_release(&login_state->scram);
    scram_client_init(&login_state->scram, login->mechanism);
    login_state->scram.is_token = login->is_token;
    login_state->n_sent = 1;
    if (login->mechanism == SASL_PLAIN) {
        struct buf message = { 0 };
        buf_put_u8(&message, 0);
        buf_put(&message, login->user.data, login->user.len);
        buf_put_u8(&message, 0);
        buf_put(&message, login->password.data, login->password.len);
        *ret_message =
            arena_text(&login_state->scram.arena, text_part((char *)message.data, message.len));
        crypto_wipe(message.data, message.len);
        buf_release(&message);
    } else {
        uint8_t random[SCRAM_NONCE];
        loop_random(loop, random, sizeof random);
        *ret_message = scram_client_begin(&login_state->scram, login->user,
                                          scram_make_nonce(&login_state->scram.arena, random));
    }
}

enum client_login_step client_login_continue(struct client_login_state *login_state,
                                             const struct client_login *login, struct bytes answer,
                                             struct text *ret_message)
{
    bool is_asked = login->mechanism != SASL_PLAIN && login_state->n_sent == 1;
    if (is_asked) {
        login_state->n_sent++;
        return scram_client_prove(&login_state->scram, answer, login->password, ret_message)
                   ? CLIENT_LOGIN_SEND
                   : CLIENT_LOGIN_FAILED;
    }
    return login->mechanism == SASL_PLAIN || scram_client_check(&login_state->scram, answer)
               ? CLIENT_LOGIN_DONE
               : CLIENT_LOGIN_FAILED; /* the server has not proved that it has the credential */
}
