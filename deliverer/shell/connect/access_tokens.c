#include "deliverer/shell/connect/access_tokens.h"

#include <pthread.h>

#include "common/base/alloc.h"
#include "common/base/map.h"
#include "common/net/problems.h"
#include "deliverer/nexthop/oauth2.h"

enum { PROBLEM_MS = 10000 }; /* it must also end if the entry is removed */

struct access_token {
    struct dlv_oauth2 client;
    struct pr_expiring *expiring;
};

struct dlv_tokens {
    const char *state_dir;
    pthread_mutex_t lock;
    struct pr_map by_file;
};

struct dlv_tokens *dlv_tokens_new(const char *state_dir)
{
    struct dlv_tokens *all = pr_new(struct dlv_tokens);
    all->state_dir = state_dir;
    (void)pthread_mutex_init(&all->lock, NULL);
    pr_map_init(&all->by_file, 0);
    return all;
}

void dlv_tokens_free(struct dlv_tokens *all)
{
    size_t it = 0;
    for (struct access_token *t; (t = pr_map_next(&all->by_file, &it, NULL)) != NULL;) {
        pr_expiring_free(t->expiring);
        pr_free(t->client.file);
        pr_free(t);
    }
    pr_map_fini(&all->by_file);
    (void)pthread_mutex_destroy(&all->lock);
    pr_free(all);
}

static struct pr_expiring *token_of(struct dlv_tokens *all, const char *file)
{
    (void)pthread_mutex_lock(&all->lock);
    struct access_token *t = pr_map_get_str(&all->by_file, pr_slice_str(file));
    if (t == NULL) {
        t = pr_new(struct access_token);
        t->client = (struct dlv_oauth2){.file = pr_strdup(file), .state_dir = all->state_dir};
        t->expiring = pr_expiring_new(dlv_oauth2_renew, &t->client);
        (void)pr_map_put_str(&all->by_file, pr_slice_str(file), t);
    }
    (void)pthread_mutex_unlock(&all->lock);
    return t->expiring;
}

void dlv_tokens_tick(struct dlv_tokens *all, const struct pr_config *c, struct pr_log *log)
{
    for (size_t i = 0; i < c->delivery.n_credentials; i++) {
        const struct pr_conf_credentials *entry = &c->delivery.credentials[i];
        if (entry->oauth2_file == NULL)
            continue;
        struct pr_buf token = {0}, why = {0};
        const bool valid = pr_expiring_get(token_of(all, entry->oauth2_file), &token, &why) == 0;
        if (why.len == 0)
            pr_problem_end(log, PR_PROBLEM_RENEWAL_FAILING, pr_slice_str(entry->next_hop));
        else
            pr_problem(log, PR_PROBLEM_RENEWAL_FAILING, pr_slice_str(entry->next_hop), PROBLEM_MS,
                       "The access token for %s cannot be renewed with %s, so its mail %s: %s", entry->next_hop,
                       entry->oauth2_file, valid ? "will soon have to wait" : "waits", pr_buf_cstr(&why));
        pr_buf_wipe(&token);
        pr_buf_fini(&why);
    }
}

void dlv_tokens_renew(struct dlv_tokens *all, const struct pr_conf_credentials *entries, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (entries[i].oauth2_file != NULL)
            pr_expiring_renew_now(token_of(all, entries[i].oauth2_file));
}

static struct pr_login *login_with(const struct pr_conf_credentials *entry, struct pr_buf *token)
{
    struct pr_login *login = token->len == 0 ? NULL : pr_login_new(pr_slice_str(entry->login), pr_buf_slice(token));
    pr_buf_wipe(token);
    return login;
}

int dlv_tokens_login(struct dlv_tokens *all, const struct pr_conf_credentials *entry, struct pr_login **ret,
                     struct pr_buf *why)
{
    struct pr_buf token = {0};
    int rc = pr_expiring_get(token_of(all, entry->oauth2_file), &token, why);
    *ret = login_with(entry, &token);
    return rc;
}

struct pr_login *dlv_token_login_once(const struct pr_config *c, const struct pr_conf_credentials *entry,
                                      struct pr_buf *why)
{
    struct pr_renewal r = {0};
    char *dir = pr_strdup_printf("%s/deliverer", c->data_dir);
    dlv_oauth2_renew(&(struct dlv_oauth2){.file = entry->oauth2_file, .state_dir = dir, .read_only = true}, &r);
    if (r.secret.len == 0)
        pr_buf_printf(why, "no access token: %s", pr_buf_cstr(&r.why));
    pr_buf_fini(&r.why);
    pr_free(dir);
    return login_with(entry, &r.secret);
}
