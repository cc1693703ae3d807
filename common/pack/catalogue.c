#include "common/pack/catalogue.h"

#include "common/base/assert.h"
#include "common/base/bits.h"
#include "common/base/list.h"
#include "common/base/rng.h"
#include "common/pack/sketch_index.h"

enum {
    LIKENESS_MIN = 4, /* below this two chunks are strangers */
    RIVAL_PRICE = 2,  /* poor fits waste this many times the size of a dictionary before it gets a rival */
    FAR_BETTER = 3,   /* unless the rival has this many times its likeness */
    SAMPLE = 32,      /* one in so many good fits counts as poor, because a better one may be possible */
    FORGET = 8,       /* each poor fit raises the measure of a good one by this part of its excess */
    PAUSE_MAX = 255,  /* chunks that are passed over after attempts without gain */
    EVICT_EVERY = 32, /* a full catalogue replaces one dictionary for so many chunks */
    EVICT_SAVED = 32, /* and so many at once */
    BARREN = 1024,    /* after so many unique chunks in a row */
    BARREN_LOOK = 4,  /* only one in so many is looked at */
    BYTES_PER_PLACE = 4096,
    PLACES_MIN = 64,
    PLACES_MAX = 16384,
    READY_PART = 4, /* of the limit, for dictionaries that are ready for packing */
};

struct catalogue_entry {
    struct pack_id id;
    struct pr_buf scope, packed;
    struct pr_buf itself;          /* its own content as a difference: the parts of an attachment are all the same */
    struct pack_dictionary *ready; /* several times as large as `packed`; NULL: it is made when it is needed */
    struct pr_list link, ready_link;
    uint32_t place;
    unsigned refs; /* callers, and the catalogue while the entry serves */
    pr_mono made, used;
    bool refused;
    size_t smallest; /* of its differences, or what its birth let expect */
    size_t wasted;   /* by larger ones, and not yet charged for a rival */
    unsigned poor;   /* the highest likeness that brought no gain */
    unsigned pause, paused;
    struct pr_bits holders[2]; /* shards that were sent a dependent chunk in this period, and in the one before */
    uint64_t period;
};

struct catalogue {
    struct sketch_index sightings, dictionaries;
    pr_mono *seen;                    /* by place in sightings */
    struct catalogue_entry **entries; /* by place in dictionaries */
    uint32_t *vacant, n_vacant;
    struct pr_list serving, ready; /* the least recently used first */
    size_t limit, fixed_bytes, entry_bytes, ready_bytes;
    unsigned credit; /* chunks since evictions were last paid for */
    unsigned unique; /* chunks in a row */
    pr_mono next_sweep;
    uint64_t seed;
    struct pr_rng rng;
    struct packer *packer;
    struct unpacker *unpacker;
};

/* A chunk, and what resembles it. */
struct offer {
    struct pr_slice scope, chunk;
    pr_mono now;
    struct pack_sketch sketch;
    struct catalogue_entry *entry;
    unsigned likeness; /* to the entry */
    struct sketch_match sighting;
};

/* ---- entries ---- */

static size_t size_of(const struct catalogue_entry *e)
{
    return sizeof *e + e->scope.cap + e->packed.cap + e->itself.cap;
}

static struct catalogue_entry *oldest(const struct catalogue *c)
{
    return pr_list_empty(&c->serving) ? NULL : pr_list_entry(c->serving.next, struct catalogue_entry, link);
}

void pr_catalogue_release(struct catalogue *c, struct catalogue_entry *e)
{
    if (e == NULL || --e->refs > 0)
        return;
    c->entry_bytes -= size_of(e);
    pr_buf_fini(&e->scope);
    pr_buf_fini(&e->packed);
    pr_buf_fini(&e->itself);
    pr_free(e);
}

static void put_away(struct catalogue *c, struct catalogue_entry *e)
{
    if (e->ready == NULL)
        return;
    c->ready_bytes -= pr_pack_dictionary_memory(e->ready);
    pr_pack_dictionary_free(e->ready);
    e->ready = NULL;
    pr_list_remove(&e->ready_link);
}

static void limit_ready(struct catalogue *c, size_t more)
{
    while (!pr_list_empty(&c->ready) && c->ready_bytes + more > c->limit / READY_PART)
        put_away(c, pr_list_entry(c->ready.next, struct catalogue_entry, ready_link));
}

static void make_ready(struct catalogue *c, struct catalogue_entry *e, struct pr_slice content)
{
    e->ready = pr_pack_dictionary_new(content);
    limit_ready(c, pr_pack_dictionary_memory(e->ready));
    c->ready_bytes += pr_pack_dictionary_memory(e->ready);
    pr_list_push_back(&c->ready, &e->ready_link);
}

