#include "common/mail/smtp/blame.h"

#include "common/base/alloc.h"
#include "common/base/map.h"

enum {
    SCATTERED_MS = 60000, /* how long a failure among successes of the same kind of mail counts against the place */
    VARIED = 4,           /* failures with so many values of a trait do not depend on it */
    NEW_PAUSE_MS = 2000,  /* the longest pause of mail for a domain, or of a sender, that has not failed yet */
};
/* Traits that may be new with each message. */
#define SINGLE (BLAME_BIT(BLAME_RECIPIENT) | BLAME_BIT(BLAME_MESSAGE) | BLAME_BIT(BLAME_CONTENT))

const char *const pr_blame_names[BLAME_PLACE + 1] = {"recipient", "message",   "content",       "recipient domain",
                                                     "campaign",  "sender",    "author domain", "tenant",
                                                     "source",    "deliverer", "destination"};

struct blame_failure {
    struct blame_mail mail;
    uint64_t complaint;
    pr_mono first, last;
    pr_mono tried;     /* when mail like it was let through */
    unsigned suspects; /* its traits that no success has cleared */
    bool isolated;     /* other mail has succeeded since */
};

uint64_t pr_blame_value(struct pr_slice name)
{
    uint64_t h = 0;
    for (size_t i = 0; i < name.len; i++)
        h = pr_hash_u64(h + (unsigned char)pr_lower(name.ptr[i]));
    return name.len == 0 ? BLAME_NONE : h | 2;
}

void pr_blame_fini(struct blame *b)
{
    pr_free(b->failures);
    *b = (struct blame){.n = 0};
}

static unsigned common(const struct blame_mail *a, const struct blame_mail *b)
{
    unsigned bits = 0;
    for (unsigned t = 0; t < BLAME_PLACE; t++)
        if (a->is[t] > BLAME_NONE && a->is[t] == b->is[t])
            bits |= BLAME_BIT(t);
    return bits;
}

static unsigned explains(const struct blame_failure *f, const struct blame_mail *m)
{
    return common(&f->mail, m) & f->suspects;
}

static enum blame_trait narrowest(unsigned bits)
{
    return bits == 0 ? BLAME_MESSAGE : (enum blame_trait)__builtin_ctz(bits);
}

static void drop(struct blame *b, unsigned i)
{
    b->n--;
    memmove(&b->failures[i], &b->failures[i + 1], (b->n - i) * sizeof *b->failures);
}

/* The list is in the order of the last failure. */
static void expire(struct blame *b, pr_mono now)
{
    while (b->n > 0 && pr_mono_since(now, b->failures[0].last) >= BLAME_KEEP_MS)
        drop(b, 0);
}

static bool is_repetition(const struct blame_failure *f, const struct blame_failure *of)
{
    return f->complaint == of->complaint && memcmp(&f->mail, &of->mail, sizeof f->mail) == 0;
}

/* Gives up the oldest failure that a later one resembles, so that one busy culprit does not displace the others. */
static void make_room(struct blame *b)
{
    for (unsigned i = 0; i < b->n; i++) {
        const struct blame_failure *f = &b->failures[i];
        unsigned alike = 0;
        for (unsigned k = i + 1; k < b->n; k++)
            alike += f->complaint == b->failures[k].complaint &&
                     (explains(f, &b->failures[k].mail) & ~SINGLE) == (f->suspects & ~SINGLE);
        if (alike >= BLAME_PAUSE_AFTER) {
            drop(b, i);
            return;
        }
    }
    drop(b, 0);
}

static void record(struct blame *b, struct blame_failure f)
{
    for (unsigned i = 0; i < b->n; i++) {
        if (is_repetition(&f, &b->failures[i])) {
            pr_mono now = f.last;
            f = b->failures[i];
            f.last = now;
            drop(b, i);
            break;
        }
    }
    if (b->n == BLAME_FAILURES_MAX)
        make_room(b);
    b->failures = pr_realloc(b->failures, (b->n + 1) * sizeof *b->failures);
    b->failures[b->n++] = f;
}

