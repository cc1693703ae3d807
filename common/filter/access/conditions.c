/* One function per condition. One that has to wait is called again for the same rule; `step` records its progress. */
#include "common/filter/access/access_internal.h"

#include <arpa/inet.h>

#include "common/sys/ip_text.h"

/* ---- conditions without look-ups ---- */

static enum answer yes_if(bool yes) { return yes ? ANSWER_YES : ANSWER_NO; }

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

KNOWN(any, true)
KNOWN(trusted_network, f->trusted)
KNOWN(authenticated, f->login.len > 0)
KNOWN(unauth_destination, f->relays)
KNOWN(non_fqdn_helo, f->helo.len > 0 && !(is_full(f->helo) && pr_mail_helo_valid(f->helo)))
KNOWN(non_fqdn_sender, is_partial(f->sender))
KNOWN(non_fqdn_recipient, is_partial(f->recipient))
KNOWN(sender_login_mismatch, f->login_mismatch)
KNOWN(multi_recipient_bounce, f->sender != NULL && f->sender->kind == MAIL_ADDRESS_NULL && f->n_rcpts > 1)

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
    return a == NULL || a->kind != MAIL_ADDRESS_DOMAIN ? ANSWER_NO : unknown_domain(r, a->domain);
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

/* ---- tables ---- */

static void on_value(void *data, enum pr_table_status status, struct pr_slice value)
{
    struct pr_access_run *r = data;
    r->table_id = 0;
    r->heard = true;
    r->found = status;
    pr_buf_clear(&r->value);
    pr_buf_add(&r->value, value);
    pr_access_heard(r);
}

/* Looks up the keys from `step` on, until one is found. */
static enum answer ask_table(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    for (; r->step < r->keys.n; r->step++) {
        struct pr_slice key = pr_access_key(&r->keys, r->step);
        if (r->table_id != 0)
            return ANSWER_WAIT;
        if (!r->heard)
            r->table_id = pr_table_find(r->access->tables, pr_slice_str(rule->table), key, on_value, r);
        if (!r->heard)
            return ANSWER_WAIT;
        r->heard = false;
        r->table_id = 0;
        if (r->found == PR_TABLE_NOT_FOUND)
            continue;
        pr_buf_printf(&r->detail, "%.*s: %.*s", PR_SLICE_ARG(key), PR_SLICE_ARG(pr_buf_slice(&r->value)));
        return r->found == PR_TABLE_FOUND ? ANSWER_YES : ANSWER_UNSURE;
    }
    return ANSWER_NO;
}

static enum pr_table_type type_of(const struct pr_access_run *r, const char *table)
{
    const struct pr_config *c = r->access->config;
    for (size_t i = 0; i < c->n_tables; i++)
        if (strcmp(c->tables[i].name, table) == 0)
            return c->tables[i].type;
    return PR_TABLE_INLINE;
}

/* One of the keys is the client's name. If it could not be looked up, the table may have a matching entry, so the
 * answer is "unsure" and not "no". */
static enum answer ask_with_name(struct pr_access_run *r, const struct pr_conf_rule *rule, enum pr_table_type type)
{
    enum answer answer = ask_table(r, rule);
    bool nameless = type != PR_TABLE_CIDR && r->name_state == NAME_FAILED;
    return answer == ANSWER_NO && nameless ? ANSWER_UNSURE : answer;
}

enum answer pr_condition_client_table(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    enum pr_table_type type = type_of(r, rule->table);
    char text[INET6_ADDRSTRLEN] = "";
    if (r->keys.n > 0)
        return ask_with_name(r, rule, type);
    if (r->facts.address == NULL)
        return ANSWER_NO;
    if (type != PR_TABLE_CIDR && pr_access_client_name(r) == ANSWER_WAIT)
        return ANSWER_WAIT;
    if (type != PR_TABLE_CIDR && r->name_state == NAME_TRUE)
        pr_access_keys_domain(&r->keys, pr_slice_str(r->names[r->name]), type == PR_TABLE_PCRE);
    (void)pr_ip_text(r->facts.address, text);
    pr_access_keys_address(&r->keys, pr_slice_str(text), type == PR_TABLE_PCRE || type == PR_TABLE_CIDR);
    return ask_with_name(r, rule, type);
}

enum answer pr_condition_helo_table(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    if (r->keys.n == 0)
        pr_access_keys_domain(&r->keys, r->facts.helo, type_of(r, rule->table) == PR_TABLE_PCRE);
    return ask_table(r, rule);
}

static enum answer mailbox_table(struct pr_access_run *r, const struct pr_conf_rule *rule, const struct mail_address *a)
{
    if (a == NULL)
        return ANSWER_NO;
    if (r->keys.n == 0)
        pr_access_keys_mailbox(&r->keys, a, r->access->config->rewrite.recipient_delimiter,
                               type_of(r, rule->table) == PR_TABLE_PCRE);
    return ask_table(r, rule);
}

enum answer pr_condition_sender_table(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    return mailbox_table(r, rule, r->facts.sender);
}

enum answer pr_condition_recipient_table(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    return mailbox_table(r, rule, r->facts.recipient);
}

/* ---- DNS lists ---- */

static enum answer of_score(struct pr_access_run *r, int64_t at_least, int64_t at_most)
{
    if (pr_access_client_score(r) == ANSWER_WAIT)
        return ANSWER_WAIT;
    if (r->listed.len > 0)
        pr_buf_printf(&r->detail, "score %lld: %s", (long long)r->score, pr_buf_cstr(&r->listed));
    return yes_if(r->score >= at_least && r->score <= at_most);
}

enum answer pr_condition_dnsbl(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    return of_score(r, rule->score, INT64_MAX);
}

enum answer pr_condition_dnswl(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    return of_score(r, INT64_MIN, -(int64_t)rule->score);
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

/* Never for those who may relay, and not for mail that is refused anyway. */
enum answer pr_condition_greylist(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    const struct pr_access_facts *f = &r->facts;
    (void)rule;
    if (f->trusted || f->login.len > 0 || f->relays || f->address == NULL || f->recipient == NULL)
        return ANSWER_NO;
    if (r->ops->greylist == NULL) {
        pr_buf_str(&r->detail, "a stranger's first message waits");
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
