/* setup.c - options of a run, and the mails that it sends. */
#include "script.h"

static bool on_respond(void *data, enum dlv_mechanism m, struct pr_slice challenge, struct pr_buf *out)
{
    static const struct pr_slice texts[DLV_MECHANISM_NR][3] = {
        [DLV_PLAIN] = {{"\0user\0secret", 12}},
        [DLV_LOGIN] = {{"", 0}, {"user", 4}, {"secret", 6}},
        [DLV_SCRAM_SHA_256] = {{"first", 5}, {"final", 5}, {"", 0}},
    };
    struct run *r = data;
    if (challenge.ptr == NULL)
        r->auth_step = 0;
    if (r->auth_step >= 3 || texts[m][r->auth_step].ptr == NULL)
        return false;
    if (m == DLV_SCRAM_SHA_256 && r->auth_step == 2)
        r->proven = pr_slice_eq_str(challenge, "v=good");
    pr_buf_add(out, texts[m][r->auth_step++]);
    return true;
}

static bool on_accept(void *data, enum dlv_mechanism m)
{
    const struct run *r = data;
    return m != DLV_SCRAM_SHA_256 || r->proven;
}

static void auth_option(struct run *r, struct pr_slice list)
{
    while (list.len > 0) {
        struct pr_slice name = pr_slice_cut(list, ',', &list);
        unsigned m = 0;
        while (m < DLV_MECHANISM_NR && !pr_slice_eq_str(name, dlv_mechanism_names[m]))
            m++;
        if (m == DLV_MECHANISM_NR)
            fail(r, "no such mechanism", name);
        r->auth.mechanisms |= 1u << m;
    }
    r->auth.data = r;
    r->auth.respond = on_respond;
    r->auth.accept = on_accept;
    r->options.auth = &r->auth;
}

static void client_option(struct run *r, struct pr_slice name, struct pr_slice value)
{
    struct dlv_client_options *o = &r->options;
    const struct {
        const char *name;
        uint64_t *at;
    } times[] = {{"greeting", &o->greeting_ms}, {"command", &o->command_ms}, {"tls_timeout", &o->tls_ms}, {"data", &o->data_ms},
                 {"block", &o->block_ms},       {"dot", &o->dot_ms},         {"quit", &o->quit_ms}};
    for (size_t i = 0; i < PR_ARRAY_LEN(times); i++)
        if (pr_slice_eq_str(name, times[i].name)) {
            *times[i].at = duration(r, value);
            return;
        }
    if (pr_slice_eq_str(name, "lmtp"))
        o->lmtp = true;
    else if (pr_slice_eq_str(name, "requiretls"))
        o->requiretls = true;
    else if (pr_slice_eq_str(name, "mails_max"))
        o->mails_max = (unsigned)number(r, value);
    else if (pr_slice_eq_str(name, "rcpts_max"))
        o->rcpts_max = (unsigned)number(r, value);
    else if (pr_slice_eq_str(name, "without"))
        o->without = (unsigned)number(r, value);
    else if (pr_slice_eq_str(name, "tls"))
        o->tls = pr_slice_eq_str(value, "never")           ? DLV_TLS_NEVER
                 : pr_slice_eq_str(value, "opportunistic") ? DLV_TLS_OPPORTUNISTIC
                 : pr_slice_eq_str(value, "implicit")      ? DLV_TLS_IMPLICIT
                                                           : DLV_TLS_REQUIRED;
    else if (pr_slice_eq_str(name, "auth"))
        auth_option(r, value);
    else if (pr_slice_eq_str(name, "auth_in_clear"))
        r->auth.in_clear = true;
    else
        fail(r, "unknown option", name);
}

