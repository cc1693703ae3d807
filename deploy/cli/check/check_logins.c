/* check_logins.c - checks the files of users and tokens, and the settings for single logins. */
#include <unistd.h>

#include "common/auth/jwks.h"
#include "common/auth/tokens.h"
#include "common/auth/users.h"
#include "common/base/alloc.h"
#include "common/base/arena.h"
#include "common/base/map.h"
#include "common/base/text.h"
#include "common/mail/address.h"
#include "common/sys/file.h"
#include "deploy/cli/check/check_files.h"

/* Files that cannot be read are reported by pr_config_load. */
static bool is_there(const char *file) { return file != NULL && access(file, R_OK) == 0; }

/* Adds the notes on a file, each of the form "line N: what". */
static void add_lines(struct pr_conf_errors *e, const char *file, const char *notes)
{
    struct pr_slice rest = pr_slice_str(notes), line, what;
    while (pr_text_line(&rest, &line)) {
        uint32_t n = 0;
        struct pr_slice place = pr_slice_cut(line, ':', &what);
        if (!pr_slice_starts(place, PR_SLICE_LIT("line ")) || pr_parse_u32(pr_slice_from(place, 5), UINT32_MAX, &n) != 0)
            what = line;
        pr_conf_errors_add(e, PR_CONF_ERROR, file, n, pr_slice_trim(what));
    }
}

/* Settings for a login that nobody can have would be missed only when its mail is refused. */
static void check_logins(const struct pr_config *c, const struct pr_users *users, struct pr_conf_errors *e)
{
    for (size_t i = 0; i < c->ingress.auth.n_logins; i++) {
        const struct pr_conf_login *l = &c->ingress.auth.logins[i];
        const struct pr_user *u = pr_users_find(users, pr_slice_str(l->login));
        if (u == NULL)
            cli_finding_at(c, "ingress.auth.logins[].login", l, PR_CONF_WARNING, e,
                           "there is no user %s: this entry has no effect", l->login);
        else if (pr_config_login(c, u->login) != l)
            cli_finding_at(c, "ingress.auth.logins[].login", l, PR_CONF_WARNING, e,
                           "the user is called %.*s: this entry has no effect", PR_SLICE_ARG(u->login));
    }
}

/* SCRAM is offered only if each user has keys for it. */
static void check_mechanisms(const struct pr_config *c, const struct pr_users *users, struct pr_conf_errors *e)
{
    for (size_t i = 0; i < c->ingress.auth.n_mechanisms; i++)
        if (strncmp(c->ingress.auth.mechanisms[i], "SCRAM-", 6) != 0)
            return;
    for (size_t i = 0; i < pr_users_count(users); i++)
        if (!pr_users_at(users, i)->has_scram) {
            cli_finding_at(c, "ingress.auth.mechanisms", NULL, PR_CONF_ERROR, e,
                           "nobody can log in: %.*s has no keys for SCRAM (postrider passwd set makes them), so it is not offered",
                           PR_SLICE_ARG(pr_users_at(users, i)->login));
            return;
        }
}

static struct pr_users *check_users(const struct pr_config *c, struct pr_conf_errors *e)
{
    const char *file = c->ingress.auth.users;
    struct pr_users *users = NULL;
    char *error = NULL;
    if (!is_there(file))
        return NULL;
    int rc = pr_users_load(file, &users, &error);
    add_lines(e, file, rc != PR_OK ? error : pr_users_notes(users));
    if (rc == PR_OK && pr_users_count(users) == 0)
        cli_finding_at(c, "ingress.auth.users", NULL, PR_CONF_WARNING, e, "nobody can log in: postrider passwd set LOGIN adds a user");
    else if (rc == PR_OK)
        check_logins(c, users, e);
    if (rc == PR_OK)
        check_mechanisms(c, users, e);
    pr_free(error);
    return users;
}

