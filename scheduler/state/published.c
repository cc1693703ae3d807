#include "scheduler/state/published.h"

#include "scheduler/state/silence_book.h"

enum { TEXTS_UNTIL_BYTES = 192 * 1024 /* later entries of a part have no reason or reply, so that it fits a row */ };

static const char *const names[PUBLISHED_KIND_NR] = {"stops", "silences", "shown"};

struct pr_slice sched_published_name(uint32_t home, enum published_kind kind, unsigned part, struct pr_arena *arena)
{
    return pr_arena_format(arena, "%u/%s/%u", home, names[kind], part);
}

struct making {
    enum published_kind kind;
    struct pr_buf *parts;
    uint64_t now_ms;
    int64_t add_ms;
    struct pr_buf key, value;
};

static struct pr_buf *part_of_key(const struct making *m)
{
    return &m->parts[pr_hash(pr_buf_slice(&m->key), 0) % PUBLISHED_PARTS];
}

static void add_entry(struct making *m)
{
    pr_buf_len32(part_of_key(m), pr_buf_slice(&m->key));
    pr_buf_len32(part_of_key(m), pr_buf_slice(&m->value));
    pr_buf_clear(&m->key);
    pr_buf_clear(&m->value);
}

static bool add_suspension(void *data, const struct suspension *stored)
{
    struct making *m = data;
    struct suspension x = *stored;
    if (x.until_ms <= m->now_ms || sched_suspension_is_everywhere(x.scope, x.name))
        return true;
    x.since_ms += (uint64_t)m->add_ms;
    x.until_ms += x.until_ms == UINT64_MAX ? 0 : (uint64_t)m->add_ms;
    sched_suspension_key(x.of, x.scope, x.name, &m->key);
    if (part_of_key(m)->len > TEXTS_UNTIL_BYTES)
        x.by = x.reason = PR_SLICE_LIT("");
    sched_suspension_encode(&x, &m->value);
    add_entry(m);
    return true;
}

static bool add_silence(void *data, const struct silence *stored)
{
    struct making *m = data;
    struct silence x = *stored;
    if (sched_silence_book_takes(&x) != (m->kind == PUBLISHED_SILENCES))
        return true;
    x.since_ms += (uint64_t)m->add_ms;
    x.until_ms += (uint64_t)m->add_ms;
    sched_silence_key(&x, &m->key);
    if (part_of_key(m)->len > TEXTS_UNTIL_BYTES)
        x.rule = x.reply = PR_SLICE_LIT("");
    sched_silence_encode(&x, &m->value);
    add_entry(m);
    return true;
}

int sched_published_make(struct stage *home, enum published_kind kind, uint64_t now_ms, int64_t add_ms,
                         struct pr_buf out[PUBLISHED_PARTS])
{
    struct making m = {.kind = kind, .parts = out, .now_ms = now_ms, .add_ms = add_ms};
    int rc = kind != PUBLISHED_STOPS ? sched_silence_each(home, add_silence, &m) : 0;
    for (unsigned of = 0; kind == PUBLISHED_STOPS && rc == 0 && of < SUSPENSION_OF_NR; of++)
        rc = sched_suspension_each_of_gate(home, (enum suspension_of)of, add_suspension, &m);
    pr_buf_fini(&m.key);
    pr_buf_fini(&m.value);
    return rc;
}

struct taking {
    struct suspensions *stops;
    struct silences *silences;
    uint64_t queue_ms;
    int64_t add_ms;
    int rc;
};

static int take_suspension(const struct taking *t, struct pr_slice key, struct pr_slice value)
{
    struct suspension x;
    PR_TRY(sched_suspension_decode(key, value, &x));
    if (x.of == t->stops->of)
        sched_suspensions_add(t->stops, &x, t->queue_ms);
    return 0;
}

/* A home without a leader does not remove what is over. */
static void take_silence(const struct taking *t, struct pr_slice value)
{
    struct silence x;
    if (sched_silence_decode(value, &x) != 0 || x.until_ms + SILENCE_AFTER_MS < t->queue_ms)
        return;
    x.since_ms += (uint64_t)t->add_ms;
    x.until_ms += (uint64_t)t->add_ms;
    sched_silences_put(t->silences, &x);
}

static bool take_part(void *data, const struct pr_row *row)
{
    struct taking *t = data;
    struct pr_slice entries = row->bytes;
    while (t->rc == 0 && entries.len > 0) {
        struct pr_slice key;
        struct pr_slice value;
        if (pr_get_len32(&entries, &key) != 0 || pr_get_len32(&entries, &value) != 0)
            t->rc = PR_EPARSE;
        else if (t->stops != NULL)
            t->rc = take_suspension(t, key, value);
        else
            take_silence(t, value);
    }
    return t->rc == 0;
}

static int take_parts(struct stage *zero, uint32_t home, enum published_kind kind, struct taking *t)
{
    struct pr_buf prefix = {0};
    pr_buf_printf(&prefix, "%u/%s/", home, names[kind]);
    int rc = pr_rows_each(zero, ROW_PUBLISHED, pr_buf_cstr(&prefix), take_part, t);
    pr_buf_fini(&prefix);
    return rc != 0 ? rc : t->rc;
}

int sched_published_suspensions(struct suspensions *l, struct stage *zero, uint32_t home, uint64_t queue_ms)
{
    return take_parts(zero, home, PUBLISHED_STOPS, &(struct taking){.stops = l, .queue_ms = queue_ms});
}

int sched_published_silences(struct silences *l, struct stage *zero, uint32_t home, uint64_t queue_ms, int64_t add_ms)
{
    struct taking t = {.silences = l, .queue_ms = queue_ms, .add_ms = add_ms};
    PR_TRY(take_parts(zero, home, PUBLISHED_SILENCES, &t));
    return take_parts(zero, home, PUBLISHED_SHOWN, &t);
}
