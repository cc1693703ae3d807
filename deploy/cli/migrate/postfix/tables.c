/* tables.c - Postfix's lookup tables and files. They stay where they are; only lists of names are written out. */
#include <sys/utsname.h>
#include <unistd.h>

#include "common/sys/file.h"
#include "deploy/cli/migrate/postfix/convert.h"

#define FROM_TEXT "hash btree dbm sdbm texthash lmdb cdb"
#define PATTERNS "regexp pcre cidr"

enum { NESTING_MAX = 8, LISTS_MAX = 1000 };

/* A copy of /etc/postfix still names the original files. */
const char *cli_pf_path(struct pf_view v, const char *path)
{
    const char *directory = v.x->cf.directory;
    if (path[0] != '/')
        return PF_FORMAT(v, "%s/%s", directory, path);
    if (access(path, F_OK) == 0 || pf_eq(directory, "/etc/postfix"))
        return path;
    for (const char *tail = strstr(path, "/postfix"); tail != NULL && tail[1] != '\0'; tail = strchr(tail + 1, '/'))
        if (access(PF_FORMAT(v, "%s%s", directory, tail), F_OK) == 0) {
            PF_STEP(v, "Keep %s: files that are not where main.cf says are read from there.", directory);
            return PF_FORMAT(v, "%s%s", directory, tail);
        }
    return path;
}

static const char *type_of(struct pf_view v, const char *spec, const char **ret_rest)
{
    return cli_pf_cut(v, pf_after(spec, "proxy:") != NULL ? pf_after(spec, "proxy:") : spec, ':', ret_rest);
}

/* Turns a buffer of pointers into a list. */
static const char **finish_list(struct pf_view v, struct pr_buf *pointers)
{
    const char **list = pr_arena_zalloc(&v.x->cf.arena, pointers->len + sizeof *list);
    if (pointers->len > 0)
        memcpy(list, pointers->ptr, pointers->len);
    pr_buf_fini(pointers);
    return list;
}

static const char **file_lines(struct pf_view v, const char *path)
{
    struct pr_buf text = {0}, line = {0}, list = {0};
    struct pr_text_fault fault;
    int err = pr_file_read_text(cli_pf_path(v, path), PF_FILE_MAX, &text, &fault);
    struct pr_slice rest = pr_buf_slice(&text);
    for (unsigned count = 0; err == 0 && cli_pf_logical_line(&rest, &count, &line) != 0;) {
        const char *copy = pr_arena_cstr(&v.x->cf.arena, pr_slice_trim(pr_buf_slice(&line)));
        pr_buf_append(&list, &copy, sizeof copy);
    }
    pr_buf_fini(&text);
    pr_buf_fini(&line);
    return err == 0 ? finish_list(v, &list) : NULL;
}

/* { a, {b c} } */
static const char **braced_list(struct pf_view v, const char *text)
{
    const char **words = pf_words(v, cli_pf_unbrace(&v.x->cf, text));
    for (const char **w = words; *w != NULL; w++)
        *w = cli_pf_unbrace(&v.x->cf, *w);
    return words;
}

const char **cli_pf_lines(struct pf_view v, const char *spec)
{
    const char *rest, *type = type_of(v, spec, &rest);
    if (spec[0] == '/')
        return file_lines(v, spec);
    if (cli_pf_among(type, FROM_TEXT " " PATTERNS))
        return rest[0] == '{' ? braced_list(v, rest) : file_lines(v, rest);
    if (!pf_eq(type, "inline"))
        return NULL;
    const char **lines = braced_list(v, rest);
    for (const char **l = lines; *l != NULL; l++) {
        const char *value, *key = cli_pf_cut(v, *l, '=', &value);
        *l = PF_FORMAT(v, "%s %s", key, value);
    }
    return lines;
}

const char *cli_pf_file(struct pf_view v, const char *name, const char **lines, bool secret)
{
    struct pr_buf text = {0};
    for (; *lines != NULL; lines++)
        pr_buf_printf(&text, "%s\n", *lines);
    const char *key = PF_FORMAT(v, "file %d %s", secret, pr_buf_cstr(&text));
    if (json_object_get(v.x->named, key) == NULL)
        json_object_set_new_nocheck(
            v.x->named, key, cli_migration_string(cli_migration_file(&v.x->m, name, pr_buf_slice(&text), secret)));
    pr_buf_wipe(&text);
    return json_string_value(json_object_get(v.x->named, key));
}

/* Each filter needs a route. */
static void note_filters(struct pf_view v, const char *spec)
{
    for (const char **l = cli_pf_lines(v, spec); l != NULL && *l != NULL; l++)
        for (const char **w = strcasestr(*l, "FILTER") == NULL ? NULL : pf_words(v, *l);
             w != NULL && w[0] != NULL && w[1] != NULL; w++)
            if (pf_eq(w[0], "FILTER") && w[2] == NULL && strchr(w[1], ':') != NULL)
                json_object_set_new(v.x->filters, w[1], json_true());
}

static json_t *in_file(const char *type, const char *path)
{
    return json_pack("{ssso}", "type", type, "file", cli_migration_string(path));
}

