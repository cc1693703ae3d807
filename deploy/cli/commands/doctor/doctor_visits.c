/* doctor_visits.c - opens an unsubscribe link and offers a bounce, at the addresses that the DNS gives to receivers.
 * Neither changes anything: the link is only read, and the bounce ends after RCPT. */
#include "common/conf/feedback.h"
#include "common/sys/ip_text.h"
#include "deliverer/shell/checkup/link_visit.h"
#include "deploy/cli/base/smtp_client.h"
#include "deploy/cli/commands/doctor/doctor.h"

struct visitor {
    struct doctor *d;
    struct pr_blocking_dns dns;
    struct pr_arena arena;
    struct verp_rules rules;
};

static void on_link(void *doctor, const char *path, const struct sender_finding *f)
{
    (void)path;
    cli_doctor_take(doctor, "unsubscribe", "", f);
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
        cli_doctor_find(v->d, "bounces", DOCTOR_WARNING, DLV_VISIT_UNREACHED, "%.*s at %s does not answer on port %u",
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
    const struct policy_answer *mx = pr_blocking_dns_ask(&v->dns, POLICY_MX, domain);
    struct pr_buf path = {0};
    bool made = pr_verp_address(&v->rules, &(struct verp_name){0}, (pr_wall){cli_wall_ms()}, domain, &path);
    const char *rcpt = pr_arena_printf(&v->arena, "RCPT TO:<%s>", pr_arena_take_cstr(&v->arena, &path));
    for (size_t i = 0, visits = 0; made && i < mx->n; i++) {
        const struct policy_answer *a = dlv_visit_addresses(&v->dns, mx->texts[i]);
        for (size_t k = 0; k < a->n && visits < DLV_VISITS_MAX; k++, visits++)
            offer_bounce(v, rcpt, mx->texts[i], &a->addrs[k]);
    }
}

void cli_doctor_visit(struct doctor *d, const char *return_path)
{
    struct visitor v = {.d = d};
    pr_config_verp_rules(d->api.config, &v.rules);
    pr_blocking_dns_init(&v.dns, pr_buf_cstr(&d->servers), d->api.timeout_ms * DLV_VISITS_MAX * 2);
    if (pr_config_makes_links(d->api.config))
        dlv_link_visit(&(struct dlv_link_visit){d->api.config, &v.dns, d->api.timeout_ms, .to = {on_link, d}});
    if (return_path != NULL)
        visit_exchangers(&v, pr_slice_str(return_path));
    pr_blocking_dns_fini(&v.dns);
    pr_arena_fini(&v.arena);
}
