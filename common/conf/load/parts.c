#include "common/conf/load/parts.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/conf/impl.h"
#include "common/sys/broker.h"
#include "common/sys/file.h"

struct reading {
    struct conf_parts *p;
    struct pr_map seen; /* device and inode: a file counts once, however it is named */
    size_t n_bytes;
    bool included; /* the files that `include` names are being read */
};

static struct conf_node *include_of(const struct conf_node *root)
{
    struct conf_node *n = root == NULL || root->kind != CONF_NODE_MAP ? NULL : root->first;
    while (n != NULL && !pr_slice_eq_str(n->key, "include"))
        n = n->next;
    return n;
}

static void mark_all(struct conf_node *n, const struct conf_part *part)
{
    n->mark.part = n->key_mark.part = part;
    for (struct conf_node *below = n->first; below != NULL; below = below->next)
        mark_all(below, part);
}

/* The machines of a cluster share their settings, except for the name, address and zone of each. */
static uint64_t hash_of(const struct conf_node *n, uint64_t path)
{
    static const char *const own[] = {"node", "address", "zone"};
    bool cluster = pr_slice_eq_str(n->key, "cluster");
    uint64_t sum =
                 n->kind == CONF_NODE_MAP ? 0 : pr_hash(n->kind == CONF_NODE_SCALAR ? n->text : PR_SLICE_LIT(""), path),
             i = 0;
    for (const struct conf_node *below = n->first; below != NULL; below = below->next)
        if (!cluster || !PR_IS_ONE_OF(below->key, own))
            sum += hash_of(below, n->kind == CONF_NODE_MAP ? pr_hash(below->key, path) : pr_hash_u64(path + ++i));
    return sum;
}

/* part: NULL for the main file. */
static struct conf_node *parse(struct conf_parts *p, const struct conf_part *part, struct pr_slice text)
{
    size_t errors = p->report->errors->n_errors;
    struct pr_conf_report own = *p->report;
    own.file = part == NULL ? own.file : part->name;
    own.text = text;
    struct conf_node *tree = pr_conf_node_parse(text, p->nodes, &own);
    p->incomplete |= tree == NULL && p->report->errors->n_errors > errors;
    p->hash += tree == NULL ? 0 : hash_of(tree, p->hash);
    p->names_logins |= pr_slice_find_slice(text, PR_SLICE_LIT("credentials_table")) != SIZE_MAX;
    p->first = p->first == NULL ? own.file : p->first;
    if (tree != NULL && part != NULL)
        mark_all(tree, part);
    if (tree != NULL)
        pr_conf_node_substitute(tree, pr_conf_folder_of(own.file, p->nodes), p->nodes, p->report);
    return tree;
}

static void add_tree(struct reading *r, struct conf_node *tree)
{
    struct conf_parts *p = r->p;
    const struct conf_node *include = r->included ? include_of(tree) : NULL;
    if (tree == NULL || (tree->kind == CONF_NODE_SCALAR && tree->text.len == 0))
        return;
    if (tree->kind != CONF_NODE_MAP || include != NULL) {
        p->incomplete = true;
        if (include != NULL)
            conf_error(p->report, include->key_mark, "name them in the main file", "an included file includes others");
        else
            conf_error(p->report, tree->mark,
                       "begin with the name of a setting, like tenants:", "the file is not a group of keys");
    } else if (p->root == NULL) {
        p->root = tree;
    } else {
        pr_conf_merge(p->root, tree, p->report, p->nodes);
    }
}

/* Without the file, limits or restrictions may be missing. So nobody goes on without it. */
static void give_up(struct reading *r, struct conf_mark at, const char *name, int err)
{
    r->p->incomplete = r->p->unreadable = true;
    conf_error(r->p->report, at, NULL, "cannot read %s: %s", name,
               err == EINVAL ? "it is neither a file nor a directory" : strerrordesc_np(err));
}

static bool is_new(struct reading *r, const struct stat *st)
{
    const uint64_t id[] = {st->st_dev, st->st_ino};
    return pr_map_put_str(&r->seen, pr_slice(id, sizeof id), r) == NULL;
}

static void add_text(struct reading *r, struct conf_part *part, struct pr_slice bytes)
{
    struct conf_parts *p = r->p;
    struct pr_buf room = {0};
    struct pr_text_fault fault;
    struct pr_slice text;
    /* An editor that writes in place empties the file first, and a reload then would drop all that it had. */
    if (bytes.len == 0)
        pr_conf_report(p->report, (p->report->readers & PR_CONF_AT_START) ? PR_CONF_WARNING : PR_CONF_ERROR,
                       (struct conf_mark){.part = part}, "remove it, or write a comment into it", "the file is empty");
    if (pr_text_open(bytes, &room, &text, &fault) != 0) {
        p->incomplete = true;
        conf_error(p->report, ((struct conf_mark){.line = fault.line, .col = fault.column, .part = part}), NULL, "%s",
                   fault.text);
    } else {
        part->text = pr_arena_dup(p->nodes, text);
        add_tree(r, parse(p, part, part->text));
    }
    pr_buf_wipe(&room);
}

