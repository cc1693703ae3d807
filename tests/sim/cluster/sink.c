/* Destinations and the books. The books know what senders were told and what the sinks took; at each copy and at the end
 * they say whether a promise was broken:
 *   no loss         what was answered 250 is delivered, or refused and reported, when all is settled;
 *   no phantom      what was refused for certain is never delivered;
 *   integrity       what is delivered is what was sent;
 *   duplicates      only as often as a reply, or our record of one, was lost with a connection or a machine;
 *   connections     never more than the destination's limit. */
#include "bystander.h"
#include "common/json/tree.h"
#include "reloads.h"
#include "scheduler/core/site_book.h"
#include "submission.h"
#include "system.h"

static const struct {
    const char *name;
    enum sink_kind kind;
    uint32_t limit;
} sinks[SINKS] = {
    {"fast.test", SINK_FAST, 4},         {"slow.test", SINK_SLOW, 3},   {"refusing.test", SINK_REFUSING, 4},
    {"silent.test", SINK_SILENT, 2},     {"flapping.test", SINK_FLAPPING, 3}, {"grey.test", SINK_GREY, 2},
    {"bounce.test", SINK_FAST, 5},
};

void ledger_init(struct world *w)
{
    struct ledger *l = pr_new(struct ledger);
    for (unsigned i = 0; i < SINKS; i++) {
        struct sink *s = &l->sinks[i];
        (void)snprintf(s->name, sizeof s->name, "%s", sinks[i].name);
        s->kind = sinks[i].kind;
        s->limit = sinks[i].limit;
        if (w->plan.crowd)
            s->kind = SINK_FAST;
        s->up = s->kind != SINK_SILENT;
    }
    w->ledger = l;
}

const char *mail_tenant(const struct world *w, const struct mail *m)
{
    if (m->tenant != NULL)
        return m->tenant;
    if (w->plan.strict)
        return format("t%u", strict_tenant(m->id));
    return m->mailing == 0 || m->id % 4 >= 2 ? "default" : m->id % 4 == 0 ? "shop0" : "shop1";
}

void mail_content(const struct mail *m, struct pr_buf *out)
{
    struct pr_rng rng;
    pr_rng_init(&rng, m->id);
    pr_buf_printf(out, "Message-ID: <m%" PRIu64 "@sim.test>\r\nSubject: number %" PRIu64 "\r\n\r\n", m->id, m->id);
    if (m->mailing != 0)
        mailing_write(m, out);
    for (uint64_t n = pr_rng_below(&rng, m->mailing != 0 ? 4 : 60); n > 0; n--)
        for (int half = 0; half < 2; half++)
            pr_buf_printf(out, "%016" PRIx64 "%s", pr_rng_next(&rng), half == 0 ? "" : "\r\n");
}

struct mail *mail_new(struct world *w)
{
    struct ledger *l = w->ledger;
    if (l->n_mails == l->cap_mails) {
        l->cap_mails = l->cap_mails == 0 ? 256 : l->cap_mails * 2;
        l->mails = pr_realloc(l->mails, l->cap_mails * sizeof *l->mails);
    }
    struct mail *m = l->mails[l->n_mails++] = pr_new(struct mail);
    m->id = l->n_mails;
    m->never = chance(w, 100000);
    m->mailing = w->plan.mailings ? mailing_pick(w) : 0;
    m->n_groups = w->plan.crowd || chance(w, 700000) ? 1 : between(w, 2, MAIL_GROUPS_MAX);
    unsigned first = (unsigned)pr_rng_below(&w->rng, w->plan.sinks);
    for (size_t g = 0; g < m->n_groups; g++) {
        m->groups[g].n = w->plan.crowd || chance(w, 700000) ? 1 : between(w, 2, MAIL_RCPTS_MAX);
        for (size_t r = 0; r < m->groups[g].n; r++)
            m->groups[g].rcpts[r].sink = (first + (unsigned)g) % w->plan.sinks;
    }
    return m;
}

struct mail *mail_of(struct world *w, uint64_t id)
{
    return id >= 1 && id <= w->ledger->n_mails ? w->ledger->mails[id - 1] : NULL;
}

unsigned sink_named(struct world *w, struct pr_slice name)
{
    for (unsigned i = 0; i < SINKS; i++) { /* also a domain of the sink, or the site that it is */
        struct pr_slice sink = pr_slice_str(w->ledger->sinks[i].name);
        size_t before = name.len - PR_MIN(sink.len, name.len);
        if (pr_slice_eq(pr_slice_from(name, before), sink) && (before == 0 || name.ptr[before - 1] == '.'))
            return i;
    }
    broken("a job for the destination %.*s, which nobody has named", PR_SLICE_ARG(name));
}

