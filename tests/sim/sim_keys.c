/* sim_keys [--seeds N] [--from N]
 *
 * Idempotency keys while shards open and close, in steps of a second. The planner, the rules of the shards and the
 * books of the ingresses are real. Each shard and ingress learns of the record at its own pace, at times for longer
 * than a move takes; shards are cut off and fenced; frames are lost; clients repeat
 * their keys at any ingress.
 *
 * Checked: no key is stored twice within the time that tokens are remembered. After the faults every message is taken
 * at once, and the open shards get equal shares. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/wire/key_owners.h"
#include "ingress/cluster/handover.h"
#include "scheduler/member/key_moves.h"
#include "scheduler/shard/mail/shard_elsewhere.h"

enum { HOMES = 3, SHARDS = 7, INGRESSES = 3, KEYS = 150, UPLOADS = 8 };
enum { PATIENCE_S = 30, LAG_MAX_S = 1200, FAULTS_S = 3600, CALM_S = 3 * 700, SAMPLES = 700 };

struct client_key {
    struct wire_token token;
    uint32_t shard;
    uint64_t stored_s; /* 0: never */
};

struct upload {
    struct ing_item item; /* first */
    const struct ingress *at;
    struct client_key *key;
    uint64_t begun_s;
};

struct ingress {
    struct ing_book book;
    struct wire_key_owners owners;
    uint64_t deaf_until_s;
    struct upload uploads[UPLOADS];
};

struct replica {
    struct shard shard;
    struct cluster_map map;
    struct wire_shard_report report;
    uint64_t deaf_until_s;
    uint64_t cut_until_s;   /* the planner does not hear of it, but ingresses do */
    uint64_t keys_revision; /* it has no lease for keys while its record is older */
};

struct world {
    uint64_t seed, now_s;
    struct pr_rng rng;
    bool faults;
    struct plan plan;
    struct wire_place places[SHARDS];
    struct replica replicas[SHARDS];
    struct ingress ingresses[INGRESSES];
    struct client_key keys[KEYS];
    unsigned stored[SHARDS];
};

static void check(const struct world *w, bool holds, const char *what)
{
    if (holds)
        return;
    (void)fprintf(stderr, "seed %" PRIu64 ", second %" PRIu64 ": %s\n", w->seed, w->now_s, what);
    _Exit(1);
}

static bool fault(struct world *w, uint64_t one_in) { return w->faults && pr_rng_below(&w->rng, one_in) == 0; }

static bool hears(struct world *w, uint64_t *deaf_until_s)
{
    if (fault(w, 900))
        *deaf_until_s = w->now_s + pr_rng_below(&w->rng, LAG_MAX_S);
    return !w->faults || (w->now_s >= *deaf_until_s && fault(w, 2));
}

static void cut_off(struct world *w, uint32_t shard)
{
    struct replica *r = &w->replicas[shard];
    struct plan *p = &w->plan;
    if (fault(w, 4000))
        r->cut_until_s = r->deaf_until_s = w->now_s + pr_rng_below(&w->rng, 2 * LAG_MAX_S);
    bool cut = w->faults && w->now_s < r->cut_until_s;
    if (cut && fault(w, 20))
        r->keys_revision = p->c.key_owners.since;
    p->reports[shard] = cut ? NULL : &r->report;
    (cut ? pr_bits_add : pr_bits_remove)(&p->lost, shard);
    (cut && r->keys_revision >= p->c.key_owners.since ? pr_bits_add : pr_bits_remove)(&p->fenced, shard);
}

static void spread_record(struct world *w)
{
    struct plan *p = &w->plan;
    if (fault(w, 200)) {
        struct wire_place *place = &w->places[pr_rng_below(&w->rng, SHARDS - 1)];
        place->life = place->life == WIRE_SHARD_OPEN ? WIRE_SHARD_CLOSED : WIRE_SHARD_OPEN;
    }
    p->now.ms = w->now_s * 1000;
    p->c.revision++;
    for (uint32_t s = 0; s < SHARDS; s++)
        cut_off(w, s);
    sched_key_moves_step(p);
    for (struct replica *r = w->replicas; r < w->replicas + SHARDS; r++) {
        if (hears(w, &r->deaf_until_s))
            r->map.c = p->c;
        r->report = (struct wire_shard_report){.revision = r->map.c.revision};
    }
    for (struct ingress *in = w->ingresses; in < w->ingresses + INGRESSES; in++)
        if (hears(w, &in->deaf_until_s))
            in->owners = p->c.key_owners;
}

static enum ing_answer hand_over(struct world *w, struct ingress *in, struct upload *u)
{
    const struct shard *s = &w->replicas[u->item.shard].shard;
    const struct wire_enqueue_item it = {.token = u->key->token,
                                         .request = 1,
                                         .only_asks = u->item.asking,
                                         .owners_since = ing_book_vouches(&in->book, &u->item) ? in->owners.since : 0};
    bool remembered = u->key->stored_s != 0 && (w->now_s - u->key->stored_s) * 1000 <= FSM_DEDUP_MS;
    if (remembered && u->key->shard == s->o.id)
        return ING_ANSWER_OK;
    if (!sched_shard_takes(s, &it))
        return sched_shard_why_not(s, &it) == WIRE_ACK_BUSY ? ING_ANSWER_BUSY : ING_ANSWER_ELSEWHERE;
    if (s->map->c.revision < w->replicas[s->o.id].keys_revision)
        return ING_ANSWER_BUSY;
    check(w, !remembered, "a key is stored twice");
    u->key->shard = s->o.id;
    u->key->stored_s = w->now_s;
    w->stored[s->o.id]++;
    return ING_ANSWER_OK;
}

