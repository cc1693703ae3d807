/* source_cidr.c - networks (Postfix: cidr_table(5)): tried in the order of the file. The first one that contains the
 * address decides, so write exceptions before the networks that contain them.
 *
 *   192.0.2.0/24   value          [2001:db8::/32]  value          !10.0.0.0/8  value for all others of the family
 *   if 192.0.2.0/24               lines up to endif are for addresses in it; also if !192.0.2.0/24
 *   endif
 *
 * A blocklist may have a hundred thousand lines. So plain networks that follow each other form a run, which is searched
 * with one look-up for each of its prefix lengths. */
#include <arpa/inet.h>

#include "common/base/array.h"
#include "common/base/map.h"
#include "common/sys/ip_text.h"
#include "common/table/blocks.h"
#include "common/table/source.h"
#include "common/table/values.h"

struct network {
    struct pr_cidr cidr;
    bool v4;    /* compare it only with IPv4 addresses, otherwise only with IPv6 */
    bool other; /* !network: every address outside of it */
    size_t end; /* of an `if`: index after its last rule; otherwise 0 */
    unsigned line;
    struct pr_slice value; /* empty: no value */
    bool after_endif;
    size_t run_end;     /* of the first network of a run: index after the last */
    size_t next_length; /* index of the run's next network with a new family or prefix length; 0: none */
};

struct cidr_source {
    struct table_content content;
    struct network *networks;
    size_t n, cap;
    size_t last_endif;  /* index of the rule after it */
    struct pr_map runs; /* struct run_key -> the first such network */
};

struct run_key {
    uint32_t run, length;
    struct in6_addr net;
};

static void close_cidr(void *source)
{
    struct cidr_source *s = source;
    pr_map_fini(&s->runs);
    pr_free(s->networks);
    pr_table_content_fini(&s->content);
    pr_free(s);
}

/* IPv4 addresses are stored v4-mapped, as everywhere. */
static bool parse_address(struct pr_slice s, struct in6_addr *ret, bool *ret_v4)
{
    *ret_v4 = pr_slice_find(s, ':') == SIZE_MAX;
    return pr_ip_parse(s, ret);
}

/* Clears the bits after the prefix, and returns whether any was set. */
static bool clear_host_bits(struct pr_cidr *c)
{
    bool any = false;
    for (unsigned i = c->prefix; i < 128; i += 8 - i % 8) {
        uint8_t bits = (uint8_t)(0xffu >> (i % 8));
        any = any || (c->net.s6_addr[i / 8] & bits) != 0;
        c->net.s6_addr[i / 8] &= (uint8_t)~bits;
    }
    return any;
}

static struct pr_slice without_brackets(struct pr_slice s)
{
    return s.len > 2 && s.ptr[0] == '[' && s.ptr[s.len - 1] == ']' ? pr_slice(s.ptr + 1, s.len - 2) : s;
}

/* Returns NULL, or the error. */
static const char *parse_network(struct pr_slice s, struct network *ret)
{
    struct pr_slice prefix;
    uint32_t bits;
    ret->other = s.len > 0 && s.ptr[0] == '!';
    if (ret->other)
        s = pr_slice_trim(pr_slice_from(s, 1));
    struct pr_slice address = without_brackets(pr_slice_cut(without_brackets(s), '/', &prefix));
    if (!parse_address(address, &ret->cidr.net, &ret->v4))
        return "not a network: write 192.0.2.0/24 or 2001:db8::/32";
    uint32_t all = ret->v4 ? 32 : 128;
    if (prefix.ptr == NULL)
        bits = all;
    else if (pr_parse_u32(prefix, all, &bits) != 0)
        return ret->v4 ? "the prefix length is 0 to 32" : "the prefix length is 0 to 128";
    ret->cidr.prefix = bits + 128 - all;
    return NULL;
}

/* Adds a rule; SIZE_MAX: the network is wrong, and the error has been noted. */
static size_t add_network(struct cidr_source *s, unsigned line, struct pr_slice network, struct pr_slice value)
{
    struct network n = {.line = line, .value = value, .after_endif = s->last_endif == s->n};
    const char *why = parse_network(network, &n);
    if (why != NULL) {
        pr_table_wrong(&s->content, line, "%.*s: %s", PR_SLICE_ARG(network), why);
        return SIZE_MAX;
    }
    if (clear_host_bits(&n.cidr))
        pr_table_warning(&s->content, line, "%.*s has bits set beyond the prefix: it counts as the network that holds it",
                         PR_SLICE_ARG(network));
    PR_ARRAY_GROW(s->networks, s->n, s->cap, 64);
    s->networks[s->n] = n;
    return s->n++;
}

static void add_line(struct cidr_source *s, const struct table_line *l)
{
    size_t n = 0;
    struct pr_slice text = l->text;
    if (text.ptr[0] == '!')
        while (n + 1 < text.len && (text.ptr[n + 1] == ' ' || text.ptr[n + 1] == '\t'))
            n++;
    while (++n < text.len && text.ptr[n] != ' ' && text.ptr[n] != '\t')
        ;
    struct pr_slice key = pr_slice_head(text, n), value = pr_slice_trim(pr_slice_from(text, n));
    if (key.len > 1 && key.ptr[key.len - 1] == ':' && key.ptr[key.len - 2] != ':')
        key.len--; /* a colon after the key is accepted, as in text tables */
    if (add_network(s, l->line, key, value) != SIZE_MAX && value.len == 0)
        pr_table_wrong(&s->content, l->line, "a network without a value: write `network value`");
}