static void retire(struct catalogue *c, struct catalogue_entry *e)
{
    put_away(c, e);
    pr_list_remove(&e->link);
    pr_sketch_index_remove(&c->dictionaries, e->place);
    c->entries[e->place] = NULL;
    c->vacant[c->n_vacant++] = e->place;
    pr_catalogue_release(c, e);
}

static bool has_expired(const struct catalogue_entry *e, pr_mono now)
{
    return e->refused || pr_mono_since(now, e->made) >= CATALOGUE_AGE_MS ||
           pr_mono_since(now, e->used) >= CATALOGUE_IDLE_MS;
}

static bool fits(const struct catalogue *c, size_t more)
{
    return c->fixed_bytes + c->entry_bytes + more <= c->limit - c->limit / READY_PART;
}

void pr_catalogue_refused(struct catalogue_entry *e) { e->refused = true; }

struct pr_slice pr_catalogue_id(const struct catalogue_entry *e) { return pr_slice(e->id.bytes, sizeof e->id.bytes); }

struct pr_slice pr_catalogue_dictionary(const struct catalogue_entry *e) { return pr_buf_slice(&e->packed); }

bool pr_catalogue_introduce(struct catalogue_entry *e, uint32_t shard, pr_mono now)
{
    uint64_t period = now.ms / (CATALOGUE_HOLDS_MS / 2);
    if (period != e->period) {
        e->holders[1] = period == e->period + 1 ? e->holders[0] : (struct pr_bits){0};
        e->holders[0] = (struct pr_bits){0};
        e->period = period;
    }
    bool holds = pr_bits_has(&e->holders[0], shard) || pr_bits_has(&e->holders[1], shard);
    pr_bits_add(&e->holders[0], shard);
    return !holds;
}

int pr_catalogue_unpack(struct catalogue *c, const struct catalogue_entry *e, struct pr_slice packed,
                        struct pr_buf *out)
{
    struct pr_buf content = {0};
    int rc = pr_unpack(c->unpacker, pr_slice(NULL, 0), pr_buf_slice(&e->packed), &content);
    if (rc == 0)
        rc = pr_unpack(c->unpacker, pr_buf_slice(&content), packed, out);
    pr_buf_fini(&content);
    return rc;
}

/* ---- packing ---- */

/* False: it is damaged. */
static bool take_out(struct catalogue *c, struct catalogue_entry *e)
{
    struct pr_buf content = {0};
    if (e->ready != NULL) {
        pr_list_remove(&e->ready_link);
        pr_list_push_back(&c->ready, &e->ready_link);
    } else if (pr_unpack(c->unpacker, pr_slice(NULL, 0), pr_buf_slice(&e->packed), &content) == 0) {
        make_ready(c, e, pr_buf_slice(&content));
    }
    pr_buf_fini(&content);
    return e->ready != NULL;
}

/* If the dictionary is not ready, a hash costs less than making it so. */
static bool is_itself(struct catalogue *c, struct catalogue_entry *e, const struct offer *o)
{
    size_t len;
    if (e->itself.len == 0 || pr_pack_size(pr_buf_slice(&e->packed), &len) != 0 || len != o->chunk.len)
        return false;
    if (e->ready != NULL)
        return take_out(c, e) && pr_slice_eq(o->chunk, pr_pack_dictionary_content(e->ready));
    struct pack_id id = pr_pack_id(o->scope, o->chunk);
    return pr_slice_eq(pr_slice(id.bytes, sizeof id.bytes), pr_catalogue_id(e));
}

/* Base64 shrinks to three quarters without any dictionary; that alone is not worth the time. */
static bool pack_with(struct catalogue *c, struct catalogue_entry *e, const struct offer *o,
                      struct catalogue_packed *ret)
{
    if (is_itself(c, e, o))
        pr_buf_add(&ret->bytes, pr_buf_slice(&e->itself));
    else if (!take_out(c, e) || !pr_pack(c->packer, e->ready, o->chunk, o->chunk.len / 3 * 2, &ret->bytes))
        return false;
    e->used = o->now;
    e->refs++;
    pr_list_remove(&e->link);
    pr_list_push_back(&c->serving, &e->link);
    pr_sketch_index_renew(&c->dictionaries, e->place);
    ret->entry = e;
    return true;
}

/* At a random place: with a ring, more kinds than places in rotation would never be seen twice. */
static void note_sighting(struct catalogue *c, const struct offer *o)
{
    uint32_t place = (uint32_t)pr_rng_next(&c->rng) & (c->sightings.places - 1);
    pr_sketch_index_put(&c->sightings, place, &o->sketch);
    c->seen[place] = o->now;
}

