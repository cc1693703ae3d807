#include "ingress/shell/milter/milter_check.h"

#include "ingress/shell/smtp/connection_internal.h"
#include "ingress/shell/milter/milters.h"

unsigned ing_milter_stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    for (size_t i = 0; i < config->ingress.n_milters; i++)
        if (pr_conf_milter_applies(&config->ingress.milters[i], listener->name))
            return 1u << ING_AT_CONNECT | 1u << ING_AT_HELO | 1u << ING_AT_MAIL | 1u << ING_AT_RCPT | 1u << ING_AT_DATA |
                   (unsigned)ING_ASKS_UNKNOWN;
    return 0;
}

void ing_milter_begin(struct connection *c)
{
    ing_milters_free(c->milters);
    c->milters = c->listener->conf->filtered ? NULL : ing_milters_new(c->lookups, c->listener->conf->name, c->has_addr ? &c->addr : NULL);
}

/* tls_text: "TLSv1.3 with cipher NAME, client certificate SUBJECT verified" */
void ing_milter_tls(const struct connection *c, struct ing_milter_facts *f)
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

static void set_facts(struct connection *c, struct pr_slice helo)
{
    struct ing_milter_facts *f = ing_milters_facts(c->milters);
    f->client_port = c->port;
    f->local_port = c->local_port;
    f->local_address = pr_slice_str(c->local_text);
    f->helo = helo;
    f->protocol = PR_SLICE_LIT("ESMTP");
    f->login = ing_session_login(c->session);
    f->auth_type = f->login.len > 0 ? pr_slice_str(c->auth_type) : pr_slice("", 0);
    ing_milter_tls(c, f);
}

bool ing_milter_content(struct connection *c)
{
    set_facts(c, ing_session_helo(c->session));
    ing_milters_facts(c->milters)->id = ing_upload_token(c->upload);
    return ing_upload_judge(c->upload, c->milters, c->policy->config);
}

static enum check_answer answer(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict)
{
    const struct ing_verdict v = ing_milters_verdict(c->milters);
    if (v.reply == NULL)
        return ING_CHECK_ACCEPT;
    *verdict = v;
    if (q->stage == ING_AT_RCPT && q->command.len == 0)
        ing_milters_drop_rcpt(c->milters);
    return ING_CHECK_REFUSE;
}

static void on_done(void *data)
{
    struct connection *c = data;
    ing_checks_go_on(c, answer(c, c->question, &c->verdict));
}

enum check_answer ing_milter_ask(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict)
{
    static const struct mail_reply full = {452, "4.3.1", "Insufficient system storage, try again later"};
    static const enum ing_talk_stage stages[ING_STAGE_NR] = {
        [ING_AT_CONNECT] = ING_TALK_CONNECT, [ING_AT_HELO] = ING_TALK_HELO, [ING_AT_MAIL] = ING_TALK_MAIL,
        [ING_AT_RCPT] = ING_TALK_RCPT,       [ING_AT_DATA] = ING_TALK_DATA, [ING_AT_EOD] = ING_TALK_DATA,
    };
    if (c->milters == NULL || (q->stage == ING_AT_RCPT && q->relays && !verdict->relay))
        return ING_CHECK_ACCEPT; /* the second is refused anyway */
    if (q->command.len > 0) {
        set_facts(c, ing_session_helo(c->session));
        return ing_milters_unknown(c->milters, q->command, on_done, c) ? answer(c, q, verdict) : ING_CHECK_WAIT;
    }
    set_facts(c, q->stage == ING_AT_HELO ? q->helo : ing_session_helo(c->session));
    if (q->stage == ING_AT_HELO) {
        ing_milters_greet(c->milters);
    } else if (q->stage == ING_AT_MAIL) {
        ing_milters_mail(c->milters, q->from);
    } else if (q->stage == ING_AT_RCPT && !ing_milters_rcpt(c->milters, q->to)) {
        verdict->reply = &full;
        verdict->reason = ING_WHY_MEMORY;
        return ING_CHECK_REFUSE;
    }
    return ing_milters_run(c->milters, stages[q->stage], NULL, on_done, c) ? answer(c, q, verdict) : ING_CHECK_WAIT;
}

void ing_milter_abort(struct connection *c)
{
    ing_milters_stop(c->milters);
}
