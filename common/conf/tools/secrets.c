/* secrets.c - finds secret values, and keeps them out of all output.
 *
 * The schema marks secret settings by their type. The entries of the table named by delivery.credentials_table are
 * secrets too: each is `next-hop login:password`. So are those of ingress.auth.tables, which have hashes, and servers with a login in their URL.
 *
 * Messages quote the file. An error may be in the very setting that would mark a value as secret, so values that look
 * like secrets are hidden too: the text after a key such as password or token, and the password of login:password@host. */
#include "common/base/array.h"
#include "common/conf/impl.h"
#include "common/conf/load.h"
#include "common/conf/delivery/route_options.h"
#include "common/conf/schema/schema.h"
#include "common/conf/parse/value.h"

enum { SHORTEST = 4 }; /* shorter ones occur in ordinary words */

static const void *field_of(const void *base, size_t offset) { return (const char *)base + offset; }

static bool has_logins(const struct pr_config *c, const struct pr_conf_table *t)
{
    struct pr_slice name = pr_slice_str(t->name);
    bool has = pr_config_is_login_table(c, t);
    for (size_t i = 0; i < c->ingress.auth.n_tables; i++)
        has = has || pr_slice_eq(name, pr_slice_str(c->ingress.auth.tables[i]));
    return has && name.len > 0;
}

static bool has_login_in_url(const struct pr_conf_table *t)
{
    for (size_t i = 0; i < t->n_servers; i++) {
        const char *scheme = t->servers[i] == NULL ? NULL : strstr(t->servers[i], "://");
        if (scheme != NULL && scheme[3 + strcspn(scheme + 3, "/@")] == '@')
            return true;
    }
    return false;
}

bool pr_conf_is_secret(const struct pr_config *c, const struct conf_item *item, const void *element)
{
    if (item->type == CONF_SECRET)
        return true;
    return element != NULL && ((strcmp(item->path, "tables[].entries") == 0 && has_logins(c, element)) ||
                               (strcmp(item->path, "tables[].servers") == 0 && has_login_in_url(element)));
}

/* The secret part of an entry: everything except a next hop at the beginning. */
static struct pr_slice secret_part(struct pr_slice entry, struct pr_slice *ret_key)
{
    struct pr_arena arena = {0};
    struct conf_fault f = {0};
    struct pr_conf_route hop;
    size_t end = 0;
    entry = pr_slice_trim(entry);
    while (end < entry.len && entry.ptr[end] != ' ' && entry.ptr[end] != '\t')
        end++;
    bool is_hop = end < entry.len && pr_conf_parse_route(pr_slice_head(entry, end), &arena, &hop, &f) == 0;
    pr_arena_fini(&arena);
    pr_conf_fault_fini(&f);
    *ret_key = pr_slice_head(entry, is_hop ? end : 0);
    return is_hop ? pr_slice_trim(pr_slice_from(entry, end)) : entry;
}

void pr_conf_secret_entry_text(const char *entry, bool marks, struct pr_buf *out)
{
    struct pr_slice key, secret = secret_part(pr_slice_str(entry), &key);
    pr_buf_add(out, key);
    pr_buf_str(out, key.len > 0 ? " " : "");
    if (marks) {
        struct pr_buf text = {0};
        pr_buf_add(&text, secret);
        pr_conf_secret_mark(pr_buf_cstr(&text), out);
        pr_buf_wipe(&text);
    } else {
        pr_buf_str(out, "(redacted)");
    }
}

/* ---- hiding ---- */

struct secrets {
    struct pr_slice *items;
    size_t n, cap;
};

static void add(struct secrets *s, struct pr_slice secret)
{
    if (secret.len < SHORTEST || pr_slice_starts(secret, PR_SLICE_LIT("(redacted")))
        return;
    PR_ARRAY_GROW(s->items, s->n, s->cap, 16);
    s->items[s->n++] = secret;
}

static void add_entry(struct secrets *s, const char *entry)
{
    struct pr_slice key, password, secret = secret_part(pr_slice_str(entry), &key);
    add(s, secret);
    (void)pr_slice_cut(secret, ':', &password);
    add(s, password);
}

static void gather(const struct pr_config *c, const struct conf_item *parent, const void *base, const void *element, struct secrets *s)
{
    for (const struct conf_item *item = NULL; (item = pr_conf_next_child(&pr_conf_schema, parent, item)) != NULL;) {
        if (item->type == CONF_SECTION) {
            gather(c, item, base, element, s);
            continue;
        }
        bool secret = pr_conf_is_secret(c, item, element);
        if (!secret && item->type != CONF_ENTRIES)
            continue;
        const char *first = *(char *const *)field_of(base, item->offset);
        size_t n = item->type == CONF_SECRET ? 0 : *(const size_t *)field_of(base, item->offset_n);
        if (item->type == CONF_SECRET)
            add(s, pr_slice_str(first));
        for (size_t k = 0; k < n; k++) {
            const void *one = first + k * item->size;
            if (secret)
                add_entry(s, *(char *const *)one);
            else
                gather(c, item, one, one, s);
        }
    }
}

/* Length of the longest secret that text begins with; 0: none. */
static size_t secret_at(const struct secrets *s, struct pr_slice text)
{
    size_t len = 0;
    for (size_t i = 0; i < s->n; i++)
        if (s->items[i].len > len && pr_slice_starts(text, s->items[i]))
            len = s->items[i].len;
    return len;
}

