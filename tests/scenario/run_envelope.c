/* run_envelope SCRIPT: replays a text file against what changes an envelope before it is stored: milters' changes
 * (ingress/protocol/milter_edit.h), copies and transports (ingress/core/envelope). Every line that they say must be
 * expected.
 *
 *   FROM ADDRESS|<> [SHARER]          begins a message, and forgets all settings
 *   TO ADDRESS [given=A] [way=DOMAIN]
 *   MAP virtual_aliases|sender_bcc|...  that setting of `rewrite` names a table of the same name
 *   HOSTED ROUTE | REPORTS [NOTICE]   ingress.hosted.route; reports are routed, with a copy for NOTICE
 *   TRANSPORT NAME [LOGIN]            an entry of `routes` whose condition is that login, or always holds
 *   ROUTED DOMAIN                     it has a route of its own
 *   HAS TABLE KEY VALUE               what a look-up finds; `fail` fails it. Besides the tables of MAP: `senders`,
 *                                     `recipients` (transports) and `hosted`, with whole addresses as keys
 *   COPY ADDRESS | REDIRECT ADDRESS | RETURNED
 *   MILTER add|delete|from ADDRESS [PARAMETER]
 *   RUN milters|copies|route          followed by what it says:
 *   -> from ADDRESS | added ADDRESS | ignored WHAT ADDRESS | nobody | warn WHY | failed [WHY]
 *   -> [KEY] ADDRESS[(never)]...      a group
 *   -> transport NAME | return_transport NAME | report ADDRESS RECIPIENT KEY
 *
 * In any word, `*N` stands for N letters. */
#include <stdio.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/mail/routing_key.h"
#include "ingress/core/envelope/copies.h"
#include "ingress/core/envelope/route.h"
#include "ingress/protocol/milter_edit.h"

enum { ITEMS = 32, WORDS = 4 };

struct message {
    struct mail_envelope envelope;
    struct mail_rcpt rcpts[ITEMS];
    struct pr_slice has[ITEMS][WORDS], transport, login, routed;
    size_t n_rcpts, n_has;
    char *tables[MAIL_MAP_NR];
    struct ing_milter_rcpt_change changes[ITEMS];
    struct ing_milter_message milter;
    struct ing_copies copies;
    struct ing_route route;
    struct pr_arena arena;
};

struct run {
    const char *path;
    unsigned line;
    struct message m;
    struct pr_buf said; /* lines that are not expected yet */
};

static void fail(const struct run *r, const char *what, struct pr_slice detail)
{
    (void)fprintf(stderr, "%s:%u: %s: %.*s\n", r->path, r->line, what, PR_SLICE_ARG(detail));
    exit(1);
}

static bool is(struct pr_slice word, const char *text) { return pr_slice_eq_str(word, text); }

static void say(struct run *r, const char *what, struct pr_slice text)
{
    pr_buf_printf(&r->said, "-> %s%s%.*s\n", what, text.len > 0 ? " " : "", PR_SLICE_ARG(text));
}

/* ---- the configuration and its tables ---- */

static enum mail_domain_role role(const void *data, struct pr_slice domain)
{
    (void)data, (void)domain;
    return MAIL_DOMAIN_OTHER;
}

static struct pr_slice transport_for(const void *data, const struct mail_envelope *e, struct pr_slice login,
                                     struct pr_slice recipient)
{
    if (recipient.len > 0)
        return PR_SLICE_LIT("");
    const struct message *m = data;
    (void)e;
    return m->login.len == 0 || pr_slice_eq(m->login, login) ? m->transport : PR_SLICE_LIT("");
}

static bool routing_key(const void *data, struct pr_slice domain, struct pr_slice own, struct pr_slice general,
                        struct pr_buf *out)
{
    const struct message *m = data;
    return pr_mail_key_make(domain, own.len > 0 || pr_slice_eq(domain, m->routed) ? own : general, out);
}

static void answer(const struct message *m, struct ing_query *q)
{
    static const char *const tables[] = {
        [ING_QUERY_SENDER_TRANSPORT] = "senders", [ING_QUERY_TRANSPORT] = "recipients", [ING_QUERY_HOSTED] = "hosted"};
    struct pr_slice table = q->kind == ING_QUERY_TABLE ? q->table : pr_slice_str(tables[q->kind]);
    for (size_t i = 0; i < m->n_has; i++)
        if (pr_slice_eq(m->has[i][1], table) && pr_slice_eq(m->has[i][2], q->key)) {
            ing_query_answer(q, is(m->has[i][3], "fail") ? ING_QUERY_FAILED : ING_QUERY_FOUND, m->has[i][3]);
            return;
        }
    ing_query_answer(q, ING_QUERY_NOT_FOUND, PR_SLICE_LIT(""));
}