static enum pack_outcome pack_difference(struct catalogue *c, const struct offer *o, struct catalogue_packed *ret)
{
    struct catalogue_entry *e = o->entry;
    bool doubtful = o->likeness <= e->poor;
    if (doubtful && e->paused < e->pause) {
        e->paused++;
    } else if (!pack_with(c, e, o, ret)) {
        e->poor = PR_MAX(e->poor, o->likeness);
        e->pause = PR_MIN(2 * e->pause + 1, (unsigned)PAUSE_MAX);
        e->paused = 0;
    } else if (doubtful) {
        e->poor = e->pause = 0;
    }
    size_t size = ret->entry != NULL ? ret->bytes.len : o->chunk.len;
    e->smallest = PR_MIN(e->smallest, size);
    size_t excess = size - PR_MIN(size, e->smallest + e->smallest / 2);
    e->wasted += excess + size / SAMPLE;
    e->smallest += excess / FORGET;
    if (ret->entry == NULL || excess > 0 || pr_rng_next(&c->rng) % SAMPLE == 0)
        note_sighting(c, o);
    return ret->entry != NULL ? PACK_DIFFERENCE : PACK_NO_GAIN;
}

/* Only a dictionary that is used much more rarely than the new one would be gives way, and only now and then. So with
 * more mailings than room some are packed and the others stay plain, instead of all taking turns. */
static bool make_room(struct catalogue *c, const struct offer *o)
{
    uint64_t gap_ms = pr_mono_since(o->now, c->seen[o->sighting.place]);
    size_t most = sizeof(struct catalogue_entry) + o->scope.len + o->chunk.len + (PACK_PACKED_MAX - PACK_ORIGINAL_MAX);
    while (c->n_vacant == 0 || !fits(c, most)) {
        struct catalogue_entry *e = oldest(c);
        if (e == NULL || e == o->entry || c->credit < EVICT_EVERY || pr_mono_since(o->now, e->used) <= 2 * gap_ms)
            return false;
        c->credit -= EVICT_EVERY;
        retire(c, e);
    }
    return true;
}

/* Of the difference between two chunks with that likeness, with some allowance for the error of sketches. */
static size_t expected_size(size_t packed_alone, unsigned likeness)
{
    return packed_alone * (SKETCH_BINS + LIKENESS_MIN - likeness) / (SKETCH_BINS + likeness);
}

/* NULL: it cannot be packed. */
static struct catalogue_entry *new_entry(struct catalogue *c, const struct offer *o)
{
    struct pr_buf packed = {0};
    if (!pr_pack(c->packer, NULL, o->chunk, PACK_PACKED_MAX, &packed))
        return NULL;
    struct catalogue_entry *e = pr_new(struct catalogue_entry);
    *e = (struct catalogue_entry){.id = pr_pack_id(o->scope, o->chunk),
                                  .packed = {pr_realloc(packed.ptr, packed.len), packed.len, packed.len},
                                  .place = c->vacant[--c->n_vacant],
                                  .refs = 1,
                                  .made = o->now,
                                  .used = o->now,
                                  .smallest = expected_size(packed.len, o->sighting.likeness)};
    pr_buf_add(&e->scope, o->scope);
    c->entry_bytes += size_of(e);
    c->entries[e->place] = e;
    pr_sketch_index_put(&c->dictionaries, e->place, &o->sketch);
    pr_list_push_back(&c->serving, &e->link);
    make_ready(c, e, o->chunk);
    return e;
}

static enum pack_outcome pack_dictionary(struct catalogue *c, const struct offer *o, struct catalogue_packed *ret)
{
    if (o->entry != NULL)
        o->entry->wasted -= PR_MIN(o->entry->wasted, RIVAL_PRICE * o->entry->packed.len);
    pr_sketch_index_remove(&c->sightings, o->sighting.place);
    struct catalogue_entry *e = new_entry(c, o);
    if (e == NULL || !pack_with(c, e, o, ret))
        return PACK_NO_GAIN;
    pr_buf_add(&e->itself, pr_buf_slice(&ret->bytes));
    c->entry_bytes += e->itself.cap;
    return PACK_DICTIONARY;
}

static void look_up(struct catalogue *c, struct offer *o)
{
    pr_sketch_make(o->chunk, pr_hash(o->scope, c->seed), &o->sketch);
    struct sketch_match m = pr_sketch_index_find(&c->dictionaries, &o->sketch);
    struct catalogue_entry *e = m.likeness > 0 ? c->entries[m.place] : NULL;
    if (e != NULL && pr_slice_eq(pr_buf_slice(&e->scope), o->scope) && !has_expired(e, o->now)) {
        o->likeness = m.likeness;
        o->entry = m.likeness >= LIKENESS_MIN ? e : NULL;
    }
    while ((m = pr_sketch_index_find(&c->sightings, &o->sketch)).likeness > 0 &&
           pr_mono_since(o->now, c->seen[m.place]) >= CATALOGUE_IDLE_MS)
        pr_sketch_index_remove(&c->sightings, m.place);
    o->sighting = m;
}

