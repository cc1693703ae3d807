/* Checks logins by tables: databases with hashes of passwords, and tables that check a password or token themselves.
 *
 * The tables are asked in the order of ingress.auth.tables. One that checks logins itself accepts, or the next is asked. Another one
 * that knows the login decides by the hash, which is compared in libuv's pool as with a file of users (auth_file.c). A login that nobody
 * knows costs one comparison too. If a table fails, nobody can tell whether the login is good: UNAVAILABLE. */
#include "common/auth/bearer.h"
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/mail/address.h"
#include "ingress/shell/auth/auth_internal.h"
#include "ingress/shell/lookups.h"

static const char *table_name(const struct auth_request *r) { return r->lookups->config->ingress.auth.tables[r->table]; }

static const struct pr_conf_table *conf_of(const struct auth_request *r)
{
    const struct pr_config *c = r->lookups->config;
    for (size_t i = 0; i < c->n_tables; i++)
        if (strcmp(c->tables[i].name, table_name(r)) == 0)
            return &c->tables[i];
    return NULL;
}

/* ---- hashes ---- */

/* The user with this hash, and the memory of passwords that were right for it. */
static struct pr_users *user_of(struct auth *a, struct pr_slice login, struct pr_slice hash)
{
    struct pr_buf line = {0};
    struct pr_users *users = NULL;
    char *why = NULL;
    pr_buf_add(&line, login);
    for (size_t i = 0; i < line.len; i++)
        line.ptr[i] = pr_lower(line.ptr[i]);
    pr_buf_char(&line, ':');
    pr_buf_add(&line, hash);
    size_t place = pr_hash(pr_buf_slice(&line), a->seed) % AUTH_RECENT;
    bool known = a->recent[place].users != NULL && pr_slice_eq(pr_buf_slice(&a->recent[place].line), pr_buf_slice(&line));
    if (!known && pr_users_parse(pr_buf_slice(&line), &users, &why) == 0) {
        pr_users_unref(a->recent[place].users);
        pr_buf_wipe(&a->recent[place].line);
        a->recent[place].users = users;
        a->recent[place].line = line;
        return users;
    }
    pr_free(why);
    pr_buf_wipe(&line);
    return known ? a->recent[place].users : a->nobody;
}

static void compare(struct auth_request *r, struct pr_slice hash)
{
    struct pr_slice login = pr_sasl_login(r->sasl);
    struct pr_users *user = hash.len > 0 ? user_of(r->auth, login, hash) : r->auth->nobody;
    if (hash.len > 0 && pr_users_count(user) == 0)
        pr_warn(r->auth->log, "users_failed", PR_S("file", table_name(r)), PR_SL("login", login), PR_S("error", pr_users_notes(user)));
    ing_auth_file_go_on(r, pr_sasl_set_users(r->sasl, user));
}

/* ---- asking the tables ---- */

/* The client learns of the first provider that has an address for that. */
static void refuse_token(struct auth_request *r)
{
    const struct pr_conf_table *told = NULL;
    for (r->table = 0; r->table < r->lookups->config->ingress.auth.n_tables; r->table++) {
        const struct pr_conf_table *t = conf_of(r);
        if (t != NULL && t->type == PR_TABLE_OAUTH && (told == NULL || told->oauth.discovery == NULL))
            told = t;
    }
    r->refused = true;
    pr_bearer_refuse(r->bearer, told == NULL ? NULL : told->oauth.scope, told == NULL ? NULL : told->oauth.discovery, &r->challenge);
    ing_auth_ready(r, ING_AUTH_CHALLENGE);
}

/* A client may name a login beside its token; then it must be that of the token. */
static bool is_claimed(const struct auth_request *r, struct pr_slice login)
{
    struct pr_buf a = {0}, b = {0};
    pr_mail_mailbox_normalize(pr_buf_slice(&r->login), &a);
    pr_mail_mailbox_normalize(login, &b);
    bool same = r->bearer.len == 0 || r->login.len == 0 || pr_slice_ieq(pr_buf_slice(&a), pr_buf_slice(&b));
    pr_buf_fini(&a);
    pr_buf_fini(&b);
    return same;
}

/* False: the next table must be asked. */
static bool judge(struct auth_request *r)
{
    struct pr_slice value = pr_buf_slice(&r->value);
    bool verifies = pr_tables_verifies(r->lookups->tables, pr_slice_str(table_name(r)));
    if (r->found == PR_TABLE_FAILED)
        ing_auth_ready(r, ING_AUTH_UNAVAILABLE);
    else if (r->found == PR_TABLE_NOT_FOUND)
        return false;
    else if (!verifies)
        compare(r, value);
    else if (!is_claimed(r, value))
        return false;
    else {
        pr_buf_clear(&r->login);
        pr_buf_add(&r->login, value);
        ing_auth_ready(r, ING_AUTH_OK);
    }
    return true;
}

