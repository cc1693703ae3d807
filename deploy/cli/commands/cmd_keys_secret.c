/* cmd_keys_secret.c - keys secret: makes the Helm release's secrets inside Kubernetes, so that no manifest has them. */
#include <jansson.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/base64.h"
#include "common/base/hex.h"
#include "common/base/scan.h"
#include "common/customers/credential.h"
#include "common/json/read.h"
#include "common/net/client/kubernetes.h"
#include "common/sys/clock.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/client/api.h"

enum { TIMEOUT_MS = 20000, SECRET_SIZE = 32 };

struct secret {
    const struct cli *c;
    struct pr_libcurl curl;
    char *url;
    const char *name;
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
    json_t *o = pr_tree_read(pr_buf_slice(&answer), 0, NULL);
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

/* credential: TENANT/LABEL if the entry is to be its secret, or else empty. NULL: there is no entropy. */
static json_t *random_entry(struct pr_slice credential)
{
    uint8_t bytes[SECRET_SIZE];
    char id[CUST_ID_LEN];
    struct pr_buf text = {0}, encoded = {0};
    struct pr_slice label, tenant = pr_slice_cut(credential, '/', &label);
    if (credential.len == 0) {
        pr_random_bytes(bytes, sizeof bytes);
        pr_hex_encode(pr_slice((const char *)bytes, sizeof bytes), &text);
    } else {
        pr_credential_id(tenant, label, id);
        if (pr_credential_make(pr_slice(id, sizeof id), pr_buf_reserve(&text, CUST_SECRET_LEN + 1)) == 0)
            text.len = CUST_SECRET_LEN;
    }
    pr_mail_base64_encode(pr_buf_slice(&text), &encoded);
    json_t *entry = text.len == 0 ? NULL : json_string(pr_buf_cstr(&encoded));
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

static int complete(const struct secret *s, const json_t *old, json_t *entries)
{
    json_t *data = json_object(), *credential;
    const char *entry;
    struct pr_buf names = {0};
    int code = CLI_OK;
    json_object_foreach (entries, entry, credential)
        if (cli_api_str(json_object_get(old, "data"), entry)[0] == '\0') {
            (void)json_object_set_new(data, entry, random_entry(pr_slice_str(json_string_value(credential))));
            pr_buf_printf(&names, " %s", entry);
        }
    /* A controller would take the entries out again, and the next run would make different ones. */
    bool is_owned = json_array_size(json_object_get(json_object_get(old, "metadata"), "ownerReferences")) > 0;
    if (names.len == 0)
        cli_note("the Secret %s is complete", s->name);
    else if (json_object_size(data) == 0)
        code = cli_fail(CLI_FAILED, "there are no random numbers");
    else if (is_owned || cli_api_bool(old, "immutable"))
        cli_note("the Secret %s %s, so it is left without:%s", s->name,
                 is_owned ? "belongs to a controller" : "is immutable", pr_buf_cstr(&names));
    else if ((code = store(s, old, data)) == CLI_OK)
        cli_note("the Secret %s has new entries, so save a copy of it:%s", s->name, pr_buf_cstr(&names));
    json_decref(data);
    pr_buf_fini(&names);
    return code;
}

/* Sorts the arguments by Secret: {SECRET: {ENTRY: "TENANT/LABEL" or ""}}. */
static int read_entries(const struct cli *c, const char *usual_name, json_t *ret)
{
    for (size_t i = 1; i < c->n_args; i++) {
        struct pr_slice credential, entry, name = pr_slice_str(usual_name);
        entry = pr_slice_cut(pr_slice_str(c->args[i]), '=', &credential);
        if (credential.ptr != NULL)
            name = pr_slice_cut(entry, '/', &entry);
        bool valid = name.len > 0 && pr_all_alnum(name, "-.") && entry.len > 0 && pr_all_alnum(entry, "-_.") &&
                     (credential.ptr == NULL ||
                      (pr_slice_find(credential, '/') != SIZE_MAX && pr_all_alnum(credential, "-_./")));
        if (!valid)
            return cli_fail(CLI_USAGE, "\"%s\" is neither ENTRY nor SECRET/ENTRY=TENANT/LABEL", c->args[i]);
        if (json_object_getn(ret, name.ptr, name.len) == NULL)
            (void)json_object_setn_new(ret, name.ptr, name.len, json_object());
        (void)json_object_setn_new(json_object_getn(ret, name.ptr, name.len), entry.ptr, entry.len,
                                   json_string(credential.ptr == NULL ? "" : credential.ptr));
    }
    return CLI_OK;
}

static int provide(struct secret *s, const char *name, json_t *entries)
{
    json_t *old = NULL;
    s->name = name;
    s->url = pr_strdup_printf("%s/%s", s->collection.ptr, name);
    int code = call(s, "GET", s->url, NULL, &old);
    if (code == CLI_OK)
        code = complete(s, old, entries);
    json_decref(old);
    pr_free(s->url);
    return code;
}

int cli_cmd_keys_secret(struct cli *c)
{
    struct secret s = {.c = c};
    struct pr_buf why = {0};
    const char *url = c->args[0], *slash = strrchr(url, '/'), *name;
    if (strncmp(url, "https://", strlen("https://")) != 0 || strstr(url, "/secrets/") == NULL || slash[1] == '\0')
        return cli_fail(CLI_USAGE, "the URL of a Secret is https://HOST/api/v1/namespaces/NAMESPACE/secrets/NAME");
    pr_buf_add(&s.collection, pr_slice(url, (size_t)(slash - url)));
    (void)pr_buf_cstr(&s.collection);
    json_t *secrets = json_object(), *entries;
    int code = read_entries(c, slash + 1, secrets);
    if (code == CLI_OK && pr_libcurl_load(&s.curl, &why) != 0)
        code = cli_fail(CLI_FAILED, "%s", pr_buf_cstr(&why));
    json_object_foreach (secrets, name, entries)
        code = code == CLI_OK ? provide(&s, name, entries) : code;
    json_decref(secrets);
    pr_buf_fini(&s.collection);
    pr_buf_fini(&why);
    return code;
}