static void end_block(struct cidr_source *s, size_t rule)
{
    if (rule != SIZE_MAX)
        s->networks[rule].end = s->last_endif = s->n;
}

enum { LENGTHS = 2 * 129 };

static uint32_t length_of(const struct network *n) { return 2 * n->cidr.prefix + n->v4; }

static bool is_plain(const struct network *n) { return n->end == 0 && !n->other; }

/* Returns the index after the run. */
static size_t index_run(struct cidr_source *s, size_t first)
{
    bool seen[LENGTHS] = {false};
    size_t i = first, last_new = first;
    for (; i < s->n && is_plain(&s->networks[i]) && (i == first || !s->networks[i].after_endif); i++) {
        struct network *n = &s->networks[i];
        const struct run_key key = {(uint32_t)first, length_of(n), n->cidr.net};
        struct network *earlier = pr_map_put_str(&s->runs, pr_slice((const char *)&key, sizeof key), n);
        if (earlier != NULL)
            (void)pr_map_put_str(&s->runs, pr_slice((const char *)&key, sizeof key), earlier);
        if (!seen[key.length] && i > first) {
            s->networks[last_new].next_length = i;
            last_new = i;
        }
        seen[key.length] = true;
    }
    return s->networks[first].run_end = i;
}

static void read_networks(struct cidr_source *s)
{
    struct table_reader r;
    struct table_line l;
    struct table_blocks blocks = {.n = 0};
    pr_table_reader_init(&r, &s->content);
    while (pr_table_reader_next(&r, false, &l)) {
        struct pr_slice rest = l.text;
        if (pr_table_takes_word(&rest, "endif"))
            end_block(s, pr_table_blocks_endif(&blocks, &s->content, l.line));
        else if (pr_table_takes_word(&rest, "if"))
            pr_table_blocks_if(&blocks, &s->content, l.line,
                               blocks.dead > 0 ? SIZE_MAX : add_network(s, l.line, rest, rest));
        else if (blocks.dead == 0)
            add_line(s, &l);
    }
    for (size_t rule; (rule = pr_table_blocks_end(&blocks, &s->content)) != SIZE_MAX;)
        end_block(s, rule);
    for (size_t i = 0; i < s->n;)
        i = is_plain(&s->networks[i]) ? index_run(s, i) : i + 1;
}

static int open_cidr(const struct pr_conf_table *conf, void **ret, struct pr_table_notes *notes)
{
    struct cidr_source *s = pr_new(struct cidr_source);
    pr_map_init(&s->runs, 0);
    int rc = pr_table_content_load(&s->content, conf, notes);
    if (rc != 0) {
        close_cidr(s);
        return rc;
    }
    read_networks(s);
    *ret = s;
    return 0;
}

/* The first network of the run that contains the address, or NULL. */
static const struct network *find_in_run(const struct cidr_source *s, size_t first, const struct in6_addr *a, bool v4)
{
    const struct network *best = NULL;
    size_t i = first;
    do {
        struct pr_cidr around = {.net = *a, .prefix = s->networks[i].cidr.prefix};
        (void)clear_host_bits(&around);
        const struct run_key key = {(uint32_t)first, length_of(&s->networks[i]), around.net};
        const struct network *n = pr_map_get_str(&s->runs, pr_slice((const char *)&key, sizeof key));
        if (n != NULL && n->v4 == v4 && (best == NULL || n < best))
            best = n;
        i = s->networks[i].next_length;
    } while (i != 0);
    return best;
}

static enum pr_table_status find_cidr(void *source, const struct table_ask *ask, struct pr_buf *scratch,
                                      struct pr_slice *ret_value)
{
    const struct cidr_source *s = source;
    struct in6_addr a;
    bool v4;
    (void)scratch;
    if (!parse_address(ask->key, &a, &v4))
        return PR_TABLE_NOT_FOUND;
    const struct network *found = NULL;
    for (size_t i = 0; found == NULL && i < s->n;) {
        const struct network *n = &s->networks[i];
        bool matches = n->v4 == v4 && pr_cidr_contains(&n->cidr, &a) != n->other;
        if (is_plain(n)) {
            found = find_in_run(s, i, &a, v4);
            i = n->run_end;
        } else {
            found = matches && n->end == 0 ? n : NULL;
            i = matches || n->end == 0 ? i + 1 : n->end;
        }
    }
    if (found == NULL)
        return PR_TABLE_NOT_FOUND;
    *ret_value = found->value;
    return PR_TABLE_FOUND;
}

void pr_table_cidr_values(const struct pr_conf_table *conf, pr_table_value_fn fn, void *data)
{
    struct pr_table_notes notes = {0};
    void *source = NULL;
    if (open_cidr(conf, &source, &notes) == 0) {
        const struct cidr_source *s = source;
        for (size_t i = 0; i < s->n; i++)
            if (s->networks[i].end == 0 && s->networks[i].value.len > 0)
                fn(data, s->content.name, s->networks[i].line, s->networks[i].value);
        close_cidr(source);
    }
    pr_table_notes_fini(&notes);
}

const struct table_ops pr_table_cidr_ops = {.on_loop = true, .open = open_cidr, .find = find_cidr, .close = close_cidr};
