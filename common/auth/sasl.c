/* sasl.c - one exchange. PLAIN and LOGIN collect the name and password, then ask for VERIFY. SCRAM needs no slow step,
 * because the client has computed the hash:
 *
 *   SCRAM: client-first -> server-first (challenge) -> client-final -> server-final (challenge) -> empty -> OK
 *
 * The proof is checked at client-final. An unknown user also gets that far, so that the dialogue does not reveal who
 * exists. */
#include "common/auth/sasl.h"

#include <openssl/rand.h>

#include "common/auth/password.h"
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/base64.h"
#include "common/base/scan.h"
#include "common/mail/text.h"

enum { NONCE_BYTES = 18, MESSAGE_MAX = 4096 };

const char *const pr_sasl_mechanism_names[PR_SASL_MECHANISM_NR] = {"PLAIN", "LOGIN", "SCRAM-SHA-256", "SCRAM-SHA-256-PLUS"};

enum stage { WANT_FIRST, WANT_NAME, WANT_PASSWORD, WANT_PROOF, WANT_NOTHING, OVER };

struct pr_sasl {
    enum pr_sasl_mechanism mechanism;
    enum stage stage;
    struct pr_users *users;
    bool plus_offered;
    struct pr_buf exporter;
    struct pr_buf login, password;
    /* SCRAM */
    struct pr_scram_keys keys;
    bool known;         /* keys belong to an existing user */
    struct pr_buf auth; /* client-first-bare "," server-first "," */
    struct pr_buf gs2, nonce;
};

enum pr_sasl_mechanism pr_sasl_mechanism(struct pr_slice name)
{
    return (enum pr_sasl_mechanism)pr_name_iindex(name, pr_sasl_mechanism_names, PR_SASL_MECHANISM_NR);
}

struct pr_sasl *pr_sasl_new(const struct pr_sasl_options *o)
{
    struct pr_sasl *s = pr_new(struct pr_sasl);
    pr_assert(o->mechanism < PR_SASL_MECHANISM_NR);
    s->mechanism = o->mechanism;
    s->users = pr_users_ref(o->users);
    s->plus_offered = o->plus_offered;
    pr_buf_add(&s->exporter, o->tls_exporter);
    return s;
}

void pr_sasl_free(struct pr_sasl *s)
{
    if (s == NULL)
        return;
    pr_users_unref(s->users);
    pr_buf_fini(&s->exporter);
    pr_buf_fini(&s->login);
    pr_buf_wipe(&s->password);
    pr_buf_fini(&s->auth);
    pr_buf_fini(&s->gs2);
    pr_buf_fini(&s->nonce);
    pr_wipe(&s->keys, sizeof s->keys);
    pr_free(s);
}

static bool name_valid(struct pr_slice name)
{
    return name.len > 0 && name.len <= PR_LOGIN_MAX && pr_mail_text_valid(name);
}

static enum pr_sasl_result over(struct pr_sasl *s, enum pr_sasl_result result)
{
    s->stage = OVER;
    return result;
}

/* ---- PLAIN, LOGIN ---- */

static void set_password(struct pr_sasl *s, struct pr_slice password)
{
    (void)pr_buf_reserve(&s->password, password.len + 1);
    pr_buf_add(&s->password, password);
}

/* Name and password are complete. If they were correct before, no slow check is needed. */
static enum pr_sasl_result sasl_check(struct pr_sasl *s)
{
    bool proven = s->known && pr_proven_has(pr_users_proven(s->users), pr_buf_slice(&s->login), pr_buf_slice(&s->password));
    if (proven)
        pr_buf_wipe(&s->password);
    return over(s, proven ? PR_SASL_OK : PR_SASL_VERIFY);
}

/* Uses the spelling in the file of users, so that limits and allowed senders of a login do not depend on capital
 * letters that a client adds. */
static void take_login(struct pr_sasl *s, struct pr_slice name)
{
    const struct pr_user *u = pr_users_find(s->users, name);
    pr_buf_add(&s->login, u == NULL ? name : u->login);
}

/* True if both name the same user, in whatever spelling. */
static bool is_self(const struct pr_sasl *s, struct pr_slice authzid, struct pr_slice login)
{
    const struct pr_user *u = pr_users_find(s->users, login);
    return authzid.len == 0 || pr_slice_eq(authzid, login) || (u != NULL && pr_users_find(s->users, authzid) == u);
}

