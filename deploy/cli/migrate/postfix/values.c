/* values.c - turns the values of parameters into those of settings. */
#include <fnmatch.h>
#include <inttypes.h>

#include "common/conf/load.h"
#include "common/mail/rewrite/written.h"
#include "deploy/cli/migrate/postfix/convert.h"

enum { NAME_MAX_LEN = 28 };

static const struct {
    char letter;
    uint64_t seconds;
} units[] = {{'w', 604800}, {'d', 86400}, {'h', 3600}, {'m', 60}, {'s', 1}};

const char *cli_pf_peek(struct pf_view v, const char *name)
{
    const char *value = cli_pf_expand(&v.x->cf, v.service, name, false);
    return value == NULL ? "" : value;
}

static void carried(struct pf_view v, const char *name, const char *path)
{
    cli_pf_mark(cli_pf_entry(&v.x->cf, v.service, name), PF_CARRIED, PF_FORMAT(v, "%s%s", v.prefix, path));
    cli_pf_mark(cli_pf_entry(&v.x->cf, NULL, name), PF_NOT_NEEDED, "The services that use it have their own value.");
}

const char *cli_pf_take(struct pf_view v, const char *name, const char *path)
{
    const char *value = cli_pf_expand(&v.x->cf, v.service, name, true);
    if (value == NULL)
        cli_pf_close(v, name, "A $ expression in it is malformed or refers to itself: correct it and convert again.");
    carried(v, name, path);
    return value == NULL ? "" : value;
}

bool cli_pf_yes(struct pf_view v, const char *name, const char *path)
{
    const char *value = cli_pf_take(v, name, path);
    if (pf_given(v, name) && !cli_pf_among(value, "yes no"))
        cli_pf_close(v, name, "The value must be yes or no: correct it and convert again.");
    return pf_eq(value, "yes");
}

static bool parse_number(const char *text, char unit, uint64_t *ret)
{
    struct pr_slice s = pr_slice_str(text);
    if (unit != 0 && s.len > 0 && pr_is_alpha(s.ptr[s.len - 1]))
        unit = s.ptr[--s.len];
    if (pr_parse_u64(s, UINT64_C(1) << 42, ret) != 0)
        return false;
    for (size_t i = 0; i < PR_ARRAY_LEN(units); i++)
        if (units[i].letter == unit) {
            *ret *= units[i].seconds;
            return true;
        }
    return unit == 0;
}

uint64_t cli_pf_number(struct pf_view v, const char *name, const char *path, char unit)
{
    uint64_t n = 0;
    if (parse_number(cli_pf_take(v, name, path), unit, &n))
        return n;
    cli_pf_not_possible(
        v, name, PF_FORMAT(v, "The value is not a %s: set %s%s.", unit == 0 ? "number" : "time", v.prefix, path));
    return parse_number(cli_pf_default(name), unit, &n) ? n : 0;
}

static const char *comment_for(struct pf_view v, const char *name)
{
    return pf_given(v, name) ? name : PF_FORMAT(v, "%s (Postfix's default)", name);
}

void cli_pf_set(struct pf_view v, const char *name, const char *path, json_t *value)
{
    (void)cli_pf_take(v, name, path);
    if (value != NULL)
        cli_migration_set(v.map, path, value, comment_for(v, name));
}

json_t *cli_pf_duration(struct pf_view v, uint64_t seconds)
{
    size_t i = 1;
    while (seconds % units[i].seconds != 0)
        i++;
    return seconds == 0 ? json_integer(0)
                        : json_string(PF_FORMAT(v, "%" PRIu64 "%c", seconds / units[i].seconds, units[i].letter));
}

json_t *cli_pf_list(const char **words)
{
    json_t *list = json_array();
    for (; *words != NULL; words++)
        json_array_append_new(list, cli_migration_string(*words));
    return list;
}

bool cli_pf_among(const char *word, const char *list)
{
    struct pr_buf pattern = {0};
    bool found = false;
    for (; !found && *(list += strspn(list, ", \t")) != '\0'; list += pattern.len) {
        pr_buf_clear(&pattern);
        pr_buf_append(&pattern, list, strcspn(list, ", \t"));
        found = fnmatch(pr_buf_cstr(&pattern), word, FNM_CASEFOLD) == 0;
    }
    pr_buf_fini(&pattern);
    return found;
}

const char *cli_pf_cut(struct pf_view v, const char *text, char separator, const char **ret_rest)
{
    const char *end = strchrnul(text, separator);
    *ret_rest = *end == '\0' ? end : end + 1 + strspn(end + 1, " \t");
    return pr_arena_cstr(&v.x->cf.arena, pr_slice_trim(pr_slice(text, (size_t)(end - text))));
}

/* Our limit may be lower than Postfix's, where 0 means none, but not higher. */
static json_t *bounded(struct pf_view v, const struct pf_row *r, char unit)
{
    uint64_t wanted = cli_pf_number(v, r->name, r->path, unit), min, max;
    const char *setting = PF_FORMAT(v, "%s%s", v.prefix, r->path);
    pr_conf_range(setting, &min, &max);
    uint64_t n = wanted > max || (wanted == 0 && min > 0 && unit == 0) ? max : wanted < min ? min : wanted;
    struct pf_entry *e = cli_pf_entry(&v.x->cf, v.service, r->name);
    const char *note =
        PF_FORMAT(v, "%s is %" PRIu64 "%s, the nearest value that it can have.", setting, n, unit != 0 ? "s" : "");
    if (n > wanted && wanted > 0)
        cli_pf_not_possible(v, r->name, PF_FORMAT(v, "%s Check that this suits you.", note));
    else if (n != wanted && e != NULL && e->verdict == PF_CARRIED)
        e->text = note;
    return unit != 0                     ? cli_pf_duration(v, n)
           : r->form == PF_SIZE && n > 0 ? json_sprintf("%" PRIu64 "B", n)
                                         : json_integer((json_int_t)n);
}

