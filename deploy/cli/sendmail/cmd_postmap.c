/* cmd_postmap.c - postmap, postalias and newaliases. The daemons read text tables directly, so building one only checks
 * it; cdb and LMDB files are written. As with Postfix, the exit code is 1 for an error and for a key that is not found.
 */
#include <limits.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/base/text.h"
#include "common/conf/delivery/local.h"
#include "common/conf/load.h"
#include "common/table/ask.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/sendmail/sendmail.h"
#include "deploy/cli/sendmail/table_index.h"

enum { KEYS_MAX_BYTES = 64 << 20 };
static const char *const text_types[] = {"hash", "btree", "dbm", "sdbm", "texthash", "cdb", "lmdb"};
static const char *const file_types[] = {"cidr", "pcre", "regexp", "sqlite", "mysql", "pgsql", "ldap"};

struct postmap {
    const char *program;
    const char *separator; /* between key and value */
    const char *key;       /* -q */
    bool lists;            /* -s */
    struct pr_arena arena;
    struct pr_buf out;
};

struct map {
    const char *type, *name;
    const char *index;        /* its cdb or LMDB file; NULL: it is of another type */
    struct pr_config *config; /* with this one table */
    struct pr_table_reader *reader;
};

static const char *absolute(struct postmap *p, const char *name)
{
    char dir[PATH_MAX];
    if (name[0] == '/' || getcwd(dir, sizeof dir) == NULL)
        return name;
    return pr_arena_printf(&p->arena, "%s/%s", dir, name);
}

static void split_name(struct postmap *p, const char *spec, struct map *m)
{
    if (strncmp(spec, "proxy:", strlen("proxy:")) == 0)
        spec += strlen("proxy:");
    const char *colon = strchr(spec, ':');
    m->type = colon == NULL ? "hash" : pr_arena_cstr(&p->arena, pr_slice(spec, (size_t)(colon - spec)));
    m->name = colon == NULL ? spec : colon + 1;
    if (PR_IS_ONE_OF(pr_slice_str(m->type), text_types) || PR_IS_ONE_OF(pr_slice_str(m->type), file_types))
        m->name = absolute(p, m->name);
    if (strcmp(m->type, "cdb") == 0 || strcmp(m->type, "lmdb") == 0)
        m->index = pr_arena_printf(&p->arena, "%s.%s", m->name, m->type);
}

/* Its entry of `tables`; NULL: we have no such type. */
static json_t *entry_of(const struct postmap *p, const struct map *m)
{
    struct pr_slice type = pr_slice_str(m->type);
    const char *last = strrchr(m->name, ':');
    const char *server = m->name + (strncmp(m->name, "inet:", strlen("inet:")) == 0 ? strlen("inet:") : 0);
    if (p->key != NULL && m->index != NULL && access(m->index, F_OK) == 0)
        return json_pack("{s:s, s:s}", "type", m->type, "file", m->index);
    if (PR_IS_ONE_OF(type, text_types))
        return json_pack("{s:s, s:s}", "type", "text", "file", m->name);
    if (PR_IS_ONE_OF(type, file_types))
        return json_pack("{s:s, s:s}", "type", m->type, "file", m->name);
    if (pr_slice_eq_str(type, "static"))
        return json_pack("{s:s, s:[s]}", "type", m->type, "entries", m->name);
    if (pr_slice_eq_str(type, "tcp"))
        return json_pack("{s:s, s:[s]}", "type", m->type, "servers", m->name);
    if (pr_slice_eq_str(type, "socketmap") && last != NULL && last > server)
        return json_pack("{s:s, s:[s%], s:s}", "type", m->type, "servers", server, (size_t)(last - server), "query",
                         last + 1);
    return pr_slice_eq_str(type, "unix") && strcmp(m->name, "passwd.byname") == 0 ? json_pack("{s:s}", "type", "passwd")
                                                                                  : NULL;
}

