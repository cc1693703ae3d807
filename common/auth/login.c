#include "common/auth/login.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/rand.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/auth/scram.h"
#include "common/base/alloc.h"
#include "common/base/base64.h"
#include "common/base/scan.h"
#include "common/sys/broker.h"

enum { NONCE_BYTES = 18, TEXT_MAX = 1024 };

struct pr_login {
    unsigned refs;
    struct pr_buf name, password;
    /* SCRAM: the keys derived from the password with the server's salt. */
    bool derived;
    struct pr_scram_keys keys;
    char client_key[PR_SCRAM_KEY_BYTES];
};

struct pr_exchange {
    struct pr_login *login;
    unsigned step;
    bool proven;
    struct pr_buf bare;  /* client-first-message-bare */
    size_t nonce_at;     /* in bare */
    char signature[PR_SCRAM_KEY_BYTES];
};

/* ---- logins ---- */

/* Reserves all the memory first, because growing a buffer would leave copies of the password in freed memory. */
static void keep(struct pr_buf *to, struct pr_slice s)
{
    pr_buf_reserve(to, s.len + 1);
    pr_buf_add(to, s);
}

struct pr_login *pr_login_new(struct pr_slice name, struct pr_slice password)
{
    struct pr_login *l = pr_new(struct pr_login);
    l->refs = 1;
    keep(&l->name, name);
    keep(&l->password, password);
    return l;
}

static struct pr_login *pr_login_ref(struct pr_login *l)
{
    l->refs++;
    return l;
}

void pr_login_unref(struct pr_login *l)
{
    if (l == NULL || --l->refs > 0)
        return;
    pr_buf_wipe(&l->name);
    pr_buf_wipe(&l->password);
    pr_wipe(&l->keys, sizeof l->keys);
    pr_wipe(l->client_key, sizeof l->client_key);
    pr_free(l);
}

struct pr_slice pr_login_name(const struct pr_login *l)
{
    return pr_buf_slice(&l->name);
}

uint64_t pr_login_mark(const struct pr_login *l)
{
    return pr_hash(pr_buf_slice(&l->password), pr_hash(pr_buf_slice(&l->name), 0));
}

static bool sayable(struct pr_slice s)
{
    return pr_no_controls(s) && s.len > 0 && s.len <= TEXT_MAX;
}

int pr_login_parse(struct pr_slice text, struct pr_slice name, struct pr_login **ret)
{
    struct pr_slice password = text;
    if (name.len == 0) {
        name = pr_slice_cut(text, ':', &password);
        if (password.ptr == NULL)
            return PR_EPARSE;
    }
    if (!sayable(name) || !sayable(password))
        return PR_EPARSE;
    *ret = pr_login_new(name, password);
    return 0;
}

static int login_fail(int rc, const char *text, const char **reterr_text)
{
    *reterr_text = text;
    return rc;
}

int pr_login_load(const char *path, struct pr_slice name, struct pr_login **ret, const char **reterr_text)
{
    char text[2 * TEXT_MAX + 3];
    struct stat st;
    struct pr_slice rest;
    int fd = pr_open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK, 0);
    if (fd < 0)
        return login_fail(PR_EIO, errno == ENOENT ? "no such file" : "the file cannot be read", reterr_text);
    bool open_to_all = fstat(fd, &st) != 0 || !S_ISREG(st.st_mode) || (st.st_mode & S_IRWXO) != 0;
    ssize_t n = open_to_all ? -1 : read(fd, text, sizeof text);
    (void)close(fd);
    if (open_to_all)
        return login_fail(PR_EIO, "others may read the file: chmod 0640 or 0600", reterr_text);
    if (n < 0)
        return login_fail(PR_EIO, "the file cannot be read", reterr_text);
    struct pr_slice line = pr_slice_cut(pr_slice(text, (size_t)n), '\n', &rest);
    if (line.len > 0 && line.ptr[line.len - 1] == '\r')
        line.len--;
    int rc = pr_login_parse(line, name, ret);
    pr_wipe(text, sizeof text);
    return rc == 0 ? 0 : login_fail(rc, name.len == 0 ? "the first line is not name:password" : "the first line is not a password", reterr_text);
}

