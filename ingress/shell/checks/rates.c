/* Counts connections when they begin, messages at MAIL, recipients at RCPT, and bytes at the end of the data, when they
 * are known. MAIL also checks that the announced size fits, so that a client over its limit does not send the message
 * first. A message refused later for another reason has been counted (as in Postfix' anvil). A recipient refused by
 * another check has not, because recipients are counted last. */
#include "ingress/shell/checks/rates.h"

#include "common/base/alloc.h"
#include "common/customers/plan.h"
#include "common/sys/clock.h"
#include "ingress/shell/worker_internal.h"

enum { KEYS_MAX = 65536 };

struct rates {
    struct worker *worker;
    struct ing_rate_book *book;
    struct ing_rate_ask *spare; /* kept for the next question */
    struct pr_buf text;
    struct ing_rate_counts told;
};

/* The state of the check. */
struct rate_wait {
    struct ing_rate_ask *ask; /* while it waits */
};

/* ---- called by the book ---- */

static bool is_monthly(struct pr_slice name) { return pr_slice_starts(name, PR_SLICE_LIT(PLAN_MONTHLY)); }

static uint32_t on_shard(void *data, struct pr_slice name)
{
    const struct rates *r = data;
    return is_monthly(name) ? 0 : ing_spool_rate_shard(r->worker->spool, name);
}

static bool on_tally(void *data, uint32_t shard, uint64_t *ret_term)
{
    const struct rates *r = data;
    return ing_spool_rate_tally(r->worker->spool, shard, ret_term);
}

static void on_send(void *data, uint32_t shard, uint64_t term, pr_mono now, const struct ing_rate_item *items, size_t n)
{
    const struct rates *r = data;
    struct wire_rate_item out[ING_RATE_BATCH];
    size_t n_rates = 0, n_monthly = 0; /* from the two ends of `out` */
    for (size_t i = 0; i < n; i++)
        out[is_monthly(items[i].name) ? n - ++n_monthly : n_rates++] = (struct wire_rate_item){
            .name = items[i].name,
            .count = items[i].limit.count,
            .per_ms = items[i].limit.per_ms,
            .burst = items[i].limit.burst,
            .first = items[i].first,
            .all = items[i].all,
            .ahead = items[i].ahead,
            .asks = items[i].asks,
            .back = items[i].back,
            .refused = items[i].refused,
            .level = items[i].level,
        };
    if (n_rates > 0)
        ing_spool_rate_send(r->worker->spool, &(struct wire_rate_req){shard, term, now.ms, out, n_rates, false});
    if (n_monthly > 0)
        ing_spool_rate_send(r->worker->spool, &(struct wire_rate_req){shard, term, now.ms, out + n_rates, n_monthly, true});
}

/* ---- verdicts ---- */

static void rates_answer(struct check_context *x, const struct ing_rate_ask *ask)
{
    struct ing_verdict *verdict = &x->verdict;
    static const struct mail_reply unanswered = {451, "4.7.1", "Limits cannot be checked now, try again later"};
    const struct shared *sh = x->worker->shared;
    const struct ing_rate_rule *w = ask->warned;
    if (w != NULL) {
        pr_metric_add(sh->metrics, IM_RATE_LIMITED, w->of, w->by, 1, 1);
        pr_info(sh->log, "rate_warning", PR_U("session", x->client->id), PR_S("client", x->client->addr_text), PR_S("rule", w->label));
    }
    if (ask->verdict == ING_RATE_OK)
        return;
    verdict->reason = ING_WHY_RATE;
    if (ask->verdict == ING_RATE_UNANSWERED) {
        verdict->reply = &unanswered;
        verdict->rule = PR_SLICE_LIT("rates_unanswered");
        return;
    }
    pr_metric_add(sh->metrics, IM_RATE_LIMITED, ask->by->of, ask->by->by, 0, 1);
    verdict->reply = &ask->by->refusal;
    verdict->rule = pr_slice_str(ask->by->label);
}

