#include "common/mailauth/dkim/key.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/base64.h"
#include "common/mailauth/dkim/key_der.h"
#include "common/sys/broker.h"
#include "common/sys/file.h"

enum { FILE_MAX = 64 * 1024, SIGNATURE_MAX = 1024, ED25519_KEY_LEN = 32, IDLE_MAX = 4 };

const char *const pr_dkim_algorithm_names[DKIM_ALGORITHM_NR] = {"rsa-sha256", "ed25519-sha256"};
const char *const pr_dkim_key_types[DKIM_ALGORITHM_NR] = {"rsa", "ed25519"};

/* Finding the implementation of an algorithm costs more than all else around a signature. So it is done once, and each
 * signature begins with a copy of the prepared context. Several threads may copy it at once. */
struct dkim_key {
    atomic_uint refs;
    struct pr_buf public_key; /* the octets of p= */
    EVP_PKEY *pkey;
    enum dkim_algorithm algorithm;
    EVP_PKEY_CTX *rsa;   /* prepared; NULL for Ed25519 */
    EVP_MD_CTX *ed25519; /* the same; NULL for RSA */
    EVP_PKEY_CTX **idle; /* [IDLE_MAX], atomic: copies of rsa that have signed and can do so again, or NULL */
};

static int key_fail(int code, const char *text, const char **reterr_text)
{
    *reterr_text = text;
    return code;
}

/* Keeps OpenSSL from asking for a passphrase on the terminal. */
static int no_passphrase(char *buf, int size, int rwflag, void *data)
{
    (void)buf;
    (void)size;
    (void)rwflag;
    (void)data;
    return -1;
}

static bool prepare_rsa(struct dkim_key *k)
{
    k->rsa = EVP_PKEY_CTX_new(k->pkey, NULL);
    return k->rsa != NULL && pr_dkim_der_rsa_public(k->pkey, &k->public_key) == 0 && EVP_PKEY_sign_init(k->rsa) == 1 &&
           EVP_PKEY_CTX_set_rsa_padding(k->rsa, RSA_PKCS1_PADDING) == 1 &&
           EVP_PKEY_CTX_set_signature_md(k->rsa, EVP_sha256()) == 1;
}

static bool prepare_ed25519(struct dkim_key *k)
{
    /* RFC 8463 4.2: for Ed25519 the record has the bare key octets. */
    unsigned char raw[ED25519_KEY_LEN];
    size_t n = sizeof raw;
    if (EVP_PKEY_get_raw_public_key(k->pkey, raw, &n) != 1)
        return false;
    pr_buf_append(&k->public_key, raw, n);
    k->ed25519 = EVP_MD_CTX_new();
    return k->ed25519 != NULL && EVP_DigestSignInit(k->ed25519, NULL, NULL, NULL, k->pkey) == 1;
}

/* Takes the key, unless it fails. */
static int adopt(EVP_PKEY *pkey, bool published, struct dkim_key **ret, const char **reterr_text)
{
    int type = EVP_PKEY_get_base_id(pkey), bits = EVP_PKEY_get_bits(pkey);
    if (type != EVP_PKEY_RSA && type != EVP_PKEY_ED25519)
        return key_fail(PR_EPARSE, "the key is neither RSA nor Ed25519", reterr_text);
    if (type == EVP_PKEY_RSA && published && bits < DKIM_RSA_VERIFY_BITS_MIN)
        return key_fail(PR_ERANGE, "an RSA key of fewer than 1024 bits (RFC 8301)", reterr_text);
    if (type == EVP_PKEY_RSA && !published && bits < DKIM_RSA_BITS_MIN)
        return key_fail(PR_ERANGE, "an RSA key of fewer than 2048 bits (RFC 8301)", reterr_text);
    if (type == EVP_PKEY_RSA && bits > DKIM_RSA_BITS_MAX)
        return key_fail(PR_ERANGE, "an RSA key of more than 4096 bits: many receivers cannot use it", reterr_text);
    struct dkim_key *k = pr_new(struct dkim_key);
    atomic_init(&k->refs, 1);
    k->pkey = pkey;
    k->idle = pr_calloc(IDLE_MAX, sizeof(EVP_PKEY_CTX *));
    k->algorithm = type == EVP_PKEY_RSA ? DKIM_RSA_SHA256 : DKIM_ED25519_SHA256;
    if (!(type == EVP_PKEY_RSA ? prepare_rsa(k) : prepare_ed25519(k))) {
        k->pkey = NULL;
        pr_dkim_key_free(k);
        return key_fail(PR_EIO, "OpenSSL cannot sign with the key", reterr_text);
    }
    *ret = k;
    return 0;
}