/* Either nothing has succeeded since, or mail of the very same kind has: a host that is overloaded fails at random. */
static bool counts_against_place(const struct blame_failure *f, pr_mono now)
{
    return !f->isolated || ((f->suspects & ~SINGLE) == 0 && pr_mono_since(now, f->first) < SCATTERED_MS);
}

/* Counts m and the failures that share no trait with it or with each other. */
static unsigned independent(const struct blame *b, const struct blame_mail *m, const struct blame_question *q,
                            pr_mono now)
{
    const struct blame_failure *chosen[BLAME_FAILURES_MAX];
    unsigned n = 0;
    for (unsigned i = b->n; i-- > 0;) {
        const struct blame_failure *f = &b->failures[i];
        bool apart = f->complaint == q->complaint && counts_against_place(f, now) && (explains(f, m) & q->apart) == 0;
        for (unsigned k = 0; apart && k < n; k++)
            apart = (explains(f, &chosen[k]->mail) & q->apart) == 0;
        if (apart)
            chosen[n++] = f;
    }
    return n + 1;
}

enum blame_trait pr_blame_failure(struct blame *b, const struct blame_mail *m, const struct blame_question *q,
                                  pr_mono now)
{
    unsigned own = common(m, m), shared = own & q->apart, convicted = 0;
    bool known = false;
    expire(b, now);
    for (unsigned i = b->n; i-- > 0;) {
        const struct blame_failure *f = &b->failures[i];
        unsigned bits = f->complaint == q->complaint ? explains(f, m) : 0;
        if (f->isolated)
            convicted |= bits & q->suspects;
        if ((bits & shared) != 0)
            shared &= bits;
        known = known || ((bits & q->apart) != 0 && pr_mono_since(now, f->first) > q->burst_ms);
    }
    bool wide = convicted == 0 && independent(b, m, q, now) >= q->threshold + known;
    record(b, (struct blame_failure){*m, q->complaint, now, now, now, own, convicted != 0});
    return wide ? BLAME_PLACE : narrowest(convicted != 0 ? convicted : shared);
}

void pr_blame_success(struct blame *b, const struct blame_mail *m, pr_mono now)
{
    expire(b, now);
    for (unsigned i = 0; i < b->n; i++) {
        b->failures[i].suspects &= ~common(&b->failures[i].mail, m);
        b->failures[i].isolated = true;
    }
    b->resumes = b->gives_way = (pr_mono){0};
}

bool pr_blame_is_suspect(const struct blame *b, const struct blame_mail *m)
{
    for (unsigned i = 0; i < b->n; i++)
        if (b->failures[i].isolated && (explains(&b->failures[i], m) & ~SINGLE) != 0)
            return true;
    return false;
}

unsigned pr_blame_others(const struct blame *b, const struct blame_mail *m, uint64_t complaint, uint64_t within_ms,
                         pr_mono now)
{
    uint64_t seen[BLAME_FAILURES_MAX + 1] = {m->is[BLAME_MESSAGE]};
    unsigned n = 1;
    for (unsigned i = 0; i < b->n; i++) {
        const struct blame_failure *f = &b->failures[i];
        unsigned k = 0;
        while (k < n && seen[k] != f->mail.is[BLAME_MESSAGE])
            k++;
        if (k == n && f->complaint == complaint && pr_mono_since(now, f->last) < within_ms)
            seen[n++] = f->mail.is[BLAME_MESSAGE];
    }
    return n - 1;
}

/* ---- pauses ---- */

/* The failures that one trait of some mail explains. */
struct series {
    struct blame_failure *of[BLAME_FAILURES_MAX];
    unsigned n;
};

enum likeness { OTHER, NEW, SAME };

