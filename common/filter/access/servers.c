/* Access tables by a domain's mail servers, name servers or addresses: each host's name, then its addresses.
 *
 * As in Postfix, what the DNS does not answer matches nothing, because many working domains have one broken host. And a
 * match never permits, because anybody can name any host in a domain of their own (see access.c). */
#include "common/base/alloc.h"
#include "common/filter/access/access_internal.h"
#include "common/sys/ip_text.h"

enum { FIND_HOSTS, ASK_NAME, FIND_ADDRESSES, ASK_ADDRESSES };

static void on_hosts(void *data, uint64_t id, const struct pr_dns_answer *answer)
{
    struct pr_access_run *r = data;
    struct access_servers *s = r->servers;
    struct pr_slice parent;
    (void)id;
    (void)pr_slice_cut(s->domain, '.', &parent);
    r->dns_id = 0;
    r->phase = ASK_NAME;
    for (size_t i = 0; i < answer->n && s->n_names < SERVERS_MAX; i++)
        if (answer->mx[i].host[0] != '\0')
            s->names[s->n_names++] = pr_arena_dup(&r->arena, pr_slice_str(answer->mx[i].host));
    if (r->rule->lookup == PR_LOOKUP_MX && (answer->status == PR_DNS_NODATA || answer->status == PR_DNS_NXDOMAIN)) {
        s->names[s->n_names++] = s->domain; /* RFC 5321 5.1 */
    } else if (answer->status == PR_DNS_NODATA && parent.len > 0) {
        s->domain = parent;
        r->phase = FIND_HOSTS;
    }
    pr_access_heard(r);
}

static void on_host_addresses(void *data, uint64_t id, const struct pr_dns_answer *answer)
{
    struct pr_access_run *r = data;
    struct access_servers *s = r->servers;
    (void)id;
    r->dns_id = 0;
    r->phase = ASK_ADDRESSES;
    s->addresses = pr_arena_alloc(&r->arena, (answer->n + 1) * sizeof *s->addresses);
    s->n_addresses = answer->n;
    s->address = 0;
    for (size_t i = 0; i < answer->n; i++)
        s->addresses[i] = answer->addrs[i];
    pr_access_heard(r);
}

static enum answer ask_address(struct pr_access_run *r, const struct pr_conf_rule *rule, const struct in6_addr *address)
{
    char text[INET6_ADDRSTRLEN] = "";
    (void)pr_ip_text(address, text);
    pr_access_keys_clear(&r->keys);
    pr_access_keys_address(&r->keys, pr_slice_str(text), false);
    return pr_access_search(r, &rule->table, 1, 1);
}

/* A literal, or the address that some domains put in place of a host. */
static bool is_address(struct pr_slice name, struct in6_addr *ret)
{
    const struct pr_slice tag = PR_SLICE_LIT("IPv6:");
    if (pr_mail_literal_valid(name))
        name = pr_slice(name.ptr + 1, name.len - 2);
    return pr_ip_parse(pr_slice_istarts(name, tag) ? pr_slice_from(name, tag.len) : name, ret);
}

static enum answer ask_host(struct pr_access_run *r, const struct pr_conf_rule *rule, struct pr_slice name)
{
    struct access_servers *s = r->servers;
    struct in6_addr address;
    if (is_address(name, &address))
        return ask_address(r, rule, &address);
    if (r->phase == ASK_NAME) {
        pr_access_keys_clear(&r->keys);
        pr_access_keys_domain(&r->keys, name, false);
        enum answer answer = pr_access_search(r, &rule->table, 1, 1);
        if (answer != ANSWER_NO)
            return answer;
        r->phase = FIND_ADDRESSES;
        r->dns_id = pr_resolver_addr(r->access->resolver, name, AF_UNSPEC, on_host_addresses, r);
        return ANSWER_WAIT;
    }
    for (; s->address < s->n_addresses; s->address++) {
        enum answer answer = ask_address(r, rule, &s->addresses[s->address]);
        if (answer != ANSWER_NO)
            return answer;
    }
    r->phase = ASK_NAME;
    return ANSWER_NO;
}

static void begin_servers(struct pr_access_run *r, const struct pr_conf_rule *rule, struct pr_slice domain)
{
    struct access_servers *s = r->servers = pr_arena_zalloc(&r->arena, sizeof *s);
    struct in6_addr address;
    pr_buf_clear(&r->value);
    pr_mail_domain_normalize(domain, &r->value);
    s->domain = pr_arena_dup(&r->arena, pr_buf_slice(&r->value));
    if (rule->lookup == PR_LOOKUP_A || is_address(s->domain, &address)) {
        s->names[s->n_names++] = s->domain;
        r->phase = ASK_NAME;
    }
}

enum answer pr_access_servers(struct pr_access_run *r, const struct pr_conf_rule *rule, struct pr_slice domain)
{
    if (domain.len == 0)
        return ANSWER_NO;
    if (r->access->resolver == NULL)
        return ANSWER_UNSURE;
    if (r->servers == NULL)
        begin_servers(r, rule, domain);
    struct access_servers *s = r->servers;
    if (r->phase == FIND_HOSTS && r->dns_id == 0)
        r->dns_id = pr_resolver_records(r->access->resolver, rule->lookup == PR_LOOKUP_MX ? PR_DNS_MX : PR_DNS_NS,
                                        s->domain, on_hosts, r);
    if (r->dns_id != 0)
        return ANSWER_WAIT;
    for (; s->name < s->n_names; s->name++) {
        enum answer answer = ask_host(r, rule, s->names[s->name]);
        if (answer != ANSWER_NO)
            return answer;
    }
    return ANSWER_NO;
}
