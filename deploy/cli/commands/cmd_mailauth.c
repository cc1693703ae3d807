/* cmd_mailauth.c - mailauth: what the ingress would find about the sender of a message in a file. */
#include <jansson.h>

#include "common/mailauth/mailauth.h"
#include "common/sys/ip_text.h"
#include "deploy/cli/base/commands.h"
#include "common/net/dns/blocking.h"
#include "deploy/cli/base/message_file.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/api.h"

enum { TIMEOUT_MS = 20000 }; /* RFC 7208 4.6.4 */

struct asking {
    const struct cli *c;
    struct pr_buf hostname, servers, message;
    struct mailauth_envelope envelope;
    const struct mailauth_results *results;
    struct pr_buf field; /* Authentication-Results */
};

/* --- arguments --- */

/* The name servers and our name. */
static int read_config(struct asking *k)
{
    struct pr_config *config = NULL;
    int code = cli_load_config(k->c, false, &config);
    if (code != CLI_OK)
        return code;
    for (size_t i = 0; i < config->delivery.n_dns_servers; i++)
        pr_buf_printf(&k->servers, "%s%s", i == 0 ? "" : ",", config->delivery.dns_servers[i]);
    pr_buf_str(&k->hostname, config->hostname);
    pr_config_unref(config);
    if (cli_has(k->c, CLI_DNS)) {
        pr_buf_clear(&k->servers);
        pr_buf_str(&k->servers, k->c->values[CLI_DNS]);
    }
    return CLI_OK;
}

static int read_client(struct asking *k)
{
    const char *text = k->c->values[CLI_CLIENT];
    if (text == NULL)
        return CLI_OK;
    if (!pr_ip_parse(pr_slice_str(text), &k->envelope.client))
        return cli_fail(CLI_USAGE, "--client takes an IP address, not %s", text);
    k->envelope.has_client = true;
    return CLI_OK;
}

/* The address may be in <>. */
static struct pr_slice bare(struct pr_slice s)
{
    s = pr_slice_trim(s);
    return s.len >= 2 && s.ptr[0] == '<' && s.ptr[s.len - 1] == '>' ? pr_slice(s.ptr + 1, s.len - 2) : s;
}

static struct pr_slice sender_of(const struct asking *k, struct pr_slice header)
{
    struct dkim_header h;
    struct pr_slice sender = {NULL, 0};
    if (cli_has(k->c, CLI_FROM))
        return bare(pr_slice_str(k->c->values[CLI_FROM]));
    if (pr_dkim_header_split(header, &h) == 0) {
        const struct dkim_field *f = pr_dkim_header_first(&h, PR_SLICE_LIT("Return-Path"));
        sender = f == NULL ? sender : bare(f->value);
        pr_dkim_header_fini(&h);
    }
    return sender;
}

/* --- results --- */

static json_t *text(struct pr_slice s) { return json_stringn_nocheck(s.ptr == NULL ? "" : s.ptr, s.len); }

static json_t *valid_text(struct pr_slice s)
{
    struct pr_buf clean = {0};
    cli_clean(s, &clean);
    json_t *t = pr_utf8_valid(pr_buf_slice(&clean)) ? text(pr_buf_slice(&clean)) : json_string("");
    pr_buf_fini(&clean);
    return t;
}

static json_t *signature_json(const struct mailauth_signature *s)
{
    return json_pack("{s:s, s:s, s:o, s:o, s:s, s:i, s:b}", "result", pr_dkim_result_names[s->verdict.result], "reason",
                     s->verdict.why, "domain", valid_text(s->s.domain), "selector", valid_text(s->s.selector),
                     "algorithm", s->s.signature.len > 0 ? pr_dkim_algorithm_names[s->s.algorithm] : "", "bits",
                     (int)s->bits, "testing", (int)s->testing);
}

static json_t *results_json(const struct asking *k)
{
    const struct mailauth_results *r = k->results;
    json_t *signatures = json_array(), *sealers = json_array();
    for (size_t i = 0; i < r->n_signatures && i < DKIM_VERIFY_MAX; i++)
        (void)json_array_append_new(signatures, signature_json(&r->signatures[i]));
    for (size_t i = 0; r->arc.result == ARC_PASS && i < r->arc.chain.n; i++)
        (void)json_array_append_new(sealers, valid_text(r->arc.chain.sets[i].seal.domain));
    json_t *spf = r->spf.asked
                      ? json_pack("{s:s, s:s, s:o, s:s, s:s}", "result", pr_spf_result_names[r->spf.result], "identity",
                                  r->spf.helo ? "helo" : "mailfrom", "domain", valid_text(r->spf.domain), "reason",
                                  r->spf.why, "explanation", r->spf.explanation)
                      : json_null();
    json_t *arc = json_pack("{s:s, s:s, s:o}", "result", pr_arc_result_names[r->arc.result], "reason", r->arc.why,
                            "sealers", sealers);
    json_t *dmarc = json_pack("{s:s, s:s, s:s, s:o, s:o}", "result", pr_dmarc_result_names[r->dmarc.result], "policy",
                              pr_dmarc_policy_names[r->dmarc.policy], "reason", r->dmarc.why, "domain",
                              valid_text(r->dmarc.author), "authenticated_by", valid_text(r->dmarc.by));
    return json_pack("{s:o, s:o, s:o, s:o, s:o}", "spf", spf, "dkim", signatures, "arc", arc, "dmarc", dmarc, "field",
                     text(pr_buf_slice(&k->field)));
}

static void row(struct cli_table *t, const char *check, const char *result, struct pr_slice domain)
{
    cli_table_row(t);
    cli_table_cell(t, "%s", check);
    cli_table_cell(t, "%s", result);
    cli_table_cell(t, "%.*s", PR_SLICE_ARG(domain));
}

