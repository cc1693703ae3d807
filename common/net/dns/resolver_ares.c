/* resolver_ares.c - the calls that differ between versions of c-ares. 1.28 replaced them, and 1.18 (Debian 12) has
 * only the old ones. */
#include <net/if.h>
#include <stdio.h>

#include "common/net/dns/resolver_internal.h"
#include "common/sys/ip_text.h"

enum { DNS_PORT = 53 };

static union address server_address(const struct pr_resolver *r, int family, const void *ip, uint16_t port)
{
    union address a;
    port = htons(port != 0 ? port : r->o.port != 0 ? r->o.port : DNS_PORT);
    if (family == AF_INET) {
        a.four = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = port};
        memcpy(&a.four.sin_addr, ip, sizeof a.four.sin_addr);
    } else {
        a.six = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = port};
        memcpy(&a.six.sin6_addr, ip, sizeof a.six.sin6_addr);
    }
    return a;
}

static void note_timeout(const struct question *q, bool timed_out)
{
    if (timed_out && q->resolver->n_servers > 1)
        q->resolver->first.suspect = true;
}

#if ARES_VERSION >= 0x011c00

static void on_record(void *q, ares_status_t status, size_t timeouts, const ares_dns_record_t *record)
{
    unsigned char *bytes = NULL;
    size_t n = 0;
    note_timeout(q, timeouts > 0);
    if (record != NULL && ares_dns_write(record, &bytes, &n) != ARES_SUCCESS)
        status = ARES_EBADRESP;
    pr_resolver_ares_done(q, (int)status, pr_slice(bytes, n));
    ares_free_string(bytes);
}

void pr_resolver_ares_send(struct question *q, struct pr_slice packet)
{
    ares_dns_record_t *record = NULL;
    if (ares_dns_parse((const unsigned char *)packet.ptr, packet.len, 0, &record) == ARES_SUCCESS)
        (void)ares_send_dnsrec(q->resolver->channel, record, on_record, q, NULL); /* errors go to on_record too */
    else
        pr_resolver_ares_done(q, ARES_EBADNAME, pr_slice(NULL, 0));
    ares_dns_record_destroy(record);
}

/* The list reads "192.0.2.1:53,[fe80::1]:53%eth0". */
size_t pr_resolver_ares_servers(const struct pr_resolver *r, union address ret[SERVERS_MAX])
{
    char *list = ares_get_servers_csv(r->channel);
    size_t n = 0;
    for (struct pr_slice rest = pr_slice_str(list != NULL ? list : ""); rest.len > 0 && n < SERVERS_MAX;) {
        struct pr_slice interface, server = pr_slice_cut(pr_slice_cut(rest, ',', &rest), '%', &interface);
        size_t colon = pr_slice_rfind(server, ':');
        struct in6_addr ip;
        uint64_t port;
        if (colon == SIZE_MAX || pr_parse_u64(pr_slice_from(server, colon + 1), UINT16_MAX, &port) != 0)
            continue;
        bool six = server.ptr[0] == '[';
        if (!pr_ip_parse(six ? pr_slice(server.ptr + 1, colon - 2) : pr_slice(server.ptr, colon), &ip))
            continue;
        ret[n++] = server_address(r, six ? AF_INET6 : AF_INET, &ip.s6_addr[six ? 0 : 12], (uint16_t)port);
        char name[IF_NAMESIZE];
        if (six && interface.len > 0 && snprintf(name, sizeof name, "%.*s", PR_SLICE_ARG(interface)) < IF_NAMESIZE)
            ret[n - 1].six.sin6_scope_id = if_nametoindex(name);
    }
    ares_free_string(list);
    return n;
}

#else

static void on_packet(void *q, int status, int timeouts, unsigned char *bytes, int n)
{
    note_timeout(q, timeouts > 0);
    pr_resolver_ares_done(q, status, pr_slice(bytes, bytes != NULL ? (size_t)n : 0));
}

void pr_resolver_ares_send(struct question *q, struct pr_slice packet)
{
    ares_send(q->resolver->channel, (const unsigned char *)packet.ptr, (int)packet.len, on_packet, q);
}

size_t pr_resolver_ares_servers(const struct pr_resolver *r, union address ret[SERVERS_MAX])
{
    struct ares_addr_port_node *list = NULL;
    size_t n = 0;
    if (ares_get_servers_ports(r->channel, &list) != ARES_SUCCESS)
        return 0;
    for (const struct ares_addr_port_node *s = list; s != NULL && n < SERVERS_MAX; s = s->next)
        ret[n++] = server_address(r, s->family, &s->addr, (uint16_t)s->udp_port);
    ares_free_data(list);
    return n;
}

#endif