/* ---- runs ---- */

static void say_envelope(struct run *r)
{
    const struct mail_envelope *e = &r->m.envelope;
    for (size_t g = 0; g < e->n_groups; g++) {
        pr_buf_printf(&r->said, "-> [%.*s]", PR_SLICE_ARG(e->groups[g].domain));
        for (size_t i = 0; i < e->groups[g].n_rcpts; i++)
            pr_buf_printf(&r->said, " %.*s%s", PR_SLICE_ARG(e->groups[g].rcpts[i].address),
                          e->groups[g].rcpts[i].notify == MAIL_NOTIFY_NEVER ? "(never)" : "");
        pr_buf_char(&r->said, '\n');
    }
    if (e->transport.len > 0)
        say(r, "transport", e->transport);
    if (e->return_transport.len > 0)
        say(r, "return_transport", e->return_transport);
    for (struct pr_slice rest = e->returns; rest.len > 0;)
        say(r, "report", pr_slice_cut(rest, '\n', &rest));
    for (size_t i = 0; i < r->said.len; i++)
        if (r->said.ptr[i] == '\t')
            r->said.ptr[i] = ' ';
}

static void on_added(void *data, struct pr_slice address, unsigned notify)
{
    say(data, notify == MAIL_NOTIFY_NEVER ? "added (never)" : "added", address);
}

static void on_ignored(void *data, const char *what, struct pr_slice address)
{
    struct run *r = data;
    pr_buf_printf(&r->said, "-> ignored %s %.*s\n", what, PR_SLICE_ARG(address));
}

static void run_milters(struct run *r)
{
    struct message *m = &r->m;
    const struct ing_milter_edit edit = {&m->envelope, &m->arena, NULL, "mx.test", NULL, on_added, on_ignored, r};
    m->milter.rcpts = m->changes;
    if (!ing_milter_edit(&edit, &m->milter)) {
        say(r, "nobody", PR_SLICE_LIT(""));
        return;
    }
    say(r, "from", m->envelope.sender);
    say_envelope(r);
}

static void run_queries(struct run *r, bool route)
{
    struct message *m = &r->m;
    struct ing_query q = {0};
    enum ing_progress progress;
    m->route.rules.rewrite = m->copies.rules;
    if (route)
        ing_route_begin(&m->route, &m->envelope);
    else
        ing_copies_begin(&m->copies, &m->envelope);
    do {
        progress = route ? ing_route_next(&m->route, &q) : ing_copies_next(&m->copies, &q);
        if (progress == ING_PROGRESS_ASK)
            answer(m, &q);
        else if (progress == ING_PROGRESS_DONE)
            say_envelope(r);
        else
            say(r, progress == ING_PROGRESS_WARN ? "warn" : "failed", q.why);
    } while (progress == ING_PROGRESS_ASK || progress == ING_PROGRESS_WARN);
}

/* ---- lines ---- */

static void clear(struct message *m)
{
    ing_copies_fini(&m->copies);
    ing_route_fini(&m->route);
    pr_arena_fini(&m->arena);
    *m = (struct message){.copies.rules = {.origin = "mx.test", .role = role, .expansion_max = 100, .depth_max = 10},
                          .route.rules = {.hostname = PR_SLICE_LIT("mx.test"),
                                          .transport_for = transport_for,
                                          .routing_key = routing_key,
                                          .data = m}};
}

static struct pr_slice keep_word(struct message *m, struct pr_slice word)
{
    struct pr_buf b = {0};
    struct pr_slice count;
    uint64_t n = 0;
    pr_buf_add(&b, pr_slice_cut(word, '*', &count));
    if (pr_parse_u64(count, 1000, &n) == 0)
        while (n-- > 0)
            pr_buf_char(&b, 'x');
    word = pr_arena_dup(&m->arena, pr_buf_slice(&b));
    pr_buf_fini(&b);
    return word;
}

static void on_to(struct message *m, const struct pr_slice *w)
{
    struct mail_rcpt *rcpt = &m->rcpts[m->n_rcpts++];
    struct pr_slice value, name = pr_slice_cut(w[2], '=', &value);
    rcpt->address = w[1];
    *(is(name, "way") ? &rcpt->way : &rcpt->given) = value;
    pr_mail_envelope_group(&m->envelope, m->rcpts, m->n_rcpts, PR_SLICE_LIT("mx.test"), &m->arena);
}

