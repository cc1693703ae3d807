#include "common/auth/users.h"

#include <errno.h>
#include <stdatomic.h>

#include "common/auth/password.h"
#include "common/base/arena.h"
#include "common/base/array.h"
#include "common/base/text.h"
#include "common/sys/file.h"
#include "common/base/map.h"
#include "common/mail/address.h"
#include "common/mail/text.h"

#define AMBIGUOUS UINTPTR_MAX

struct pr_users {
    atomic_uint refs;
    struct pr_arena arena;
    struct pr_user *items;
    size_t n, cap;
    struct pr_map by_login; /* index + 1 */
    struct pr_map folded;   /* the same for logins as fold() writes them; AMBIGUOUS if several are the same then */
    struct pr_scram_keys secret;
    struct pr_proven *proven;
    struct pr_buf notes;
    unsigned n_notes;
};

/* A yescrypt hash with the cost of pr_password_hash, only used to spend the same time. */
static const char no_user_hash[] = "$y$j9T$F5Jx5fExrKuPp53xLKQ..1$tnSYvahCwPBHKZUspmcxMfb0.WiB9W.zEaKlOBL35rC";

bool pr_login_valid(struct pr_slice login)
{
    return login.len > 0 && login.len <= PR_LOGIN_MAX && login.ptr[0] != '#' && pr_mail_text_valid(login) &&
           pr_slice_find(login, ':') == SIZE_MAX && pr_slice_find(login, ' ') == SIZE_MAX;
}

struct pr_slice pr_user_line_login(struct pr_slice line)
{
    struct pr_slice rest;
    line = pr_text_trim(line);
    if (line.len == 0 || line.ptr[0] == '#')
        return pr_slice("", 0);
    return pr_text_trim(pr_slice_cut(line, ':', &rest));
}

void pr_user_format(struct pr_slice login, const char *hash, const struct pr_scram_keys *scram, struct pr_buf *out)
{
    pr_buf_add(out, login);
    pr_buf_char(out, ':');
    pr_buf_str(out, hash);
    if (scram != NULL) {
        pr_buf_char(out, ':');
        pr_scram_format(scram, out);
    }
    pr_buf_char(out, '\n');
}

static void note(struct pr_users *u, size_t line, const char *what)
{
    if (u->n_notes++ < PR_USERS_NOTES_MAX)
        pr_buf_printf(&u->notes, "%sline %zu: %s", u->notes.len > 0 ? "\n" : "", line, what);
}

/* Removes Dovecot's scheme name from a hash of crypt(3). Returns NULL, or why the scheme is not supported. */
static const char *take_scheme(struct pr_slice *hash)
{
    static const char *const known[] = {"{CRYPT}", "{SHA512-CRYPT}", "{SHA256-CRYPT}", "{BLF-CRYPT}", "{MD5-CRYPT}", "{DES-CRYPT}"};
    if (hash->len == 0 || hash->ptr[0] != '{')
        return NULL;
    for (size_t i = 0; i < PR_ARRAY_LEN(known); i++)
        if (pr_slice_istarts(*hash, pr_slice_str(known[i]))) {
            *hash = pr_slice_from(*hash, strlen(known[i]));
            return NULL;
        }
    return "only crypt(3) schemes are supported, like {SHA512-CRYPT} and {BLF-CRYPT}: set the password again";
}

/* In lower case, the domain in A-labels. */
static struct pr_slice fold(struct pr_slice login, struct pr_buf *out)
{
    pr_mail_mailbox_normalize(login, out);
    for (size_t i = 0; i < out->len; i++)
        out->ptr[i] = pr_lower(out->ptr[i]);
    return pr_buf_slice(out);
}

static void add_user(struct pr_users *u, const struct pr_user *user)
{
    PR_ARRAY_GROW(u->items, u->n, u->cap, 16);
    u->items[u->n++] = *user;
    (void)pr_map_put_str(&u->by_login, user->login, (void *)(uintptr_t)u->n);
    struct pr_buf text = {0};
    struct pr_slice folded = fold(user->login, &text);
    bool another = pr_map_get_str(&u->folded, folded) != NULL;
    (void)pr_map_put_str(&u->folded, folded, (void *)(another ? AMBIGUOUS : (uintptr_t)u->n));
    pr_buf_fini(&text);
}

