/* identity.c - the file is text with one "key value" per line, and ends with a hash of the lines above. A torn or
 * edited file is refused. */
#include "scheduler/member/identity.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/hex.h"
#include "common/sys/file.h"
#include "common/wire/version.h"
#include "scheduler/member/witness.h"

enum { FILE_MAX = 2 * 1024 * 1024 };
static const char head[] = "postrider-identity 1\n";
static const char level_head[] = "postrider-identity 2\n"; /* and a level follows; 0.3.0 refuses this */
static const char holdings_head[] = "postrider-replicas 1\n";
static const char witness_head[] = "postrider-witness 1\n";

void sched_identity_fini(struct identity *id)
{
    pr_free(id->name);
    pr_buf_fini(&id->founding);
    *id = (struct identity){0};
}

char *sched_path_in(const char *dir, const char *name)
{
    return pr_strdup_printf("%s/%s", dir, name);
}

static int identity_fail(struct pr_buf *reterr, int rc, const char *path, const char *what)
{
    pr_buf_printf(reterr, "%s: %s", path, what);
    return rc;
}

/* ---- writing ---- */

static void print(const struct identity *id, struct pr_buf *b)
{
    if (id->level == 0)
        pr_buf_str(b, head);
    else
        pr_buf_printf(b, "%slevel %" PRIu32 "\n", level_head, id->level);
    pr_buf_printf(b, "incarnation %016" PRIx64 "\ncluster %016" PRIx64 "\nid %" PRIu64 "\nadded %u\nstarted %u\nname %s\nfounding ",
                  id->incarnation, id->cluster_id, id->id, (unsigned)id->added, (unsigned)id->started, id->name == NULL ? "" : id->name);
    pr_hex_encode(pr_slice(id->founding.ptr, id->founding.len), b);
    pr_buf_char(b, '\n');
}

/* Adds the hash, and frees the text. */
static int store(const char *dir, const char *name, struct pr_buf *text, struct pr_buf *reterr)
{
    char *path = sched_path_in(dir, name);
    pr_buf_printf(text, "hash %016" PRIx64 "\n", pr_hash(pr_buf_slice(text), 0));
    int err = pr_file_replace(dir, name, 0640, pr_buf_slice(text));
    int rc = err == 0 ? 0 : identity_fail(reterr, PR_EIO, path, strerror(err));
    pr_buf_fini(text);
    pr_free(path);
    return rc;
}

int sched_identity_save(const char *dir, const struct identity *id, struct pr_buf *reterr)
{
    struct pr_buf text = {0};
    print(id, &text);
    return store(dir, "identity", &text, reterr);
}

int sched_holdings_save(const char *dir, const struct holdings *h, struct pr_buf *reterr)
{
    struct pr_buf text = {0};
    pr_buf_str(&text, holdings_head);
    for (unsigned s = 0; s < WIRE_SHARDS_MAX; s++)
        if (h->ids[s] != 0)
            pr_buf_printf(&text, "shard %u\nid %016" PRIx64 "\nmade %u\n", s, h->ids[s], (unsigned)h->made[s]);
    pr_buf_str(&text, "record ");
    pr_hex_encode(pr_buf_slice(&h->record), &text);
    pr_buf_char(&text, '\n');
    return store(dir, "replicas", &text, reterr);
}

int sched_witness_save(const char *dir, const struct witness *w, struct pr_buf *reterr)
{
    struct pr_buf text = {0};
    pr_buf_printf(&text, "%scount %" PRIu64 "\nfence %u\n", witness_head, w->count, (unsigned)w->fence);
    for (const struct witness_seen *s = w->seen; s < w->seen + w->n; s++)
        pr_buf_printf(&text, "incarnation %016" PRIx64 "\nboot %016" PRIx64 "\ncount %" PRIu64 "\n", s->incarnation,
                      s->boot_id, s->count);
    return store(dir, "witness", &text, reterr);
}

/* ---- reading ---- */

/* Returns the value of the next line, which must have this key. */
static int next_line(struct pr_slice *rest, const char *key, struct pr_slice *ret)
{
    size_t end = pr_slice_find(*rest, '\n'), len = strlen(key);
    if (end >= rest->len)
        return PR_ECORRUPT;
    struct pr_slice line = pr_slice_head(*rest, end);
    *rest = pr_slice_from(*rest, end + 1);
    if (!pr_slice_starts(line, pr_slice_str(key)) || line.len <= len || line.ptr[len] != ' ')
        return PR_ECORRUPT;
    *ret = pr_slice_from(line, len + 1);
    return 0;
}

static int hex_line(struct pr_slice *rest, const char *key, uint64_t *ret)
{
    struct pr_slice v;
    if (next_line(rest, key, &v) != 0 || v.len != 16 || pr_parse_hex64(v, ret) != 0)
        return PR_ECORRUPT;
    for (size_t i = 0; i < v.len; i++)
        if (v.ptr[i] != pr_lower(v.ptr[i])) /* we write lower case, and the hash does not cover its own line */
            return PR_ECORRUPT;
    return 0;
}

static int number_line(struct pr_slice *rest, const char *key, uint64_t max, uint64_t *ret)
{
    struct pr_slice v;
    if (next_line(rest, key, &v) != 0 || pr_parse_u64(v, max, ret) != 0)
        return PR_ECORRUPT;
    return 0;
}

