#include "deploy/cli/commands/dkim_records.h"

#include "common/base/alloc.h"
#include "common/mailauth/dkim/key.h"
#include "common/delivery/sender/sender.h"
#include "common/net/dns/blocking.h"
#include "deploy/cli/client/api.h"

enum { STRING_MAX = 255, DNS_MS = 10000 };

int cli_dkim_servers(const struct cli *c, struct pr_buf *out)
{
    struct pr_config *config = NULL;
    if (cli_has(c, CLI_DNS)) {
        pr_buf_str(out, c->values[CLI_DNS]);
    } else {
        int code = cli_load_config(c, false, &config);
        if (code != CLI_OK)
            return code;
        for (size_t i = 0; i < config->delivery.n_dns_servers; i++)
            pr_buf_printf(out, "%s%s", i == 0 ? "" : ",", config->delivery.dns_servers[i]);
        pr_config_unref(config);
    }
    (void)pr_buf_cstr(out);
    return CLI_OK;
}

int cli_dkim_records_init(struct dkim_records *r, const struct cli *c, bool look_up)
{
    *r = (struct dkim_records){.c = c, .look_up = look_up};
    if (c->output == CLI_JSON || c->output == CLI_JSONL)
        r->list = json_array();
    return look_up ? cli_dkim_servers(c, &r->servers) : CLI_OK;
}

void cli_dkim_records_fini(struct dkim_records *r)
{
    json_decref(r->list);
    pr_buf_fini(&r->servers);
    pr_buf_fini(&r->out);
}

static json_t *record_json(const char *name, const char *domain, const char *selector, const char *file,
                           const struct dkim_key *key, struct pr_slice text)
{
    json_t *o = json_object(), *strings = json_array();
    (void)json_object_set_new(o, "name", json_string(name));
    (void)json_object_set_new(o, "domain", json_string(domain));
    (void)json_object_set_new(o, "selector", json_string(selector));
    (void)json_object_set_new(o, "file", json_string(file));
    (void)json_object_set_new(o, "type", json_string(pr_dkim_key_types[pr_dkim_key_algorithm(key)]));
    (void)json_object_set_new(o, "bits", json_integer((json_int_t)pr_dkim_key_bits(key)));
    (void)json_object_set_new(o, "record", json_stringn(text.ptr, text.len));
    for (; text.len > 0; text = pr_slice_from(text, PR_MIN(text.len, (size_t)STRING_MAX))) {
        struct pr_slice part = pr_slice_head(text, STRING_MAX);
        (void)json_array_append_new(strings, json_stringn(part.ptr, part.len));
    }
    (void)json_object_set_new(o, "strings", strings);
    return o;
}

/* --- published? --- */

enum cust_finding cli_dkim_look_up(const char *servers, const char *name, const char *record, uint64_t timeout_ms, const char **ret_why)
{
    struct pr_buf found = {0};
    int rc = pr_blocking_dns_txt(servers, name, timeout_ms, &found, ret_why);
    const struct pr_slice text = pr_buf_slice(&found);
    const struct sender_key key = {.record = record, .rsa = strstr(record, "k=rsa;") != NULL};
    const char *wrong = rc != 0 ? *ret_why : pr_sender_key_fault(&key, &(struct policy_answer){.status = POLICY_ANSWERED, .n = 1, .texts = &text});
    pr_buf_fini(&found);
    *ret_why = wrong == NULL ? "published" : wrong;
    if (rc == 0)
        return wrong == NULL ? CUST_GOOD : CUST_MISSING;
    return rc == PR_ENOTFOUND ? CUST_MISSING : rc == PR_ECONFLICT ? CUST_WRONG : CUST_UNCHECKED;
}

/* Compares the record with the DNS and returns the result as text. */
static const char *look_up(struct dkim_records *r, const char *name, const char *record)
{
    const char *why = "";
    uint64_t timeout_ms = r->c->timeout_ms != 0 ? r->c->timeout_ms : (uint64_t)DNS_MS;
    enum cust_finding finding = cli_dkim_look_up(pr_buf_cstr(&r->servers), name, record, timeout_ms, &why);
    r->silent += finding == CUST_UNCHECKED;
    r->wrong += finding == CUST_MISSING || finding == CUST_WRONG;
    return why;
}

/* --- list --- */

static void add_line(struct dkim_records *r, const char *name, struct pr_slice text)
{
    pr_sender_txt_line(name, text, &r->out);
    pr_buf_char(&r->out, '\n');
}

static void add(struct dkim_records *r, const char *name, const char *text, json_t *object)
{
    const char *state = r->look_up ? look_up(r, name, text) : NULL;
    r->n++;
    if (object != NULL && state != NULL)
        (void)json_object_set_new(object, "state", json_string(state));
    if (object != NULL)
        (void)json_array_append_new(r->list, object);
    else if (r->c->output == CLI_NAME)
        pr_buf_printf(&r->out, "%s\n", name);
    else if (state != NULL)
        pr_buf_printf(&r->out, "%s: %s\n", name, state);
    else
        add_line(r, name, pr_slice_str(text));
}

int cli_dkim_records_add(struct dkim_records *r, const char *domain, const char *selector, const char *file)
{
    struct dkim_key *key = NULL;
    struct pr_buf name = {0}, text = {0};
    const char *why = "";
    int code = CLI_OK;
    if (file == NULL)
        return cli_fail(CLI_FAILED, "the key %s of %s has no key_file, or is invalid: see postrider config check", selector, domain);
    if (pr_dkim_key_load(file, &key, &why) != 0)
        return cli_fail(CLI_FAILED, "%s: %s", file, why);
    pr_buf_printf(&name, "%s._domainkey.%s", selector, domain);
    (void)pr_buf_cstr(&name);
    if (pr_dkim_key_record(key, &text) != 0)
        code = cli_fail(CLI_FAILED, "%s: cannot derive a public key from it", file);
    else
        add(r, name.ptr, pr_buf_cstr(&text),
            r->list == NULL ? NULL : record_json(name.ptr, domain, selector, file, key, pr_slice_str(pr_buf_cstr(&text))));
    pr_dkim_key_free(key);
    pr_buf_fini(&name);
    pr_buf_fini(&text);
    return code;
}

int cli_dkim_records_print(struct dkim_records *r, bool one)
{
    if (r->c->output == CLI_JSONL) {
        for (size_t i = 0; i < json_array_size(r->list); i++)
            cli_api_dump(json_array_get(r->list, i), true, &r->out);
    } else if (r->list != NULL) {
        cli_api_dump(one ? json_array_get(r->list, 0) : r->list, false, &r->out);
    }
    int code = cli_print(&r->out);
    if (code != CLI_OK)
        return code;
    return r->wrong + r->unreadable > 0 ? CLI_FAILED : r->silent > 0 ? CLI_UNAVAILABLE : CLI_OK;
}