static void check_token_pool(const struct pr_config *c, const struct principal *t, struct pr_conf_errors *e)
{
    struct pr_slice pool = t->marks.of[MAIL_MARK_POOL];
    struct pr_buf text = {0};
    if (pool.len > 0 && !pr_slice_eq_str(pool, "default") && !pr_config_has_pool(c, pool)) {
        pr_buf_printf(&text, "the token %.*s: there is no pool \"%.*s\", so the rules of pools choose", PR_SLICE_ARG(t->name), PR_SLICE_ARG(pool));
        pr_conf_errors_add(e, PR_CONF_WARNING, c->ingress.http.tokens, 0, pr_buf_slice(&text));
    }
    pr_buf_fini(&text);
}

static struct pr_tokens *check_tokens(const struct pr_config *c, struct pr_conf_errors *e)
{
    const char *file = c->ingress.http.tokens;
    struct pr_tokens *tokens = NULL;
    char *error = NULL;
    if (!is_there(file))
        return NULL;
    int rc = pr_tokens_load(file, &tokens, &error);
    add_lines(e, file, rc != PR_OK ? error : pr_tokens_notes(tokens));
    /* init prepares a local API for applications that come later. */
    bool local = pr_slice_eq_str(pr_slice_str(c->ingress.http.address.host), "127.0.0.1");
    if (rc == PR_OK && pr_tokens_count(tokens) == 0 && !local)
        cli_finding_at(c, "ingress.http.tokens", NULL, PR_CONF_WARNING, e, "nobody can send by HTTP: postrider token new NAME adds an application");
    for (size_t i = 0; rc == PR_OK && i < pr_tokens_count(tokens); i++)
        check_token_pool(c, pr_tokens_at(tokens, i), e);
    pr_free(error);
    return tokens;
}

static bool is_token(const struct pr_tokens *tokens, const char *name)
{
    for (size_t i = 0; tokens != NULL && i < pr_tokens_count(tokens); i++)
        if (pr_slice_eq_str(pr_tokens_at(tokens, i)->name, name))
            return true;
    return false;
}

/* Upper and lower case of the domain do not matter. */
static bool is_same_login(struct pr_slice a, struct pr_slice b)
{
    struct pr_buf x = {0}, y = {0};
    pr_mail_mailbox_normalize(a, &x);
    pr_mail_mailbox_normalize(b, &y);
    bool same = pr_slice_eq(pr_buf_slice(&x), pr_buf_slice(&y));
    pr_buf_fini(&x);
    pr_buf_fini(&y);
    return same;
}

static void check_rates(const struct pr_config *c, const struct pr_users *users, const struct pr_tokens *tokens, struct pr_conf_errors *e)
{
    for (size_t i = 0; i < c->ingress.n_rates; i++) {
        const struct pr_conf_ingress_rate *r = &c->ingress.rates[i];
        if (r->by != PR_RATE_LOGIN || strcmp(r->match, "*") == 0 || is_token(tokens, r->match))
            continue;
        const struct pr_user *u = users == NULL ? NULL : pr_users_find(users, pr_slice_str(r->match));
        if (u == NULL)
            cli_finding_at(c, "ingress.rates[].match", r, PR_CONF_WARNING, e,
                           "there is no user or token %s: this entry has no effect", r->match);
        else if (!is_same_login(u->login, pr_slice_str(r->match)))
            cli_finding_at(c, "ingress.rates[].match", r, PR_CONF_WARNING, e,
                           "the user is called %.*s: this entry has no effect", PR_SLICE_ARG(u->login));
    }
}

/* ---- tenants ---- */

struct tenants {
    const struct pr_config *c;
    struct pr_conf_errors *errors;
    struct pr_map names, folded; /* folded: in lower case -> the name as it is given to mail */
};

static struct pr_slice fold(const char *name, struct pr_buf *out)
{
    pr_buf_clear(out);
    for (; *name != '\0'; name++)
        pr_buf_char(out, pr_lower(*name));
    return pr_buf_slice(out);
}

static void add_tenant(struct tenants *t, const char *name)
{
    struct pr_buf b = {0};
    if (name != NULL && pr_map_get_str(&t->names, pr_slice_str(name)) == NULL) {
        pr_map_put_str(&t->names, pr_slice_str(name), (void *)(uintptr_t)name);
        pr_map_put_str(&t->folded, fold(name, &b), (void *)(uintptr_t)name);
    }
    pr_buf_fini(&b);
}