static void add_signatures(const struct mailauth_results *r, struct cli_table *t)
{
    for (size_t i = 0; i < r->n_signatures && i < DKIM_VERIFY_MAX; i++) {
        const struct mailauth_signature *s = &r->signatures[i];
        row(t, "dkim", pr_dkim_result_names[s->verdict.result], s->s.domain);
        if (s->verdict.result == DKIM_PASS)
            cli_table_cell(t, "selector %.*s, %s, %u bits", PR_SLICE_ARG(s->s.selector),
                           pr_dkim_algorithm_names[s->s.algorithm], s->bits);
        else
            cli_table_cell(t, "%s", s->verdict.why);
    }
    if (r->n_signatures == 0)
        row(t, "dkim", "none", (struct pr_slice){NULL, 0});
}

static void add_dmarc(const struct mailauth_results *r, struct cli_table *t)
{
    const struct mailauth_dmarc *d = &r->dmarc;
    row(t, "dmarc", pr_dmarc_result_names[d->result], d->author);
    if (d->result == DMARC_IS_PASS)
        cli_table_cell(t, "%s of %.*s", d->by_dkim ? "by the signature" : "by SPF", PR_SLICE_ARG(d->by));
    else if (d->result == DMARC_IS_FAIL)
        cli_table_cell(t, "the domain asks for: %s%s", pr_dmarc_policy_names[d->policy],
                       r->spf.asked ? "" : "; SPF may still make it pass");
    else
        cli_table_cell(t, "%s", d->why);
}

static void results_table(const struct asking *k, struct pr_buf *out)
{
    static const char *const headers[] = {"CHECK", "RESULT", "DOMAIN", "DETAIL", NULL};
    const struct mailauth_results *r = k->results;
    struct cli_table t;
    cli_table_init(&t, headers, !cli_has(k->c, CLI_NO_HEADERS));
    row(&t, "spf", r->spf.asked ? pr_spf_result_names[r->spf.result] : "-", r->spf.domain);
    cli_table_cell(&t, "%s", r->spf.asked ? r->spf.why : "needs --client");
    add_signatures(r, &t);
    row(&t, "arc", pr_arc_result_names[r->arc.result], (struct pr_slice){NULL, 0});
    if (r->arc.result == ARC_PASS)
        cli_table_cell(&t, "%zu sets, the last one by %.*s", r->arc.chain.n,
                       PR_SLICE_ARG(r->arc.chain.sets[r->arc.chain.n - 1].seal.domain));
    else
        cli_table_cell(&t, "%s", r->arc.why);
    add_dmarc(r, &t);
    cli_table_end(&t, out);
    pr_buf_char(out, '\n');
    for (size_t i = 0; i < k->field.len; i++)
        if (k->field.ptr[i] != '\r')
            pr_buf_char(out, k->field.ptr[i]);
}

static int print(const struct asking *k)
{
    static const int codes[DMARC_RESULT_NR] = {[DMARC_IS_NONE] = CLI_NOTHING,
                                               [DMARC_IS_PASS] = CLI_OK,
                                               [DMARC_IS_FAIL] = CLI_FAILED,
                                               [DMARC_IS_TEMPERROR] = CLI_UNAVAILABLE,
                                               [DMARC_IS_PERMERROR] = CLI_FAILED};
    struct pr_buf out = {0};
    if (k->c->output == CLI_JSON || k->c->output == CLI_JSONL) {
        json_t *all = results_json(k);
        cli_api_dump(all, k->c->output == CLI_JSONL, &out);
        json_decref(all);
    } else {
        results_table(k, &out);
    }
    int code = cli_print(&out);
    return code == CLI_OK ? codes[k->results->dmarc.result] : code;
}

static int judge(struct asking *k)
{
    struct pr_slice message = pr_buf_slice(&k->message);
    size_t end = pr_dkim_header_end(message);
    struct pr_slice header = pr_slice_head(message, end);
    struct pr_blocking_dns dns;
    k->envelope.sender = sender_of(k, header);
    k->envelope.helo = pr_slice_str(k->c->values[CLI_HELO]);
    k->envelope.receiver = pr_buf_slice(&k->hostname);
    k->envelope.now_s = cli_wall_ms() / 1000;
    struct mailauth *m = pr_mailauth_new(&k->envelope);
    pr_blocking_dns_init(&dns, pr_buf_cstr(&k->servers),
                      k->c->timeout_ms != 0 ? k->c->timeout_ms : (uint64_t)TIMEOUT_MS);
    pr_mailauth_header(m, header);
    if (end != SIZE_MAX)
        pr_mailauth_body(m, pr_slice_from(message, end));
    (void)pr_mailauth_judge(m, pr_blocking_dns_ask, &dns); /* it waits, so nothing stays open */
    k->results = pr_mailauth_results(m);
    pr_mailauth_field(k->results, k->envelope.receiver, &k->field);
    int code = print(k);
    pr_mailauth_free(m);
    pr_blocking_dns_fini(&dns);
    return code;
}

int cli_cmd_mailauth(struct cli *c)
{
    struct asking k = {.c = c};
    int code = read_client(&k);
    if (code == CLI_OK)
        code = read_config(&k);
    if (code == CLI_OK)
        code = cli_read_message(c->args[0], &k.message);
    if (code == CLI_OK)
        code = judge(&k);
    pr_buf_fini(&k.hostname);
    pr_buf_fini(&k.servers);
    pr_buf_fini(&k.message);
    pr_buf_fini(&k.field);
    return code;
}