const char *mail_domain(const struct world *w, const struct mail *m, size_t group)
{
    const char *sink = w->ledger->sinks[m->groups[group].rcpts[0].sink].name;
    return w->plan.sites ? format("d%" PRIu64 ".%s", (m->tenant != NULL ? m->domain : m->id) % w->plan.domains, sink) : sink;
}

/* Some domains of the fast sink use the slow one every other quarter of a minute, and the other way round. */
static bool may_move(unsigned sink) { return sink == SINK_FAST || sink == SINK_SLOW; }

unsigned domain_sink(struct world *w, struct pr_slice domain)
{
    unsigned sink = sink_named(w, domain);
    bool moves = may_move(sink) && w->plan.moves && pr_hash(domain, 1) % 4 == 0 && w->us / 15000000 % 2 == 1;
    return !moves ? sink : sink == SINK_FAST ? SINK_SLOW : SINK_FAST;
}

/* Parses "rR.gG.mID@sink" or "s.mID@bounce.test". False: not an address of this simulation. */
static bool parse(struct world *w, struct pr_slice address, struct mail **ret_mail, struct copy_state **ret_rcpt)
{
    struct pr_slice rest, local = pr_slice_cut(address, '@', &rest), a = pr_slice_cut(local, '.', &local), b, c;
    uint64_t r, g, id;
    *ret_rcpt = NULL;
    if (pr_slice_eq_str(a, "s")) {
        if (local.len < 2 || local.ptr[0] != 'm' || pr_parse_u64(pr_slice_from(local, 1), UINT64_MAX, &id) != 0)
            return false;
        *ret_mail = mail_of(w, id);
        return *ret_mail != NULL;
    }
    b = pr_slice_cut(local, '.', &c);
    if (a.len < 2 || b.len < 2 || c.len < 2 || pr_parse_u64(pr_slice_from(a, 1), MAIL_RCPTS_MAX - 1, &r) != 0 ||
        pr_parse_u64(pr_slice_from(b, 1), MAIL_GROUPS_MAX - 1, &g) != 0 ||
        pr_parse_u64(pr_slice_from(c, 1), UINT64_MAX, &id) != 0 || (*ret_mail = mail_of(w, id)) == NULL)
        return false;
    *ret_rcpt = &(*ret_mail)->groups[g].rcpts[r];
    return g < (*ret_mail)->n_groups && r < (*ret_mail)->groups[g].n;
}

struct mail *mail_for(struct world *w, struct pr_slice address)
{
    struct mail *m;
    struct copy_state *c;
    return parse(w, address, &m, &c) ? m : NULL;
}

/* --- connections and transactions --- */

enum { RATE_AHEAD_US = 2000000 };

static void count_use(struct world *w, struct sink *s)
{
    s->used_us += s->open * (w->us - s->since_us);
    s->since_us = w->us;
}

/* Each second's worth may come at once. */
void sink_begun(struct world *w, unsigned sink, const struct mail *m)
{
    if (m != NULL && m->stopped_by != NULL)
        broken("mail %" PRIu64 " is sent after `%s` has returned", m->id, m->stopped_by);
    if (m != NULL && w->ledger->stopped_tenant != NULL && strcmp(mail_tenant(w, m), w->ledger->stopped_tenant) == 0)
        broken("mail %" PRIu64 " is sent after the suspension of its tenant has returned", m->id);
    struct sink *s = &w->ledger->sinks[sink];
    uint64_t passed = w->us - s->begun_us;
    s->begun++;
    s->begun_us = w->us;
    if (w->plan.rate == 0)
        return;
    s->ahead_us = (s->ahead_us > passed ? s->ahead_us - passed : 0) + 1000000 / w->plan.rate;
    if (s->ahead_us > RATE_AHEAD_US)
        broken("%s gets mail too fast: %" PRIu64 " ms ahead of its rate", s->name, s->ahead_us / 1000);
}

uint64_t sink_use(struct world *w, unsigned sink, uint64_t span_us)
{
    struct sink *s = &w->ledger->sinks[sink];
    count_use(w, s);
    uint64_t used = s->used_us;
    s->used_us = 0;
    return used * 1000 / (s->limit * span_us);
}

/* A domain that has moved too often stays with its last site (scheduler/DESIGN.md, 10), and uses that one's slots. */
static bool sites_are_mixed;