static void on_map(struct message *m, struct pr_slice name)
{
    for (size_t i = 0; i < MAIL_MAP_NR; i++)
        if (is(name, pr_mail_map_names[i])) {
            m->tables[i] = pr_arena_cstr(&m->arena, name);
            m->copies.rules.maps[i].tables = &m->tables[i];
            m->copies.rules.maps[i].n = 1;
        }
}

static void on_milter(struct message *m, const struct pr_slice *w)
{
    struct ing_milter_state *s = &m->milter.now;
    if (is(w[1], "from")) {
        s->sender_changed = true;
        s->sender = w[2];
        s->sender_args = w[3];
    } else {
        m->changes[s->n_rcpts++] = (struct ing_milter_rcpt_change){is(w[1], "add"), w[2], w[3]};
    }
}

/* False: the line is not a setting. */
static bool on_setting(struct message *m, const struct pr_slice *w)
{
    if (is(w[0], "MAP")) {
        on_map(m, w[1]);
    } else if (is(w[0], "HOSTED")) {
        m->route.rules.hosted_route = w[1];
        m->copies.hosts = true;
    } else if (is(w[0], "REPORTS")) {
        m->route.rules.reports = true;
        m->route.rules.notices[0] = m->route.rules.notices[1] = w[1];
    } else if (is(w[0], "TRANSPORT")) {
        m->transport = w[1];
        m->login = w[2];
    } else if (is(w[0], "ROUTED")) {
        m->routed = w[1];
    } else if (is(w[0], "HAS")) {
        memcpy(m->has[m->n_has++], w, sizeof m->has[0]);
    } else {
        return false;
    }
    return true;
}

static void on_line(struct run *r, struct pr_slice line)
{
    struct message *m = &r->m;
    struct pr_slice w[WORDS], rest = line;
    if (pr_slice_starts(line, PR_SLICE_LIT("FROM")))
        clear(m);
    if (m->n_rcpts == ITEMS || m->n_has == ITEMS || m->milter.now.n_rcpts == ITEMS)
        fail(r, "too many lines", line);
    for (size_t i = 0; i < WORDS; i++)
        w[i] = keep_word(m, pr_slice_cut(pr_slice_trim(rest), ' ', &rest));
    if (is(w[0], "FROM"))
        m->envelope = (struct mail_envelope){.sender = is(w[1], "<>") ? PR_SLICE_LIT("") : w[1], .sharer = w[2]};
    else if (is(w[0], "TO"))
        on_to(m, w);
    else if (is(w[0], "COPY"))
        ing_copies_add(&m->copies, w[1], MAIL_NOTIFY_NEVER);
    else if (is(w[0], "REDIRECT"))
        ing_copies_redirect(&m->copies, w[1]);
    else if (is(w[0], "RETURNED"))
        m->copies.returned = true;
    else if (is(w[0], "MILTER"))
        on_milter(m, w);
    else if (is(w[0], "RUN") && is(w[1], "milters"))
        run_milters(r);
    else if (is(w[0], "RUN"))
        run_queries(r, is(w[1], "route"));
    else if (!on_setting(m, w))
        fail(r, "unknown line", line);
}

int main(int argc, char **argv)
{
    char text[512];
    FILE *f = argc == 2 ? fopen(argv[1], "r") : NULL;
    if (f == NULL) {
        (void)fprintf(stderr, "usage: %s SCRIPT\n", argv[0]);
        return 2;
    }
    struct run *r = pr_new(struct run);
    r->path = argv[1];
    while (fgets(text, sizeof text, f) != NULL) {
        struct pr_slice rest, line = pr_slice_trim(pr_slice_cut(pr_slice_str(text), '\n', &rest));
        struct pr_slice said = pr_slice_cut(pr_buf_slice(&r->said), '\n', &rest);
        r->line++;
        if (line.len == 0 || line.ptr[0] == '#')
            continue;
        if (said.len == 0 && line.ptr[0] != '-')
            on_line(r, line);
        else if (pr_slice_eq(said, line))
            pr_buf_consume(&r->said, said.len + 1);
        else
            fail(r, "said instead", pr_buf_slice(&r->said));
    }
    if (r->said.len > 0)
        fail(r, "not expected", pr_buf_slice(&r->said));
    (void)fclose(f);
    clear(&r->m);
    pr_buf_fini(&r->said);
    pr_free(r);
    return 0;
}
