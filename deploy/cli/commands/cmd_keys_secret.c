/* cmd_keys_secret.c - keys secret: makes the Helm release's secrets inside Kubernetes, so that no manifest has them. */
#include <jansson.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/base64.h"
#include "common/base/hex.h"
#include "common/net/client/kubernetes.h"
#include "common/sys/clock.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/client/api.h"

enum { TIMEOUT_MS = 20000, SECRET_SIZE = 32 };

struct secret {
    const struct cli *c;
    struct pr_libcurl curl;
    const char *url, *name;
    struct pr_buf collection; /* the URL without the name */
};

/* Takes the body. *ret stays NULL if a GET finds nothing. */
static int call(const struct secret *s, const char *method, const char *url, json_t *body, json_t **ret)
{
    struct pr_buf answer = {0}, why = {0};
    char *text = body == NULL ? NULL : json_dumps(body, JSON_COMPACT);
    const char *account =
        cli_has(s->c, CLI_DIR) ? s->c->values[CLI_DIR] : "/var/run/secrets/kubernetes.io/serviceaccount";
    const struct pr_kubernetes_request r = {account, method, url, text, TIMEOUT_MS};
    long status = pr_kubernetes_call(&s->curl, &r, &answer, &why);
    json_t *o = json_loads(pr_buf_cstr(&answer), 0, NULL);
    int code = CLI_OK;
    if (status == 0)
        code = cli_fail(CLI_FAILED, "%s %s: %s", method, url, pr_buf_cstr(&why));
    else if (status / 100 == 2 && strcmp(cli_api_str(o, "kind"), "Secret") == 0)
        *ret = json_incref(o);
    else if (status != 404 || body != NULL)
        code = cli_fail(CLI_FAILED, "%s %s: status %ld: %s", method, url, status, cli_api_str(o, "message"));
    json_decref(o);
    json_decref(body);
    pr_free(text);
    pr_buf_wipe(&answer);
    pr_buf_fini(&why);
    return code;
}

static json_t *random_entry(void)
{
    uint8_t bytes[SECRET_SIZE];
    struct pr_buf text = {0}, encoded = {0};
    pr_random_bytes(bytes, sizeof bytes);
    pr_hex_encode(pr_slice((const char *)bytes, sizeof bytes), &text);
    pr_mail_base64_encode(pr_buf_slice(&text), &encoded);
    json_t *entry = json_string(pr_buf_cstr(&encoded));
    pr_buf_wipe(&text);
    pr_buf_wipe(&encoded);
    return entry;
}

/* old: NULL if there is no Secret. Its version makes Kubernetes refuse the patch if somebody else was faster. */
static int store(const struct secret *s, const json_t *old, json_t *data)
{
    json_t *stored = NULL;
    int code;
    if (old == NULL)
        code = call(s, "POST", s->collection.ptr,
                    json_pack("{s:s, s:s, s:{s:s}, s:O}", "apiVersion", "v1", "kind", "Secret", "metadata", "name",
                              s->name, "data", data),
                    &stored);
    else
        code = call(s, "PATCH", s->url,
                    json_pack("{s:{s:s}, s:O}", "metadata", "resourceVersion",
                              cli_api_str(json_object_get(old, "metadata"), "resourceVersion"), "data", data),
                    &stored);
    json_decref(stored);
    return code;
}

static int complete(const struct secret *s, const json_t *old)
{
    json_t *data = json_object();
    struct pr_buf names = {0};
    int code = CLI_OK;
    for (size_t i = 1; i < s->c->n_args; i++)
        if (cli_api_str(json_object_get(old, "data"), s->c->args[i])[0] == '\0') {
            (void)json_object_set_new(data, s->c->args[i], random_entry());
            pr_buf_printf(&names, " %s", s->c->args[i]);
        }
    /* A controller would take the entries out again, and the next run would make different ones. */
    bool is_owned = json_array_size(json_object_get(json_object_get(old, "metadata"), "ownerReferences")) > 0;
    if (names.len == 0)
        cli_note("the Secret %s is complete", s->name);
    else if (is_owned || cli_api_bool(old, "immutable"))
        cli_note("the Secret %s %s, so it is left without:%s", s->name,
                 is_owned ? "belongs to a controller" : "is immutable", pr_buf_cstr(&names));
    else if ((code = store(s, old, data)) == CLI_OK)
        cli_note("the Secret %s has new entries, so save a copy of it:%s", s->name, pr_buf_cstr(&names));
    json_decref(data);
    pr_buf_fini(&names);
    return code;
}

int cli_cmd_keys_secret(struct cli *c)
{
    struct secret s = {.c = c, .url = c->args[0]};
    struct pr_buf why = {0};
    json_t *old = NULL;
    const char *slash = strrchr(s.url, '/');
    if (strncmp(s.url, "https://", strlen("https://")) != 0 || strstr(s.url, "/secrets/") == NULL || slash[1] == '\0')
        return cli_fail(CLI_USAGE, "the URL of a Secret is https://HOST/api/v1/namespaces/NAMESPACE/secrets/NAME");
    s.name = slash + 1;
    pr_buf_add(&s.collection, pr_slice(s.url, (size_t)(slash - s.url)));
    (void)pr_buf_cstr(&s.collection);
    int code = pr_libcurl_load(&s.curl, &why) == 0 ? call(&s, "GET", s.url, NULL, &old)
                                                   : cli_fail(CLI_FAILED, "%s", pr_buf_cstr(&why));
    if (code == CLI_OK)
        code = complete(&s, old);
    json_decref(old);
    pr_buf_fini(&s.collection);
    pr_buf_fini(&why);
    return code;
}
