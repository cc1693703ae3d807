/* run_handover SCRIPT: replays a text file against the ingress' book of messages on their way to the queue
 * (ingress/cluster/handover.h). What is sent and not expected, and what is expected and not sent, fails.
 *
 *   UP NODE | DOWN NODE [restarted]
 *   SAY NODE SHARD leads TERM [queued=N] [window=N] [admission=N] [closed=1]     what a node says of a shard
 *   SAY NODE SHARD follows
 *   KEYS OWNER FORMER                     the route of all keys from now on
 *   NEW NAME [bytes=N] [rooted=SHARD] [keyed=1]     a message is handed to the book
 *   DROP NAME                             its owner does not wait any more
 *   FLUSH                                 all that may go is sent; followed by one line for each, in order:
 *   -> NAME SHARD@NODE [asks | vouched]
 *   UNSENT SHARD N                        the last N were not sent after all
 *   ANSWER NAME SHARD@NODE ok|not_leader|busy|full|unknown|invalid|taken|elsewhere|no_dictionary = wait|stored|unavailable|full|invalid|taken|unknown
 *   GIVES_UP nothing | NAME unavailable|unknown     the next message that waits for a lost shard
 *   IS NAME away|homeless|queued|sent [SHARD] [maybe]
 *   INTAKE open|no_leader|refused|full | WRITABLE N | LEADER SHARD NODE|none
 *   T+MS                                  time passes, in steps of 100 ms with a tick each */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/base/slice.h"
#include "ingress/cluster/handover.h"

enum { ITEMS = 64, WORDS = 8, TICK_MS = 100 };

struct message {
    struct ing_item item; /* first */
    char name[16];
    const struct ing_key_route *keys;
};

struct run {
    const char *path;
    unsigned line;
    struct ing_book book;
    pr_mono now;
    struct ing_key_route keys;
    struct message messages[ITEMS];
    size_t n;
    struct pr_buf said; /* lines of the last flush, not expected yet */
};

static void fail(const struct run *r, const char *what, struct pr_slice detail)
{
    (void)fprintf(stderr, "%s:%u: %s: %.*s\n", r->path, r->line, what, PR_SLICE_ARG(detail));
    exit(1);
}

static uint64_t number(const struct run *r, struct pr_slice s)
{
    uint64_t v;
    if (pr_parse_u64(s, UINT64_MAX, &v) != 0)
        fail(r, "not a number", s);
    return v;
}

static size_t split(struct pr_slice line, struct pr_slice *words)
{
    size_t n = 0;
    while ((line = pr_slice_trim(line)).len > 0 && n < WORDS)
        words[n++] = pr_slice_cut(line, ' ', &line);
    return n;
}

/* The value of KEY=VALUE among the words, or fallback. */
static uint64_t option(const struct run *r, const struct pr_slice *words, size_t n, const char *key, uint64_t fallback)
{
    for (size_t i = 0; i < n; i++) {
        struct pr_slice value, name = pr_slice_cut(words[i], '=', &value);
        if (name.len < words[i].len && pr_slice_eq_str(name, key))
            return number(r, value);
    }
    return fallback;
}

static size_t among(const struct run *r, struct pr_slice word, const char *const *names)
{
    size_t i = 0;
    while (names[i] != NULL && !pr_slice_eq_str(word, names[i]))
        i++;
    if (names[i] == NULL)
        fail(r, "what is that", word);
    return i;
}

static struct message *message_of(struct run *r, struct pr_slice name)
{
    for (size_t i = 0; i < r->n; i++)
        if (pr_slice_eq_str(name, r->messages[i].name))
            return &r->messages[i];
    fail(r, "no such message", name);
    return NULL;
}

static uint32_t node_of(const struct run *r, struct pr_slice word)
{
    return (uint32_t)number(r, word);
}

static void on_say(struct run *r, const struct pr_slice *w, size_t n)
{
    struct ing_word word = {.shard = (uint32_t)number(r, w[2]), .leads = pr_slice_eq_str(w[3], "leads")};
    if (word.leads) {
        word.term = number(r, w[4]);
        word.queued = option(r, w, n, "queued", 0);
        word.window = option(r, w, n, "window", 1000000);
        word.admission = (unsigned)option(r, w, n, "admission", 0);
        word.closed = option(r, w, n, "closed", 0) != 0;
    }
    ing_book_say(&r->book, node_of(r, w[1]), &word, 1);
}

