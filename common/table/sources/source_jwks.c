/* source_jwks.c - checks signed tokens by the provider's keys in a file (common/auth/jwks.h). */
#include "common/auth/claims.h"
#include "common/auth/jwks.h"
#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"
#include "common/table/source.h"

enum { FILE_MAX = 1 << 20 };

struct jwks_source {
    struct pr_jwks *keys;
    struct pr_claims_rules rules;
};

static int open_jwks(const struct pr_conf_table *conf, void **ret, struct pr_table_notes *notes)
{
    struct pr_buf text = {0};
    struct pr_jwks *keys = NULL;
    const char *why = NULL;
    int err = pr_file_read(conf->file, FILE_MAX, &text);
    if (err != 0)
        why = strerrordesc_np(err);
    else if (pr_jwks_parse(pr_buf_slice(&text), &keys, &why) == 0)
        why = NULL;
    pr_buf_fini(&text);
    if (why != NULL) {
        pr_buf_printf(&notes->text, "%s: %s", conf->file, why);
        return PR_EIO;
    }
    struct jwks_source *s = pr_new(struct jwks_source);
    *s = (struct jwks_source){keys, {.login = (const char *const *)conf->oauth.claims, .n_login = conf->oauth.n_claims, .issuer = conf->oauth.issuer,
                                     .audience = conf->oauth.audience, .scope = conf->oauth.scope}};
    *ret = s;
    return 0;
}

static void close_jwks(void *source)
{
    struct jwks_source *s = source;
    pr_jwks_free(s->keys);
    pr_free(s);
}

static enum pr_table_status find_jwks(void *source, const struct table_ask *ask, struct pr_buf *scratch, struct pr_slice *ret_value)
{
    const struct jwks_source *s = source;
    struct pr_buf claims = {0};
    const char *why = pr_jwks_open(s->keys, ask->secret, &claims);
    if (why == NULL)
        why = pr_claims_login(pr_buf_slice(&claims), &s->rules, pr_clock_now().wall, scratch);
    pr_buf_wipe(&claims);
    *ret_value = pr_buf_slice(scratch);
    return why == NULL ? PR_TABLE_FOUND : PR_TABLE_NOT_FOUND;
}

const struct table_ops pr_table_jwks_ops = {.on_loop = true, .logins = true, .open = open_jwks, .find = find_jwks, .close = close_jwks};
