#include "ingress/shell/worker_internal.h"
#include "ingress/shell/milter/milters.h"

/* The state of the check is a pointer to the milters. After a reload or XCLIENT there are new ones, which are told everything anew. */
static unsigned asked_stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    for (size_t i = 0; i < config->ingress.n_milters; i++)
        if (pr_conf_milter_applies(&config->ingress.milters[i], listener->name) && (!listener->filtered || config->ingress.milters[i].after_filter))
            return 1u << ING_AT_CONNECT | 1u << ING_AT_HELO | 1u << ING_AT_MAIL | 1u << ING_AT_RCPT | 1u << ING_AT_DATA |
                   (unsigned)ING_ASKS_UNKNOWN;
    return 0;
}

static struct milters *milters_of(struct check_context *x)
{
    struct milters **slot = x->state;
    if (*slot == NULL)
        *slot = ing_milters_new(x->lookups, x->listener->conf->name, x->client->has_addr ? &x->client->addr : NULL);
    return *slot;
}

/* tls_text: "TLSv1.3 with cipher NAME, client certificate SUBJECT verified" */
void ing_milter_tls(const struct client *c, struct ing_milter_facts *f)
{
    static const struct pr_slice with = PR_SLICE_LIT(" with cipher "), has = PR_SLICE_LIT(", client certificate "),
                                 good = PR_SLICE_LIT(" verified"), bad = PR_SLICE_LIT(" not verified");
    struct pr_slice text = pr_buf_slice(&c->tls_text), rest;
    size_t at = pr_slice_find_slice(text, with);
    if (at == SIZE_MAX)
        return;
    f->tls_version = pr_slice_head(text, at);
    rest = pr_slice_from(text, at + with.len);
    at = pr_slice_find_slice(rest, has);
    f->cipher = pr_slice_head(rest, at);
    bool long_key = pr_slice_find_slice(f->cipher, PR_SLICE_LIT("256")) != SIZE_MAX || pr_slice_find_slice(f->cipher, PR_SLICE_LIT("CHACHA")) != SIZE_MAX;
    f->cipher_bits = pr_slice_str(long_key && pr_slice_find_slice(f->cipher, PR_SLICE_LIT("128")) == SIZE_MAX ? "256" : "128");
    if (at != SIZE_MAX && pr_slice_iends(rest, good) && !pr_slice_iends(rest, bad)) {
        rest = pr_slice_from(rest, at + has.len);
        f->certificate = pr_slice_head(rest, rest.len - good.len);
        f->issuer = pr_buf_slice(&c->tls_issuer);
    }
}

static void set_facts(struct check_context *x, struct pr_slice helo)
{
    struct ing_milter_facts *f = ing_milters_facts(milters_of(x));
    if (x->client->name_given)
        ing_milters_name(milters_of(x), ing_session_client_name(x->session));
    f->client_port = x->client->port;
    f->local_port = x->client->local_port;
    f->local_address = pr_slice_str(x->client->local_text);
    f->helo = helo;
    f->protocol = ing_session_protocol(x->session);
    f->login = ing_session_login(x->session);
    f->auth_type = f->login.len > 0 ? pr_slice_str(x->client->auth_type) : pr_slice("", 0);
    ing_milter_tls(x->client, f);
}

static bool open_content(struct check_context *x, bool own_report)
{
    if (own_report)
        return true;
    set_facts(x, ing_session_helo(x->session));
    ing_milters_facts(milters_of(x))->id = ing_upload_token(x->upload);
    return ing_upload_judge(x->upload, milters_of(x), x->policy->config);
}

static void take_verdict(struct check_context *x)
{
    const struct ing_verdict v = ing_milters_verdict(milters_of(x));
    if (v.reply == NULL)
        return;
    x->verdict = v;
    if (x->question->stage == ING_AT_RCPT && x->question->command.len == 0)
        ing_milters_drop_rcpt(milters_of(x));
}

static void on_done(void *data)
{
    struct check_context *x = data;
    take_verdict(x);
    x->resume(x);
}

static bool ask(struct check_context *x)
{
    static const enum ing_talk_stage stages[ING_STAGE_NR] = {
        [ING_AT_CONNECT] = ING_TALK_CONNECT, [ING_AT_HELO] = ING_TALK_HELO, [ING_AT_MAIL] = ING_TALK_MAIL,
        [ING_AT_RCPT] = ING_TALK_RCPT,       [ING_AT_DATA] = ING_TALK_DATA, [ING_AT_EOD] = ING_TALK_DATA,
    };
    const struct ing_question *q = x->question;
    struct milters *ms = milters_of(x);
    bool unknown = q->command.len > 0;
    if (q->stage == ING_AT_RCPT && q->relays && !x->verdict.relay)
        return true; /* it is refused anyway */
    set_facts(x, q->stage == ING_AT_HELO && !unknown ? q->helo : ing_session_helo(x->session));
    if (q->stage == ING_AT_HELO && !unknown) {
        ing_milters_greet(ms);
    } else if (q->from != NULL) {
        ing_milters_mail(ms, q->from);
    } else if (q->to != NULL && !ing_milters_rcpt(ms, q->to)) {
        ing_verdict_refuse(&x->verdict, ING_R_MEMORY, NULL);
        return true;
    }
    bool done = unknown ? ing_milters_unknown(ms, q->command, on_done, x) : ing_milters_run(ms, stages[q->stage], NULL, on_done, x);
    if (done)
        take_verdict(x);
    return done;
}

static void stop(struct check_context *x) { ing_milters_stop(milters_of(x)); }

static void fini(struct check_context *x) { ing_milters_free(*(struct milters **)x->state); }

const struct check ing_check_milters = {
    .filtered_too = true,
    .state_size = sizeof(struct milters *), .stages = asked_stages, .ask = ask, .abort = stop, .open = open_content, .fini = fini};