/* They come from a $name that is not defined. */
static void drop_empty_aliases(struct pf_view v, const char **lines)
{
    for (const char *value; *lines != NULL; lines++) {
        const char *key = cli_pf_cut(v, *lines, ' ', &value);
        if (value[0] != '\0')
            continue;
        PF_STEP(v, "The alias %s has no address, and is commented out in tables: give it one.", key);
        *lines = PF_FORMAT(v, "# %s", key);
    }
}

static json_t *with_entries(struct pf_view v, const char *name, const char *type, const char **lines)
{
    if (pf_eq(type, "inline") && cli_pf_among(name, "*alias_maps *alias_domains"))
        drop_empty_aliases(v, lines);
    if (strstr(name, "password") == NULL)
        return json_pack("{ssso}", "type", type, "entries", cli_pf_list(lines));
    if (pf_eq(type, "random"))
        return NULL;
    if (pf_eq(type, "static")) { /* a pattern for every key, because this type has no file */
        struct pr_buf line = {0};
        for (const char *c = lines[0]; *c != '\0'; c++)
            pr_buf_append(&line, *c == '$' ? "$$" : c, *c == '$' ? 2 : 1);
        lines[0] = PF_FORMAT(v, "/^/ %s", pr_buf_cstr(&line));
        pr_buf_wipe(&line);
        type = "pcre";
    }
    return in_file(pf_eq(type, "inline") ? "text" : type, cli_pf_file(v, name, lines, true));
}

static json_t *from_text(struct pf_view v, const char *name, const char *type, const char *file)
{
    const char *path = cli_pf_path(v, file), *indexed = cli_pf_path(v, PF_FORMAT(v, "%s.%s", file, type));
    if (access(path, F_OK) != 0 && cli_pf_among(type, "lmdb cdb") && access(indexed, F_OK) == 0)
        return in_file(type, indexed);
    if (access(path, F_OK) != 0 && !pf_eq(type, "texthash"))
        PF_STEP(v, "Create %s, which Postrider reads as text. `postmap -s %s:%s` prints what Postfix has.", path, type,
                path);
    cli_pf_compare_index(v, name, type, path);
    return in_file("text", path);
}

static json_t *on_socket(struct pf_view v, const char *type, const char *rest)
{
    const char *map = strrchr(rest, ':');
    if (map == NULL)
        return NULL;
    if (pf_eq(type, "tcp"))
        return json_pack("{sss[s]}", "type", "tcp", "servers", rest);
    const char *server =
        cli_pf_socket(pf_as(v, cli_pf_service(v, "rewrite")), PF_FORMAT(v, "%.*s", (int)(map - rest), rest));
    return json_pack("{sss[s]sssb}", "type", "socketmap", "servers",
                     pf_after(server, "inet:") != NULL ? pf_after(server, "inet:") : server, "query", map + 1,
                     "whole_keys", true);
}

/* NULL: we have no such type. */
static json_t *simple_table(struct pf_view v, const char *name, const char *spec)
{
    const char *rest, *type = type_of(v, spec, &rest);
    if (cli_pf_among(type, FROM_TEXT))
        return from_text(v, name, type, rest);
    if (cli_pf_among(type, "inline " PATTERNS) && rest[0] == '{')
        return with_entries(v, name, type, cli_pf_lines(v, spec));
    if (cli_pf_among(type, PATTERNS) || (cli_pf_among(type, "mysql pgsql sqlite ldap") && cli_pf_among(rest, "/* .*")))
        return in_file(type, cli_pf_path(v, rest));
    if (pf_eq(type, "static"))
        return with_entries(v, name, type, (const char *[]){cli_pf_unbrace(&v.x->cf, rest), NULL});
    if (pf_eq(type, "randmap"))
        return with_entries(v, name, "random", braced_list(v, rest));
    if (cli_pf_among(type, "tcp socketmap"))
        return on_socket(v, type, rest);
    return pf_eq(type, "unix") && pf_eq(rest, "passwd.byname") ? json_pack("{ss}", "type", "passwd") : NULL;
}

static const char *add_table(struct pf_view v, const char *name, const char *spec, unsigned depth)
{
    const char *rest, *type = type_of(v, spec, &rest), *wish = pf_eq(type, "unix") ? "users" : name;
    json_t *table = simple_table(v, name, spec);
    if (cli_pf_among(type, "unionmap pipemap") && depth < NESTING_MAX) {
        table = json_pack("{ss}", "type", pf_eq(type, "pipemap") ? "pipe" : "union");
        for (const char **w = braced_list(v, rest); *w != NULL; w++)
            cli_migration_append(table, "tables", json_string(add_table(v, name, *w, depth + 1)), NULL);
    }
    if (table == NULL) {
        const char *file = PF_FORMAT(v, "%s/%s.txt", v.x->m.into, name);
        cli_pf_not_possible(
            v, name,
            PF_FORMAT(v,
                      "Postrider cannot read its table of type %s. Write the entries into %s; until then lookups "
                      "fail, and mail is deferred.",
                      rest[0] == '\0' ? "(none)" : type, file));
        table = in_file("text", file);
    }
    if (pf_eq(type, "pcre"))
        json_object_set_new(table, "whole_keys", json_true());
    if (pf_text(table, "file") != NULL)
        wish = cli_pf_cut(v, basename(pf_text(table, "file")), '.', &rest);
    if (pf_eq(name, "postscreen_access_list")) /* its setting takes only short names */
        wish = "screen";
    if (!cli_pf_among(name, "*_maps *_domains"))
        note_filters(v, spec);
    return cli_pf_add_named(v, "tables", wish, table, name);
}

