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

enum { FILE_MAX = 2 * 1024 * 1024 };
static const char head[] = "postrider-identity 1\n";

void sched_identity_fini(struct identity *id)
{
    pr_free(id->name);
    pr_buf_fini(&id->founding);
    *id = (struct identity){0};
}

char *sched_path_in(const char *dir, const char *name)
{
    struct pr_buf b = {0};
    pr_buf_printf(&b, "%s/%s", dir, name);
    return pr_buf_steal(&b, NULL);
}

static int identity_fail(struct pr_buf *reterr, int rc, const char *path, const char *what)
{
    pr_buf_printf(reterr, "%s: %s", path, what);
    return rc;
}

/* ---- writing ---- */

static void print(const struct identity *id, struct pr_buf *b)
{
    pr_buf_str(b, head);
    pr_buf_printf(b, "incarnation %016" PRIx64 "\ncluster %016" PRIx64 "\nid %" PRIu64 "\nadded %u\nstarted %u\nname %s\nfounding ",
                  id->incarnation, id->cluster_id, id->id, (unsigned)id->added, (unsigned)id->started, id->name == NULL ? "" : id->name);
    pr_hex_encode(pr_slice(id->founding.ptr, id->founding.len), b);
    pr_buf_char(b, '\n');
    pr_buf_printf(b, "hash %016" PRIx64 "\n", pr_hash(pr_buf_slice(b), 0));
}

int sched_identity_save(const char *dir, const struct identity *id, struct pr_buf *reterr)
{
    struct pr_buf text = {0};
    char *path = sched_path_in(dir, "identity");
    print(id, &text);
    int err = pr_file_replace(dir, "identity", 0640, pr_buf_slice(&text));
    int rc = err == 0 ? 0 : identity_fail(reterr, PR_EIO, path, strerror(err));
    pr_buf_fini(&text);
    pr_free(path);
    return rc;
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

static int parse(struct pr_slice text, struct identity *id)
{
    struct pr_slice rest = text, name;
    uint64_t added, started, hash;
    if (!pr_slice_starts(text, pr_slice_str(head)))
        return PR_EVERSION;
    rest = pr_slice_from(rest, sizeof head - 1);
    if (hex_line(&rest, "incarnation", &id->incarnation) != 0 || hex_line(&rest, "cluster", &id->cluster_id) != 0 ||
        number_line(&rest, "id", UINT64_MAX, &id->id) != 0 || number_line(&rest, "added", 1, &added) != 0 || number_line(&rest, "started", 1, &started) != 0 ||
        next_line(&rest, "name", &name) != 0 || bytes_line(&rest, "founding", &id->founding) != 0)
        return PR_ECORRUPT;
    id->added = added != 0;
    id->started = started != 0;
    id->name = pr_strndup(name.ptr, name.len);
    struct pr_slice above = pr_slice_head(text, text.len - rest.len);
    if (hex_line(&rest, "hash", &hash) != 0 || rest.len != 0 || hash != pr_hash(above, 0))
        return PR_ECORRUPT;
    return id->incarnation != 0 && (id->cluster_id == 0) == (id->id == 0) ? 0 : PR_ECORRUPT;
}

int sched_identity_load(const char *dir, struct identity *ret, struct pr_buf *reterr)
{
    struct pr_buf text = {0};
    struct identity id = {0};
    char *path = sched_path_in(dir, "identity");
    int err = pr_file_read(path, FILE_MAX, &text);
    int rc = err == 0 ? 0 : err == ENOENT ? PR_ENOTFOUND : identity_fail(reterr, PR_EIO, path, strerror(err));
    if (rc == 0 && (rc = parse(pr_buf_slice(&text), &id)) != 0) {
        (void)identity_fail(reterr, rc, path,
                   rc == PR_EVERSION ? "written by a later version" : "damaged: restore it, or replace this node");
        sched_identity_fini(&id);
    }
    if (rc == 0)
        *ret = id;
    pr_buf_fini(&text);
    pr_free(path);
    return rc;
}