/* [authzid] NUL authcid NUL passwd */
static enum pr_sasl_result plain(struct pr_sasl *s, struct pr_slice message)
{
    struct pr_slice rest, password;
    struct pr_slice authzid = pr_slice_cut(message, '\0', &rest);
    struct pr_slice login = pr_slice_cut(rest, '\0', &password);
    if (rest.ptr == NULL || password.ptr == NULL || !name_valid(login) || (authzid.len > 0 && !name_valid(authzid)) ||
        !pr_password_usable(password))
        return over(s, PR_SASL_MALFORMED);
    take_login(s, login);
    /* No user may act for another. This fails only after the password check, so that it takes the same time. */
    s->known = is_self(s, authzid, login);
    set_password(s, password);
    return sasl_check(s);
}

static enum pr_sasl_result login_name(struct pr_sasl *s, struct pr_slice name, struct pr_buf *challenge)
{
    if (!name_valid(name))
        return over(s, PR_SASL_MALFORMED);
    take_login(s, name);
    pr_buf_str(challenge, "Password:");
    s->stage = WANT_PASSWORD;
    return PR_SASL_CHALLENGE;
}

static enum pr_sasl_result login_password(struct pr_sasl *s, struct pr_slice password)
{
    if (!pr_password_usable(password))
        return over(s, PR_SASL_MALFORMED);
    s->known = true;
    set_password(s, password);
    return sasl_check(s);
}

enum pr_sasl_result pr_sasl_set_users(struct pr_sasl *s, struct pr_users *users)
{
    struct pr_buf login = s->login;
    struct pr_users *before = s->users;
    s->users = pr_users_ref(users);
    s->login = (struct pr_buf){0};
    take_login(s, pr_buf_slice(&login));
    pr_users_unref(before);
    pr_buf_fini(&login);
    return sasl_check(s);
}

struct pr_slice pr_sasl_password(const struct pr_sasl *s) { return s->known ? pr_buf_slice(&s->password) : pr_slice("", 0); }

enum pr_sasl_result pr_sasl_verify(struct pr_sasl *s)
{
    const struct pr_user *u = pr_users_find(s->users, pr_buf_slice(&s->login));
    bool fits = pr_password_verify(u != NULL ? u->hash : pr_users_dummy_hash(s->users), pr_buf_slice(&s->password));
    bool ok = u != NULL && fits && s->known;
    if (ok)
        pr_proven_add(pr_users_proven(s->users), pr_buf_slice(&s->login), pr_buf_slice(&s->password));
    pr_buf_wipe(&s->password);
    return ok ? PR_SASL_OK : PR_SASL_FAILED;
}

/* ---- SCRAM ---- */

/* Does the client's channel binding flag agree with the mechanism it chose? */
static bool binding_fits(const struct pr_sasl *s, const struct pr_scram_first *f)
{
    if (s->mechanism == PR_SASL_SCRAM_SHA_256_PLUS)
        return f->binding == 'p' && pr_slice_eq_str(f->binding_type, "tls-exporter") && s->exporter.len > 0;
    return f->binding == 'n' || (f->binding == 'y' && !s->plus_offered);
}

static bool add_nonce(struct pr_buf *out)
{
    unsigned char random[NONCE_BYTES];
    if (RAND_bytes(random, sizeof random) != 1)
        return false;
    pr_mail_base64_encode(pr_slice(random, sizeof random), out);
    return true;
}

static void find_keys(struct pr_sasl *s, bool allowed)
{
    const struct pr_user *u = pr_users_find(s->users, pr_buf_slice(&s->login));
    /* Computed in any case, so that the time does not reveal whether the user exists. */
    pr_scram_fake(pr_users_secret(s->users), pr_buf_slice(&s->login), &s->keys);
    s->known = u != NULL && u->has_scram && allowed;
    if (u != NULL && u->has_scram)
        s->keys = u->scram;
}

