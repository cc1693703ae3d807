/* cmd_dkim_check.c - dkim check: verifies the signatures of a message.
 *
 * For each signature it gets the record from the DNS or from a file of records, and prints a line. */
#include <jansson.h>
#include <string.h>
#include <time.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/base/text.h"
#include "common/mailauth/dkim/verify.h"
#include "deploy/cli/base/commands.h"
#include "common/net/dns/blocking.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/base/message_file.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/commands/dkim_records.h"

enum { RECORDS_MAX = 4 * 1024 * 1024, DNS_MS = 10000 };

struct checking {
    const struct cli *c;
    struct pr_slice message, header_text, body;
    struct dkim_header header;
    struct pr_buf records; /* of --records */
    struct pr_buf servers; /* in the form for c-ares; empty: those of this machine */
    size_t results[DKIM_RESULT_NR];
    size_t n;
    json_t *list; /* JSON; NULL: the table */
    struct cli_table table;
};

/* --- records --- */

static int read_records(const char *path, struct pr_buf *out)
{
    int error = cli_read_file(path, RECORDS_MAX, out, NULL);
    return error == 0 ? CLI_OK : cli_fail(CLI_FAILED, "%s: %s", path, strerrordesc_np(error));
}

/* Joins quoted strings, or takes the bare text. */
static void add_text(struct pr_slice line, struct pr_buf *out)
{
    line = pr_slice_trim(line);
    if (line.len == 0 || line.ptr[0] != '"') {
        pr_buf_add(out, line);
        return;
    }
    bool inside = false;
    for (size_t i = 0; i < line.len; i++) {
        if (line.ptr[i] == '"')
            inside = !inside;
        else if (inside)
            pr_buf_char(out, line.ptr[i]);
    }
}

/* A line is NAME [TTL] [IN] [TXT] text, as `dkim dns` prints it. */
static bool find_in_file(const struct checking *k, const char *name, struct pr_buf *out)
{
    struct pr_slice text = pr_buf_slice(&k->records);
    while (text.ptr != NULL) {
        struct pr_slice line = pr_slice_cut(text, '\n', &text), rest;
        if (line.len > 0 && line.ptr[line.len - 1] == '\r')
            line.len--;
        struct pr_slice word = pr_take_word(&line, " \t");
        if (word.len > 0 && word.ptr[word.len - 1] == '.')
            word.len--;
        if (!pr_slice_ieq_str(word, name))
            continue;
        uint32_t ttl;
        for (rest = line, word = pr_take_word(&rest, " \t");
             pr_slice_ieq_str(word, "IN") || pr_slice_ieq_str(word, "TXT") || pr_parse_u32(word, UINT32_MAX, &ttl) == 0;
             word = pr_take_word(&rest, " \t"))
            line = rest;
        add_text(line, out);
        return true;
    }
    return false;
}

static bool fetch_record(const struct checking *k, const struct dkim_signature *s, struct pr_buf *out,
                         struct dkim_verdict *v)
{
    struct pr_buf name = {0};
    const char *why = "no record in the file";
    pr_dkim_signature_name(s, &name);
    int rc;
    if (cli_has(k->c, CLI_RECORDS))
        rc = find_in_file(k, pr_buf_cstr(&name), out) ? 0 : PR_ENOTFOUND;
    else
        rc = pr_blocking_dns_txt(k->servers.len == 0 ? "" : k->servers.ptr, pr_buf_cstr(&name),
                         k->c->timeout_ms != 0 ? k->c->timeout_ms : (uint64_t)DNS_MS, out, &why);
    pr_buf_fini(&name);
    /* RFC 6376 6.1.2: a missing key is a permanent error, a missing answer a temporary one. */
    enum dkim_result result = rc == PR_ENOTFOUND || rc == PR_ECONFLICT ? DKIM_PERMERROR : DKIM_TEMPERROR;
    if (rc != 0)
        *v = (struct dkim_verdict){result, why};
    return rc == 0;
}

/* --- signatures --- */

static struct dkim_verdict cmd_dkim_check_verdict(const struct checking *k, const struct dkim_signature *s,
                                                  unsigned *ret_bits, bool *ret_testing)
{
    struct pr_buf text = {0};
    struct dkim_record *r = NULL;
    struct dkim_verdict v = {DKIM_TEMPERROR, "no memory for a digest"};
    struct dkim_hash *h = NULL;
    uint8_t hash[DKIM_HASH_LEN];
    uint64_t octets;
    bool fine = fetch_record(k, s, &text, &v) && pr_dkim_record_parse(pr_buf_slice(&text), s, &r, &v);
    if (fine && pr_dkim_hash_new(s->body, s->has_limit ? s->limit : DKIM_NO_LIMIT, &h) == 0) {
        pr_dkim_hash_body(h, k->body);
        if (pr_dkim_hash_finish(h, hash, &octets) == 0)
            v = pr_dkim_verify(s, r, &k->header, hash, octets, (uint64_t)(cli_wall_ms() / 1000));
        *ret_bits = pr_dkim_record_bits(r);
        *ret_testing = pr_dkim_record_testing(r);
    }
    pr_dkim_hash_free(h);
    pr_dkim_record_free(r);
    pr_buf_fini(&text);
    return v;
}