static void add_line(struct pr_users *u, size_t n, struct pr_slice line)
{
    struct pr_user user = {.hash = NULL};
    struct pr_slice rest, scram;
    struct pr_text_fault fault;
    struct pr_slice login = pr_text_trim(pr_slice_cut(line, ':', &rest)), hash = pr_text_trim(pr_slice_cut(rest, ':', &scram));
    const char *wrong = NULL;
    if (line.len > PR_USERS_LINE_MAX)
        wrong = "the line is too long";
    else if (pr_text_check(line, login, &fault) != 0)
        wrong = fault.text;
    else if (rest.ptr == NULL || !pr_login_valid(login))
        wrong = "not login:hash";
    else if (pr_map_get_str(&u->by_login, login) != NULL)
        wrong = "duplicate login; the earlier entry is used";
    else
        wrong = take_scheme(&hash);
    if (wrong == NULL) {
        user.hash = pr_arena_cstr(&u->arena, hash);
        if (!pr_mail_text_valid(hash) || !pr_password_hash_valid(user.hash))
            wrong = "not a hash of a supported, sufficiently strong type";
    }
    if (wrong != NULL) {
        note(u, n, wrong);
        return;
    }
    scram = pr_text_trim(scram);
    bool keys = pr_slice_istarts(scram, PR_SLICE_LIT("SCRAM-")); /* otherwise it is another field of /etc/shadow */
    user.has_scram = keys && pr_scram_parse(scram, &user.scram) == 0;
    if (keys && !user.has_scram)
        note(u, n, "the SCRAM keys are malformed: the login works without them");
    user.login = pr_arena_dup(&u->arena, login);
    add_user(u, &user);
}

int pr_users_parse(struct pr_slice text, struct pr_users **ret, char **reterr_text)
{
    struct pr_buf room = {NULL, 0, 0};
    struct pr_text_fault fault;
    struct pr_slice line;
    if (pr_text_open(text, &room, &text, &fault) != 0) {
        *reterr_text = pr_strdup(fault.text);
        pr_buf_wipe(&room);
        return PR_EPARSE;
    }
    struct pr_users *u = pr_new(struct pr_users);
    atomic_init(&u->refs, 1);
    u->proven = pr_proven_new();
    pr_map_init(&u->by_login, 0);
    pr_map_init(&u->folded, 0);
    for (size_t n = 1; pr_text_line(&text, &line); n++) {
        line = pr_text_trim(line);
        if (line.len > 0 && line.ptr[0] != '#')
            add_line(u, n, line);
    }
    pr_buf_wipe(&room);
    pr_scram_fake(pr_slice_str(pr_users_dummy_hash(u)), PR_SLICE_LIT("fake salts"), &u->secret);
    (void)pr_buf_cstr(&u->notes);
    *ret = u;
    return 0;
}

int pr_users_load(const char *path, struct pr_users **ret, char **reterr_text)
{
    struct pr_buf text = {NULL, 0, 0};
    int err = pr_file_read(path, PR_USERS_FILE_MAX, &text);
    int rc = PR_EIO;
    if (err != 0)
        *reterr_text = pr_strdup(strerrordesc_np(err));
    else
        rc = pr_users_parse(pr_buf_slice(&text), ret, reterr_text);
    pr_buf_wipe(&text);
    return rc;
}

const char *pr_users_notes(const struct pr_users *u) { return u->notes.len == 0 ? "" : u->notes.ptr; }

struct pr_users *pr_users_ref(struct pr_users *u)
{
    if (u != NULL)
        (void)atomic_fetch_add_explicit(&u->refs, 1, memory_order_relaxed);
    return u;
}

void pr_users_unref(struct pr_users *u)
{
    if (u == NULL || atomic_fetch_sub_explicit(&u->refs, 1, memory_order_acq_rel) != 1)
        return;
    pr_map_fini(&u->by_login);
    pr_map_fini(&u->folded);
    pr_arena_fini(&u->arena);
    pr_proven_free(u->proven);
    pr_buf_fini(&u->notes);
    pr_free(u->items);
    pr_free(u);
}

struct pr_proven *pr_users_proven(struct pr_users *u)
{
    return u->proven;
}

size_t pr_users_count(const struct pr_users *u)
{
    return u->n;
}

const struct pr_user *pr_users_at(const struct pr_users *u, size_t i)
{
    return &u->items[i];
}

bool pr_users_all_scram(const struct pr_users *u)
{
    for (size_t i = 0; i < u->n; i++)
        if (!u->items[i].has_scram)
            return false;
    return true;
}

const struct pr_user *pr_users_find(const struct pr_users *u, struct pr_slice login)
{
    struct pr_buf text = {0};
    uintptr_t i = (uintptr_t)pr_map_get_str(&u->by_login, login);
    if (i == 0 && login.len <= PR_LOGIN_MAX)
        i = (uintptr_t)pr_map_get_str(&u->folded, fold(login, &text));
    pr_buf_fini(&text);
    return i == 0 || i == AMBIGUOUS ? NULL : &u->items[i - 1];
}

const char *pr_users_dummy_hash(const struct pr_users *u)
{
    return u->n > 0 ? u->items[0].hash : no_user_hash;
}

struct pr_slice pr_users_secret(const struct pr_users *u)
{
    return pr_slice(u->secret.salt, u->secret.salt_len);
}
