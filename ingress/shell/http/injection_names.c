/* Rewrites one address after the other with the state machine of common/mail, the sender first. A table may answer
 * later; on_found then continues. */
#include "common/base/array.h"
#include "common/base/json.h"
#include "common/conf/suppression.h"
#include "common/delivery/feedback/facts.h"
#include "common/mail/mime/header.h"
#include "ingress/shell/http/injection.h"
#include "ingress/shell/checks/suppressed.h"
#include "ingress/shell/spool/refused.h"
#include "ingress/shell/worker_internal.h"

enum { RCPTS_MAX = 100000, ASKED_MAX = 10000 /* the queue checks the others */ };

static void add(struct injection *in, const struct mail_rcpt *as, struct pr_slice address)
{
    struct injection_names *n = &in->names;
    PR_ARRAY_GROW(n->list, n->n, n->cap, 4);
    n->list[n->n] = *as;
    n->list[n->n++].address = pr_arena_dup(&in->arena, address);
}

/* The address by which the sender knows the recipient, as with SMTP (RFC 3461 5.2.1). */
static struct mail_rcpt original(struct injection *in, const struct mail_rcpt *as)
{
    struct mail_rcpt r = *as;
    struct pr_buf text = {NULL, 0, 0};
    pr_buf_str(&text, pr_is_ascii(as->address) ? "rfc822;" : "utf-8;");
    pr_buf_add(&text, as->address);
    r.given = as->address;
    r.orcpt = pr_arena_take(&in->arena, &text);
    return r;
}

/* Prepares the machine for the next address; false: that address stays as it is. */
static bool begin_next(struct injection *in)
{
    struct injection_names *n = &in->names;
    enum mail_rewrite_what what = n->next == 0 ? MAIL_REWRITE_SENDER : MAIL_REWRITE_RECIPIENT;
    struct pr_slice address = n->next == 0 ? in->envelope.sender : in->rcpts[n->next - 1].address;
    if (address.len == 0 || !pr_mail_rewrite_needed(&n->rules, what))
        return false;
    n->machine = pr_mail_rewrite_new(&n->rules, what, address, in->envelope.smtputf8);
    return true;
}

static void take_results(struct injection *in)
{
    struct injection_names *n = &in->names;
    size_t count;
    const struct pr_slice *results = pr_mail_rewrite_results(n->machine, &count);
    if (n->next == 0)
        in->envelope.sender = pr_arena_dup(&in->arena, results[0]);
    const struct mail_rcpt *as = n->next == 0 ? NULL : &in->rcpts[n->next - 1];
    struct mail_rcpt known = {.notify = 0};
    if (as != NULL && (count != 1 || !pr_slice_eq(results[0], as->address))) {
        known = original(in, as);
        as = &known;
    }
    for (size_t i = 0; as != NULL && i < count; i++) {
        add(in, as, results[i]);
        n->list[n->n - 1].owner = pr_arena_dup(&in->arena, pr_mail_rewrite_owners(n->machine)[i]);
    }
    pr_mail_rewrite_free(n->machine);
    n->machine = NULL;
    n->next++;
}

static void injection_names_fail(struct injection *in, enum mail_rewrite_state state)
{
    in->trouble = state == MAIL_REWRITE_UNKNOWN ? INJECTION_NO_USER : INJECTION_LOOKUP;
    if (state != MAIL_REWRITE_UNKNOWN)
        pr_warn(in->worker->shared->log, "rewrite_failed", PR_SL("login", in->envelope.helo),
                PR_SL("error", pr_mail_rewrite_why(in->names.machine)));
}

static void on_found(void *data, enum pr_table_status status, struct pr_slice value);

static void on_user(void *data);

static enum known_state find_domain(struct injection *in, const struct mail_address *a, void (*done)(void *data))
{
    struct injection_names *n = &in->names;
    return ing_hosted_find(&n->hosted, n->lookups->config, in->worker->policy->relay, n->lookups->tables, a, done, in);
}

