/* Reads ahead in chunks: one is on its way while the one before is taken apart. */
#include "input.h"

#include <errno.h>

enum { INPUT_CHUNK = 256 << 10 };

static void input_read(struct input *input);

/* On a pool thread. */
static void input_job_run(struct job *job)
{
    struct input *input = container_of(job, struct input, job);
    input->got = input->platform->read(input->chunk, INPUT_CHUNK);
}

static void input_job_done(struct job *job)
{
    struct input *input = container_of(job, struct input, job);
    input->is_reading = false;
    if (input->is_stopped) {
        loop_stop(input->loop);
        return;
    }
    if (input->got == -EAGAIN) {
        input_read(input);
        return;
    }
    if (input->got <= 0) {
        input->is_at_end = true;
        input->error = (int)input->got;
    } else {
        size_t left = input->text.len - input->at;
        if (input->at > 0) {
            memmove(input->text.data, input->text.data + input->at, left);
            input->text.len = left;
            input->searched -= input->at;
            input->at = 0;
        }
        buf_put(&input->text, input->chunk, (size_t)input->got);
        input_read(input);
    }
    input->arrived(input);
}

static void input_read(struct input *input)
{
    bool is_full = input->text.len - input->at >= 2 * INPUT_CHUNK &&
                   input->searched < input->text.len; /* there are records to be taken */
    if (!input->is_reading && !input->is_at_end && !is_full && !input->is_stopped) {
        input->is_reading = true;
        job_start(input->loop, &input->job, input_job_run, input_job_done);
    }
}

void input_begin(struct input *input)
{
    input->chunk = mem_alloc(INPUT_CHUNK);
    input_read(input);
}

enum input_state input_take(struct input *input, struct text *ret_record)
{
    const char *text = (const char *)input->text.data;
    const char *end = NULL;
    if (input->searched < input->text.len && input->delimiter >= 0) {
        end = memchr(text + input->searched, input->delimiter, input->text.len - input->searched);
    }
    if (end != NULL) {
        *ret_record = text_part(text + input->at, (size_t)(end - text) - input->at);
        input->at = input->searched = (size_t)(end - text) + 1;
        return INPUT_RECORD;
    }
    input->searched = input->text.len;
    if (input->text.len - input->at > input->most) {
        return INPUT_TOO_LONG;
    }
    if (!input->is_at_end) {
        input_read(input);
        return INPUT_EMPTY;
    }
    if (input->at == input->text.len) {
        return INPUT_END;
    }
    *ret_record = text_part(text + input->at, input->text.len - input->at); /* without its end */
    input->at = input->text.len;
    return INPUT_RECORD;
}

void input_end(struct input *input)
{
    input->is_stopped = true;
    while (input->is_reading) {
        loop_run(input->loop);
    }
    free(input->chunk);
    buf_release(&input->text);
}
