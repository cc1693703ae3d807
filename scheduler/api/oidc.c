#include "scheduler/api/oidc.h"

#include <jansson.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#include "common/auth/claims.h"
#include "common/auth/jwks.h"
#include "common/base/alloc.h"
#include "common/conf/member_admin.h"
#include "common/json/read.h"
#include "common/net/client/fetch.h"
#include "common/net/failures.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"

enum { TIMEOUT_MS = 2000, FRESH_MS = 10 * 60 * 1000, GAP_MS = 10 * 1000, FILE_MAX = 1 << 20 };

struct oidc {
    struct pr_log *log;
    pthread_mutex_t loading; /* held during a load; guards the next two */
    pr_mono next_try;
    uint64_t tried_source;
    _Atomic bool failing;
    pthread_mutex_t lock; /* guards the rest */
    struct pr_jwks *keys;
    uint64_t source;
    pr_mono loaded;
};

struct oidc *sched_oidc_new(struct pr_log *log)
{
    struct oidc *o = pr_new(struct oidc);
    o->log = log;
    (void)pthread_mutex_init(&o->loading, NULL);
    (void)pthread_mutex_init(&o->lock, NULL);
    return o;
}

void sched_oidc_free(struct oidc *o)
{
    if (o == NULL)
        return;
    (void)pthread_mutex_destroy(&o->loading);
    (void)pthread_mutex_destroy(&o->lock);
    pr_jwks_free(o->keys);
    pr_free(o);
}

/* ---- keys ---- */

/* After a reload, the keys of another provider must not count. */
static uint64_t source_of(const struct pr_conf_oidc *c)
{
    return pr_hash(pr_slice_str(c->keys_file), pr_hash(pr_slice_str(c->issuer), 0));
}

static bool fetch(const struct pr_conf_oidc *c, const char *url, struct pr_buf *ret, struct pr_buf *reterr)
{
    const struct pr_curl_options options = {
        .url = url,
        .ca_file = c->ca_file,
        .timeout_ms = TIMEOUT_MS,
        .https_only = !pr_slice_istarts(pr_slice_str(c->issuer), PR_SLICE_LIT("http:")),
    };
    struct pr_libcurl lib;
    struct pr_buf why = {0};
    long status = pr_libcurl_load(&lib, &why) == 0 ? pr_curl_fetch(&lib, options, NULL, ret, &why) : 0;
    if (status == 0)
        pr_buf_printf(reterr, "%s: %s", url, pr_buf_cstr(&why));
    else if (status != 200)
        pr_buf_printf(reterr, "%s: the answer has the status %ld", url, status);
    pr_buf_fini(&why);
    return status == 200;
}

/* OpenID Connect Discovery 1.0, section 4. */
static bool discover(const struct pr_conf_oidc *c, struct pr_buf *ret, struct pr_buf *reterr)
{
    size_t len = strlen(c->issuer);
    char *url =
        pr_strdup_printf("%.*s/.well-known/openid-configuration", (int)(len - (c->issuer[len - 1] == '/')), c->issuer);
    struct pr_buf text = {0};
    bool ok = fetch(c, url, &text, reterr);
    json_t *document = ok ? pr_tree_read(pr_buf_slice(&text), 0, NULL) : NULL;
    const char *issuer = json_string_value(json_object_get(document, "issuer"));
    const char *keys_url = json_string_value(json_object_get(document, "jwks_uri"));
    if (ok && (issuer == NULL || keys_url == NULL))
        pr_buf_printf(reterr, "%s: the answer lacks issuer or jwks_uri", url);
    else if (ok && strcmp(issuer, c->issuer) != 0)
        pr_buf_printf(reterr, "the provider calls itself %.200s: admin.oidc.issuer must be exactly that", issuer);
    ok = ok && reterr->len == 0 && fetch(c, keys_url, ret, reterr);
    json_decref(document);
    pr_buf_fini(&text);
    pr_free(url);
    return ok;
}

static struct pr_jwks *read_keys(const struct pr_conf_oidc *c, struct pr_buf *reterr)
{
    struct pr_buf text = {0};
    struct pr_jwks *keys = NULL;
    const char *why = NULL;
    int err = c->keys_file == NULL ? 0 : pr_file_read(c->keys_file, FILE_MAX, &text);
    if (err != 0)
        pr_buf_printf(reterr, "%s: %s", c->keys_file, strerrordesc_np(err));
    else if ((c->keys_file != NULL || discover(c, &text, reterr)) &&
             pr_jwks_parse(pr_buf_slice(&text), &keys, &why) != 0)
        pr_buf_str(reterr, why);
    pr_buf_fini(&text);
    return keys;
}