static void on_found(void *data, enum pr_table_status status, struct pr_slice value);

/* Asks the table that is next, if it is one for this mechanism. */
static void ask_one(struct auth_request *r)
{
    const struct pr_conf_table *t = conf_of(r);
    struct pr_slice name = pr_slice_str(table_name(r));
    r->answered = false;
    if (t == NULL || (t->type == PR_TABLE_OAUTH) != (r->bearer.len > 0)) {
        r->answered = true;
        r->found = PR_TABLE_NOT_FOUND;
    } else if (!pr_tables_verifies(r->lookups->tables, name)) {
        r->lookup = pr_table_find(r->lookups->tables, name, pr_buf_slice(&r->login), on_found, r);
    } else {
        struct pr_slice secret = r->bearer.len > 0 ? pr_buf_slice(&r->token) : pr_sasl_password(r->sasl);
        r->lookup = pr_table_verify(r->lookups->tables, name, pr_buf_slice(&r->login), secret, on_found, r);
    }
}

static void ask(struct auth_request *r)
{
    while (r->table < r->lookups->config->ingress.auth.n_tables) {
        r->asking = true;
        ask_one(r);
        r->asking = false;
        if (!r->answered || judge(r))
            return;
        r->table++;
    }
    if (r->bearer.len > 0)
        refuse_token(r);
    else
        compare(r, pr_slice("", 0)); /* takes as long as for a user who exists */
}

static void on_found(void *data, enum pr_table_status status, struct pr_slice value)
{
    struct auth_request *r = data;
    r->answered = true;
    r->found = status;
    pr_buf_wipe(&r->value);
    pr_buf_add(&r->value, value);
    if (r->asking)
        return; /* the loop in ask continues */
    r->lookup = 0;
    if (judge(r))
        return;
    r->table++;
    ask(r);
}

/* ---- steps ---- */

static void go_on(struct auth_request *r, enum pr_sasl_result result)
{
    if (result != PR_SASL_VERIFY) {
        ing_auth_file_go_on(r, result);
        return;
    }
    pr_buf_clear(&r->login);
    pr_buf_add(&r->login, pr_sasl_login(r->sasl));
    ask(r);
}

static void take_token(struct auth_request *r, struct pr_slice message)
{
    struct pr_bearer b;
    struct pr_buf room = {0};
    if (pr_bearer_parse(r->bearer, message, &room, &b) == 0) {
        pr_buf_add(&r->login, b.login);
        pr_buf_add(&r->token, b.token);
        ask(r);
    } else {
        ing_auth_ready(r, ING_AUTH_MALFORMED);
    }
    pr_buf_fini(&room);
}

struct pr_users *ing_auth_nobody(struct auth *a)
{
    char *why = NULL;
    if (a->nobody == NULL) {
        int rc = pr_users_parse(pr_slice("", 0), &a->nobody, &why);
        pr_assert(rc == 0);
    }
    return a->nobody;
}

static void tables_start(struct auth_request *r, const struct auth_client *c, struct pr_slice initial)
{
    struct pr_users *nobody = ing_auth_nobody(r->auth);
    r->lookups = c->lookups;
    if (!pr_bearer_is(c->mechanism)) {
        ing_auth_file_begin(r, c, nobody);
        go_on(r, pr_sasl_start(r->sasl, initial, &r->challenge));
        return;
    }
    r->bearer = pr_slice_ieq_str(c->mechanism, "XOAUTH2") ? PR_SLICE_LIT("XOAUTH2") : PR_SLICE_LIT("OAUTHBEARER");
    if (initial.ptr != NULL)
        take_token(r, initial);
    else
        ing_auth_ready(r, ING_AUTH_CHALLENGE);
}

static void tables_respond(struct auth_request *r, struct pr_slice response)
{
    if (r->refused)
        ing_auth_ready(r, ING_AUTH_FAILED);
    else if (r->bearer.len > 0)
        take_token(r, response);
    else
        go_on(r, pr_sasl_respond(r->sasl, response, &r->challenge));
}

static bool tables_abort(struct auth_request *r)
{
    if (r->lookup != 0)
        pr_table_cancel(r->lookups->tables, r->lookup);
    return ing_auth_file_abort(r);
}

const struct auth_backend ing_auth_tables_backend = {.start = tables_start, .respond = tables_respond, .abort = tables_abort};

void ing_auth_tables_fini(struct auth *a)
{
    pr_users_unref(a->nobody);
    for (size_t i = 0; i < AUTH_RECENT; i++) {
        pr_users_unref(a->recent[i].users);
        pr_buf_wipe(&a->recent[i].line);
    }
}