static int open_map(struct postmap *p, const char *spec, struct map *m)
{
    struct pr_buf text = {0};
    struct pr_conf_errors *errors = NULL;
    split_name(p, spec, m);
    json_t *entry = entry_of(p, m);
    if (entry == NULL)
        return cli_sendmail_fail(
            p->program, 1, "fatal: unsupported table %s; for tables of the configuration use postrider table query",
            spec);
    (void)json_object_set_new(entry, "name", json_string("map"));
    pr_buf_str(&text, "hostname: postmap.invalid\nprovider_file: none\ntables:\n  - ");
    cli_api_dump(entry, true, &text);
    json_decref(entry);
    int rc = pr_config_parse(pr_buf_slice(&text), p->program, &m->config, &errors);
    pr_conf_errors_free(errors);
    pr_buf_fini(&text);
    return rc == PR_OK
               ? 0
               : cli_sendmail_fail(p->program, 1, "fatal: cannot open %s: check its name and its permissions", spec);
}

/* Wrong lines are only warnings. */
static int check_table(const char *program, const struct pr_conf_table *table)
{
    struct pr_table_notes notes = {0};
    bool usable = pr_table_check(table, &notes) == 0;
    struct pr_slice line;
    for (struct pr_slice rest = pr_buf_slice(&notes.text); pr_text_line(&rest, &line);)
        (void)cli_sendmail_fail(program, 0, "%s: %.*s", usable ? "warning" : "fatal", PR_SLICE_ARG(line));
    pr_table_notes_fini(&notes);
    return !usable;
}

static void print_entry(void *data, unsigned line, struct pr_slice key, struct pr_slice value)
{
    struct postmap *p = data;
    (void)line;
    pr_buf_printf(&p->out, "%.*s%s%.*s\n", PR_SLICE_ARG(key), p->separator, PR_SLICE_ARG(value));
}

static int build_or_list(struct postmap *p, const struct map *m)
{
    const struct pr_conf_table *table = &m->config->tables[0];
    const char *why = NULL;
    if (table->type != PR_TABLE_TEXT)
        return cli_sendmail_fail(p->program, 1, "fatal: a table of type %s can only be queried, with -q", m->type);
    if (check_table(p->program, table) != 0)
        return 1;
    if (p->lists)
        pr_table_each(table, print_entry, p);
    else if (m->index != NULL)
        why = cli_table_index_write(table, strcmp(m->type, "lmdb") == 0, m->index);
    return why == NULL ? 0 : cli_sendmail_fail(p->program, 1, "fatal: cannot write %s: %s", m->index, why);
}

/* The first table that has the key answers. */
static enum pr_table_status look_up(struct postmap *p, struct map *maps, size_t n, struct pr_slice key)
{
    enum pr_table_status status = PR_TABLE_NOT_FOUND;
    struct pr_buf value = {0};
    for (size_t i = 0; i < n && status == PR_TABLE_NOT_FOUND; i++) {
        const struct pr_conf_table *table = &maps[i].config->tables[0];
        bool scans = table->type == PR_TABLE_TEXT && strcmp(p->key, "-") != 0;
        if (maps[i].reader == NULL && !scans)
            maps[i].reader = pr_table_reader_new(maps[i].config);
        status =
            scans ? pr_table_scan(table, key, &value) : pr_table_ask(maps[i].reader, PR_SLICE_LIT("map"), key, &value);
        if (status == PR_TABLE_FAILED)
            (void)cli_sendmail_fail(p->program, 1, "fatal: table %s:%s: %s", maps[i].type, maps[i].name,
                                    pr_buf_cstr(&value));
    }
    if (status == PR_TABLE_FOUND && strcmp(p->key, "-") == 0)
        print_entry(p, 0, key, pr_buf_slice(&value));
    else if (status == PR_TABLE_FOUND)
        pr_buf_printf(&p->out, "%s\n", pr_buf_cstr(&value));
    pr_buf_fini(&value);
    return status;
}