WRAP(bool, sched_sites_answer, struct site_book *b, struct site_domain *d, struct pr_slice *hosts, size_t n,
     uint64_t ttl_ms, pr_mono now)
{
    bool news = REAL(sched_sites_answer)(b, d, hosts, n, ttl_ms, now);
    if (n > 0 && (news || d->unsteady))
        trace("%.*s is at %.*s%s", PR_SLICE_ARG(d->name), PR_SLICE_ARG(hosts[0]), d->unsteady ? ", unsteadily" : "");
    sites_are_mixed |= d->unsteady;
    return news;
}

void sink_opened(struct world *w, unsigned sink)
{
    struct sink *s = &w->ledger->sinks[sink];
    count_use(w, s);
    s->open++;
    s->most = PR_MAX(s->most, s->open);
    const struct sink *other = &w->ledger->sinks[sink == SINK_FAST ? SINK_SLOW : SINK_FAST];
    if (sites_are_mixed && may_move(sink) ? s->open + other->open > s->limit + other->limit : s->open > s->limit)
        broken("%s has %u connections, its limit is %u", s->name, s->open, s->limit);
}

void sink_closed(struct world *w, unsigned sink)
{
    pr_assert(w->ledger->sinks[sink].open > 0);
    count_use(w, &w->ledger->sinks[sink]);
    w->ledger->sinks[sink].open--;
}

void attempt_began(struct world *w, struct pr_slice address)
{
    struct mail *m;
    struct copy_state *c;
    if (!parse(w, address, &m, &c) || c == NULL)
        return;
    if (c->in_transaction)
        broken("%.*s is in two transactions at the same time", PR_SLICE_ARG(address));
    c->in_transaction = true;
}

void attempt_ended(struct world *w, struct pr_slice address)
{
    struct mail *m;
    struct copy_state *c;
    if (parse(w, address, &m, &c) && c != NULL)
        c->in_transaction = false;
}

unsigned sink_answers(struct world *w, unsigned sink, struct pr_slice address)
{
    struct sink *s = &w->ledger->sinks[sink];
    struct mail *m;
    struct copy_state *c;
    if (!parse(w, address, &m, &c))
        broken("a recipient nobody has named: %.*s", PR_SLICE_ARG(address));
    unsigned code = c == NULL ? 250 : bystander_reply(w, m);
    if (code != 250) {
        c->refused = c->refused || code >= 500;
        return code;
    }
    switch (s->kind) {
    case SINK_REFUSING:
        if (c != NULL && m->id % 3 != 0) {
            c->refused = true;
            return 550;
        }
        return 250;
    case SINK_GREY:
        /* At first half of the recipients are deferred, so that some transactions deliver to some recipients and defer others. */
        if (c == NULL || c->tried)
            return 250;
        c->tried = true;
        return (pr_hash(address, 3) & 1) != 0 ? 450 : 250;
    case SINK_FLAPPING:
        return chance(w, w->faults ? 100000 : 0) ? 451 : 250;
    case SINK_FAST:
    case SINK_SLOW:
    case SINK_SILENT:
    case SINK_NR:
        break;
    }
    return 250;
}

/* --- copies --- */

/* Each block of the second part of a report (RFC 3464). */
static void read_report(struct world *w, const struct mail *about, struct pr_slice content)
{
    struct pr_slice who = {0};
    bool mine = false;
    while (content.len > 0) {
        struct pr_slice line = pr_slice_cut(content, '\n', &content);
        struct mail *m;
        struct copy_state *c;
        if (pr_slice_istarts(line, PR_SLICE_LIT("Final-Recipient: rfc822;"))) {
            who = pr_slice_trim(pr_slice_from(line, 24));
            if (who.len > 0 && who.ptr[who.len - 1] == '\r')
                who.len--;
            bool erased = about->groups[0].rcpts[0].withdrawn && pr_slice_starts(who, PR_SLICE_LIT("***"));
            mine = !erased;
        } else if (mine && pr_slice_istarts(line, PR_SLICE_LIT("Action: failed"))) {
            mine = false;
            if (!parse(w, who, &m, &c) || c == NULL)
                broken("a report about %.*s", PR_SLICE_ARG(who));
            c->bounced++;
            w->n.bounced++;
        }
    }
}