static int parse_pem(struct pr_slice pem, bool published, struct dkim_key **ret, const char **reterr_text)
{
    if (pem.len > FILE_MAX)
        return key_fail(PR_ETOOBIG, "too large for a key", reterr_text);
    EVP_PKEY *pkey = pr_dkim_der_private(pem);
    BIO *bio = pkey != NULL ? NULL : BIO_new_mem_buf(pem.ptr, (int)pem.len);
    if (bio != NULL)
        pkey = PEM_read_bio_PrivateKey(bio, NULL, no_passphrase, NULL);
    BIO_free(bio);
    ERR_clear_error();
    if (pkey == NULL)
        return key_fail(PR_EPARSE, "no private key in PEM form without a passphrase", reterr_text);
    int rc = adopt(pkey, published, ret, reterr_text);
    if (rc != 0)
        EVP_PKEY_free(pkey);
    return rc;
}

int pr_dkim_key_parse(struct pr_slice pem, struct dkim_key **ret, const char **reterr_text)
{
    return parse_pem(pem, false, ret, reterr_text);
}

int pr_dkim_key_parse_published(struct pr_slice pem, struct dkim_key **ret, const char **reterr_text)
{
    return parse_pem(pem, true, ret, reterr_text);
}

bool pr_dkim_key_is_pair(const struct dkim_key *k)
{
    static const uint8_t digest[32] = {1};
    struct pr_buf signature = {0};
    if (k->algorithm != DKIM_RSA_SHA256) /* its public half is derived */
        return true;
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new(k->pkey, NULL);
    bool good = ctx != NULL && pr_dkim_key_sign(k, digest, &signature) == 0 && EVP_PKEY_verify_init(ctx) == 1 &&
                EVP_PKEY_CTX_set_signature_md(ctx, EVP_sha256()) == 1 &&
                EVP_PKEY_verify(ctx, (const uint8_t *)signature.ptr, signature.len, digest, sizeof digest) == 1;
    EVP_PKEY_CTX_free(ctx);
    ERR_clear_error();
    pr_buf_fini(&signature);
    return good;
}

static int check_mode(int fd, const char **reterr_text)
{
    struct stat st;
    if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode))
        return key_fail(PR_EIO, "not a file", reterr_text);
    if ((st.st_mode & S_IRWXO) != 0)
        return key_fail(PR_EDENIED, "everyone on this machine has access to the key: chmod 0600", reterr_text);
    if ((st.st_mode & S_IWGRP) != 0)
        return key_fail(PR_EDENIED, "its group may change the key: chmod g-w", reterr_text);
    if (st.st_size > FILE_MAX)
        return key_fail(PR_ETOOBIG, "too large for a key", reterr_text);
    return 0;
}

int pr_dkim_key_load(const char *path, struct dkim_key **ret, const char **reterr_text)
{
    struct pr_buf pem = {0};
    struct pr_text_fault fault;
    int fd = pr_open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK, 0);
    if (fd < 0)
        return key_fail(errno == ENOENT ? PR_ENOTFOUND : PR_EIO,
                        errno == ENOENT ? "no such file" : "the file cannot be read", reterr_text);
    int rc = check_mode(fd, reterr_text);
    if (rc == 0 && pr_file_read_text_fd(fd, FILE_MAX, &pem, &fault) != 0)
        rc = key_fail(PR_EIO, "the file cannot be read", reterr_text);
    if (rc == 0)
        rc = pr_dkim_key_parse(pr_buf_slice(&pem), ret, reterr_text);
    (void)close(fd);
    pr_dkim_key_wipe(&pem);
    return rc;
}

int pr_dkim_key_generate(enum dkim_algorithm algorithm, unsigned bits, struct pr_buf *out_pem)
{
    EVP_PKEY *pkey = algorithm == DKIM_RSA_SHA256 ? EVP_PKEY_Q_keygen(NULL, NULL, "RSA", (size_t)bits)
                                                  : EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
    BIO *bio = BIO_new(BIO_s_secmem());
    char *text;
    int rc = PR_EIO;
    if (pkey != NULL && bio != NULL && PEM_write_bio_PKCS8PrivateKey(bio, pkey, NULL, NULL, 0, NULL, NULL) == 1) {
        long n = BIO_get_mem_data(bio, &text);
        pr_buf_append(out_pem, text, (size_t)n);
        rc = 0;
    }
    BIO_free(bio);
    EVP_PKEY_free(pkey);
    ERR_clear_error();
    return rc;
}