/* Keeps the ask for the next question. */
static void release(struct rates *r, struct ing_rate_ask *ask)
{
    pr_free(r->spare);
    r->spare = ask;
}

void ing_rates_log_bulk(const struct worker *w, const struct rates_bulk *b, const struct ing_rate_ask *ask)
{
    if (ask->warned == NULL)
        return;
    pr_metric_add(w->shared->metrics, IM_RATE_LIMITED, ask->warned->of, ask->warned->by, 1, 1);
    pr_info(w->shared->log, "rate_warning", PR_SL("login", b->login), PR_S("rule", ask->warned->label));
}

static void on_decided(void *data, struct ing_rate_ask *ask)
{
    (void)data;
    ask->decided(ask);
}

static void check_decided(struct ing_rate_ask *ask)
{
    struct check_context *x = ask->owner;
    rates_answer(x, ask);
    release(x->worker->rates, ask);
    x->resume(x);
}

/* ---- the check ---- */

static unsigned recipient_stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    (void)listener;
    return config->ingress.rates_of != 0 ? 1u << ING_AT_RCPT : 0;
}

static unsigned other_stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    static const unsigned stages[] = {
        [PR_RATE_MESSAGES] = 1u << ING_AT_MAIL,
        [PR_RATE_CONNECTIONS] = 1u << ING_AT_CONNECT,
        [PR_RATE_BYTES] = 1u << ING_AT_MAIL | 1u << ING_AT_EOD,
    };
    unsigned all = 0;
    (void)listener;
    for (size_t i = 0; i < PR_ARRAY_LEN(stages); i++)
        all |= (config->ingress.rates_of >> i & 1) != 0 ? stages[i] : 0;
    return all;
}

static void need(struct rates *r, const struct policy *p, struct ing_rate_ask *ask, enum ing_rate_of of,
                 const struct ing_rate_subject *s, uint64_t amount, bool look)
{
    struct ing_rate_match matches[ING_RATE_BY_NR];
    size_t n = ing_rate_rules_find(p->rates, of, s, &r->text, matches);
    ing_rate_need(r->book, ask, matches, n, PR_MAX(amount, UINT64_C(1)), look, pr_clock_now().mono);
}

static struct ing_rate_subject subject_of(const struct check_context *x, const struct ing_question *q)
{
    const struct principal p = ing_check_principal(x);
    struct pr_slice tenant = p.marks.of[MAIL_MARK_TENANT];
    return (struct ing_rate_subject){
        .client = x->client->has_addr ? x->client->addr.s6_addr : NULL,
        .trusted = x->client->trusted,
        .sender = q->stage == ING_AT_MAIL ? q->from->path.text : q->sender,
        .login = p.name,
        .tenant = tenant.len > 0 ? tenant : pr_slice_str(x->listener->conf->marks.tenant),
    };
}

static bool ask_limits(struct check_context *x)
{
    const struct ing_question *q = x->question;
    if (q->relays && !x->verdict.relay)
        return true; /* the session will refuse it */
    struct rates *r = x->worker->rates;
    struct ing_rate_subject s = subject_of(x, q);
    struct ing_rate_ask *ask = r->spare != NULL ? r->spare : pr_new(struct ing_rate_ask);
    r->spare = NULL;
    ing_rate_ask_init(ask);
    ask->owner = x;
    ask->decided = check_decided;
    if (s.login.len > 0 && ing_check_top_class(x) != MAIL_CLASS_TRANSACTIONAL)
        ask->reserve_percent = x->policy->config->ingress.transactional_reserve;
    if (ing_check_begins_message(x)) {
        need(r, x->policy, ask, ING_RATE_MESSAGES, &s, 1, false);
        need(r, x->policy, ask, ING_RATE_BYTES, &s, q->size_bytes, true);
    }
    if (q->stage == ING_AT_CONNECT) {
        need(r, x->policy, ask, ING_RATE_CONNECTIONS, &s, 1, false);
    } else if (q->stage == ING_AT_RCPT) {
        need(r, x->policy, ask, ING_RATE_RECIPIENTS, &s, 1, false);
    } else if (q->stage == ING_AT_EOD) {
        need(r, x->policy, ask, ING_RATE_BYTES, &s, q->size_bytes, false);
    }
    if (ask->n > 0 && ing_rate_take(r->book, ask, pr_clock_now().mono) == ING_RATE_WAIT) {
        ((struct rate_wait *)x->state)->ask = ask;
        return false;
    }
    if (ask->n > 0)
        rates_answer(x, ask);
    release(r, ask);
    return true;
}