void sink_took(struct world *w, unsigned sink, struct pr_slice address, struct pr_slice content)
{
    struct mail *m;
    struct copy_state *c;
    if (!parse(w, address, &m, &c))
        broken("a copy for %.*s", PR_SLICE_ARG(address));
    trace("%s takes a copy for %.*s", w->ledger->sinks[sink].name, PR_SLICE_ARG(address));
    if (c == NULL) {
        char field[64];
        int len = snprintf(field, sizeof field, "Message-ID: <m%" PRIu64 "@sim.test>", m->id);
        if (memmem(content.ptr, content.len, field, (size_t)len) == NULL)
            broken("the report about mail %" PRIu64 " does not return its header", m->id);
        read_report(w, m, content);
        if (++m->reports > 1 + mail_queued_groups(m) * 2 + m->reports_excused)
            broken("mail %" PRIu64 ": its sender gets report after report", m->id);
        return;
    }
    if (c->sink != sink && !(w->plan.moves && may_move(sink) && may_move(c->sink)) && !reloads_running())
        broken("%.*s was sent to %s", PR_SLICE_ARG(address), w->ledger->sinks[sink].name);
    if (pr_hash(submission_strip_signature(m, content), 7) != m->body_hash)
        broken("%.*s: the content is not what was sent", PR_SLICE_ARG(address));
    if (m->fate == FATE_REFUSED)
        broken("%.*s is delivered, and was refused", PR_SLICE_ARG(address));
    m->taken_us = m->taken_us == 0 ? w->us : m->taken_us;
    w->n.delivered += c->copies == 0;
    w->n.duplicates += c->copies > 0;
    if (++c->copies > 1 + c->excused)
        broken("%.*s: %u copies, %u lost replies", PR_SLICE_ARG(address), c->copies, c->excused);
}

void sink_excuse(struct world *w, struct pr_slice address)
{
    struct mail *m;
    struct copy_state *c;
    if (!parse(w, address, &m, &c))
        return;
    if (c == NULL)
        m->reports_excused++;
    else
        c->excused++;
    trace("a reply for %.*s is lost", PR_SLICE_ARG(address));
}

/* --- events --- */

void ledger_events(struct world *w, struct pr_slice body)
{
    json_t *batch = pr_tree_parse(body), *event;
    size_t i;
    json_array_foreach(json_object_get(batch, "events"), i, event) {
        struct mail *m;
        struct copy_state *c;
        if (!parse(w, pr_slice_str(pr_tree_text(event, "recipient")), &m, &c) || c == NULL)
            continue;
        if (c->copies == 0)
            broken("an event says that %s is delivered", pr_tree_text(event, "recipient"));
        c->announced = true;
    }
    json_decref(batch);
}

const struct mail *ledger_unannounced(const struct world *w)
{
    for (size_t i = 0; i < w->ledger->n_mails; i++) {
        const struct mail *m = w->ledger->mails[i];
        for (size_t g = 0; g < m->n_groups; g++)
            for (const struct copy_state *c = m->groups[g].rcpts; c < m->groups[g].rcpts + m->groups[g].n; c++)
                if (c->copies > 0 && !c->announced && !c->withdrawn)
                    return m;
    }
    return NULL;
}

/* --- the end --- */

static bool settled(const struct mail *m, const struct copy_state *c)
{
    return c->copies > 0 || c->withdrawn || (c->refused && (m->never || c->bounced > 0));
}

size_t ledger_open(const struct world *w)
{
    size_t n = 0;
    for (size_t i = 0; i < w->ledger->n_mails; i++) {
        const struct mail *m = w->ledger->mails[i];
        bool all = true;
        for (size_t g = 0; m->fate == FATE_ACCEPTED && g < m->n_groups; g++)
            for (size_t r = 0; r < m->groups[g].n; r++)
                all = all && settled(m, &m->groups[g].rcpts[r]);
        n += !all;
    }
    return n;
}

void ledger_settle(struct world *w)
{
    for (size_t i = 0; i < w->ledger->n_mails; i++) {
        const struct mail *m = w->ledger->mails[i];
        if (m->fate != FATE_ACCEPTED)
            continue;
        for (size_t g = 0; g < m->n_groups; g++)
            for (size_t r = 0; r < m->groups[g].n; r++) {
                const struct copy_state *c = &m->groups[g].rcpts[r];
                if (!settled(m, c))
                    broken("mail %" PRIu64 " was answered 250; recipient %zu of group %zu: %u copies, %s, %u reports", m->id, r,
                           g, c->copies, c->refused ? "refused" : "not refused", c->bounced);
                if (c->bounced > 1 + m->reports_excused)
                    broken("mail %" PRIu64 ", recipient %zu of group %zu: %u reports", m->id, r, g, c->bounced);
            }
    }
}