static struct ing_key_route key_route(const struct ing_item *it) { return *((const struct message *)it)->keys; }

static void on_new(struct run *r, const struct pr_slice *w, size_t n)
{
    if (r->n == ITEMS)
        fail(r, "too many messages", w[1]);
    struct message *m = &r->messages[r->n++];
    ing_item_init(&m->item);
    (void)snprintf(m->name, sizeof m->name, "%.*s", PR_SLICE_ARG(w[1]));
    m->item.bytes = option(r, w, n, "bytes", 1);
    m->item.keyed = option(r, w, n, "keyed", 0) != 0;
    m->keys = &r->keys;
    uint64_t shard = option(r, w, n, "rooted", UINT64_MAX);
    if (shard != UINT64_MAX) {
        m->item.rooted = true;
        m->item.shard = (uint32_t)shard;
    }
    ing_book_add(&r->book, &m->item, r->now);
}

static void on_flush(struct run *r)
{
    struct ing_item *it;
    for (uint32_t s = 0; s < r->book.shards.n; s++)
        while ((it = ing_book_head(&r->book, s)) != NULL) {
            ing_book_sent(&r->book, it, r->now);
            pr_buf_printf(&r->said, "-> %s %u@%u", ((struct message *)it)->name, it->shard, it->node);
            pr_buf_printf(&r->said, "%s\n", it->asking ? " asks" : ing_book_vouches(&r->book, it) ? " vouched" : "");
        }
}

static void on_expected(struct run *r, struct pr_slice line)
{
    struct pr_slice rest, said = pr_slice_cut(pr_buf_slice(&r->said), '\n', &rest);
    if (!pr_slice_eq(said, line))
        fail(r, "expected otherwise; said", said);
    pr_buf_consume(&r->said, said.len + 1);
}

static void on_answer(struct run *r, const struct pr_slice *w)
{
    static const char *const answers[] = {"ok", "not_leader", "busy", "full", "unknown", "invalid", "taken", "elsewhere", "no_dictionary", NULL};
    static const char *const verdicts[] = {"wait", "stored", "unavailable", "full", "invalid", "taken", "unknown", NULL};
    struct pr_slice node, shard = pr_slice_cut(w[2], '@', &node);
    enum ing_fate v = ing_book_answer(&r->book, &message_of(r, w[1])->item, node_of(r, node),
                                         (uint32_t)number(r, shard), (enum ing_answer)among(r, w[3], answers), r->now);
    if (v != (enum ing_fate)among(r, w[5], verdicts))
        fail(r, "another verdict", pr_slice_str(verdicts[v]));
}

static void on_gives_up(struct run *r, const struct pr_slice *w)
{
    enum ing_fate fate = ING_FATE_WAIT;
    const struct message *m = (const struct message *)ing_book_give_up(&r->book, r->now, &fate);
    const char *name = m == NULL ? "nothing" : m->name;
    if (!pr_slice_eq_str(w[1], name))
        fail(r, "gives up", pr_slice_str(name));
    if (m != NULL && !pr_slice_eq_str(w[2], fate == ING_FATE_UNKNOWN ? "unknown" : "unavailable"))
        fail(r, "another verdict", w[1]);
}

static void on_is(struct run *r, const struct pr_slice *w, size_t n)
{
    static const char *const states[] = {"away", "homeless", "queued", "sent", NULL};
    const struct ing_item *it = &message_of(r, w[1])->item;
    bool maybe = n > 3 && pr_slice_eq_str(w[n - 1], "maybe");
    if (it->state != (enum ing_item_state)among(r, w[2], states))
        fail(r, "another state", pr_slice_str(states[it->state]));
    if (it->maybe_stored != maybe)
        fail(r, "maybe stored or not", w[1]);
    if (n > 3 + (size_t)maybe && it->shard != number(r, w[3]))
        fail(r, "of another shard", w[1]);
}

