/* doctor_visits.c - opens an unsubscribe link and offers a bounce, at the addresses that the DNS gives to receivers.
 * Neither changes anything: the link is only read, and the bounce ends after RCPT. */
#include <stdlib.h>

#include "common/conf/feedback.h"
#include "common/conf/parse/value.h"
#include "common/delivery/feedback/unsubscribe.h"
#include "common/net/client/libcurl.h"
#include "common/sys/ip_text.h"
#include "deploy/cli/base/dns.h"
#include "deploy/cli/base/smtp_client.h"
#include "deploy/cli/commands/doctor/doctor.h"

enum { VISITS_MAX = 8, PAGE_MAX = 65536 };

static const char unreached[] = "open the port in the firewall and let an ingress listen there; if this machine cannot "
                                "reach its own public address, try it from outside";

struct visitor {
    struct doctor *d;
    struct cli_dns dns;
    struct pr_arena arena;
    struct verp_rules rules;
};

/* Clients fall back to IPv4, so IPv6 counts only for a host that has nothing else. */
static const struct policy_answer *addresses_of(struct visitor *v, struct pr_slice host)
{
    const struct policy_answer *a = cli_dns_ask(&v->dns, POLICY_A, host);
    return a->n > 0 || a->status == POLICY_FAILED ? a : cli_dns_ask(&v->dns, POLICY_AAAA, host);
}

static size_t on_page(char *bytes, size_t size, size_t n, void *data)
{
    struct pr_buf *page = data;
    pr_buf_add(page, pr_slice_head(pr_slice(bytes, size * n), PAGE_MAX - page->len));
    return size * n;
}

static void open_link(struct visitor *v, const struct pr_libcurl *lib, const char *link, const struct in6_addr *at)
{
    char text[INET6_ADDRSTRLEN];
    const char *address = pr_ip_text(at, text), *url = v->d->api.config->feedback.unsubscribe.url;
    struct pr_buf page = {0};
    struct curl_slist *route = lib->curl_slist_append(
        NULL, pr_arena_printf(&v->arena, IN6_IS_ADDR_V4MAPPED(at) ? "::%s:" : "::[%s]:", address));
    CURL *e = pr_curl_new(lib, &(struct pr_curl_options){.url = link,
                                                         .ca_file = getenv("SSL_CERT_FILE"),
                                                         .timeout_ms = v->d->api.timeout_ms,
                                                         .on_answer = on_page,
                                                         .data = &page});
    (void)lib->curl_easy_setopt(e, CURLOPT_CONNECT_TO, route);
    CURLcode code = lib->curl_easy_perform(e);
    bool silent = code == CURLE_OPERATION_TIMEDOUT || code == CURLE_COULDNT_CONNECT;
    if (code != CURLE_OK)
        cli_doctor_find(v->d, "unsubscribe", silent ? DOCTOR_WARNING : DOCTOR_BAD,
                        silent ? unreached : "serve a current, public certificate for this name, with its whole chain",
                        "%s at %s: %s", url, address, lib->curl_easy_strerror(code));
    else if (strstr(pr_buf_cstr(&page), "value=\"One-Click\"") == NULL)
        cli_doctor_find(v->d, "unsubscribe", DOCTOR_BAD,
                        "pass this URL on to feedback.unsubscribe.address, without a redirect, and give all machines "
                        "the same feedback.keys",
                        "%s at %s answers a valid link with another page", url, address);
    else
        cli_doctor_find(v->d, "unsubscribe", DOCTOR_GOOD, NULL, "%s at %s accepts our links", url, address);
    lib->curl_easy_cleanup(e);
    lib->curl_slist_free_all(route);
    pr_buf_fini(&page);
}