static enum pr_sasl_result client_first(struct pr_sasl *s, struct pr_slice message, struct pr_buf *challenge)
{
    struct pr_scram_first f;
    struct pr_buf names = {NULL, 0, 0};
    enum pr_sasl_result result = PR_SASL_MALFORMED;
    if (pr_scram_parse_first(message, &names, &f) == 0) {
        take_login(s, f.login);
        pr_buf_add(&s->gs2, f.gs2);
        pr_buf_add(&s->nonce, f.nonce);
        find_keys(s, is_self(s, f.authzid, f.login));
        result = binding_fits(s, &f) && add_nonce(&s->nonce) ? PR_SASL_CHALLENGE : PR_SASL_FAILED;
    }
    if (result == PR_SASL_CHALLENGE) {
        size_t start = challenge->len;
        pr_buf_str(challenge, "r=");
        pr_buf_add(challenge, pr_buf_slice(&s->nonce));
        pr_buf_str(challenge, ",s=");
        pr_mail_base64_encode(pr_slice(s->keys.salt, s->keys.salt_len), challenge);
        pr_buf_printf(challenge, ",i=%u", s->keys.iterations);
        pr_buf_add(&s->auth, f.bare);
        pr_buf_char(&s->auth, ',');
        pr_buf_add(&s->auth, pr_slice_from(pr_buf_slice(challenge), start));
        pr_buf_char(&s->auth, ',');
        s->stage = WANT_PROOF;
    }
    pr_buf_fini(&names);
    return result == PR_SASL_CHALLENGE ? result : over(s, result);
}

/* c= contains the header as it was sent, and the channel binding data. */
static bool same_binding(const struct pr_sasl *s, struct pr_slice encoded)
{
    struct pr_buf wanted = {NULL, 0, 0}, text = {NULL, 0, 0};
    pr_buf_add(&wanted, pr_buf_slice(&s->gs2));
    if (s->mechanism == PR_SASL_SCRAM_SHA_256_PLUS)
        pr_buf_add(&wanted, pr_buf_slice(&s->exporter));
    pr_mail_base64_encode(pr_buf_slice(&wanted), &text);
    bool same = pr_slice_eq_secret(pr_buf_slice(&text), encoded);
    pr_buf_fini(&wanted);
    pr_buf_fini(&text);
    return same;
}

static enum pr_sasl_result client_final(struct pr_sasl *s, struct pr_slice message, struct pr_buf *challenge)
{
    struct pr_scram_final f;
    char signature[PR_SCRAM_KEY_BYTES];
    if (pr_scram_parse_final(message, &f) != 0)
        return over(s, PR_SASL_MALFORMED);
    pr_buf_add(&s->auth, f.without_proof);
    bool fits = pr_scram_check(&s->keys, pr_buf_slice(&s->auth), f.proof, signature);
    if (!same_binding(s, f.binding) || !pr_slice_eq(f.nonce, pr_buf_slice(&s->nonce)) || !fits || !s->known)
        return over(s, PR_SASL_FAILED);
    pr_buf_str(challenge, "v=");
    pr_mail_base64_encode(pr_slice(signature, sizeof signature), challenge);
    s->stage = WANT_NOTHING;
    return PR_SASL_CHALLENGE;
}

/* ---- steps ---- */

enum pr_sasl_result pr_sasl_start(struct pr_sasl *s, struct pr_slice initial, struct pr_buf *challenge)
{
    bool is_login = s->mechanism == PR_SASL_LOGIN;
    pr_assert(s->stage == WANT_FIRST);
    s->stage = is_login ? WANT_NAME : WANT_FIRST;
    if (initial.ptr != NULL)
        return pr_sasl_respond(s, initial, challenge);
    if (is_login)
        pr_buf_str(challenge, "Username:");
    return PR_SASL_CHALLENGE;
}

enum pr_sasl_result pr_sasl_respond(struct pr_sasl *s, struct pr_slice response, struct pr_buf *challenge)
{
    if (response.len > MESSAGE_MAX)
        return over(s, PR_SASL_MALFORMED);
    switch (s->stage) {
    case WANT_FIRST:
        return s->mechanism == PR_SASL_PLAIN ? plain(s, response) : client_first(s, response, challenge);
    case WANT_NAME:
        return login_name(s, response, challenge);
    case WANT_PASSWORD:
        return login_password(s, response);
    case WANT_PROOF:
        return client_final(s, response, challenge);
    case WANT_NOTHING:
        return over(s, response.len == 0 ? PR_SASL_OK : PR_SASL_MALFORMED);
    case OVER:
        break;
    }
    return PR_SASL_MALFORMED;
}

struct pr_slice pr_sasl_login(const struct pr_sasl *s)
{
    return pr_buf_slice(&s->login);
}
