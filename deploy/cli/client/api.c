#include "deploy/cli/client/api.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/controls/controls.h"
#include "common/conf/member_admin.h"
#include "common/join/admin_psk.h"
#include "common/json/read.h"

enum { DEFAULT_TIMEOUT_MS = 30000, PEEK_MS = 5000, PID_BITS = 22 };

int cli_api_init(struct api *a, const struct cli *c)
{
    *a = (struct api){.timeout_ms = c->timeout_ms != 0 ? c->timeout_ms : DEFAULT_TIMEOUT_MS};
    a->action = cli_wall_ms() << PID_BITS | (uint64_t)getpid();
    int code = cli_load_config(c, true, &a->config);
    struct pr_config *conf = a->config;
    if (code == CLI_OK && conf->cluster.n_nodes == 0)
        return conf->admin.scheduler.host != NULL
                   ? CLI_OK
                   : cli_fail(CLI_UNAVAILABLE, "no scheduler is known on this machine yet: run the command on a scheduler");
    /* admin.scheduler is the address of a scheduler on this machine. If this machine is none of the nodes, use the
     * first node's address. */
    if (code == CLI_OK && conf->cluster.self == SIZE_MAX &&
        (conf->cluster.nodes[0].admin.host != NULL || conf->cluster.nodes[0].admin.unix_path != NULL))
        conf->admin.scheduler = conf->cluster.nodes[0].admin;
    return code;
}

void cli_api_fini(struct api *a) { pr_config_unref(a->config); }

void cli_api_add_wishes(const struct cli *c, json_t *body)
{
    if (cli_has(c, CLI_REASON))
        (void)json_object_set_new(body, "reason", json_string(c->values[CLI_REASON]));
    if (cli_has(c, CLI_DRY_RUN))
        (void)json_object_set_new(body, "dry_run", json_true());
    if (cli_has(c, CLI_NEW_NAME))
        (void)json_object_set_new(body, "new_name", json_true());
}

int cli_api_exit_code(unsigned status)
{
    switch (status) {
    case 400: return CLI_USAGE;
    case 401:
    case 403: return CLI_AUTH;
    case 404: return CLI_NOTHING;
    case 409: return CLI_REFUSED;
    case 503: return CLI_UNAVAILABLE;
    case 504: return CLI_TIMEOUT;
    default: return CLI_FAILED;
    }
}

static void address_text(const struct pr_hostport *to, struct pr_buf *out)
{
    if (to->unix_path != NULL)
        pr_buf_str(out, to->unix_path);
    else
        pr_buf_printf(out, "%s:%u", to->host, (unsigned)to->port);
}

int cli_api_transport_code(int rc)
{
    switch (rc) {
    case PR_EDENIED: return CLI_AUTH;
    case PR_EUNAVAIL:
    case PR_ECLOSED: return CLI_UNAVAILABLE;
    case PR_ETIMEOUT: return CLI_TIMEOUT;
    default: return CLI_FAILED;
    }
}

int cli_api_transport_error(const struct pr_hostport *to, int rc, const char *text)
{
    struct pr_buf where = {0};
    int code = cli_api_transport_code(rc);
    address_text(to, &where);
    if (rc == PR_EDENIED)
        (void)cli_fail(code, "not permitted to connect to %s: run this as the daemons' user, or as root", pr_buf_cstr(&where));
    else if (code == CLI_UNAVAILABLE)
        (void)cli_fail(code, "no scheduler at %s (%s): is postrider running, with this configuration?", pr_buf_cstr(&where),
                       rc == PR_ECLOSED ? "it hung up" : text);
    else if (rc == PR_EINVAL)
        (void)cli_fail(code, "no TLS with %s (%s): " PR_ADMIN_TLS_HINT, pr_buf_cstr(&where), text);
    else if (rc == PR_ETIMEOUT)
        (void)cli_fail(code, "no answer from %s in time", pr_buf_cstr(&where));
    else if (rc == PR_EIO)
        (void)cli_fail(code, "%s", text);
    else
        (void)cli_fail(code, "invalid response from %s: %s", pr_buf_cstr(&where), text);
    pr_buf_fini(&where);
    return code;
}

/* {"error":{"code":..,"message":..}} */
int cli_api_report_error(const struct http_answer *r)
{
    json_t *o = pr_tree_read(pr_buf_slice(&r->body), 0, NULL);
    const char *message = cli_api_str(json_object_get(o, "error"), "message");
    int code = message[0] != '\0' ? cli_fail(cli_api_exit_code(r->status), "%s", message)
                                  : cli_fail(cli_api_exit_code(r->status), "the scheduler answers HTTP %u", r->status);
    json_decref(o);
    return code;
}

void cli_http_parameter(const char *name, const char *value, struct pr_buf *out)
{
    if (value == NULL)
        return;
    pr_buf_printf(out, "&%s=", name);
    pr_percent_encode(pr_slice_str(value), out);
}