static bool route_option(struct run *r, struct pr_slice name, struct pr_slice value)
{
    struct dlv_route_options *o = &r->route_options;
    if (pr_slice_eq_str(name, "hostname")) {
        o->hostname = value;
    } else if (pr_slice_eq_str(name, "own")) {
        size_t colon = pr_slice_rfind(value, ':');
        r->own[o->n_own++] = (struct dlv_endpoint){address(r, pr_slice_head(value, colon)),
                                                   (uint16_t)number(r, pr_slice_from(value, colon + 1))};
    } else if (pr_slice_eq_str(name, "refused")) {
        struct pr_slice bits, ip = pr_slice_cut(value, '/', &bits);
        struct in6_addr a = address(r, ip);
        r->refused[o->n_refused++] = (struct dlv_net){a, (unsigned)number(r, bits) + (dlv_addr_is_v4(&a) ? 96u : 0u)};
    } else if (pr_slice_eq_str(name, "ipv4")) {
        o->ipv4 = number(r, value) != 0;
    } else if (pr_slice_eq_str(name, "ipv6")) {
        o->ipv6 = number(r, value) != 0;
    } else if (pr_slice_eq_str(name, "seed")) {
        pr_rng_init(&r->rng, number(r, value));
    } else {
        return false;
    }
    return true;
}

void on_option(struct run *r, struct pr_slice rest)
{
    while (rest.len > 0) {
        struct pr_slice value, name = pr_slice_cut(word(&rest), '=', &value);
        if (!route_option(r, name, value))
            client_option(r, name, value);
    }
}

struct letter *letter(struct run *r, struct pr_slice id)
{
    uint64_t n = number(r, id);
    if (n >= MAILS)
        fail(r, "mail ids are below 8", id);
    return &r->mails[n];
}

void on_mail_setup(struct run *r, struct pr_slice rest)
{
    struct letter *m = r->current = letter(r, word(&rest));
    m->used = true;
    m->group = (struct mail_group){.rcpts = m->rcpts};
    m->content = PR_SLICE_LIT("Subject: x\r\n\r\nhello\r\n");
    while (rest.len > 0) {
        struct pr_slice value, name = pr_slice_cut(word(&rest), '=', &value);
        if (pr_slice_eq_str(name, "from"))
            m->envelope.sender = unescape(r, value);
        else if (pr_slice_eq_str(name, "body"))
            m->envelope.body = pr_slice_eq_str(value, "8bitmime") ? MAIL_BODY_8BITMIME : MAIL_BODY_BINARYMIME;
        else if (pr_slice_eq_str(name, "smtputf8"))
            m->envelope.smtputf8 = true;
        else if (pr_slice_eq_str(name, "requiretls"))
            m->envelope.requiretls = true;
        else if (pr_slice_eq_str(name, "callout"))
            m->envelope.kind = MAIL_KIND_CALLOUT;
        else if (pr_slice_eq_str(name, "ret"))
            m->envelope.ret = pr_slice_eq_str(value, "full") ? MAIL_RET_FULL : MAIL_RET_HDRS;
        else if (pr_slice_eq_str(name, "envid"))
            m->envelope.envid = unescape(r, value);
        else if (pr_slice_eq_str(name, "size"))
            m->size = number(r, value);
        else if (pr_slice_eq_str(name, "chunked"))
            m->chunked = true;
        else if (pr_slice_eq_str(name, "last"))
            m->last = true;
        else
            fail(r, "unknown property of a mail", name);
    }
}

void on_rcpt_setup(struct run *r, struct pr_slice rest)
{
    struct letter *m = r->current;
    struct mail_rcpt *p = &m->rcpts[m->group.n_rcpts++];
    p->address = unescape(r, word(&rest));
    while (rest.len > 0) {
        struct pr_slice value, name = pr_slice_cut(word(&rest), '=', &value);
        if (pr_slice_eq_str(name, "notify"))
            p->notify = (unsigned)number(r, value);
        else if (pr_slice_eq_str(name, "orcpt"))
            p->orcpt = unescape(r, value);
        else if (pr_slice_eq_str(name, "done"))
            p->status = MAIL_RCPT_DELIVERED;
        else
            fail(r, "unknown property of a recipient", name);
    }
}