/* It is clearly more like an earlier chunk than like any dictionary. */
static bool deserves_dictionary(const struct offer *o)
{
    unsigned margin = LIKENESS_MIN;
    bool far_better = o->sighting.likeness >= FAR_BETTER * o->likeness;
    if (o->entry != NULL && !far_better && o->entry->wasted < RIVAL_PRICE * o->entry->packed.len)
        return false;
    if (o->entry != NULL)
        margin = PR_MAX(margin, (SKETCH_BINS - o->likeness) / 3);
    return o->sighting.likeness >= o->likeness + margin;
}

enum pack_outcome pr_catalogue_pack(struct catalogue *c, struct pr_slice scope, struct pr_slice chunk, pr_mono now,
                                    struct catalogue_packed *ret)
{
    struct offer o = {.scope = scope, .chunk = chunk, .now = now};
    *ret = (struct catalogue_packed){0};
    if (c->unique == BARREN && pr_rng_next(&c->rng) % BARREN_LOOK != 0)
        return PACK_UNIQUE;
    c->credit += c->credit < EVICT_EVERY * EVICT_SAVED;
    look_up(c, &o);
    bool deserves = deserves_dictionary(&o);
    c->unique = deserves || o.entry != NULL ? 0 : PR_MIN(c->unique + 1, (unsigned)BARREN);
    if (deserves && make_room(c, &o))
        return pack_dictionary(c, &o, ret);
    if (o.entry != NULL)
        return pack_difference(c, &o, ret);
    if (deserves)
        c->seen[o.sighting.place] = now;
    else
        note_sighting(c, &o);
    return deserves ? PACK_NO_ROOM : PACK_UNIQUE;
}

/* ---- life ---- */

struct catalogue *pr_catalogue_new(size_t limit_bytes, uint64_t seed)
{
    struct catalogue *c = pr_new(struct catalogue);
    uint32_t places = PLACES_MIN;
    while (places < PLACES_MAX && (size_t)2 * places * BYTES_PER_PLACE <= limit_bytes)
        places *= 2;
    pr_sketch_index_init(&c->sightings, places);
    pr_sketch_index_init(&c->dictionaries, places);
    c->seen = pr_calloc(places, sizeof *c->seen);
    c->entries = pr_calloc(places, sizeof(struct catalogue_entry *));
    c->vacant = pr_calloc(places, sizeof *c->vacant);
    for (; c->n_vacant < places; c->n_vacant++)
        c->vacant[c->n_vacant] = places - 1 - c->n_vacant;
    c->fixed_bytes = places * (2 * (size_t)SKETCH_INDEX_PLACE_BYTES + sizeof *c->seen +
                               sizeof(struct catalogue_entry *) + sizeof *c->vacant);
    pr_list_init(&c->serving);
    pr_list_init(&c->ready);
    c->limit = limit_bytes;
    c->seed = seed;
    pr_rng_init(&c->rng, seed);
    c->packer = pr_packer_new();
    c->unpacker = pr_unpacker_new();
    return c;
}

void pr_catalogue_free(struct catalogue *c)
{
    if (c == NULL)
        return;
    for (struct catalogue_entry *e; (e = oldest(c)) != NULL;)
        retire(c, e);
    pr_assert(c->entry_bytes == 0);
    pr_sketch_index_fini(&c->sightings);
    pr_sketch_index_fini(&c->dictionaries);
    pr_packer_free(c->packer);
    pr_unpacker_free(c->unpacker);
    pr_free(c->seen);
    pr_free(c->entries);
    pr_free(c->vacant);
    pr_free(c);
}

void pr_catalogue_set_limit(struct catalogue *c, size_t limit_bytes) { c->limit = limit_bytes; }

size_t pr_catalogue_memory(const struct catalogue *c) { return c->fixed_bytes + c->entry_bytes + c->ready_bytes; }

void pr_catalogue_tick(struct catalogue *c, pr_mono now)
{
    enum { SWEEP_MS = 5000, READY_MS = 30000 };
    struct pr_list *it, *tmp;
    for (struct catalogue_entry *e; !fits(c, 0) && (e = oldest(c)) != NULL;)
        retire(c, e);
    if (now.ms < c->next_sweep.ms)
        return;
    c->next_sweep = pr_mono_add(now, SWEEP_MS);
    limit_ready(c, 0);
    pr_list_foreach (it, tmp, &c->serving) {
        struct catalogue_entry *e = pr_list_entry(it, struct catalogue_entry, link);
        if (has_expired(e, now))
            retire(c, e);
        else if (pr_mono_since(now, e->used) >= READY_MS)
            put_away(c, e);
    }
}
