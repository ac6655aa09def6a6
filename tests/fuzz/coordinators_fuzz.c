/* Records of coordinators' topics, as another release, or damage, may have left them; and calls
 * between nodes.
 *
 * An input is a list of records: which coordinator, the length of the key, the length of the value
 * (255: a tombstone), whether they belong to a transaction or end one. Whatever they say, applying
 * them again gives the same state. A first byte of 255: what follows is a question. */
#include <chronik/coord/calls.h>
#include <chronik/coord/coord.h>
#include <chronik/coord/groups.h>
#include <chronik/coord/transactions.h>

#include "input.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { RECORD_HEAD = 4, IN_TXN = 1, MARKER = 2, QUESTION = 255 };

static struct loop *the_loop(void)
{
    static struct loop *loop;
    if (loop == NULL) {
        check(loop_new(LOOP_THREADS, &loop) == 0);
    }
    return loop;
}

static void apply_all(struct bytes rest, void *const machines[COORD_KINDS])
{
    for (int64_t offset = 0; rest.len >= RECORD_HEAD; offset++) {
        struct bytes head = input_bytes(&rest, RECORD_HEAD);
        enum coord_kind kind = (enum coord_kind)(head.data[0] % COORD_REGISTRY); /* has its own */
        struct coord_record record = {
            .offset = offset,
            .producer_id = head.data[3] >> 4,
            .transactional = (head.data[3] & (IN_TXN | MARKER)) != 0,
            .control = (head.data[3] & MARKER) != 0,
        };
        record.key = input_bytes(&rest, head.data[1]);
        record.value = head.data[2] < UINT8_MAX ? input_bytes(&rest, head.data[2]) : record.value;
        bool known = coord_machines[kind].knows == NULL || coord_machines[kind].knows(&record);
        if (known) {
            coord_machines[kind].apply(machines[kind], &record);
        }
    }
}

static void look_at(void *arg, const struct txn_listing *listing)
{
    (void)arg;
    check(transactions_state(text_of(listing->state)) == listing->state);
}

static void try_records(struct bytes in)
{
    struct diag diag = { 0 };
    struct accounts accounts;
    struct coord_work work = { 0 };
    struct coord_log log = {
        .loop = the_loop(), .diag = &diag, .accounts = &accounts, .work = &work
    };
    accounts_init(&accounts, MIB(1));
    uint64_t hashes[COORD_KINDS] = { 0 };
    for (int life = 0; life < 2; life++) {
        void *machines[COORD_KINDS];
        for (int kind = 0; kind < COORD_KINDS; kind++) {
            machines[kind] = coord_machines[kind].state_new(&log);
        }
        apply_all(in, machines);
        for (uint64_t at = 0;
             transactions_scan(machines[COORD_TRANSACTIONS], &at, look_at, NULL);) {
        }
        for (int kind = 0; kind < COORD_KINDS; kind++) {
            uint64_t hash = coord_machines[kind].hash(machines[kind]);
            check(life == 0 || hash == hashes[kind]);
            hashes[kind] = hash;
            coord_machines[kind].state_free(machines[kind]);
        }
    }
}

/* Nothing is made of it: its memory must hold. */
static void was_asked(void *arg, struct coord_asked *asked)
{
    void *answer = arena_zalloc(&asked->arena, asked->api->response->size);
    (void)arg;
    coord_answer(asked, answer);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 0 && data[0] == QUESTION) {
        struct coord_calls calls;
        coord_calls_init(&calls, the_loop());
        calls.asked = was_asked;
        coord_calls_asked(&calls, 2, 1, bytes_of(data + 1, size - 1));
        coord_calls_answered(&calls, 2, bytes_of(data + 1, size - 1));
        coord_calls_stop(&calls);
    } else {
        try_records(bytes_of(data, size));
    }
    return 0;
}