static void stop(struct check_context *x)
{
    const struct rate_wait *w = x->state;
    ing_rate_cancel(x->worker->rates->book, w->ask);
    release(x->worker->rates, w->ask);
}

const struct check ing_check_rates = {.state_size = sizeof(struct rate_wait), .stages = other_stages, .ask = ask_limits, .abort = stop};
const struct check ing_check_recipient_rates = {.shares = &ing_check_rates, .stages = recipient_stages, .ask = ask_limits, .abort = stop};

void ing_rates_need_bulk(struct rates *r, const struct rates_bulk *b, struct ing_rate_ask *ask)
{
    const struct ing_rate_subject s = {.sender = b->sender, .login = b->login, .tenant = b->tenant};
    need(r, b->policy, ask, ING_RATE_MESSAGES, &s, b->messages, false);
    need(r, b->policy, ask, ING_RATE_RECIPIENTS, &s, b->recipients, false);
    need(r, b->policy, ask, ING_RATE_BYTES, &s, b->bytes, false);
}

/* ---- life ---- */

struct rates *ing_rates_new(struct worker *w)
{
    static const struct ing_rate_ops ops = {on_shard, on_tally, on_send, on_decided};
    struct rates *r = pr_new(struct rates);
    r->worker = w;
    r->book = ing_rate_book_new(&ops, r, KEYS_MAX, pr_random_seed());
    return r;
}

void ing_rates_free(struct rates *r)
{
    if (r == NULL)
        return;
    ing_rate_book_free(r->book);
    pr_free(r->spare);
    pr_buf_fini(&r->text);
    pr_free(r);
}

struct ing_rate_book *ing_rates_book(struct rates *r) { return r->book; }

void ing_rates_set_policy(struct rates *r, const struct policy *p)
{
    ing_rate_book_refuse(r->book, p->config->ingress.rates_refuse);
}

void ing_rates_flush(struct rates *r)
{
    ing_rate_flush(r->book, pr_clock_now().mono);
}

void ing_rates_granted(struct rates *r, const struct wire_rate_grant *grant)
{
    struct ing_rate_answer *answers = pr_calloc(grant->n, sizeof *answers);
    for (size_t i = 0; i < grant->n; i++)
        answers[i] = (struct ing_rate_answer){grant->items[i].name, grant->items[i].granted, grant->items[i].wait_ms,
                                              grant->items[i].level};
    ing_rate_answered(r->book, grant->shard, grant->term, (pr_mono){grant->asked_ms}, answers, grant->n, pr_clock_now().mono);
    pr_free(answers);
}

static void count(const struct rates *r, enum im_rate_ask what, uint64_t now, uint64_t told)
{
    if (now > told)
        pr_metric_add(r->worker->shared->metrics, IM_RATE_ASKS, what, 0, 0, (int64_t)(now - told));
}

void ing_rates_tick(struct rates *r)
{
    ing_rate_tick(r->book, pr_clock_now().mono);
    struct ing_rate_counts c = ing_rate_book_counts(r->book);
    count(r, IM_RATE_AT_ONCE, c.taken, r->told.taken);
    count(r, IM_RATE_WAITED, c.waited, r->told.waited);
    count(r, IM_RATE_REFUSED, c.refused, r->told.refused);
    count(r, IM_RATE_ALONE, c.alone, r->told.alone);
    r->told = c;
}
