/* One function per condition. One that has to wait is called again for the same rule; `step` records its progress. */
#include "common/filter/access/access_internal.h"

#include "common/sys/ip_text.h"

/* ---- conditions without look-ups ---- */

#define KNOWN(name, expression)                                                                   \
    enum answer pr_condition_##name(struct pr_access_run *r, const struct pr_conf_rule *rule)     \
    {                                                                                             \
        const struct pr_access_facts *f = &r->facts;                                              \
        (void)rule;                                                                               \
        (void)f;                                                                                  \
        return yes_if(expression);                                                                \
    }

/* A name with a dot whose last label is not a number, or an address literal. */
static bool is_full(struct pr_slice domain)
{
    if (domain.len > 0 && domain.ptr[0] == '[')
        return true;
    if (domain.len > 0 && domain.ptr[domain.len - 1] == '.')
        domain.len--;
    size_t dot = pr_slice_rfind(domain, '.');
    uint64_t number;
    return dot != SIZE_MAX && dot > 0 && pr_parse_u64(pr_slice_from(domain, dot + 1), UINT64_MAX, &number) != 0;
}

static bool is_partial(const struct mail_address *a)
{
    return a != NULL && a->kind == MAIL_ADDRESS_DOMAIN && !is_full(a->domain);
}

/* As in Postfix: a host name with or without dots, an address, or an address literal. */
static bool is_valid_helo(struct pr_slice name)
{
    struct in6_addr address;
    bool numeric = true;
    if (name.len > 1 && name.ptr[name.len - 1] == '.')
        name.len--;
    for (size_t i = 0; i < name.len; i++)
        numeric = numeric && (pr_is_digit(name.ptr[i]) || name.ptr[i] == '.');
    return pr_ip_parse(name, &address) || pr_mail_literal_valid(name) || (!numeric && pr_mail_domain_valid(name, false));
}

KNOWN(any, true)
KNOWN(trusted_network, f->trusted)
KNOWN(authenticated, f->login.len > 0)
KNOWN(unauth_destination, f->relays)
KNOWN(non_fqdn_helo, f->helo.len > 0 && !(is_full(f->helo) && pr_mail_helo_valid(f->helo)))
KNOWN(non_fqdn_sender, f->bare_sender || is_partial(f->sender))
KNOWN(non_fqdn_recipient, f->bare_recipient || is_partial(f->recipient))
KNOWN(invalid_helo, f->helo.len > 0 && !is_valid_helo(f->helo))
KNOWN(auth_destination, f->recipient != NULL && !f->foreign)
KNOWN(foreign_destination, f->recipient != NULL && f->foreign)
KNOWN(plaintext_session, !f->tls)
KNOWN(verified_certificate, f->certificate_verified)
KNOWN(multi_recipient_bounce, f->sender != NULL && f->sender->kind == MAIL_ADDRESS_NULL &&
                                  f->n_rcpts > (f->stage == PR_ACCESS_RCPT && pr_access_in_list(r) ? 0U : 1U))

/* ---- names of the client ---- */

static enum answer of_name(struct pr_access_run *r, bool reverse_only)
{
    if (r->facts.address == NULL)
        return ANSWER_NO; /* the sendmail command: a client without an address needs no name */
    if (pr_access_client_name(r) == ANSWER_WAIT)
        return ANSWER_WAIT;
    if (r->n_names > 0)
        pr_buf_printf(&r->detail, "%s", r->names[r->name_state == NAME_TRUE ? r->name : 0]);
    if (r->name_state == NAME_FAILED && (r->n_names == 0 || !reverse_only))
        return ANSWER_UNSURE;
    return yes_if(reverse_only ? r->n_names == 0 : r->name_state != NAME_TRUE);
}

enum answer pr_condition_no_reverse_client(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    (void)rule;
    return of_name(r, true);
}

enum answer pr_condition_unknown_client(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    (void)rule;
    return of_name(r, false);
}

/* ---- domains ---- */

static void on_dns(void *data, uint64_t id, const struct pr_dns_answer *answer)
{
    struct pr_access_run *r = data;
    (void)id;
    r->dns_id = 0;
    r->dns = answer->status;
    r->null_mx = answer->mx != NULL && answer->n == 1 && answer->mx[0].host[0] == '\0';
    pr_access_heard(r);
}