static int bytes_line(struct pr_slice *rest, const char *key, struct pr_buf *out)
{
    struct pr_slice v;
    if (next_line(rest, key, &v) != 0 || !pr_hex_decode(v, out))
        return PR_ECORRUPT;
    return 0;
}

static bool ends_with_hash(struct pr_slice text, struct pr_slice rest)
{
    struct pr_slice above = pr_slice_head(text, text.len - rest.len);
    uint64_t hash;
    return hex_line(&rest, "hash", &hash) == 0 && rest.len == 0 && hash == pr_hash(above, 0);
}

static int parse_holdings(struct pr_slice text, void *into)
{
    struct holdings *h = into;
    uint64_t shard, made;
    if (!pr_slice_starts(text, pr_slice_str(holdings_head)))
        return PR_EVERSION;
    struct pr_slice rest = pr_slice_from(text, sizeof holdings_head - 1);
    while (pr_slice_starts(rest, PR_SLICE_LIT("shard "))) {
        if (number_line(&rest, "shard", WIRE_SHARDS_MAX - 1, &shard) != 0 || hex_line(&rest, "id", &h->ids[shard]) != 0 ||
            number_line(&rest, "made", 1, &made) != 0)
            return PR_ECORRUPT;
        h->made[shard] = made != 0;
    }
    return bytes_line(&rest, "record", &h->record) == 0 && ends_with_hash(text, rest) ? 0 : PR_ECORRUPT;
}

static int parse_witness(struct pr_slice text, void *into)
{
    struct witness *w = into;
    uint64_t fence;
    if (!pr_slice_starts(text, pr_slice_str(witness_head)))
        return PR_EVERSION;
    struct pr_slice rest = pr_slice_from(text, sizeof witness_head - 1);
    PR_TRY(number_line(&rest, "count", INT64_MAX, &w->count));
    PR_TRY(number_line(&rest, "fence", WITNESS_AHEAD, &fence));
    w->fence = (enum witness_fence)fence;
    while (w->n < WITNESS_SEEN_MAX && pr_slice_starts(rest, PR_SLICE_LIT("incarnation "))) {
        struct witness_seen *s = &w->seen[w->n++];
        PR_TRY(hex_line(&rest, "incarnation", &s->incarnation));
        PR_TRY(hex_line(&rest, "boot", &s->boot_id));
        PR_TRY(number_line(&rest, "count", UINT64_MAX, &s->count));
    }
    return ends_with_hash(text, rest) ? 0 : PR_ECORRUPT;
}

static int parse(struct pr_slice text, void *into)
{
    struct identity *id = into;
    struct pr_slice rest = text, name;
    uint64_t added, started, level = 0;
    bool has_level = pr_slice_starts(text, pr_slice_str(level_head));
    if (!has_level && !pr_slice_starts(text, pr_slice_str(head)))
        return PR_EVERSION;
    rest = pr_slice_from(rest, sizeof head - 1);
    if (has_level && number_line(&rest, "level", UINT32_MAX, &level) != 0)
        return PR_ECORRUPT;
    if (level > WIRE_FEATURE_LEVEL)
        return PR_EVERSION;
    id->level = (uint32_t)level;
    if (hex_line(&rest, "incarnation", &id->incarnation) != 0 || hex_line(&rest, "cluster", &id->cluster_id) != 0 ||
        number_line(&rest, "id", UINT64_MAX, &id->id) != 0 || number_line(&rest, "added", 1, &added) != 0 || number_line(&rest, "started", 1, &started) != 0 ||
        next_line(&rest, "name", &name) != 0 || bytes_line(&rest, "founding", &id->founding) != 0)
        return PR_ECORRUPT;
    id->added = added != 0;
    id->started = started != 0;
    id->name = pr_strndup(name.ptr, name.len);
    if (!ends_with_hash(text, rest))
        return PR_ECORRUPT;
    return id->incarnation != 0 && (id->cluster_id == 0) == (id->id == 0) ? 0 : PR_ECORRUPT;
}

static int load(const char *dir, const char *name, int (*read)(struct pr_slice text, void *into), void *into, struct pr_buf *reterr)
{
    struct pr_buf text = {0};
    char *path = sched_path_in(dir, name);
    int err = pr_file_read(path, FILE_MAX, &text);
    int rc = err == 0 ? 0 : err == ENOENT ? PR_ENOTFOUND : identity_fail(reterr, PR_EIO, path, strerror(err));
    if (rc == 0 && (rc = read(pr_buf_slice(&text), into)) != 0)
        (void)identity_fail(reterr, rc, path,
                   rc == PR_EVERSION ? "written by a later version: install that one again" : "damaged: restore it, or replace this node");
    pr_buf_fini(&text);
    pr_free(path);
    return rc;
}

int sched_identity_load(const char *dir, struct identity *ret, struct pr_buf *reterr)
{
    struct identity id = {0};
    int rc = load(dir, "identity", parse, &id, reterr);
    if (rc == 0)
        *ret = id;
    else
        sched_identity_fini(&id);
    return rc;
}

int sched_holdings_load(const char *dir, struct holdings *ret, struct pr_buf *reterr)
{
    *ret = (struct holdings){0};
    return load(dir, "replicas", parse_holdings, ret, reterr);
}

int sched_witness_load(const char *dir, struct witness *ret, struct pr_buf *reterr)
{
    *ret = (struct witness){0};
    return load(dir, "witness", parse_witness, ret, reterr);
}