static void load(struct oidc *o, const struct pr_conf_oidc *c)
{
    struct pr_buf why = {0};
    struct pr_jwks *keys = read_keys(c, &why);
    pr_mono now = pr_clock_now().mono;
    o->next_try = pr_mono_add(now, GAP_MS);
    o->tried_source = source_of(c);
    o->failing = keys == NULL;
    if (keys == NULL) {
        pr_warn(o->log, "oidc_keys_failed", PR_S("issuer", c->issuer), PR_S("error", pr_buf_cstr(&why)));
        pr_server_failed(o->log, "identity provider", c->issuer, pr_buf_slice(&why));
    } else {
        pr_server_works(o->log, "identity provider", c->issuer);
        pthread_mutex_lock(&o->lock);
        pr_jwks_free(o->keys);
        o->keys = keys;
        o->source = source_of(c);
        o->loaded = now;
        pthread_mutex_unlock(&o->lock);
    }
    pr_buf_fini(&why);
}

enum keys_state { KEYS_NONE, KEYS_UNFIT, KEYS_OLD, KEYS_GOOD };

static enum keys_state verify(struct oidc *o, const struct pr_conf_oidc *c, struct pr_slice token,
                              struct pr_buf *ret_claims, const char **reterr)
{
    enum keys_state state = KEYS_NONE;
    *reterr = "the keys of the identity provider are not available";
    pthread_mutex_lock(&o->lock);
    if (o->keys != NULL && o->source == source_of(c)) {
        *reterr = pr_jwks_open(o->keys, token, ret_claims);
        bool old = pr_mono_since(pr_clock_now().mono, o->loaded) >= FRESH_MS;
        state = *reterr != NULL ? KEYS_UNFIT : old ? KEYS_OLD : KEYS_GOOD;
    }
    pthread_mutex_unlock(&o->lock);
    return state;
}

static enum keys_state state_for(struct oidc *o, const struct pr_conf_oidc *c, struct pr_slice token)
{
    struct pr_buf claims = {0};
    const char *why;
    enum keys_state state = verify(o, c, token, &claims, &why);
    pr_buf_fini(&claims);
    return state;
}

bool sched_oidc_refresh(struct oidc *o, const struct pr_config *config, struct pr_slice token)
{
    const struct pr_conf_oidc *c = &config->admin.oidc;
    enum keys_state state = state_for(o, c, token);
    if (state == KEYS_GOOD)
        return true;
    bool may_wait = state != KEYS_OLD && !o->failing;
    if ((may_wait ? pthread_mutex_lock(&o->loading) : pthread_mutex_trylock(&o->loading)) != 0)
        return state != KEYS_NONE;
    if (o->tried_source != source_of(c) || pr_clock_now().mono.ms >= o->next_try.ms)
        load(o, c);
    pthread_mutex_unlock(&o->loading);
    return state_for(o, c, token) != KEYS_NONE;
}

/* ---- tokens ---- */

bool sched_oidc_applies(const struct pr_config *c, struct pr_slice token)
{
    return c->admin.oidc.issuer != NULL && c->admin.oidc.audience != NULL && !pr_config_oidc_is_lost(c) &&
           pr_slice_starts(token, PR_SLICE_LIT("ey")); /* {" in base64 */
}

struct granting {
    const struct pr_conf_oidc *oidc;
    struct oidc_rights *rights;
};

static void grant(void *data, const char *name)
{
    const struct granting *g = data;
    const struct pr_conf_oidc *c = g->oidc;
    for (size_t i = 0; i < c->n_groups; i++) {
        const struct pr_conf_group *group = &c->groups[i];
        if (strcmp(group->name, name) != 0)
            continue;
        if (g->rights->role == PR_ADMIN_NOBODY || group->role > g->rights->role)
            g->rights->role = group->role;
        g->rights->content = g->rights->content || group->content;
    }
}

const char *sched_oidc_open(struct oidc *o, const struct pr_config *config, struct pr_slice token,
                            struct pr_buf *ret_user, struct oidc_rights *ret)
{
    static const char *const names[] = {"email", "preferred_username", "sub"};
    const struct pr_conf_oidc *c = &config->admin.oidc;
    const struct pr_claims_rules rules = {.login = names,
                                          .n_login = PR_ARRAY_LEN(names),
                                          .issuer = c->issuer,
                                          .audience = c->audience,
                                          .only_shown = true};
    struct pr_buf claims = {0};
    const char *why;
    *ret = (struct oidc_rights){.role = PR_ADMIN_NOBODY};
    (void)verify(o, c, token, &claims, &why);
    if (why == NULL)
        why = pr_claims_login(pr_buf_slice(&claims), &rules, pr_clock_now().wall, ret_user);
    if (why == NULL)
        pr_claims_each(pr_buf_slice(&claims), c->groups_claim, grant, &(struct granting){c, ret});
    pr_buf_fini(&claims);
    return why;
}