static void show(struct checking *k, const struct dkim_signature *s, const struct dkim_verdict *v, unsigned bits,
                 bool testing)
{
    const char *algorithm = s->signature.len > 0 ? pr_dkim_algorithm_names[s->algorithm] : "";
    if (k->list == NULL) {
        cli_table_row(&k->table);
        cli_table_cell(&k->table, "%s", pr_dkim_result_names[v->result]);
        cli_table_cell(&k->table, "%.*s", PR_SLICE_ARG(s->domain));
        cli_table_cell(&k->table, "%.*s", PR_SLICE_ARG(s->selector));
        cli_table_cell(&k->table, "%s", algorithm);
        if (bits == 0)
            cli_table_cell(&k->table, "%s", "");
        else
            cli_table_cell(&k->table, "%u", bits);
        cli_table_cell(&k->table, "%s%s", v->why, testing ? " (t=y: the domain is testing)" : "");
        return;
    }
    json_t *o = json_object();
    (void)json_object_set_new(o, "result", json_string(pr_dkim_result_names[v->result]));
    (void)json_object_set_new(o, "reason", json_string(v->why));
    (void)json_object_set_new(o, "domain", json_stringn(s->domain.ptr == NULL ? "" : s->domain.ptr, s->domain.len));
    (void)json_object_set_new(o, "selector",
                              json_stringn(s->selector.ptr == NULL ? "" : s->selector.ptr, s->selector.len));
    (void)json_object_set_new(o, "algorithm", json_string(algorithm));
    (void)json_object_set_new(o, "bits", json_integer((json_int_t)bits));
    (void)json_object_set_new(o, "testing", json_boolean(testing));
    (void)json_array_append_new(k->list, o);
}

static void check_one(struct checking *k, const struct dkim_field *f)
{
    struct dkim_signature s;
    struct dkim_verdict v = {DKIM_PERMERROR, ""};
    unsigned bits = 0;
    bool testing = false;
    if (pr_dkim_signature_parse(f, &s, &v))
        v = cmd_dkim_check_verdict(k, &s, &bits, &testing);
    k->results[v.result]++;
    show(k, &s, &v, bits, testing);
    pr_dkim_signature_fini(&s);
}

static void check_all(struct checking *k)
{
    for (size_t i = 0; i < k->header.n; i++)
        if (pr_slice_ieq_str(k->header.fields[i].name, "DKIM-Signature") && k->n++ < DKIM_VERIFY_MAX)
            check_one(k, &k->header.fields[i]);
    if (k->n > DKIM_VERIFY_MAX)
        cli_note("%zu signatures, the first %d were checked", k->n, DKIM_VERIFY_MAX);
}

static int exit_code(const struct checking *k)
{
    size_t checked = PR_MIN(k->n, (size_t)DKIM_VERIFY_MAX);
    if (k->n == 0)
        return cli_fail(CLI_NOTHING, "the message has no DKIM-Signature");
    if (k->results[DKIM_PASS] == checked)
        return CLI_OK;
    if (k->results[DKIM_PASS] > 0)
        return CLI_PARTIAL;
    return k->results[DKIM_TEMPERROR] > 0 ? CLI_UNAVAILABLE : CLI_FAILED;
}

static int print(struct checking *k)
{
    struct pr_buf out = {0};
    if (k->list == NULL) {
        if (k->n > 0)
            cli_table_print(&k->table, &out);
    } else if (k->c->output == CLI_JSONL) {
        for (size_t i = 0; i < json_array_size(k->list); i++)
            cli_api_dump(json_array_get(k->list, i), true, &out);
    } else {
        cli_api_dump(k->list, false, &out);
    }
    int printed = cli_print(&out), code = exit_code(k);
    return code == CLI_OK ? printed : code;
}

static int split(struct checking *k, const struct pr_buf *message)
{
    k->message = pr_buf_slice(message);
    size_t end = pr_dkim_header_end(k->message);
    k->header_text = pr_slice_head(k->message, end);
    k->body = end == SIZE_MAX ? pr_slice(NULL, 0) : pr_slice_from(k->message, end);
    if (pr_dkim_header_split(k->header_text, &k->header) != 0)
        return cli_fail(CLI_FAILED, "the header is larger than %d KiB or has more than %d fields",
                        DKIM_HEADER_MAX >> 10, DKIM_FIELDS_MAX);
    return CLI_OK;
}

int cli_cmd_dkim_check(struct cli *c)
{
    static const char *const headers[] = {"RESULT", "DOMAIN", "SELECTOR", "ALGORITHM", ">BITS", "REASON", NULL};
    struct checking k = {.c = c};
    struct pr_buf message = {0};
    struct pr_text_fault fault;
    cli_table_init(&k.table, headers, !cli_has(c, CLI_NO_HEADERS));
    if (c->output == CLI_JSON || c->output == CLI_JSONL)
        k.list = json_array();
    int code = cli_has(c, CLI_RECORDS) ? CLI_OK : cli_dkim_servers(c, &k.servers);
    if (code == CLI_OK && cli_has(c, CLI_RECORDS))
        code = read_records(c->values[CLI_RECORDS], &k.records);
    if (code == CLI_OK && pr_text_open_buf(&k.records, &fault) != 0)
        code = cli_fail(CLI_FAILED, "%s: %s", c->values[CLI_RECORDS], fault.text);
    if (code == CLI_OK)
        code = cli_read_message(c->args[0], &message);
    if (code == CLI_OK)
        code = split(&k, &message);
    if (code == CLI_OK) {
        check_all(&k);
        code = print(&k);
    }
    json_decref(k.list);
    cli_table_fini(&k.table);
    pr_dkim_header_fini(&k.header);
    pr_buf_fini(&k.records);
    pr_buf_fini(&k.servers);
    pr_buf_fini(&message);
    return code;
}