static void run_ingress(struct world *w, struct ingress *in)
{
    pr_mono now = {w->now_s * 1000};
    ing_book_tick(&in->book, now);
    for (uint32_t s = 0; s < SHARDS; s++) {
        ing_book_say(&in->book, 0, &(struct ing_word){.shard = s, .term = 1, .leads = true, .window = 1}, 1);
        for (struct ing_item *it; (it = ing_book_head(&in->book, s)) != NULL;) {
            ing_book_sent(&in->book, it, now);
            if (fault(w, 20))
                continue;
            enum ing_answer answer = hand_over(w, in, (struct upload *)it);
            if (!fault(w, 20))
                (void)ing_book_answer(&in->book, it, 0, s, answer, now);
        }
    }
    for (struct upload *u = in->uploads; u < in->uploads + UPLOADS; u++)
        if (w->now_s > u->begun_s + PATIENCE_S)
            ing_book_remove(&in->book, &u->item);
}

static struct ing_key_route key_route(const struct ing_item *it)
{
    const struct upload *u = (const struct upload *)it;
    struct wire_key_route r = pr_wire_key_route(&u->at->owners, HOMES, &u->key->token);
    return (struct ing_key_route){r.owner, r.former};
}

static void submit(struct world *w, struct ingress *in, bool repeats)
{
    struct upload *u = &in->uploads[w->now_s % UPLOADS];
    struct client_key *key = &w->keys[pr_rng_below(&w->rng, KEYS)];
    if (!repeats) {
        uint64_t random = pr_rng_next(&w->rng);
        *key = (struct client_key){0};
        memcpy(key->token.bytes, &random, sizeof random);
    }
    ing_book_remove(&in->book, &u->item);
    *u = (struct upload){.at = in, .key = key, .begun_s = w->now_s};
    ing_item_init(&u->item);
    u->item.keyed = true;
    ing_book_add(&in->book, &u->item, (pr_mono){w->now_s * 1000});
}

static void begin(struct world *w)
{
    pr_rng_init(&w->rng, w->seed);
    w->plan.c = (struct wire_cluster){.revision = 1, .n_homes = HOMES, .places = w->places, .n_places = SHARDS};
    for (uint32_t i = 0; i < INGRESSES; i++) {
        ing_book_init(&w->ingresses[i].book, w->seed);
        w->ingresses[i].book.key_route = key_route;
    }
    for (uint32_t s = 0; s < SHARDS; s++) {
        struct replica *r = &w->replicas[s];
        r->map.c = w->plan.c;
        r->shard.map = &r->map;
        r->shard.o = (struct shard_options){.id = s, .n_homes = HOMES};
        w->plan.reports[s] = &r->report;
    }
    for (size_t i = 0; i < KEYS; i++)
        w->keys[i].token.bytes[0] = (uint8_t)i;
}

static void check_shares(struct world *w)
{
    struct ingress *in = &w->ingresses[0];
    unsigned open = 0;
    memset(w->stored, 0, sizeof w->stored);
    for (unsigned i = 0; i < SAMPLES; i++) {
        submit(w, in, false);
        run_ingress(w, in);
        check(w, in->book.n == 0, "a message waits");
    }
    for (uint32_t s = 0; s < SHARDS; s++)
        open += w->places[s].life == WIRE_SHARD_OPEN;
    for (uint32_t s = 0; s < SHARDS; s++)
        check(w, w->places[s].life == WIRE_SHARD_OPEN ? w->stored[s] * open * 2 > SAMPLES : w->stored[s] == 0,
              "the keys are not spread over the open shards");
}

static void run(uint64_t seed)
{
    struct world *w = pr_new(struct world);
    w->seed = seed;
    begin(w);
    for (w->now_s = 1; w->now_s < FAULTS_S + CALM_S; w->now_s++) {
        w->faults = w->now_s < FAULTS_S;
        spread_record(w);
        for (unsigned i = 0; w->now_s <= FAULTS_S + PATIENCE_S && i < INGRESSES; i++) {
            if (w->faults)
                submit(w, &w->ingresses[i], true);
            run_ingress(w, &w->ingresses[i]);
        }
    }
    check_shares(w);
    pr_free(w);
}

int main(int argc, char **argv)
{
    uint64_t seeds = 60;
    uint64_t from = 1;
    for (int i = 1; i + 1 < argc; i += 2)
        if (pr_parse_u64(pr_slice_str(argv[i + 1]), UINT64_MAX, strcmp(argv[i], "--seeds") == 0 ? &seeds : &from) != 0)
            return 2;
    for (uint64_t seed = from; seed < from + seeds; seed++)
        run(seed);
    return 0;
}