static void read_part(struct reading *r, struct conf_mark at, const char *name)
{
    struct conf_parts *p = r->p;
    struct pr_buf bytes = {0};
    struct conf_part *part = pr_arena_zalloc(p->kept, sizeof *part);
    part->name = pr_arena_cstr(p->kept, pr_slice_str(name));
    part->dir = pr_conf_folder_of(name, p->kept);
    part->before = p->last;
    p->last = part;
    bool drafted = p->draft != NULL && strcmp(p->draft->file, name) == 0;
    int err = drafted ? 0 : pr_file_read(name, CONF_FILE_MAX, &bytes);
    r->n_bytes += bytes.len;
    if (err == EFBIG) {
        p->incomplete = true;
        conf_error(p->report, (struct conf_mark){.part = part}, "divide it", "larger than %d bytes", CONF_FILE_MAX);
    } else if (err != 0) {
        give_up(r, at, name, err);
    } else {
        add_text(r, part, drafted ? p->draft->text : pr_buf_slice(&bytes));
    }
    pr_buf_wipe(&bytes);
}

static bool is_full(const struct reading *r)
{
    return pr_map_count(&r->seen) > PR_CONF_FILES_MAX || r->n_bytes > PR_CONF_TEXT_MAX;
}

static void add_file(struct reading *r, struct conf_mark at, const char *name)
{
    struct stat st;
    if (is_full(r))
        return;
    pr_conf_report_file(r->p->report, NULL, pr_slice_str(name));
    pr_conf_report_source(r->p->report, name, NULL, NULL);
    if (pr_stat(name, &st) != 0)
        give_up(r, at, name, errno);
    else if (!S_ISDIR(st.st_mode) && is_new(r, &st))
        read_part(r, at, name);
    if (is_full(r)) {
        r->p->incomplete = true;
        conf_error(r->p->report, at, NULL, "a configuration has at most %d files and %d MiB", PR_CONF_FILES_MAX,
                   PR_CONF_TEXT_MAX >> 20);
    }
}

/* Not what editors and package managers leave behind, nor the ..data of Kubernetes. */
static bool name_counts(struct pr_slice name)
{
    return pr_no_controls(name) && strchr(".#~", name.ptr[0]) == NULL &&
           (pr_slice_iends(name, PR_SLICE_LIT(".yaml")) || pr_slice_iends(name, PR_SLICE_LIT(".yml")));
}

static int by_name(const void *a, const void *b) { return strcmp(*(char *const *)a, *(char *const *)b); }

/* The sorted names that count. Returns their number, or -1 with errno. */
static int list_directory(const char *path, char ***ret)
{
    DIR *dir = pr_opendir(path);
    size_t n = 0;
    if (dir == NULL)
        return -1;
    for (const struct dirent *e; (e = readdir(dir)) != NULL;)
        if (name_counts(pr_slice_str(e->d_name))) {
            *ret = pr_realloc(*ret, (n + 1) * sizeof **ret);
            (*ret)[n++] = pr_strdup(e->d_name);
        }
    (void)closedir(dir);
    if (n > 0)
        qsort(*ret, n, sizeof **ret, by_name);
    return (int)n;
}

/* The name of a draft that would be a new file of the directory, or NULL. */
static const char *new_draft(const struct conf_parts *p, const char *dir)
{
    struct pr_buf name = {0};
    struct stat st;
    bool is_in = p->draft != NULL && pr_config_file_in(dir, p->draft->file, &name) == 0 &&
                 strcmp(pr_buf_cstr(&name), p->draft->file) == 0;
    pr_buf_fini(&name);
    return is_in && lstat(p->draft->file, &st) != 0 ? p->draft->file : NULL;
}