const char *cli_pf_table(struct pf_view v, const char *name, const char *spec) { return add_table(v, name, spec, 0); }

/* The usual alias_maps names a file that many machines lack, and a map that Postfix skips where there is no NIS domain.
 */
static bool is_absent_default(struct pf_view v, const char *spec)
{
    struct utsname machine;
    if (pf_eq(spec, "nis:mail.aliases"))
        return uname(&machine) == 0 && (machine.domainname[0] == '\0' || pf_eq(machine.domainname, "(none)"));
    return !pf_given(v, "alias_maps") && pf_eq(spec, "hash:/etc/aliases") && access("/etc/aliases", F_OK) != 0;
}

json_t *cli_pf_tables(struct pf_view v, const char *name)
{
    json_t *list = json_array();
    for (const char **w = pf_words(v, cli_pf_peek(v, name)); *w != NULL; w++)
        if (!is_absent_default(v, *w))
            json_array_append_new(list, json_string(cli_pf_table(v, name, *w)));
    return list;
}

const char *cli_pf_one_table(struct pf_view v, const char *name)
{
    const char **w = pf_words(v, cli_pf_peek(v, name));
    if (w[0] == NULL || w[1] == NULL)
        return w[0] == NULL ? NULL : cli_pf_table(v, name, w[0]);
    return cli_pf_add_named(v, "tables", name, json_pack("{ssso}", "type", "first", "tables", cli_pf_tables(v, name)),
                            name);
}

struct listing {
    const char *name;
    bool keep_tables;
    unsigned files;
    struct pr_buf members;
};

/* A file with one domain on each line is a table as it is, so programs that write it keep working. */
static bool is_column(struct pf_view v, const char *path)
{
    const char **lines = cli_pf_lines(v, path);
    while (lines != NULL && *lines != NULL && strpbrk(*lines, " \t,!/:") == NULL)
        lines++;
    return lines == NULL || *lines == NULL;
}

static void add_members(struct pf_view v, struct listing *k, const char *text, bool negated)
{
    for (const char **w = pf_words(v, text); *w != NULL && **w != '#'; w++) {
        const char *rest, *word = *w + (**w == '!'), *type = type_of(v, word, &rest);
        bool exception = negated != (word != *w), file = word[0] == '/';
        if (file && cli_pf_among(k->name, "virtual_*") && is_column(v, word)) {
            word = PF_FORMAT(v, "texthash:%s", word);
            file = false;
        }
        if (!file && (k->keep_tables || rest[0] == '\0' || !cli_pf_among(type, "inline cidr " FROM_TEXT))) {
            word = exception ? PF_FORMAT(v, "!%s", word) : word;
            pr_buf_append(&k->members, &word, sizeof word);
            continue;
        }
        const char **lines = ++k->files > LISTS_MAX ? NULL : cli_pf_lines(v, word);
        if (lines == NULL)
            cli_pf_close(v, k->name, PF_FORMAT(v, "%s cannot be read: convert again where it can.", word));
        else if (!pf_eq(type, "inline"))
            PF_STEP(v, "The entries of %s are now in postrider.yaml: make later changes there.", word);
        for (; lines != NULL && *lines != NULL; lines++)
            add_members(v, k, file ? *lines : PF_FORMAT(v, "%.*s", (int)strcspn(*lines, " \t"), *lines), exception);
    }
}

const char **cli_pf_members(struct pf_view v, const char *name)
{
    struct listing k = {.name = name, .keep_tables = cli_pf_among(name, "relay_domains virtual_*_domains")};
    add_members(v, &k, cli_pf_peek(v, name), false);
    return finish_list(v, &k.members);
}

json_t *cli_pf_check_files(struct pf_view v, const char *name)
{
    json_t *list = json_array();
    for (const char **w = pf_words(v, cli_pf_peek(v, name)); *w != NULL; w++) {
        const char *rest, *type = type_of(v, *w, &rest);
        if (!cli_pf_among(type, "regexp pcre")) {
            (cli_pf_among(name, "[sl]mtp_*") ? cli_pf_hold : cli_pf_close)(
                v, name, "Only regexp and pcre tables can be used here: write it as one.");
            continue;
        }
        note_filters(v, *w);
        const char *file = rest[0] == '{' ? cli_pf_file(v, name, braced_list(v, rest), false) : cli_pf_path(v, rest);
        json_array_append_new(list, cli_migration_string(PF_FORMAT(v, "%s:%s", type, file)));
    }
    return list;
}