static void on_leader(struct run *r, const struct pr_slice *w)
{
    uint32_t is = r->book.shards.leader[number(r, w[1])];
    if (is != (pr_slice_eq_str(w[2], "none") ? ING_NO_NODE : node_of(r, w[2])))
        fail(r, "another leader", w[1]);
}

static void pass(struct run *r, uint64_t ms)
{
    for (uint64_t end = r->now.ms + ms; r->now.ms < end;) {
        r->now = pr_mono_add(r->now, TICK_MS);
        ing_book_tick(&r->book, r->now);
    }
}

static void on_event(struct run *r, struct pr_slice line)
{
    static const char *const intakes[] = {"open", "no_leader", "refused", "full", NULL};
    struct pr_slice w[WORDS] = {{NULL, 0}};
    size_t n = split(line, w);
    if (pr_slice_eq_str(w[0], "UP"))
        ing_book_up(&r->book, node_of(r, w[1]));
    else if (pr_slice_eq_str(w[0], "DOWN"))
        ing_book_down(&r->book, node_of(r, w[1]), n > 2);
    else if (pr_slice_eq_str(w[0], "SAY"))
        on_say(r, w, n);
    else if (pr_slice_eq_str(w[0], "KEYS"))
        r->keys = (struct ing_key_route){(uint32_t)number(r, w[1]), (uint32_t)number(r, w[2])};
    else if (pr_slice_eq_str(w[0], "NEW"))
        on_new(r, w, n);
    else if (pr_slice_eq_str(w[0], "DROP"))
        ing_book_remove(&r->book, &message_of(r, w[1])->item);
    else if (pr_slice_eq_str(w[0], "FLUSH"))
        on_flush(r);
    else if (pr_slice_eq_str(w[0], "UNSENT"))
        ing_book_unsent(&r->book, (uint32_t)number(r, w[1]), number(r, w[2]));
    else if (pr_slice_eq_str(w[0], "ANSWER"))
        on_answer(r, w);
    else if (pr_slice_eq_str(w[0], "GIVES_UP"))
        on_gives_up(r, w);
    else if (pr_slice_eq_str(w[0], "IS"))
        on_is(r, w, n);
    else if (pr_slice_eq_str(w[0], "LEADER"))
        on_leader(r, w);
    else if (pr_slice_starts(w[0], PR_SLICE_LIT("T+")))
        pass(r, number(r, pr_slice_from(w[0], 2)));
    else if (pr_slice_eq_str(w[0], "INTAKE") && ing_book_intake(&r->book) != (enum ing_intake)among(r, w[1], intakes))
        fail(r, "another intake", pr_slice_str(intakes[ing_book_intake(&r->book)]));
    else if (pr_slice_eq_str(w[0], "WRITABLE") && ing_shards_writable(&r->book.shards) != number(r, w[1]))
        fail(r, "another number of shards", w[1]);
    else if (!pr_slice_eq_str(w[0], "INTAKE") && !pr_slice_eq_str(w[0], "WRITABLE"))
        fail(r, "what is that", line);
}

int main(int argc, char **argv)
{
    struct run *r = pr_new(struct run);
    char text[512];
    FILE *f = argc == 2 ? fopen(argv[1], "r") : NULL;
    if (f == NULL) {
        (void)fprintf(stderr, "usage: %s SCRIPT\n", argv[0]);
        pr_free(r);
        return 2;
    }
    r->path = argv[1];
    r->now = (pr_mono){1000000};
    ing_book_init(&r->book, 1);
    r->book.key_route = key_route;
    while (fgets(text, sizeof text, f) != NULL) {
        struct pr_slice line = pr_slice_trim(pr_slice_str(text));
        if (line.len > 0 && line.ptr[line.len - 1] == '\n')
            line.len--;
        r->line++;
        if (line.len == 0 || line.ptr[0] == '#')
            continue;
        if (pr_slice_starts(line, PR_SLICE_LIT("->"))) {
            on_expected(r, line);
            continue;
        }
        if (r->said.len > 0)
            fail(r, "not expected", pr_buf_slice(&r->said));
        on_event(r, line);
    }
    if (r->said.len > 0)
        fail(r, "not expected", pr_buf_slice(&r->said));
    (void)fclose(f);
    pr_buf_fini(&r->said);
    pr_free(r);
    return 0;
}