static int query(struct postmap *p, struct map *maps, size_t n)
{
    enum pr_table_status status = PR_TABLE_NOT_FOUND;
    struct pr_buf keys = {0};
    struct pr_slice line;
    bool found = false;
    if (strcmp(p->key, "-") != 0)
        return look_up(p, maps, n, pr_slice_str(p->key)) != PR_TABLE_FOUND;
    int err = cli_read_file("-", KEYS_MAX_BYTES, &keys, NULL);
    for (struct pr_slice rest = pr_buf_slice(&keys);
         err == 0 && status != PR_TABLE_FAILED && pr_text_line(&rest, &line);) {
        status = look_up(p, maps, n, line);
        found |= status == PR_TABLE_FOUND;
    }
    pr_buf_fini(&keys);
    return err != 0 ? cli_sendmail_fail(p->program, 1, "fatal: cannot read the keys: %s", strerrordesc_np(err))
                    : !found || status == PR_TABLE_FAILED;
}

static int read_options(struct postmap *p, int argc, char **argv)
{
    int o;
    while ((o = getopt(argc, argv, "c:d:fiNnopq:rsuvw")) != -1 && o != '?') {
        if (o == 'd' || o == 'i')
            return cli_sendmail_fail(
                p->program, 1, "fatal: -%c is not supported: edit the text file, which Postrider reads directly", o);
        if (o == 'q')
            p->key = optarg;
        p->lists |= o == 's';
    }
    bool valid = o == -1 && optind < argc && !(p->lists && p->key != NULL);
    return valid ? 0 : cli_sendmail_fail(p->program, 1, "usage: %s [-q key | -q - | -s] [type:]file...", p->program);
}

static int run(struct postmap p, int argc, char **argv)
{
    if (read_options(&p, argc, argv) != 0)
        return 1;
    size_t n = (size_t)(argc - optind);
    struct map *maps = pr_arena_zalloc(&p.arena, n * sizeof *maps);
    int code = 0;
    for (size_t i = 0; i < n && code == 0; i++) {
        code = open_map(&p, argv[optind + (int)i], &maps[i]);
        if (maps[i].config != NULL && p.key == NULL)
            code = build_or_list(&p, &maps[i]);
    }
    if (code == 0 && p.key != NULL)
        code = query(&p, maps, n);
    for (size_t i = 0; i < n; i++) {
        pr_table_reader_free(maps[i].reader);
        pr_config_unref(maps[i].config);
    }
    pr_arena_fini(&p.arena);
    return cli_print(&p.out) != CLI_OK || code != 0;
}

int cli_postmap_main(int argc, char **argv)
{
    return run((struct postmap){.program = "postmap", .separator = "\t"}, argc, argv);
}

int cli_postalias_main(int argc, char **argv)
{
    return run((struct postmap){.program = "postalias", .separator = ":\t"}, argc, argv);
}

static void renew_aliases(const struct pr_conf_table *table)
{
    struct postmap p = {.program = "newaliases"};
    struct map m = {0};
    struct pr_buf spec = {0};
    const char *suffix = table->file == NULL ? NULL : strrchr(table->file, '.');
    if (table->type == PR_TABLE_TEXT) {
        (void)check_table(p.program, table);
    } else if (suffix != NULL && (strcmp(suffix, ".cdb") == 0 || strcmp(suffix, ".lmdb") == 0)) {
        pr_buf_printf(&spec, "%s:%.*s", suffix + 1, (int)(suffix - table->file), table->file);
        (void)open_map(&p, pr_buf_cstr(&spec), &m);
    }
    if (m.config != NULL)
        (void)build_or_list(&p, &m);
    pr_config_unref(m.config);
    pr_buf_fini(&spec);
    pr_arena_fini(&p.arena);
}

/* It never fails, because the installation of a package would stop. */
int cli_newaliases_main(int argc, char **argv)
{
    struct pr_config *config = NULL;
    (void)argc;
    (void)argv;
    if (cli_sendmail_config(NULL, &config) != 0)
        return 0;
    const struct pr_conf_names early = {config->rewrite.maps[MAIL_MAP_ALIASES].tables,
                                        config->rewrite.maps[MAIL_MAP_ALIASES].n};
    for (const struct pr_conf_table *t = config->tables; t < config->tables + config->n_tables; t++)
        if (pr_conf_names_have(&early, t->name) || pr_conf_names_have(&config->local.aliases, t->name))
            renew_aliases(t);
    pr_config_unref(config);
    return 0;
}