static json_t *mailbox(struct pf_view v, const char *text)
{
    struct pr_buf b = {0};
    pr_mail_written_mailbox(pr_slice_str(text), pr_slice_str(pf_text(v.x->m.config, "rewrite.origin")), &b);
    return cli_migration_string(pr_arena_take_cstr(&v.x->cf.arena, &b));
}

static json_t *row_value(struct pf_view v, const struct pf_row *r)
{
    const char *text = r->form == PF_RAW ? cli_pf_raw(&v.x->cf, v.service, r->name) : cli_pf_take(v, r->name, r->path);
    bool empty = text == NULL || text[0] == '\0';
    switch (r->form) {
    case PF_TEXT:
    case PF_RAW:
        return empty ? NULL : cli_migration_string(text);
    case PF_PATH:
        return empty ? NULL : cli_migration_string(cli_pf_path(v, text));
    case PF_ADDRESS:
        if (empty || pf_eq(text, "<>"))
            return NULL;
        return mailbox(v, text);
    case PF_WORDS:
        return cli_pf_list(cli_pf_members(v, r->name));
    case PF_BOOL:
    case PF_INVERSE:
        return json_boolean(cli_pf_yes(v, r->name, r->path) == (r->form == PF_BOOL));
    case PF_COUNT:
    case PF_SIZE:
        return bounded(v, r, 0);
    case PF_SECONDS:
    case PF_HOURS:
    case PF_DAYS:
        return bounded(v, r, "shd"[r->form - PF_SECONDS]);
    case PF_TABLES:
        return empty ? NULL : cli_pf_tables(v, r->name);
    case PF_NETWORKS:
        return cli_pf_networks(v, r->name);
    }
    return NULL;
}

void cli_pf_row(struct pf_view v, struct pf_row row)
{
    if (row.when == PF_IF_GIVEN ? !pf_given(v, row.name) : row.when == PF_IF_OVERRIDDEN && !pf_overridden(v, row.name))
        return;
    json_t *value = row_value(v, &row);
    carried(v, row.name, row.path);
    if (value != NULL)
        cli_migration_set(v.map, row.path, value, comment_for(v, row.name));
}

void cli_pf_rows(struct pf_view v, const struct pf_row *rows, size_t n)
{
    for (size_t i = 0; i < n; i++)
        cli_pf_row(v, rows[i]);
}

const char *cli_pf_name(struct pf_view v, const char *kind, const char *wish, json_t *entry, bool *ret_new)
{
    char plain[NAME_MAX_LEN + 1] = "x";
    size_t len = 0;
    for (; *wish != '\0' && len < NAME_MAX_LEN; wish++)
        if (pr_is_alnum(*wish) ||
            (len > 0 && pr_is_alnum(plain[len - 1]) && pr_is_alnum(wish[1]) && len + 1 < NAME_MAX_LEN))
            plain[len++] = (char)(pr_is_alnum(*wish) || *wish == '_' ? pr_lower(*wish) : '-');
    for (unsigned n = 1;; n++) {
        const char *name = n == 1 ? PF_FORMAT(v, "%s", plain) : PF_FORMAT(v, "%s-%u", plain, n),
                   *key = PF_FORMAT(v, "%s %s", kind, name);
        *ret_new = json_object_get(v.x->named, key) == NULL;
        if (*ret_new)
            json_object_set_new(v.x->named, key, json_deep_copy(entry));
        if (*ret_new || json_equal(json_object_get(v.x->named, key), entry))
            return name;
    }
}

const char *cli_pf_add_named(struct pf_view v, const char *path, const char *wish, json_t *entry, const char *comment)
{
    bool is_new;
    const char *name = cli_pf_name(v, path, wish, entry, &is_new);
    if (is_new)
        json_object_update(cli_migration_append(v.x->m.config, path, json_pack("{ss}", "name", name), comment), entry);
    json_decref(entry);
    return name;
}

const struct pf_service *cli_pf_service(struct pf_view v, const char *name)
{
    for (size_t i = 0; i < v.x->cf.n_services; i++)
        if (strcmp(v.x->cf.services[i]->name, name) == 0 && !pf_eq(v.x->cf.services[i]->type, "inet"))
            return v.x->cf.services[i];
    return NULL;
}

json_t *cli_pf_share(struct pf_view v, const char *path, json_t *entry, const char *listener, const char *comment)
{
    json_t *list = cli_migration_get(v.x->m.config, path), *shared = NULL;
    size_t place = json_array_size(list);
    for (; place > 0; place--) {
        json_t *other = json_array_get(list, place - 1), *names = json_object_get(other, "listeners");
        if (pf_eq(json_string_value(json_array_get(names, json_array_size(names) - 1)), listener))
            break;
        json_t *bare = json_copy(other);
        json_object_del(bare, "listeners");
        json_object_del(bare, "name");
        json_object_del(bare, "#");
        shared = json_equal(bare, entry) ? other : shared;
        json_decref(bare);
    }
    cli_migration_append(shared != NULL ? shared : entry, "listeners", json_string(listener), NULL);
    if (shared != NULL) {
        json_decref(entry);
        return NULL;
    }
    if (list == NULL)
        cli_migration_set(v.x->m.config, path, list = json_array(), NULL);
    pf_put(entry, "#", comment);
    json_array_insert_new(list, place, entry);
    return entry;
}