/* A wildcard means this machine. */
static void warn_in_clear(const struct pr_hostport *to)
{
    static bool warned;
    if (warned || !pr_hostport_is_on_network(to) || strcmp(to->host, "0.0.0.0") == 0 || strcmp(to->host, "::") == 0)
        return;
    warned = true;
    cli_note("warning: the token goes to %s in clear: set admin.tls", to->host);
}

struct pr_admin_tls cli_http_authorize(const struct pr_hostport *to, const struct pr_config *c, struct pr_buf *headers)
{
    const struct pr_admin_tls tls = pr_admin_tls_to_address(c, to);
    const char *token = getenv("POSTRIDER_TOKEN");
    if (token == NULL || token[0] == '\0')
        token = pr_config_admin_token(c);
    if (token == NULL || to->unix_path != NULL)
        return tls;
    if (!pr_admin_tls_is_used(&tls) && !pr_admin_is_own(c, to))
        warn_in_clear(to);
    pr_buf_printf(headers, "Authorization: Bearer %s\r\n", token);
    return tls;
}

int cli_http_request(const struct pr_hostport *to, const struct pr_config *admin, const char *method, const char *path, struct pr_slice body,
                     uint64_t timeout_ms, struct http_answer *ret, const char **reterr_text)
{
    struct pr_buf headers = {0};
    const struct pr_admin_tls tls = admin == NULL ? (struct pr_admin_tls){0} : cli_http_authorize(to, admin, &headers);
    const struct pr_http_call call = {.to = PR_SOCKET_OURS(to), .method = pr_slice_str(method), .target = pr_slice_str(path),
                                      .headers = pr_buf_slice(&headers), .body = body, .deadline_ms = cli_now_ms() + timeout_ms,
                                      .tls = tls};
    int rc = pr_http_call(&call, ret, reterr_text);
    pr_buf_fini(&headers);
    return rc;
}

static int judge(const struct api *a, const struct http_answer *r)
{
    if (r->status / 100 == 2)
        return CLI_OK;
    return a->quiet ? cli_api_exit_code(r->status) : cli_api_report_error(r);
}

int cli_api_parse(const struct http_answer *r, json_t **ret)
{
    json_error_t error;
    *ret = pr_tree_read(pr_buf_slice(&r->body), JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, &error);
    if (json_is_object(*ret) || json_is_array(*ret))
        return CLI_OK;
    json_decref(*ret);
    *ret = NULL;
    return cli_fail(CLI_FAILED, "the scheduler's answer is not JSON: %s", error.text);
}

int cli_api_take(struct api *a, int code, struct http_answer *r, json_t **ret)
{
    if (code == CLI_OK)
        code = judge(a, r);
    if (code == CLI_OK)
        code = cli_api_parse(r, ret);
    pr_buf_fini(&r->body);
    return code;
}

int cli_api_call_node(struct api *a, const struct pr_hostport *to, const char *method, const char *path, json_t *body,
                      json_t **ret)
{
    return cli_api_ask(a, &(struct cli_node){.at = to}, method, path, body, ret);
}

int cli_api_call(struct api *a, const char *method, const char *path, json_t *body, json_t **ret)
{
    return cli_api_call_node(a, &a->config->admin.scheduler, method, path, body, ret);
}

const char *cli_api_str(const json_t *o, const char *key) { return pr_tree_text(o, key); }

uint64_t cli_api_num(const json_t *o, const char *key)
{
    json_int_t n = json_integer_value(json_object_get(o, key));
    return n < 0 ? 0 : (uint64_t)n;
}

bool cli_api_bool(const json_t *o, const char *key) { return json_is_true(json_object_get(o, key)); }

void cli_api_dump(const json_t *value, bool one_line, struct pr_buf *out)
{
    char *text = json_dumps(value, one_line ? JSON_COMPACT : JSON_INDENT(2));
    pr_controls_replace(pr_slice_str(text == NULL ? "null" : text), PR_CONTROLS_JSON, out);
    pr_buf_char(out, '\n');
    pr_free(text);
}

json_t *cli_api_find(const json_t *list, const char *key, const char *text)
{
    size_t i;
    json_t *s;
    json_array_foreach(list, i, s) if (strcmp(cli_api_str(s, key), text) == 0) return s;
    return NULL;
}

json_t *cli_api_peek(const struct pr_hostport *to, const struct pr_config *admin, const char *method, const char *path,
                     struct pr_slice body, unsigned *ret_status)
{
    struct http_answer r = {0};
    const char *why;
    *ret_status = 0;
    if (cli_http_request(to, admin, method, path, body, PEEK_MS, &r, &why) != PR_OK)
        return NULL;
    *ret_status = r.status;
    json_t *o = pr_tree_read(pr_buf_slice(&r.body), 0, NULL);
    pr_buf_fini(&r.body);
    return o;
}