static void add_directory(struct reading *r, struct conf_mark at, const char *dir)
{
    char **entries = NULL;
    const char *slash = dir[strlen(dir) - 1] == '/' ? "" : "/";
    const char *watched = pr_arena_printf(r->p->nodes, "%s%s.", dir, slash);
    pr_conf_report_file(r->p->report, NULL, pr_slice_str(watched));
    pr_conf_report_source(r->p->report, watched, NULL, NULL);
    pr_conf_report_source(r->p->report, dir, NULL, NULL);
    int n = list_directory(dir, &entries);
    if (n < 0)
        give_up(r, at, dir, errno);
    const char *draft = new_draft(r->p, dir);
    for (int i = 0; i < n; i++) {
        const char *name = pr_arena_printf(r->p->nodes, "%s%s%s", dir, slash, entries[i]);
        if (draft != NULL && strcmp(draft, name) < 0) {
            read_part(r, at, draft);
            draft = NULL;
        }
        add_file(r, at, name);
        pr_free(entries[i]);
    }
    if (draft != NULL)
        read_part(r, at, draft);
    pr_free(entries);
}

static bool is_directory(const char *path)
{
    struct stat st;
    return path != NULL && pr_stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

/* The decoder reports names that are not text. */
static void add_included(struct reading *r)
{
    struct conf_parts *p = r->p;
    const struct conf_node *list = include_of(p->root);
    r->included = true;
    p->incomplete |= list != NULL && list->kind != CONF_NODE_LIST;
    for (const struct conf_node *n = list == NULL || list->kind != CONF_NODE_LIST ? NULL : list->first; n != NULL;
         n = n->next) {
        if (n->kind != CONF_NODE_SCALAR || n->failed || n->text.len == 0) {
            p->incomplete = true;
            continue;
        }
        const char *dir = pr_conf_folder_of(pr_conf_mark_file(p->report, n->mark), p->nodes);
        const char *path = pr_conf_path_in(dir, n->text, p->nodes);
        if (is_directory(path))
            add_directory(r, n->mark, path);
        else
            add_file(r, n->mark, path);
    }
}

void pr_conf_parts_read(struct conf_parts *p)
{
    struct reading r = {.p = p};
    const char *file = p->report->file;
    struct stat st;
    pr_map_init(&r.seen, 0);
    if (p->report->text.len == 0 && is_directory(file)) {
        add_directory(&r, CONF_NO_MARK, file);
        if (p->root == NULL && !p->incomplete) {
            p->incomplete = true;
            conf_error(p->report, CONF_NO_MARK, "their names end with .yaml",
                       "the directory has no file with settings");
        }
    } else {
        p->root = parse(p, NULL, p->report->text);
        if (include_of(p->root) != NULL && file != NULL && pr_stat(file, &st) == 0)
            (void)is_new(&r, &st);
    }
    add_included(&r);
    pr_map_fini(&r.seen);
}

/* ---- which file has a setting ---- */

int pr_config_file_in(const char *dir, const char *file, struct pr_buf *out)
{
    const char *slash = strrchr(file, '/');
    const char *name = slash == NULL ? file : slash + 1;
    if (!is_directory(dir))
        return PR_ENOTFOUND;
    pr_buf_printf(out, "%s%s%s", dir, dir[strlen(dir) - 1] == '/' ? "" : "/", name);
    return name_counts(pr_slice_str(name)) ? 0 : PR_EINVAL;
}

static const struct conf_node *node_at(const struct conf_node *n, struct pr_slice setting)
{
    while (n != NULL && setting.len > 0) {
        struct pr_slice key = pr_slice_cut(setting, '.', &setting);
        n = n->kind == CONF_NODE_MAP ? n->first : NULL;
        while (n != NULL && !(pr_slice_eq(n->key, key) && (setting.len == 0 || n->kind == CONF_NODE_MAP)))
            n = n->next;
    }
    return n;
}

int pr_config_file_for(const char *path, const char *setting, struct pr_buf *out)
{
    struct pr_arena arena = {0};
    struct pr_buf text = {0};
    struct pr_conf_report report;
    struct pr_text_fault fault;
    if (pr_file_read_text(path, CONF_FILE_MAX, &text, &fault) != 0)
        pr_buf_clear(&text);
    pr_conf_report_init(&report, path, pr_buf_slice(&text));
    struct conf_parts p = {.report = &report, .nodes = &arena, .kept = &arena};
    pr_conf_parts_read(&p);
    const struct conf_node *n = setting[0] == '\0' ? NULL : node_at(p.root, pr_slice_str(setting));
    bool several = n != NULL && n->contested != NULL;
    for (const struct conf_node *member = n == NULL || n->kind != CONF_NODE_LIST ? NULL : n->first; member != NULL;
         member = member->next)
        several = several || member->mark.part != n->key_mark.part;
    pr_buf_str(out, n != NULL ? pr_conf_mark_file(&report, n->key_mark) : p.first != NULL ? p.first : path);
    pr_conf_errors_free(pr_conf_report_finish(&report));
    pr_buf_wipe(&text);
    pr_arena_fini(&arena);
    return several ? PR_EINVAL : 0;
}