/* Is there such a user? Whoever has an alias exists. KNOWN_SOUGHT: a table will answer later. */
static enum known_state find_user(struct injection *in)
{
    struct injection_names *n = &in->names;
    struct mail_address a;
    struct pr_slice rest;
    if (n->next == 0 || (n->machine != NULL && pr_mail_rewrite_changed(n->machine)) ||
        pr_mail_address_parse(in->rcpts[n->next - 1].address, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) !=
            0)
        return KNOWN_YES;
    if (n->sought)
        return n->user.state;
    enum known_state hosted = find_domain(in, &a, on_user);
    if (hosted == KNOWN_SOUGHT || hosted == KNOWN_FAILED)
        return hosted;
    n->sought = true;
    return ing_known_find(&n->user, n->lookups->config, in->worker->policy->relay, n->lookups->tables, &a, n->hosted.class_, on_user, in);
}

/* The address that is next has its final form. */
static void take_next(struct injection *in)
{
    struct injection_names *n = &in->names;
    n->sought = false;
    if (n->machine != NULL) {
        take_results(in);
        return;
    }
    if (n->next > 0)
        add(in, &in->rcpts[n->next - 1], in->rcpts[n->next - 1].address);
    n->next++;
}

/* False: a table will answer later. */
static bool advance(struct injection *in)
{
    struct injection_names *n = &in->names;
    struct mail_rewrite_question q;
    while (n->next <= in->n_rcpts && n->n <= RCPTS_MAX) {
        bool rewritten = n->machine != NULL || begin_next(in);
        enum mail_rewrite_state state = rewritten ? pr_mail_rewrite_next(n->machine, &q) : MAIL_REWRITE_DONE;
        enum known_state user = state == MAIL_REWRITE_DONE ? find_user(in) : KNOWN_YES;
        if (state == MAIL_REWRITE_ASK) {
            n->asking = true;
            n->lookup = pr_table_find(n->lookups->tables, q.table, q.key, on_found, in);
            n->asking = false;
        }
        if (n->lookup != 0 || user == KNOWN_SOUGHT)
            return false;
        if (state != MAIL_REWRITE_ASK && state != MAIL_REWRITE_DONE) {
            injection_names_fail(in, state);
            return true;
        }
        if (user != KNOWN_YES) {
            in->trouble = user == KNOWN_NO ? INJECTION_NO_USER : INJECTION_LOOKUP;
            return true;
        }
        if (state == MAIL_REWRITE_DONE)
            take_next(in);
    }
    if (n->n > RCPTS_MAX)
        in->trouble = INJECTION_LOOKUP;
    return true;
}

/* Looks up the domains of the final recipients, which may be results of aliases. False: a table will answer later. */
static bool find_ways(struct injection *in, void (*done)(void *data))
{
    struct injection_names *n = &in->names;
    struct mail_address a;
    struct pr_slice rest;
    for (size_t i = 0; i < n->n && in->trouble == INJECTION_OK; i++) {
        if (pr_mail_address_parse(n->list[i].address, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) != 0)
            continue;
        enum known_state state = find_domain(in, &a, done);
        if (state == KNOWN_SOUGHT)
            return false;
        if (state == KNOWN_FAILED)
            in->trouble = INJECTION_LOOKUP;
    }
    return true;
}

static void record_listed(const struct injection *in, const struct mail_rcpt *to, const struct ing_denial *no)
{
    const struct mail_envelope *e = &in->envelope;
    const struct mail_heard h = {.tenant = e->tenant, .sender = e->sender, .campaign = e->campaign, .class_ = e->class_,
                                 .subject = pr_mail_header_value(pr_buf_slice(&in->body), "Subject"),
                                 .reason = pr_slice_str(no->code),
                                 .diagnostic = pr_slice_str(no->reply.text)};
    struct pr_buf event = {0};
    ing_refused_encode(in->names.lookups->config, h, to, 1, &event);
    ing_refused_record(in->worker->spool, pr_buf_slice(&event));
    pr_buf_fini(&event);
}

