#include "common/sys/memory_limit.h"

#include "common/sys/file.h"

enum { FILE_MAX = 4 << 20 };

/* Empty if the file cannot be read. */
static struct pr_slice read_in(struct pr_slice dir, const char *name, struct pr_buf *text)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%.*s/%s", PR_SLICE_ARG(dir), name);
    pr_buf_clear(text);
    if (pr_file_read(pr_buf_cstr(&path), FILE_MAX, text) != 0)
        pr_buf_clear(text);
    pr_buf_fini(&path);
    return pr_buf_slice(text);
}

/* The number after `key` at the start of a line. 0: there is none, as in "max". */
static uint64_t number_in(struct pr_slice dir, const char *name, const char *key)
{
    struct pr_buf text = {0};
    struct pr_slice rest = read_in(dir, name, &text), line;
    uint64_t n = 0;
    while (n == 0 && pr_text_line(&rest, &line)) {
        if (!pr_slice_starts(line, pr_slice_str(key)))
            continue;
        line = pr_slice_trim(pr_slice_from(line, strlen(key)));
        if (pr_parse_u64(pr_slice_cut(line, ' ', &line), UINT64_MAX, &n) != 0)
            n = 0;
    }
    pr_buf_fini(&text);
    return n;
}

static void lower(struct pr_memory_limit *l, uint64_t bytes, enum pr_memory_source source)
{
    if (bytes > 0 && (l->bytes == 0 || bytes < l->bytes))
        *l = (struct pr_memory_limit){bytes, source};
}

static bool lists_memory(struct pr_slice names)
{
    while (names.len > 0)
        if (pr_slice_eq_str(pr_slice_cut(names, ',', &names), "memory"))
            return true;
    return false;
}

/* Lines of /proc/self/cgroup are ID:CONTROLLERS:PATH; version 2 names no controllers. */
static bool find_group(struct pr_slice groups, bool v2, struct pr_slice *ret)
{
    while (pr_text_line(&groups, ret)) {
        (void)pr_slice_cut(*ret, ':', ret);
        struct pr_slice controllers = pr_slice_cut(*ret, ':', ret);
        if (ret->len > 0 && (v2 ? controllers.len == 0 : lists_memory(controllers)))
            return true;
    }
    return false;
}

static struct pr_slice field(struct pr_slice line, unsigned n)
{
    while (n-- > 0 && line.len > 0)
        (void)pr_slice_cut(line, ' ', &line);
    return pr_slice_head(line, pr_slice_find(line, ' '));
}

/* From the process's group up to the mount point, which is the first `top` bytes of dir. */
static void climb(struct pr_memory_limit *l, struct pr_slice dir, size_t top, bool v2)
{
    for (enum pr_memory_source source = PR_MEMORY_OF_CGROUP;; source = PR_MEMORY_OF_PARENT_CGROUP) {
        if (v2) {
            lower(l, number_in(dir, "memory.max", ""), source);
            lower(l, number_in(dir, "memory.high", ""), source);
        } else {
            lower(l, number_in(dir, "memory.limit_in_bytes", ""), source);
            /* This covers the parents that a container cannot see. */
            lower(l, number_in(dir, "memory.stat", "hierarchical_memory_limit"), PR_MEMORY_OF_PARENT_CGROUP);
        }
        if (dir.len <= top)
            return;
        dir = pr_slice_head(dir, pr_slice_rfind(dir, '/'));
    }
}

/* A line of mountinfo: ID PARENT DEVICE ROOT POINT ... - TYPE SOURCE OPTIONS. In a container ROOT is its own group. */
static void look_at_mount(struct pr_memory_limit *l, const char *root, struct pr_slice line, struct pr_slice groups)
{
    size_t dash = pr_slice_find_slice(line, PR_SLICE_LIT(" - "));
    if (dash == SIZE_MAX)
        return;
    struct pr_slice tail = pr_slice_from(line, dash + 3), shown = field(line, 3), group;
    bool v2 = pr_slice_eq_str(field(tail, 0), "cgroup2");
    bool v1 = pr_slice_eq_str(field(tail, 0), "cgroup") && lists_memory(field(tail, 2));
    if (!(v1 || v2) || !find_group(groups, v2, &group))
        return;
    if (shown.len > 1 && !pr_slice_starts(group, shown))
        return;
    group = pr_slice_from(group, shown.len > 1 ? shown.len : 0);
    if (group.len > 0 && group.ptr[0] != '/')
        return;
    struct pr_buf dir = {0};
    pr_buf_str(&dir, root);
    pr_buf_add(&dir, field(line, 4));
    size_t top = dir.len;
    if (group.len > 1)
        pr_buf_add(&dir, group);
    climb(l, pr_buf_slice(&dir), top, v2);
    pr_buf_fini(&dir);
}

struct pr_memory_limit pr_memory_limit(const char *root)
{
    struct pr_buf groups = {0}, mounts = {0};
    struct pr_slice top = pr_slice_str(root), line;
    struct pr_memory_limit l = {number_in(top, "proc/meminfo", "MemTotal:") * 1024, PR_MEMORY_OF_MACHINE};
    struct pr_slice own = read_in(top, "proc/self/cgroup", &groups);
    struct pr_slice rest = read_in(top, "proc/self/mountinfo", &mounts);
    while (pr_text_line(&rest, &line))
        look_at_mount(&l, root, line, own);
    pr_buf_fini(&groups);
    pr_buf_fini(&mounts);
    return l;
}
