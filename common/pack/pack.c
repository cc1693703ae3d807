#include "common/pack/pack.h"

#include <openssl/evp.h>
#include <string.h>
#include <xxhash.h>
#define ZSTD_STATIC_LINKING_ONLY /* for the parameters of a dictionary; the shared library has these calls too */
#include <zstd.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"

enum { VERSION = 1, HEAD_LEN = 1 + 4 + 8, LEVEL = 1, WHOLE_TENANT = 't' };

struct pack_id pr_pack_id(struct pr_slice scope, struct pr_slice content)
{
    struct pack_id id;
    unsigned char digest[EVP_MAX_MD_SIZE];
    struct pr_buf front = {0};
    EVP_MD_CTX *md = EVP_MD_CTX_new();
    pr_buf_len32(&front, scope);
    bool hashed = md != NULL && EVP_DigestInit_ex(md, EVP_sha256(), NULL) == 1 &&
                  EVP_DigestUpdate(md, front.ptr, front.len) == 1 &&
                  EVP_DigestUpdate(md, content.ptr, content.len) == 1 && EVP_DigestFinal_ex(md, digest, NULL) == 1;
    pr_assert(hashed);
    EVP_MD_CTX_free(md);
    pr_buf_fini(&front);
    memcpy(id.bytes, digest, sizeof id.bytes);
    return id;
}

struct pack_id pr_pack_tenant_id(struct pr_slice tenant, struct pr_slice content)
{
    struct pr_buf scope = {0};
    pr_buf_u8(&scope, WHOLE_TENANT);
    pr_buf_len32(&scope, tenant);
    struct pack_id id = pr_pack_id(pr_buf_slice(&scope), content);
    pr_buf_fini(&scope);
    return id;
}

bool pr_pack_may_belong(struct pr_slice id, struct pr_slice content, struct pr_slice tenant)
{
    if (tenant.len == 0 || pr_slice_eq_str(tenant, "default"))
        return true;
    struct pack_id own = pr_pack_tenant_id(tenant, content);
    return pr_slice_eq(id, pr_slice(own.bytes, sizeof own.bytes));
}

struct head {
    uint32_t size;
    uint64_t checksum;
};

static int read_head(struct pr_slice *packed, struct head *ret)
{
    uint8_t version = 0;
    if (packed->len > PACK_PACKED_MAX || pr_get_u8(packed, &version) != 0 || pr_get_le32(packed, &ret->size) != 0 ||
        pr_get_le64(packed, &ret->checksum) != 0)
        return PR_ECORRUPT;
    return version == VERSION && ret->size >= 1 && ret->size <= PACK_ORIGINAL_MAX ? 0 : PR_ECORRUPT;
}

int pr_pack_size(struct pr_slice packed, size_t *ret)
{
    struct head h;
    PR_TRY(read_head(&packed, &h));
    *ret = h.size;
    return 0;
}

/* ---- unpacking ---- */

struct unpacker {
    ZSTD_DCtx *zstd;
};

struct unpacker *pr_unpacker_new(void)
{
    struct unpacker *u = pr_new(struct unpacker);
    u->zstd = ZSTD_createDCtx();
    pr_assert(u->zstd != NULL);
    return u;
}

void pr_unpacker_free(struct unpacker *u)
{
    if (u == NULL)
        return;
    (void)ZSTD_freeDCtx(u->zstd);
    pr_free(u);
}

int pr_unpack(struct unpacker *u, struct pr_slice dictionary, struct pr_slice packed, struct pr_buf *out)
{
    struct head h;
    PR_TRY(read_head(&packed, &h));
    char *to = pr_buf_reserve(out, h.size);
    (void)ZSTD_DCtx_reset(u->zstd, ZSTD_reset_session_and_parameters);
    if (dictionary.len > 0 && ZSTD_isError(ZSTD_DCtx_refPrefix(u->zstd, dictionary.ptr, dictionary.len)))
        return PR_ECORRUPT;
    size_t n = ZSTD_decompressDCtx(u->zstd, to, h.size, packed.ptr, packed.len);
    if (n != h.size || XXH3_64bits(to, n) != h.checksum)
        return PR_ECORRUPT;
    out->len += n;
    return 0;
}