/* Leaves out the recipients that are on the suppression list. False: the queue nodes will answer later. */
static bool leave_out_listed(struct injection *in, void (*done)(void *data))
{
    struct injection_names *n = &in->names;
    const struct mail_envelope *e = &in->envelope;
    size_t kept = 0;
    if (n->listed == NULL) {
        size_t count = PR_MIN(n->n, (size_t)ASKED_MAX);
        struct pr_slice *addresses = pr_calloc(count, sizeof *addresses);
        for (size_t i = 0; i < count; i++)
            addresses[i] = n->list[i].address;
        struct feedback_facts facts;
        pr_feedback_facts(pr_buf_slice(&in->body), &facts);
        struct mail_suppress_query like = pr_mail_suppress_query_of(e);
        like.list = e->list.len > 0 ? e->list : facts.list;
        n->listed = ing_suppressed_ask(in->worker, &like, addresses, count, done, in);
        pr_free(addresses);
    }
    if (ing_suppressed_waits(n->listed))
        return false;
    for (size_t i = 0; i < n->n; i++) {
        const struct ing_admission facts = ing_suppressed_facts(n->listed, i);
        const struct ing_denial no = ing_admit(&facts);
        if (no.rule == NULL) {
            n->list[kept++] = n->list[i];
            continue;
        }
        record_listed(in, &n->list[i], &no);
        pr_json(&in->suppressed, J_OBJECT(NULL, J_SLICE("address", n->list[i].address),
                                          J_STR("cause", pr_mail_cause_names[facts.cause])));
    }
    if (kept == 0 && n->n > 0)
        in->trouble = INJECTION_SUPPRESSED;
    n->n = kept;
    return true;
}

static void finish(void *data)
{
    struct injection *in = data;
    struct injection_names *n = &in->names;
    if (n->lookups->config->ingress.hosted.n_tables > 0 && !find_ways(in, finish))
        return;
    if (in->trouble == INJECTION_OK && !in->keeps_suppressed && pr_conf_suppression_refuses(n->lookups->config) &&
        pr_mail_is_suppressible(&in->envelope) && !leave_out_listed(in, finish))
        return;
    if (in->trouble == INJECTION_NO_USER)
        in->wrong = n->next - 1;
    if (in->trouble == INJECTION_OK)
        pr_mail_envelope_group(&in->envelope, n->list, n->n, pr_slice_str(in->worker->policy->config->hostname),
                               &in->arena);
    ing_hosted_route(&n->hosted, n->lookups->config, in->envelope.groups, in->trouble == INJECTION_OK ? in->envelope.n_groups : 0);
    ing_injection_named(in);
}

static void on_user(void *data)
{
    if (advance(data))
        finish(data);
}

static void on_found(void *data, enum pr_table_status status, struct pr_slice value)
{
    struct injection *in = data;
    struct injection_names *n = &in->names;
    if (status == PR_TABLE_FOUND)
        pr_mail_rewrite_found(n->machine, value);
    else if (status == PR_TABLE_NOT_FOUND)
        pr_mail_rewrite_not_found(n->machine);
    else
        pr_mail_rewrite_failed(n->machine, value);
    if (n->asking)
        return; /* the loop in advance continues */
    n->lookup = 0;
    if (advance(in))
        finish(in);
}

void ing_injection_name(struct injection *in)
{
    in->names.lookups = ing_lookups_ref(in->worker->lookups);
    ing_lookups_rules(in->names.lookups, &in->names.rules);
    if (advance(in))
        finish(in);
}

void ing_injection_names_fini(struct injection *in)
{
    struct injection_names *n = &in->names;
    if (n->lookups == NULL)
        return;
    pr_table_cancel(n->lookups->tables, n->lookup);
    ing_known_fini(&n->user);
    ing_suppressed_free(n->listed);
    ing_hosted_clear(&n->hosted);
    pr_mail_rewrite_free(n->machine);
    pr_free(n->list);
    ing_lookups_unref(n->lookups);
    *n = (struct injection_names){.lookups = NULL};
}