/* Would mail to the domain be undeliverable (RFC 5321 5.1)? A domain with a null MX takes none (RFC 7505). */
static enum answer unknown_domain(struct pr_access_run *r, struct pr_slice domain)
{
    enum { BEGIN, MX, ADDRESS };
    if (domain.len == 0 || domain.ptr[0] == '[')
        return ANSWER_NO;
    if (domain.ptr[domain.len - 1] == '.')
        domain.len--;
    if (r->access->resolver == NULL)
        return ANSWER_UNSURE;
    if (r->dns_id != 0)
        return ANSWER_WAIT;
    if (r->step == BEGIN) {
        pr_buf_clear(&r->value);
        if (pr_mail_domain_ascii(domain, &r->value) != 0)
            return ANSWER_YES; /* the DNS cannot have such a name */
        r->step = MX;
        r->dns_id = pr_resolver_mx(r->access->resolver, pr_buf_slice(&r->value), on_dns, r);
        return ANSWER_WAIT;
    }
    if (r->step == MX && r->dns == PR_DNS_NODATA) {
        r->step = ADDRESS;
        r->dns_id = pr_resolver_addr(r->access->resolver, pr_buf_slice(&r->value), AF_UNSPEC, on_dns, r);
        return ANSWER_WAIT;
    }
    pr_buf_printf(&r->detail, "%.*s: %s", PR_SLICE_ARG(domain), r->null_mx ? "takes no mail" : pr_dns_status_names[r->dns]);
    return r->dns == PR_DNS_TEMP ? ANSWER_UNSURE : yes_if(r->dns != PR_DNS_OK || r->null_mx);
}

enum answer pr_condition_unknown_helo(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    (void)rule;
    return unknown_domain(r, r->facts.helo);
}

static enum answer unknown_of(struct pr_access_run *r, const struct mail_address *a)
{
    enum answer known = a == NULL || a->kind != MAIL_ADDRESS_DOMAIN ? ANSWER_NO : pr_access_classify(r, a);
    if (known != ANSWER_YES)
        return known;
    bool ends_here = r->domain_class != PR_DOMAIN_FOREIGN && r->domain_class != PR_DOMAIN_RELAY; /* so it needs no DNS records */
    return ends_here ? ANSWER_NO : unknown_domain(r, a->domain);
}

enum answer pr_condition_unknown_sender_domain(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    (void)rule;
    return unknown_of(r, r->facts.sender);
}

enum answer pr_condition_unknown_recipient_domain(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    (void)rule;
    return unknown_of(r, r->facts.recipient);
}

/* ---- policy servers ---- */

/* The host asks them: it knows more about the client, and whoever only explains the rules must not change what a server
 * remembers. */
enum answer pr_condition_policy_service(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    if (r->ops->ask == NULL) {
        pr_buf_printf(&r->detail, "%s is asked only about mail", rule->service);
        return ANSWER_NO;
    }
    if (r->step == 0) {
        if (pr_access_client_name(r) == ANSWER_WAIT)
            return ANSWER_WAIT;
        struct pr_access_client client = pr_access_client_found(r);
        r->step = 1;
        r->ops->ask(r->data, rule->service, &client);
    }
    if (!r->heard)
        return ANSWER_WAIT;
    pr_buf_printf(&r->detail, "%s: %.*s", rule->service, PR_SLICE_ARG(pr_buf_slice(&r->value)));
    return ANSWER_YES;
}

/* ---- does the address exist? ---- */

static enum answer unverified(struct pr_access_run *r, const struct mail_address *a, bool sender)
{
    if (a == NULL || a->kind == MAIL_ADDRESS_NULL)
        return ANSWER_NO;
    if (r->ops->exists == NULL) {
        pr_buf_str(&r->detail, "the next hop is asked only about mail");
        return ANSWER_NO;
    }
    if (r->step == 0) {
        r->step = 1;
        r->ops->exists(r->data, a, sender);
    }
    if (!r->heard)
        return ANSWER_WAIT;
    pr_buf_add(&r->detail, pr_buf_slice(&r->value));
    return ANSWER_YES;
}

enum answer pr_condition_unverified_sender(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    (void)rule;
    return unverified(r, r->facts.sender, true);
}

enum answer pr_condition_unverified_recipient(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    (void)rule;
    return unverified(r, r->facts.recipient, false);
}

enum answer pr_condition_class(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    pr_buf_str(&r->detail, rule->class_);
    return ANSWER_YES; /* the run goes on with the rules of the class */
}

enum answer pr_condition_list(struct pr_access_run *r, const struct pr_conf_rule *rule) { return pr_condition_class(r, rule); }

/* Never for those who may relay, and not for mail that is refused anyway. */
enum answer pr_condition_greylist(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    const struct pr_access_facts *f = &r->facts;
    (void)rule;
    if (f->trusted || f->login.len > 0 || f->relays || f->address == NULL || f->recipient == NULL)
        return ANSWER_NO;
    if (r->ops->greylist == NULL) {
        pr_buf_str(&r->detail, "an untrusted client's first message is deferred");
        return ANSWER_NO;
    }
    if (r->step == 0) {
        r->step = 1;
        r->ops->greylist(r->data);
    }
    if (!r->heard)
        return ANSWER_WAIT;
    pr_buf_add(&r->detail, pr_buf_slice(&r->value));
    return ANSWER_YES;
}