/* Notes the first octets of secrets, so that most of a text can be skipped quickly. */
static void note_first(const struct secrets *s, bool first[256])
{
    memset(first, 0, 256);
    for (size_t i = 0; i < s->n; i++)
        first[(unsigned char)s->items[i].ptr[0]] = true;
}

void pr_config_hide_secrets(const struct pr_config *c, struct pr_slice text, struct pr_buf *out)
{
    struct secrets s = {0};
    bool first[256];
    size_t done = 0;
    gather(c, NULL, c, NULL, &s);
    note_first(&s, first);
    for (size_t i = 0; i < text.len;) {
        size_t len = first[(unsigned char)text.ptr[i]] ? secret_at(&s, pr_slice_from(text, i)) : 0;
        if (len == 0) {
            i++;
            continue;
        }
        pr_buf_add(out, pr_slice(text.ptr + done, i - done));
        pr_buf_str(out, "(redacted)");
        done = i += len;
    }
    pr_buf_add(out, pr_slice_from(text, done));
    pr_free(s.items);
}

/* ---- messages ---- */

static void cover(char *p, size_t n) { memset(p, '*', n); } /* keeps the length, so that the caret stays under its column */

static void cover_known(const struct secrets *s, const bool first[256], char *text)
{
    for (char *p = text; p != NULL && *p != '\0'; p++) {
        size_t len = first[(unsigned char)*p] ? secret_at(s, pr_slice_str(p)) : 0;
        cover(p, len);
        p += len > 0 ? len - 1 : 0;
    }
}

static bool is_secret_key(struct pr_slice key)
{
    static const char *const words[] = {"passw", "pasw", "passphrase", "pwd", "secret", "token", "notify_url"};
    char lower[32];
    if (key.len >= sizeof lower || pr_slice_iends(key, PR_SLICE_LIT("_file")) || pr_slice_ieq(key, PR_SLICE_LIT("tokens")))
        return false;
    for (size_t i = 0; i < key.len; i++)
        lower[i] = pr_lower(key.ptr[i]);
    for (size_t i = 0; i < PR_ARRAY_LEN(words); i++)
        if (pr_slice_find_slice(pr_slice(lower, key.len), pr_slice_str(words[i])) != SIZE_MAX)
            return true;
    return false;
}

/* Hides values such as `password: x`, in block or flow form. */
static void cover_values(char *line)
{
    char *word = line;
    for (char *p = line; *p != '\0'; p++) {
        if (*p != ':' || (p[1] != ' ' && p[1] != '\t')) {
            word = pr_is_alnum(*p) || *p == '_' || *p == '-' ? word : p + 1;
            continue;
        }
        char *value = p + 1 + strspn(p + 1, " \t\"'");
        size_t len = strcspn(value, "\"',}");
        if (is_secret_key(pr_slice(word, (size_t)(p - word))) && strncmp(value, "file:", 5) != 0 && strncmp(value, "${", 2) != 0)
            cover(value, len);
        word = p + 1;
    }
}

/* Hides the password of login:password@host. */
static void cover_urls(char *text)
{
    for (char *p = text; *p != '\0';) {
        size_t len = strcspn(p, " \t\"',");
        char *at = memrchr(p, '@', len);
        char *begin = strncmp(p, "//", 2) == 0 ? p : memmem(p, len, "//", 2);
        char *colon = at == NULL ? NULL : memchr(begin == NULL ? p : begin, ':', (size_t)(at - (begin == NULL ? p : begin)));
        if (colon != NULL)
            cover(colon + 1, (size_t)(at - colon - 1));
        p += len + (p[len] != '\0');
    }
}

/* Hides `next-hop login:password`. Used if the file has a table of logins but could not be decoded completely. */
static void cover_logins(char *line)
{
    for (char *p = line; (p = strpbrk(p, " \t")) != NULL;) {
        p += strspn(p, " \t");
        size_t len = strcspn(p, " \t\"'");
        char *colon = memchr(p, ':', len);
        bool port = colon != NULL && strspn(colon + 1, "0123456789]},") == (size_t)(p + len - colon - 1);
        if (colon != NULL && p[0] != '[' && !port)
            cover(colon + 1, (size_t)(p + len - colon - 1));
        p += len;
    }
}

void pr_conf_hide_in_messages(const struct pr_config *c, bool logins, struct pr_conf_errors *e)
{
    struct secrets s = {0};
    bool first[256];
    if (e->n == 0)
        return;
    gather(c, NULL, c, NULL, &s);
    note_first(&s, first);
    for (size_t i = 0; i < e->n; i++) {
        char *texts[] = {e->items[i].message, e->items[i].hint, e->items[i].source_line};
        for (size_t k = 0; k < PR_ARRAY_LEN(texts); k++) {
            cover_known(&s, first, texts[k]);
            if (texts[k] != NULL)
                cover_urls(texts[k]);
        }
        if (e->items[i].source_line != NULL)
            cover_values(e->items[i].source_line);
        if (e->items[i].source_line != NULL && logins)
            cover_logins(e->items[i].source_line);
    }
    pr_free(s.items);
}