void pr_dkim_key_wipe(struct pr_buf *pem)
{
    if (pem->ptr != NULL)
        OPENSSL_cleanse(pem->ptr, pem->cap);
    pr_buf_fini(pem);
}

struct dkim_key *pr_dkim_key_ref(struct dkim_key *k)
{
    if (k != NULL)
        atomic_fetch_add_explicit(&k->refs, 1, memory_order_relaxed);
    return k;
}

void pr_dkim_key_free(struct dkim_key *k)
{
    if (k == NULL || atomic_fetch_sub_explicit(&k->refs, 1, memory_order_acq_rel) > 1)
        return;
    pr_buf_fini(&k->public_key);
    for (size_t i = 0; i < IDLE_MAX; i++)
        EVP_PKEY_CTX_free(k->idle[i]);
    pr_free(k->idle);
    EVP_PKEY_CTX_free(k->rsa);
    EVP_MD_CTX_free(k->ed25519);
    EVP_PKEY_free(k->pkey);
    pr_free(k);
}

enum dkim_algorithm pr_dkim_key_algorithm(const struct dkim_key *k) { return k->algorithm; }

unsigned pr_dkim_key_bits(const struct dkim_key *k) { return (unsigned)EVP_PKEY_get_bits(k->pkey); }

int pr_dkim_key_record(const struct dkim_key *k, struct pr_buf *out)
{
    pr_buf_printf(out, "v=DKIM1; k=%s; p=", pr_dkim_key_types[k->algorithm]);
    pr_mail_base64_encode(pr_buf_slice(&k->public_key), out);
    return 0;
}

static EVP_PKEY_CTX *take_rsa(const struct dkim_key *k)
{
    EVP_PKEY_CTX *ctx = NULL;
    for (size_t i = 0; ctx == NULL && i < IDLE_MAX; i++)
        ctx = __atomic_exchange_n(&k->idle[i], NULL, __ATOMIC_ACQ_REL);
    return ctx != NULL ? ctx : EVP_PKEY_CTX_dup(k->rsa);
}

static void keep_rsa(const struct dkim_key *k, EVP_PKEY_CTX *ctx)
{
    for (size_t i = 0; ctx != NULL && i < IDLE_MAX; i++)
        ctx = __atomic_exchange_n(&k->idle[i], ctx, __ATOMIC_ACQ_REL);
    EVP_PKEY_CTX_free(ctx);
}

static int sign_rsa(const struct dkim_key *k, const uint8_t digest[32], struct pr_buf *out)
{
    size_t n = SIGNATURE_MAX;
    EVP_PKEY_CTX *ctx = take_rsa(k);
    bool fine =
        ctx != NULL && EVP_PKEY_sign(ctx, (unsigned char *)pr_buf_reserve(out, SIGNATURE_MAX), &n, digest, 32) == 1;
    if (!fine) {
        EVP_PKEY_CTX_free(ctx);
        return PR_EIO;
    }
    keep_rsa(k, ctx);
    out->len += n;
    return 0;
}

/* RFC 8463 3: PureEdDSA over the SHA-256 digest. */
static int sign_ed25519(const struct dkim_key *k, const uint8_t digest[32], struct pr_buf *out)
{
    size_t n = SIGNATURE_MAX;
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    bool fine = ctx != NULL && EVP_MD_CTX_copy_ex(ctx, k->ed25519) == 1 &&
                EVP_DigestSign(ctx, (unsigned char *)pr_buf_reserve(out, SIGNATURE_MAX), &n, digest, 32) == 1;
    EVP_MD_CTX_free(ctx);
    if (fine)
        out->len += n;
    return fine ? 0 : PR_EIO;
}

int pr_dkim_key_sign(const struct dkim_key *k, const uint8_t digest[32], struct pr_buf *out)
{
    int rc = k->algorithm == DKIM_RSA_SHA256 ? sign_rsa(k, digest, out) : sign_ed25519(k, digest, out);
    if (ERR_peek_error() != 0)
        ERR_clear_error();
    return rc;
}