/* A tenant that nobody has yet may come with a header field; one in other letters is probably a slip. */
static void check_tenant(const struct tenants *t, const char *setting, const void *element, const char *name)
{
    struct pr_buf b = {0};
    const char *meant = name == NULL || pr_map_get_str(&t->names, pr_slice_str(name)) != NULL ? NULL : pr_map_get_str(&t->folded, fold(name, &b));
    if (meant != NULL)
        cli_finding_at(t->c, setting, element, PR_CONF_WARNING, t->errors,
                       "the tenant is called %s, not %s: this has no effect", meant, name);
    pr_buf_fini(&b);
}

static void check_tenants(const struct pr_config *c, const struct pr_tokens *tokens, struct pr_conf_errors *e)
{
    struct tenants t = {.c = c, .errors = e};
    struct pr_arena arena = {0};
    pr_map_init(&t.names, 0);
    pr_map_init(&t.folded, 0);
    add_tenant(&t, "default"); /* of mail without one */
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        add_tenant(&t, c->ingress.listeners[i].marks.tenant);
    for (size_t i = 0; i < c->ingress.auth.n_logins; i++)
        add_tenant(&t, c->ingress.auth.logins[i].marks.tenant);
    for (size_t i = 0; tokens != NULL && i < pr_tokens_count(tokens); i++)
        add_tenant(&t, pr_arena_cstr(&arena, pr_tokens_at(tokens, i)->marks.of[MAIL_MARK_TENANT]));
    for (size_t i = 0; i < c->n_tenants; i++)
        check_tenant(&t, "tenants[].name", &c->tenants[i], c->tenants[i].name);
    for (size_t i = 0; i < c->queue.n_lifetimes; i++)
        check_tenant(&t, "queue.lifetimes[].tenant", &c->queue.lifetimes[i], c->queue.lifetimes[i].tenant);
    for (size_t i = 0; i < c->ingress.n_rates; i++)
        if (c->ingress.rates[i].by == PR_RATE_TENANT)
            check_tenant(&t, "ingress.rates[].match", &c->ingress.rates[i], c->ingress.rates[i].match);
    for (size_t i = 0; i < c->n_pools; i++)
        for (size_t j = 0; j < c->pools[i].n_tenants; j++)
            check_tenant(&t, "pools[].tenants", &c->pools[i], c->pools[i].tenants[j]);
    pr_map_fini(&t.names);
    pr_map_fini(&t.folded);
    pr_arena_fini(&arena);
}

static void check_oidc_keys(const struct pr_config *c, struct pr_conf_errors *e)
{
    enum { FILE_MAX = 1 << 20 };
    const char *file = c->admin.oidc.keys_file, *why;
    struct pr_buf text = {0};
    struct pr_jwks *keys = NULL;
    if (is_there(file) && pr_file_read(file, FILE_MAX, &text) == 0 &&
        pr_jwks_parse(pr_buf_slice(&text), &keys, &why) != 0) {
        cli_finding_at(c, "admin.oidc.keys_file", NULL, PR_CONF_WARNING, e, "%s: %s, so every OIDC token is refused",
                       file, why);
    }
    pr_jwks_free(keys);
    pr_buf_fini(&text);
}

void cli_check_logins(const struct pr_config *c, struct pr_conf_errors *e)
{
    struct pr_users *users = check_users(c, e);
    struct pr_tokens *tokens = check_tokens(c, e);
    bool elsewhere = c->ingress.auth.n_tables > 0 || c->ingress.auth.dovecot.host != NULL || c->ingress.auth.dovecot.unix_path != NULL;
    bool unread = (c->ingress.auth.users != NULL && users == NULL) || (c->ingress.http.tokens != NULL && tokens == NULL);
    if (!elsewhere && !unread)
        check_rates(c, users, tokens, e);
    check_tenants(c, tokens, e);
    check_oidc_keys(c, e);
    pr_users_unref(users);
    pr_tokens_unref(tokens);
}