/* ---- dialogues ---- */

struct pr_exchange *pr_exchange_new(struct pr_login *l)
{
    struct pr_exchange *d = pr_new(struct pr_exchange);
    d->login = pr_login_ref(l);
    return d;
}

void pr_exchange_free(struct pr_exchange *d)
{
    if (d == NULL)
        return;
    pr_login_unref(d->login);
    pr_buf_wipe(&d->bare);
    pr_free(d);
}

static bool say_plain(struct pr_exchange *d, struct pr_buf *out)
{
    const struct pr_login *l = d->login;
    if (d->step++ > 0)
        return false;
    pr_buf_reserve(out, l->name.len + l->password.len + 2);
    pr_buf_char(out, '\0');
    pr_buf_add(out, pr_buf_slice(&l->name));
    pr_buf_char(out, '\0');
    pr_buf_add(out, pr_buf_slice(&l->password));
    return true;
}

/* draft-murchison-sasl-login: first the name, then the password; servers word their prompts differently. */
static bool say_login(struct pr_exchange *d, struct pr_slice challenge, struct pr_buf *out)
{
    if (challenge.ptr == NULL)
        return true;
    if (d->step >= 2)
        return false;
    keep(out, pr_buf_slice(d->step++ == 0 ? &d->login->name : &d->login->password));
    return true;
}

static bool scram_first(struct pr_exchange *d, struct pr_buf *out)
{
    char nonce[NONCE_BYTES];
    if (RAND_bytes((unsigned char *)nonce, sizeof nonce) != 1)
        return false;
    pr_buf_str(&d->bare, "n=");
    for (size_t i = 0; i < d->login->name.len; i++) {
        char c = d->login->name.ptr[i];
        if (c == ',' || c == '=')
            pr_buf_str(&d->bare, c == ',' ? "=2C" : "=3D");
        else
            pr_buf_char(&d->bare, c);
    }
    pr_buf_str(&d->bare, ",r=");
    d->nonce_at = d->bare.len;
    pr_mail_base64_encode(pr_slice(nonce, sizeof nonce), &d->bare);
    pr_buf_str(out, "n,,");
    pr_buf_add(out, pr_buf_slice(&d->bare));
    return true;
}

static bool login_take(struct pr_slice *rest, const char *name, struct pr_slice *ret)
{
    struct pr_slice next, item = pr_slice_cut(*rest, ',', &next);
    if (!pr_slice_starts(item, pr_slice_str(name)))
        return false;
    *ret = pr_slice_from(item, strlen(name));
    *rest = next;
    return ret->len > 0;
}

/* Derives the keys for this salt, once. */
static bool derive(struct pr_login *l, struct pr_slice salt, uint32_t iterations)
{
    if (l->derived && l->keys.iterations == iterations && pr_slice_eq(salt, pr_slice(l->keys.salt, l->keys.salt_len)))
        return true;
    if (salt.len == 0 || salt.len > PR_SCRAM_SALT_MAX)
        return false;
    pr_scram_derive_client(pr_buf_slice(&l->password), salt, iterations, &l->keys, l->client_key);
    return l->derived = true;
}