static enum likeness likeness_in(const struct series *s, const struct blame_mail *m, unsigned trait)
{
    unsigned values = 0;
    for (unsigned i = 0; i < s->n; i++) {
        uint64_t value = s->of[i]->mail.is[trait];
        unsigned k = 0;
        if (value == BLAME_UNKNOWN || value == m->is[trait])
            return SAME;
        while (s->of[k]->mail.is[trait] != value)
            k++;
        values += k == i;
    }
    return values < VARIED ? OTHER : (BLAME_BIT(trait) & SINGLE) != 0 ? SAME : NEW;
}

/* The pause is as long as the trouble has lasted, so it doubles. */
static uint64_t pause_of(const struct series *s, const struct blame_mail *m, pr_mono now)
{
    uint64_t first_ms = UINT64_MAX, last_ms = 0, tried_ms = 0, most_ms = BLAME_PAUSE_MAX_MS;
    for (unsigned t = 0; t < BLAME_PLACE; t++) {
        enum likeness l = likeness_in(s, m, t);
        if (l == OTHER)
            return 0;
        if (l == NEW)
            most_ms = NEW_PAUSE_MS;
    }
    for (unsigned i = 0; i < s->n; i++) {
        first_ms = PR_MIN(first_ms, s->of[i]->first.ms);
        last_ms = PR_MAX(last_ms, s->of[i]->last.ms);
        tried_ms = PR_MAX(tried_ms, s->of[i]->tried.ms);
    }
    uint64_t end_ms =
        PR_MAX(last_ms, tried_ms) + PR_MIN(PR_MAX(last_ms - first_ms, (uint64_t)BLAME_PAUSE_MIN_MS), most_ms);
    return end_ms > now.ms ? end_ms - now.ms : 0;
}

struct blame_pause pr_blame_pause(struct blame *b, const struct blame_mail *m, bool goes, pr_mono now)
{
    struct blame_failure *probed[BLAME_PLACE];
    unsigned bits[BLAME_FAILURES_MAX], n = 0;
    for (unsigned i = 0; i < b->n; i++)
        bits[i] = explains(&b->failures[i], m);
    for (unsigned t = 0; t < BLAME_PLACE; t++) {
        struct series s = {.n = 0};
        for (unsigned i = 0; i < b->n; i++)
            if ((bits[i] & BLAME_BIT(t)) != 0)
                s.of[s.n++] = &b->failures[i];
        if (s.n < BLAME_PAUSE_AFTER)
            continue;
        uint64_t ms = pause_of(&s, m, now);
        if (ms > 0)
            return (struct blame_pause){ms, (enum blame_trait)t};
        probed[n++] = s.of[s.n - 1];
    }
    while (goes && n > 0)
        probed[--n]->tried = now;
    return (struct blame_pause){0, BLAME_PLACE};
}

void pr_blame_backs_off(struct blame *b, pr_mono until)
{
    b->resumes = until;
    b->gives_way = (pr_mono){0};
}

static bool is_of_same_kind(const struct blame_mail *failed, const struct blame_mail *m)
{
    for (unsigned t = 0; t < BLAME_PLACE; t++)
        if ((BLAME_BIT(t) & SINGLE) == 0 && failed->is[t] != BLAME_UNKNOWN && failed->is[t] != m->is[t])
            return false;
    return true;
}

uint64_t pr_blame_give_way(struct blame *b, const struct blame_mail *m, pr_mono now)
{
    if (b->resumes.ms == 0 || now.ms < b->resumes.ms)
        return 0;
    if (b->gives_way.ms == 0)
        b->gives_way = pr_mono_add(now, BLAME_GIVE_WAY_MS);
    for (unsigned i = 0; i < b->n && now.ms < b->gives_way.ms; i++)
        if (!b->failures[i].isolated && is_of_same_kind(&b->failures[i].mail, m))
            return b->gives_way.ms - now.ms;
    return 0;
}
