#include "deploy/cli/commands/doctor/stored_domain.h"

#include "common/base/scan.h"
#include "common/customers/domain/inspect.h"
#include "common/delivery/sender/facts.h"
#include "common/net/dns/blocking.h"

static struct pr_slice text_of(const json_t *o, const char *key, struct pr_arena *arena)
{
    return pr_arena_format(arena, "%s", cli_api_str(o, key));
}

static bool is_pending(const json_t *domain) { return strcmp(cli_api_str(domain, "state"), "pending") == 0; }

static json_t *stored(struct doctor *d, const char *plural, struct pr_slice name, struct pr_arena *arena)
{
    json_t *o = NULL;
    const char *path = pr_arena_printf(arena, "/api/v2/%s/%.*s", plural, PR_SLICE_ARG(name));
    if (cli_api_one(&d->api, "GET", path, NULL, &o) == CLI_OK && !cli_api_bool(o, "read_only"))
        return o;
    json_decref(o);
    return NULL;
}

/* A key of the configuration takes precedence. Behind a CNAME record, only the cluster knows which key is right. */
static void take_key(const json_t *domain, struct pr_arena *arena, struct sender_facts *facts)
{
    const json_t *signing = cli_api_find(json_object_get(domain, "keys"), "state", "signing");
    const json_t *record = cli_api_find(json_object_get(domain, "records"), "purpose", "dkim");
    struct pr_slice name = text_of(domain, "name", arena);
    if (facts->n_keys > 0 && !facts->service_keys && pr_domain_within(pr_slice_str(facts->keys->domain), name))
        return;
    struct sender_key *key = pr_arena_zalloc(arena, sizeof *key);
    key->selector = text_of(signing, "selector", arena).ptr;
    key->domain = name.ptr;
    key->record = strcmp(cli_api_str(record, "type"), "TXT") == 0 ? text_of(record, "value", arena).ptr : "";
    key->rsa = strstr(key->record, "k=ed25519;") == NULL;
    facts->keys = key;
    facts->n_keys = 1;
}

static void take_domain(struct doctor *d, const json_t *domain, struct pr_arena *arena, struct sender_facts *facts)
{
    const struct cust_object o = {.kind = CUST_DOMAIN,
                                  .name = text_of(domain, "name", arena),
                                  .tenant = text_of(domain, "tenant", arena),
                                  .as_domain.return_path = text_of(domain, "return_path", arena)};
    struct cust_tenant tenant = {0};
    struct domain_wanted wanted;
    struct domain_sight sight;
    json_t *owner = stored(d, "tenants", o.tenant, arena);
    for (size_t i = 0; i < MAIL_CLASS_NR; i++)
        tenant.pool[i] = text_of(json_object_get(owner, "pools"), pr_mail_class_names[i], arena);
    json_decref(owner);
    pr_domain_wanted(d->api.config, &o, &tenant, arena, &wanted);
    facts->sources = wanted.sources;
    facts->n_sources = wanted.n_sources;
    facts->spf_terms = wanted.spf_terms;
    take_key(domain, arena, facts);

    const char *advice = pr_arena_printf(arena, "postrider domain verify %s lists its records", o.name.ptr);
    bool good = strcmp(cli_api_str(domain, "state"), "verified") == 0;
    cli_doctor_find(d, "tenant", good ? DOCTOR_GOOD : DOCTOR_BAD, good ? NULL : advice,
                    "%s is a %s sending domain of %s", o.name.ptr, cli_api_str(domain, "state"), o.tenant.ptr);
    pr_domain_inspect(&(struct domain_question){&o, &wanted, facts->ask, facts->data}, arena, &sight);
    const struct domain_seen *path = &sight.records[CUST_RECORD_RETURN_PATH];
    if (path->text.len > 0)
        cli_doctor_find(d, "return path", DOCTOR_WARNING, advice, "%s", path->text.ptr);
    else if (path->finding == CUST_GOOD)
        cli_doctor_find(d, "return path", DOCTOR_GOOD, NULL, "%s leads to us", o.as_domain.return_path.ptr);
}

void cli_doctor_stored_domain(struct doctor *d, struct pr_arena *arena, struct sender_facts *facts,
                              struct rehearsal *mail)
{
    bool found = false, has_key = facts->n_keys > 0 && !facts->service_keys;
    for (struct pr_slice name = facts->domain; !found && pr_domain_labels(name) >= 2;
         (void)pr_slice_cut(name, '.', &name)) {
        json_t *domain = stored(d, "domains", name, arena);
        found = domain != NULL && (!is_pending(domain) || (name.len == facts->domain.len && !has_key));
        if (found) {
            take_domain(d, domain, arena, facts);
            mail->tenant = text_of(domain, "tenant", arena).ptr;
            mail->path_domain = text_of(domain, "return_path", arena).ptr;
        }
        json_decref(domain);
    }
}

void cli_doctor_spf_include(struct doctor *d)
{
    const struct pr_config *c = d->api.config;
    const char *name =
        c->customers.domains.spf_include != NULL ? c->customers.domains.spf_include : c->feedback.verp.domain;
    struct pr_arena arena = {0};
    struct sender_facts facts;
    struct sender_report report;
    struct pr_blocking_dns dns;
    if (name == NULL || c->n_sources == 0)
        return;
    pr_sender_sources(c, &(struct sender_mail){.domain = pr_slice_str(name), .all_pools = true}, &arena, &facts);
    pr_blocking_dns_init(&dns, pr_buf_cstr(&d->servers), d->api.timeout_ms);
    facts.ask = pr_blocking_dns_ask;
    facts.data = &dns;
    pr_sender_check_record(&facts, SENDER_SPF, &report);
    for (const struct sender_finding *f = report.findings; f < report.findings + report.n; f++)
        if (f->verdict == SENDER_BAD)
            cli_doctor_find(d, "spf", DOCTOR_WARNING,
                            f->publish != NULL ? pr_arena_printf(&arena, "publish %s", f->publish) : f->advice,
                            "%s: %s", name, f->text);
    pr_sender_report_fini(&report);
    pr_blocking_dns_fini(&dns);
    pr_arena_fini(&arena);
}