static void visit_links(struct visitor *v, const char *url)
{
    const struct unsubscribe_wish wish = {.tenant = PR_SLICE_LIT("default"),
                                          .address = PR_SLICE_LIT("doctor@postrider.invalid")};
    const char *name = url + strcspn(url, "/");
    name += strspn(name, "/[");
    struct pr_slice host = pr_slice(name, strcspn(name, name[-1] == '[' ? "]" : ":/"));
    struct in6_addr address;
    const struct policy_answer literal = {.n = 1, .addrs = &address};
    const struct policy_answer *a = pr_conf_parse_address(host, &address) ? &literal : addresses_of(v, host);
    struct pr_buf link = {0}, why = {0};
    struct pr_libcurl lib;
    if (a->n == 0)
        cli_doctor_find(v->d, "unsubscribe", a->status == POLICY_FAILED ? DOCTOR_WARNING : DOCTOR_BAD,
                        "publish its address, or correct feedback.unsubscribe.url", "the DNS gives no address for %s",
                        url);
    else if (pr_libcurl_load(&lib, &why) != 0)
        cli_doctor_find(v->d, "unsubscribe", DOCTOR_WARNING, NULL, "not checked: %s", pr_buf_cstr(&why));
    else if (pr_unsubscribe_link(&v->rules.keys, &wish, pr_slice_str(url), &link))
        for (size_t i = 0; i < a->n && i < VISITS_MAX; i++)
            open_link(v, &lib, pr_buf_cstr(&link), &a->addrs[i]);
    pr_buf_fini(&link);
    pr_buf_fini(&why);
}

/* A refusal is only a warning, because rules about clients may treat this machine differently from a receiver. */
static void offer_bounce(struct visitor *v, const char *rcpt, struct pr_slice host, const struct in6_addr *at)
{
    const struct pr_config *c = v->d->api.config;
    char text[INET6_ADDRSTRLEN];
    const struct pr_hostport to = {.host = pr_arena_printf(&v->arena, "%s", pr_ip_text(at, text)),
                                   .port = (uint16_t)c->delivery.smtp_port};
    const struct smtp_envelope envelope = {.mail = "MAIL FROM:<>", .rcpts = &rcpt, .n_rcpts = 1, .verify = true};
    const struct smtp_job job = {
        .to = &to, .helo = c->hostname, .deadline_ms = cli_now_ms() + v->d->api.timeout_ms, .envelope = &envelope};
    struct smtp_result r;
    int rc = cli_smtp_send(&job, &r);
    if (rc != PR_OK)
        cli_doctor_find(v->d, "bounces", DOCTOR_WARNING, unreached, "%.*s at %s does not answer on port %u",
                        PR_SLICE_ARG(host), to.host, to.port);
    else if (r.code / 100 != 2)
        cli_doctor_find(v->d, "bounces", DOCTOR_WARNING,
                        "the MX record must lead to an ingress that has the same feedback.keys and needs no login",
                        "%.*s at %s refuses a bounce: %s", PR_SLICE_ARG(host), to.host, pr_buf_cstr(&r.reply));
    else
        cli_doctor_find(v->d, "bounces", DOCTOR_GOOD, NULL, "%.*s at %s accepts them", PR_SLICE_ARG(host), to.host);
    pr_buf_fini(&r.reply);
}

/* The checks of the domain report missing records. */
static void visit_exchangers(struct visitor *v, struct pr_slice domain)
{
    const struct policy_answer *mx = cli_dns_ask(&v->dns, POLICY_MX, domain);
    struct pr_buf path = {0};
    bool made = pr_verp_address(&v->rules, &(struct verp_name){0}, (pr_wall){cli_wall_ms()}, domain, &path);
    const char *rcpt = pr_arena_printf(&v->arena, "RCPT TO:<%s>", pr_arena_take_cstr(&v->arena, &path));
    for (size_t i = 0, visits = 0; made && i < mx->n; i++) {
        const struct policy_answer *a = addresses_of(v, mx->texts[i]);
        for (size_t k = 0; k < a->n && visits < VISITS_MAX; k++, visits++)
            offer_bounce(v, rcpt, mx->texts[i], &a->addrs[k]);
    }
}

void cli_doctor_visit(struct doctor *d, const char *return_path)
{
    struct visitor v = {.d = d};
    pr_config_verp_rules(d->api.config, &v.rules);
    cli_dns_init(&v.dns, pr_buf_cstr(&d->servers), d->api.timeout_ms * VISITS_MAX * 2);
    if (pr_config_makes_links(d->api.config))
        visit_links(&v, d->api.config->feedback.unsubscribe.url);
    if (return_path != NULL)
        visit_exchangers(&v, pr_slice_str(return_path));
    cli_dns_fini(&v.dns);
    pr_arena_fini(&v.arena);
}