/* ---- packing ---- */

struct pack_dictionary {
    char *content;
    size_t len;
    ZSTD_CDict *tables;
};

struct pack_dictionary *pr_pack_dictionary_new(struct pr_slice content)
{
    pr_assert(content.len >= 1 && content.len <= PACK_ORIGINAL_MAX);
    struct pack_dictionary *d = pr_new(struct pack_dictionary);
    d->content = pr_memdup(content.ptr, content.len);
    d->len = content.len;
    /* zstd 1.5.7 indexes only as much of a dictionary's end as suits its tables: 64 or 128 KiB. A long chain table
     * lifts that limit, and this level never allocates one. */
    ZSTD_compressionParameters parameters = ZSTD_getCParams(LEVEL, 0, d->len);
    parameters.chainLog = parameters.windowLog;
    d->tables = ZSTD_createCDict_advanced(d->content, d->len, ZSTD_dlm_byCopy, ZSTD_dct_rawContent, parameters,
                                          ZSTD_defaultCMem);
    pr_assert(d->tables != NULL);
    return d;
}

void pr_pack_dictionary_free(struct pack_dictionary *d)
{
    if (d == NULL)
        return;
    (void)ZSTD_freeCDict(d->tables);
    pr_free(d->content);
    pr_free(d);
}

struct pr_slice pr_pack_dictionary_content(const struct pack_dictionary *d) { return pr_slice(d->content, d->len); }

size_t pr_pack_dictionary_memory(const struct pack_dictionary *d)
{
    return sizeof *d + d->len + ZSTD_sizeof_CDict(d->tables);
}

struct packer {
    ZSTD_CCtx *zstd;
    struct unpacker *unpacker;
    struct pr_buf packed, proof;
};

struct packer *pr_packer_new(void)
{
    struct packer *p = pr_new(struct packer);
    p->zstd = ZSTD_createCCtx();
    pr_assert(p->zstd != NULL);
    p->unpacker = pr_unpacker_new();
    return p;
}

void pr_packer_free(struct packer *p)
{
    if (p == NULL)
        return;
    (void)ZSTD_freeCCtx(p->zstd);
    pr_unpacker_free(p->unpacker);
    pr_buf_fini(&p->packed);
    pr_buf_fini(&p->proof);
    pr_free(p);
}

bool pr_pack(struct packer *p, const struct pack_dictionary *d, struct pr_slice original, size_t most,
             struct pr_buf *out)
{
    pr_assert(original.len >= 1 && original.len <= PACK_ORIGINAL_MAX);
    pr_buf_clear(&p->packed);
    pr_buf_clear(&p->proof);
    pr_buf_u8(&p->packed, VERSION);
    pr_buf_le32(&p->packed, (uint32_t)original.len);
    pr_buf_le64(&p->packed, XXH3_64bits(original.ptr, original.len));
    size_t room = ZSTD_compressBound(original.len);
    char *to = pr_buf_reserve(&p->packed, room);
    size_t n = d != NULL ? ZSTD_compress_usingCDict(p->zstd, to, room, original.ptr, original.len, d->tables)
                         : ZSTD_compressCCtx(p->zstd, to, room, original.ptr, original.len, LEVEL);
    if (ZSTD_isError(n) || HEAD_LEN + n > most)
        return false;
    p->packed.len += n;
    struct pr_slice dictionary = d != NULL ? pr_pack_dictionary_content(d) : pr_slice(NULL, 0);
    if (pr_unpack(p->unpacker, dictionary, pr_buf_slice(&p->packed), &p->proof) != 0)
        return false;
    pr_buf_add(out, pr_buf_slice(&p->packed));
    return true;
}