static bool scram_final(struct pr_exchange *d, struct pr_slice challenge, struct pr_buf *out)
{
    struct pr_slice rest = challenge, nonce, salt_text, count;
    struct pr_buf salt = {0}, message = {0};
    uint32_t iterations = 0;
    char proof[PR_SCRAM_KEY_BYTES];
    struct pr_slice ours = pr_slice_from(pr_buf_slice(&d->bare), d->nonce_at);
    /* RFC 5802 5.1: the server's nonce begins with ours and extends it. */
    bool good = login_take(&rest, "r=", &nonce) && login_take(&rest, "s=", &salt_text) &&
                login_take(&rest, "i=", &count) && nonce.len > ours.len && nonce.len <= PR_SCRAM_NONCE_MAX &&
                pr_slice_starts(nonce, ours) && pr_parse_u32(count, PR_LOGIN_ITERATIONS_MAX, &iterations) == 0 &&
                iterations >= PR_SCRAM_ITERATIONS_MIN && pr_mail_base64_decode(salt_text, &salt) == 0 &&
                derive(d->login, pr_buf_slice(&salt), iterations);
    if (good) {
        size_t at = out->len;
        pr_buf_str(out, "c=biws,r=");
        pr_buf_add(out, nonce);
        pr_buf_add(&message, pr_buf_slice(&d->bare));
        pr_buf_char(&message, ',');
        pr_buf_add(&message, challenge);
        pr_buf_char(&message, ',');
        pr_buf_add(&message, pr_slice_from(pr_buf_slice(out), at));
        pr_scram_prove(&d->login->keys, d->login->client_key, pr_buf_slice(&message), proof, d->signature);
        pr_buf_str(out, ",p=");
        pr_mail_base64_encode(pr_slice(proof, sizeof proof), out);
    }
    pr_buf_fini(&salt);
    pr_buf_fini(&message);
    return good;
}

static bool scram_proven(struct pr_exchange *d, struct pr_slice challenge)
{
    struct pr_slice rest = challenge, text;
    struct pr_buf signature = {0};
    d->proven = login_take(&rest, "v=", &text) && pr_mail_base64_decode(text, &signature) == 0 &&
                pr_slice_eq_secret(pr_buf_slice(&signature), pr_slice(d->signature, sizeof d->signature));
    pr_buf_fini(&signature);
    return d->proven;
}

static bool say_scram(struct pr_exchange *d, struct pr_slice challenge, struct pr_buf *out)
{
    switch (d->step++) {
    case 0:
        return challenge.ptr == NULL && scram_first(d, out);
    case 1:
        return scram_final(d, challenge, out);
    case 2:
        return scram_proven(d, challenge); /* the client sends nothing more */
    default:
        return false;
    }
}

bool pr_exchange_respond(struct pr_exchange *d, enum pr_sasl_mechanism m, struct pr_slice challenge, struct pr_buf *out)
{
    if (challenge.ptr == NULL) { /* a new start, perhaps after another mechanism */
        d->step = 0;
        d->proven = false;
        pr_buf_wipe(&d->bare);
    }
    switch (m) {
    case PR_SASL_PLAIN:
        return say_plain(d, out);
    case PR_SASL_LOGIN:
        return say_login(d, challenge, out);
    case PR_SASL_SCRAM_SHA_256:
        return say_scram(d, challenge, out);
    case PR_SASL_SCRAM_SHA_256_PLUS:
    case PR_SASL_MECHANISM_NR:
        break;
    }
    return false;
}

bool pr_exchange_xoauth2(struct pr_exchange *d, struct pr_slice challenge, struct pr_buf *out)
{
    enum { FRAME = 24, INITIAL_MAX = 372 }; /* RFC 4954 4: what does not fit into a command waits for a challenge */
    const struct pr_slice name = pr_buf_slice(&d->login->name), token = pr_buf_slice(&d->login->password);
    const size_t len = name.len + token.len + FRAME;
    if (challenge.ptr == NULL && len > INITIAL_MAX)
        return true;
    if (d->step++ > 0) /* the challenge describes an error, and an empty line gets the final reply */
        return d->step == 2;
    pr_buf_reserve(out, len);
    pr_buf_printf(out, "user=%.*s\001auth=Bearer %.*s\001\001", PR_SLICE_ARG(name), PR_SLICE_ARG(token));
    return true;
}

bool pr_exchange_accept(const struct pr_exchange *d, enum pr_sasl_mechanism m)
{
    return m != PR_SASL_SCRAM_SHA_256 || d->proven;
}
