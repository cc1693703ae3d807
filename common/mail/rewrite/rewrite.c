/* rewrite.c - a list of addresses that grows at its end.
 *
 *   Each address goes through the maps of `order`, from `first` on. A canonical map replaces it. An alias map adds its
 *   results as new addresses that begin at `again`; the alias itself is then marked as gone, unless it is among its
 *   results. When the cursor reaches the end of the list, the addresses not gone are the result.
 *
 * A loop is found when a result equals one of the addresses it came from. An address that is in the list for another
 * reason is not added twice. */
#include "common/mail/rewrite/rewrite.h"

#include "common/base/arena.h"
#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/map.h"
#include "common/base/text.h"
#include "common/mail/address.h"
#include "common/mail/rewrite/alias_list.h"
#include "common/mail/rewrite/written.h"

const char *const pr_mail_map_names[MAIL_MAP_NR] = {
    [MAIL_MAP_SENDER_CANONICAL] = "sender_canonical",
    [MAIL_MAP_RECIPIENT_CANONICAL] = "recipient_canonical",
    [MAIL_MAP_CANONICAL] = "canonical",
    [MAIL_MAP_VIRTUAL_ALIASES] = "virtual_aliases",
    [MAIL_MAP_ALIASES] = "aliases",
    [MAIL_MAP_GENERIC] = "generic",
    [MAIL_MAP_SENDER_BCC] = "sender_bcc",
    [MAIL_MAP_RECIPIENT_BCC] = "recipient_bcc",
};

static const struct {
    unsigned n, again;
    enum mail_map maps[4];
} order[MAIL_REWRITE_WHAT_NR] = {
    [MAIL_REWRITE_SENDER] = {2, 2, {MAIL_MAP_SENDER_CANONICAL, MAIL_MAP_CANONICAL}},
    [MAIL_REWRITE_RECIPIENT] =
        {4, 2, {MAIL_MAP_RECIPIENT_CANONICAL, MAIL_MAP_CANONICAL, MAIL_MAP_VIRTUAL_ALIASES, MAIL_MAP_ALIASES}},
    [MAIL_REWRITE_OUTGOING] = {1, 1, {MAIL_MAP_GENERIC}},
    [MAIL_REWRITE_HEADER_SENDER] = {2, 2, {MAIL_MAP_SENDER_CANONICAL, MAIL_MAP_CANONICAL}},
    [MAIL_REWRITE_HEADER_RECIPIENT] = {2, 2, {MAIL_MAP_RECIPIENT_CANONICAL, MAIL_MAP_CANONICAL}},
    [MAIL_REWRITE_SENDER_BCC] = {3, 1, {MAIL_MAP_SENDER_BCC, MAIL_MAP_VIRTUAL_ALIASES, MAIL_MAP_ALIASES}},
    [MAIL_REWRITE_RECIPIENT_BCC] = {3, 1, {MAIL_MAP_RECIPIENT_BCC, MAIL_MAP_VIRTUAL_ALIASES, MAIL_MAP_ALIASES}},
};

/* Number of tables that the map has for this use. */
static size_t tables_of(const struct mail_rewrite_rules *rules, enum mail_rewrite_what what, enum mail_map map)
{
    bool canonical =
        map == MAIL_MAP_SENDER_CANONICAL || map == MAIL_MAP_RECIPIENT_CANONICAL || map == MAIL_MAP_CANONICAL;
    return canonical && (rules->canonical_off & 1u << what) != 0 ? 0 : rules->maps[map].n;
}

enum { ROUNDS_MAX = 10 };
enum form { FORM_ALL, FORM_NO_EXT, FORM_USER_EXT, FORM_USER, FORM_DOMAIN, FORM_NR };

struct node {
    struct pr_slice address; /* with the domain in lower case */
    struct pr_slice owner;   /* of the nearest alias above it that has one */
    size_t parent;           /* SIZE_MAX: the original address */
    unsigned depth, at;      /* at: in order[].maps */
    bool gone;               /* replaced by its aliases */
};

struct mail_rewrite {
    const struct mail_rewrite_rules *rules;
    enum mail_rewrite_what what;
    enum mail_rewrite_state state;
    bool utf8, changed, asked, masked;
    bool before_bcc;  /* it is the canonical form of the address whose copy is sought */
    unsigned rounds;  /* of the present canonical map */
    bool seeks_owner; /* of the alias in the last step, which is expanded afterwards */
    struct pr_arena arena;
    struct node *nodes;
    size_t n, cap, n_gone;
    struct pr_map listed; /* the mailboxes of all nodes but the first, whose address may still change */
    size_t cursor; /* the present node */
    unsigned form, table;
    struct pr_buf key;
    struct pr_buf why, warning;
    struct pr_slice *results, *owners;
    size_t n_results;
    struct mail_rewrite_step *steps;
    size_t n_steps, cap_steps;
};

/* ---- parts of an address ---- */

struct parts {
    struct pr_slice local, user, ext /* ext: with its delimiter */, domain;
};

static struct parts parts_of(const struct mail_rewrite *w, struct pr_slice address)
{
    struct parts p = {0};
    size_t at = pr_slice_rfind(address, '@');
    p.local = p.user = pr_slice_head(address, at);
    p.domain = at == SIZE_MAX ? pr_slice("", 0) : pr_slice_from(address, at + 1);
    /* RFC 5321 4.5.1: postmaster has no extension. A quoted user is not split either. */
    if (w->rules->delimiters == NULL || p.local.len == 0 || p.local.ptr[0] == '"' ||
        pr_slice_ieq_str(p.local, "postmaster"))
        return p;
    for (size_t i = 1; i < p.local.len; i++)
        if (strchr(w->rules->delimiters, p.local.ptr[i]) != NULL) {
            p.user = pr_slice_head(p.local, i);
            p.ext = pr_slice_from(p.local, i);
            break;
        }
    return p;
}

static enum mail_domain_role role_of(const struct mail_rewrite *w, struct pr_slice domain)
{
    return w->rules->role == NULL ? MAIL_DOMAIN_OTHER : w->rules->role(w->rules->data, domain);
}

static enum mail_map map_now(const struct mail_rewrite *w) { return order[w->what].maps[w->nodes[w->cursor].at]; }

static bool is_bcc(enum mail_map map) { return map == MAIL_MAP_SENDER_BCC || map == MAIL_MAP_RECIPIENT_BCC; }

/* False: the address has no key of this form. */
static bool make_key(struct mail_rewrite *w)
{
    struct parts p = parts_of(w, w->nodes[w->cursor].address);
    enum mail_map map = map_now(w);
    bool bare = w->form == FORM_USER_EXT || w->form == FORM_USER;
    if ((w->form == FORM_NO_EXT || w->form == FORM_USER_EXT) && p.ext.len == 0)
        return false;
    if (map == MAIL_MAP_ALIASES && !bare)
        return false;
    if (bare && role_of(w, p.domain) != MAIL_DOMAIN_OWN && !pr_slice_ieq_str(p.domain, w->rules->origin) &&
        (w->rules->host == NULL || w->rules->as_postfix || !pr_slice_ieq_str(p.domain, w->rules->host)))
        return false;
    pr_buf_clear(&w->key);
    pr_buf_str(&w->key, w->seeks_owner ? "owner-" : "");
    if (w->form != FORM_DOMAIN)
        pr_buf_add(&w->key, w->form == FORM_ALL || w->form == FORM_USER_EXT ? p.local : p.user);
    if (!bare) {
        pr_buf_char(&w->key, '@');
        pr_buf_add(&w->key, p.domain);
    }
    return true;
}

/* ---- the list ---- */

static void end(struct mail_rewrite *w, enum mail_rewrite_state state, const char *fmt, ...) PR_PRINTF(3, 4);
static void end(struct mail_rewrite *w, enum mail_rewrite_state state, const char *fmt, ...)
{
    va_list ap;
    w->state = state;
    va_start(ap, fmt);
    pr_buf_vprintf(&w->why, fmt, ap);
    va_end(ap);
}

/* One spelling for all the ways to write the same mailbox. */
static struct pr_slice normalized(struct mail_rewrite *w, struct pr_slice address)
{
    char plain[MAIL_LOCAL_MAX];
    size_t at = PR_MIN(pr_slice_rfind(address, '@'), address.len);
    struct pr_slice local = pr_mail_local_plain(pr_slice_head(address, at), plain);
    char *p = pr_arena_alloc(&w->arena, address.len);
    memcpy(p, local.ptr, local.len);
    for (size_t i = at; i < address.len; i++)
        p[local.len + i - at] = pr_lower(address.ptr[i]);
    return pr_slice(p, local.len + address.len - at);
}

static void note_step(struct mail_rewrite *w, const char *setting, const char *table, struct pr_slice key, struct pr_slice value)
{
    PR_ARRAY_GROW(w->steps, w->n_steps, w->cap_steps, 4);
    w->changed = true;
    w->steps[w->n_steps++] =
        (struct mail_rewrite_step){setting, pr_slice_str(table), w->nodes[w->cursor].address, pr_arena_dup(&w->arena, key),
                                   pr_arena_dup(&w->arena, value)};
}

/* Removes the host from user@host.example.com. The canonical maps, which come before, may give a host's users other names. */
static void masquerade(struct mail_rewrite *w)
{
    struct node *node = &w->nodes[w->cursor];
    size_t at = pr_slice_rfind(node->address, '@') + 1;
    struct pr_slice user = pr_slice_head(node->address, at - 1), domain = pr_slice_from(node->address, at);
    struct pr_buf name = {0};
    w->masked = true;
    if ((w->rules->masquerade.uses & 1u << w->what) == 0)
        return;
    for (size_t i = 0; i < w->rules->masquerade.n_exceptions; i++)
        if (pr_slice_ieq_str(user, w->rules->masquerade.exceptions[i]))
            return;
    pr_mail_domain_normalize(domain, &name);
    for (size_t i = 0; i < w->rules->masquerade.n_domains; i++) {
        struct pr_slice parent = pr_slice_str(w->rules->masquerade.domains[i]);
        bool keeps = pr_slice_starts(parent, PR_SLICE_LIT("!"));
        parent = pr_slice_from(parent, keeps);
        parent = pr_slice_from(parent, pr_slice_starts(parent, PR_SLICE_LIT(".")));
        if (pr_slice_eq(pr_buf_slice(&name), parent))
            break;
        if (name.len <= parent.len + 1 || name.ptr[name.len - parent.len - 1] != '.' ||
            memcmp(name.ptr + name.len - parent.len, parent.ptr, parent.len) != 0)
            continue;
        if (!keeps) {
            struct pr_buf short_ = {0};
            pr_buf_printf(&short_, "%.*s@%.*s", PR_SLICE_ARG(user), PR_SLICE_ARG(parent));
            note_step(w, "masquerade_domains", "", pr_buf_slice(&name), pr_buf_slice(&short_));
            node->address = w->steps[w->n_steps - 1].value;
            pr_buf_fini(&short_);
        }
        break;
    }
    pr_buf_fini(&name);
}

static void add_node(struct mail_rewrite *w, struct node node)
{
    PR_ARRAY_GROW(w->nodes, w->n, w->cap, 4);
    w->nodes[w->n++] = node;
}

/* The same mailbox, in either spelling of its domain? */
static bool same(struct pr_slice a, struct pr_slice b)
{
    size_t x = pr_slice_rfind(a, '@') + 1, y = pr_slice_rfind(b, '@') + 1;
    return pr_slice_ieq(a, b) || (x > 0 && y > 0 && pr_slice_ieq(pr_slice_head(a, x), pr_slice_head(b, y)) &&
                                  pr_mail_domain_eq(pr_slice_from(a, x), pr_slice_from(b, y)));
}

/* Does the node come from this address through aliases that replaced it? An address that stayed is in the list and
 * makes no loop. */
static bool comes_from(const struct mail_rewrite *w, size_t node, struct pr_slice address)
{
    for (; node != SIZE_MAX; node = w->nodes[node].parent)
        if (w->nodes[node].gone && same(w->nodes[node].address, address))
            return true;
    return false;
}

/* False: the list has this mailbox already. */
static bool note_mailbox(struct mail_rewrite *w, struct pr_slice address)
{
    struct pr_buf key = {0};
    pr_mail_mailbox_normalize(address, &key);
    for (size_t i = 0; i < key.len; i++)
        key.ptr[i] = pr_lower(key.ptr[i]);
    bool is_new = !same(w->nodes[0].address, address) && pr_map_put_str(&w->listed, pr_buf_slice(&key), w) == NULL;
    pr_buf_fini(&key);
    return is_new;
}

/* Adds a result of an alias. *stays: the address itself is among the results. */
static void add_alias(struct mail_rewrite *w, struct pr_slice address, bool last, bool *stays)
{
    const struct node *from = &w->nodes[w->cursor];
    if (same(address, from->address))
        *stays = true;
    else if (comes_from(w, from->parent, address))
        end(w, MAIL_REWRITE_LOOP, "%.*s leads to %.*s, and that back to it", PR_SLICE_ARG(address),
            PR_SLICE_ARG(from->address));
    else if (!note_mailbox(w, address))
        return;
    else if (from->depth >= w->rules->depth_max)
        end(w, MAIL_REWRITE_LOOP, "aliases of aliases, more than %u deep, at %.*s", w->rules->depth_max,
            PR_SLICE_ARG(from->address));
    else if (w->n - w->n_gone > w->rules->expansion_max || w->n / 4 > w->rules->expansion_max)
        end(w, MAIL_REWRITE_TOO_MANY, "more than %u addresses result from %.*s", w->rules->expansion_max,
            PR_SLICE_ARG(w->nodes[0].address));
    else
        add_node(w, (struct node){.address = address,
                                  .owner = from->owner,
                                  .parent = w->cursor,
                                  .depth = from->depth + 1,
                                  .at = last ? order[w->what].n : order[w->what].again});
}

/* ---- values ---- */

/* The domain for a name that was written without one. */
static struct pr_slice domain_for(const struct mail_rewrite *w, struct pr_slice name, const struct parts *p)
{
    bool ours = role_of(w, p->domain) == MAIL_DOMAIN_OWN;
    bool itself = (pr_slice_ieq(name, p->user) || pr_slice_ieq(name, p->local)) && (!w->rules->as_postfix || map_now(w) == MAIL_MAP_ALIASES);
    return ours && (w->rules->keeps_domain || itself)
               ? p->domain
               : pr_slice_str(w->rules->origin);
}

static void end_bad(struct mail_rewrite *w, struct pr_slice word, const char *why)
{
    end(w, MAIL_REWRITE_BAD, "%s of %.*s: \"%.*s\" %s", pr_mail_map_names[map_now(w)],
        PR_SLICE_ARG(pr_buf_slice(&w->key)), PR_SLICE_ARG(word), why);
}

/* A host that lacks SMTPUTF8 can still be given the domain. */
static void domain_to_ascii(struct pr_buf *address)
{
    struct pr_buf ascii = {0};
    if (!pr_is_ascii(pr_buf_slice(address)) && pr_mail_mailbox_ascii(pr_buf_slice(address), &ascii) == 0) {
        pr_buf_clear(address);
        pr_buf_add(address, pr_buf_slice(&ascii));
    }
    pr_buf_fini(&ascii);
}

/* Makes an address of a word, in the arena; false: it is not an address, and the rewriting has ended. */
static bool complete(struct mail_rewrite *w, struct pr_slice word, struct pr_slice *ret)
{
    struct parts p = parts_of(w, w->nodes[w->cursor].address);
    struct pr_buf b = {0};
    struct pr_slice rest = {0};
    struct mail_address a;
    struct pr_text_fault fault;
    word = pr_text_trim(word);
    if (pr_slice_starts(word, PR_SLICE_LIT("\"")) && word.ptr[word.len - 1] == '"' && pr_slice_find(word, '@') != SIZE_MAX) {
        pr_mail_written_mailbox(word, pr_slice_str(w->rules->origin), &b);
        word = pr_arena_take(&w->arena, &b);
    }
    bool drops_ext = map_now(w) == MAIL_MAP_ALIASES || is_bcc(map_now(w)) || (w->rules->as_postfix && map_now(w) == MAIL_MAP_GENERIC);
    bool keeps_ext = p.ext.len > 0 && !drops_ext && (w->form == FORM_NO_EXT || w->form == FORM_USER);
    size_t at = pr_slice_rfind(word, '@');
    struct pr_slice local = pr_slice_head(word, at);
    if (pr_text_check(word, word, &fault) != 0) {
        end_bad(w, word, fault.text);
        return false;
    }
    pr_buf_add(&b, at == 0 ? p.local : local);
    if (at != 0 && keeps_ext && local.len > 0 && local.ptr[local.len - 1] != '"')
        pr_buf_add(&b, p.ext);
    pr_buf_char(&b, '@');
    pr_buf_add(&b, at == SIZE_MAX ? domain_for(w, local, &p) : pr_slice_from(word, at + 1));
    if (!w->utf8)
        domain_to_ascii(&b);
    int rc = pr_mail_address_parse(pr_buf_slice(&b),
                                   MAIL_ADDRESS_BARE | (w->utf8 ? (unsigned)MAIL_ADDRESS_ALLOW_UTF8 : 0), &a, &rest);
    bool good = rc == 0 && rest.len == 0;
    if (good)
        *ret = normalized(w, a.text);
    else
        end_bad(w, word, rc == PR_EVERSION ? "needs SMTPUTF8, which the client did not ask for" : "is not an address");
    pr_buf_fini(&b);
    return good;
}

static void next_map(struct mail_rewrite *w)
{
    w->nodes[w->cursor].at++;
    w->form = w->table = w->rounds = 0;
}

static void next_node(struct mail_rewrite *w)
{
    w->cursor++;
    w->form = w->table = 0;
}

static void begin_as(struct mail_rewrite *w, enum mail_rewrite_what what)
{
    w->what = what;
    w->nodes[0].at = w->form = w->table = w->rounds = 0;
    w->masked = w->before_bcc = false;
}

/* Applies a canonical map: replaces one address by one. */
static void replace(struct mail_rewrite *w, struct pr_slice value)
{
    struct pr_slice word = pr_mail_alias_next(&value), address, more = pr_mail_alias_next(&value);
    if (word.len == 0 || more.len > 0) {
        end(w, MAIL_REWRITE_BAD, "%s of %.*s: one address is needed", pr_mail_map_names[map_now(w)],
            PR_SLICE_ARG(pr_buf_slice(&w->key)));
        return;
    }
    if (!complete(w, word, &address))
        return;
    bool again = w->rules->as_postfix && map_now(w) != MAIL_MAP_GENERIC && !same(address, w->nodes[w->cursor].address);
    w->nodes[w->cursor].address = address;
    if (w->rules->as_postfix && is_bcc(map_now(w)))
        begin_as(w, MAIL_REWRITE_RECIPIENT);
    else if (again && ++w->rounds < ROUNDS_MAX)
        w->form = w->table = 0;
    else
        next_map(w);
}

static void warn(struct mail_rewrite *w, struct pr_slice what, const char *why)
{
    pr_buf_printf(&w->warning, "%s%.*s %s", w->warning.len == 0 ? "" : "; ", PR_SLICE_ARG(what), why);
}

/* Will postrider-local see the present alias, if it stays? */
static bool is_local_alias(const struct mail_rewrite *w)
{
    return map_now(w) == MAIL_MAP_ALIASES && w->rules->is_local != NULL &&
           w->rules->is_local(w->rules->config, parts_of(w, w->nodes[w->cursor].address).domain);
}

static bool is_key(const struct mail_rewrite *w, struct pr_slice address)
{
    struct parts p = parts_of(w, address);
    return pr_slice_ieq(p.local, pr_buf_slice(&w->key)) && pr_mail_domain_eq(p.domain, parts_of(w, w->nodes[w->cursor].address).domain);
}

static void expand(struct mail_rewrite *w, struct pr_slice value)
{
    bool stays = false, discards = false, for_agent = false, names_user = false;
    unsigned addresses = 0;
    struct pr_slice other = {0}, address;
    for (struct pr_slice word; w->state == MAIL_REWRITE_ASK && (word = pr_mail_alias_next(&value)).len > 0;) {
        /* \\user means this mailbox, without further aliases. */
        bool last = word.ptr[0] == '\\';
        enum mail_alias_kind kind = pr_mail_alias_kind(word);
        if (kind == MAIL_ALIAS_DISCARD) {
            discards = true;
        } else if (kind != MAIL_ALIAS_ADDRESS && is_local_alias(w)) {
            addresses++;
            for_agent = true;
        } else if (kind != MAIL_ALIAS_ADDRESS) {
            other = word;
            warn(w, word, "can be used only by a mailbox server, or with via: local: ignored");
        } else if (complete(w, last ? pr_slice_from(word, 1) : word, &address)) {
            addresses++;
            names_user = names_user || is_key(w, address);
            add_alias(w, address, last, &stays);
        }
    }
    if (w->state == MAIL_REWRITE_ASK && discards && addresses == 0 && other.len == 0 &&
        complete(w, PR_SLICE_LIT("@" MAIL_DISCARD_DOMAIN), &address)) {
        addresses++;
        add_alias(w, address, true, &stays);
    }
    if (w->state != MAIL_REWRITE_ASK)
        return;
    if (addresses == 0 && other.len > 0) {
        end_bad(w, other, "can be used only by a mailbox server, or with via: local");
        return;
    }
    if (addresses == 0) {
        end(w, MAIL_REWRITE_BAD, "%s of %.*s: no address", pr_mail_map_names[map_now(w)],
            PR_SLICE_ARG(pr_buf_slice(&w->key)));
        return;
    }
    /* If joe+x leads to joe, that recipient runs the commands of the alias. */
    if (stays || (for_agent && !names_user)) {
        next_map(w);
        return;
    }
    w->nodes[w->cursor].gone = true;
    w->n_gone++;
    next_node(w);
}

/* ---- the end ---- */

/* Any address of a virtual domain that is left has no alias, so it does not exist. If there are other results, the mail
 * is accepted, and the next server refuses this address. So the sender gets a report, and the others get their mail. */
static void finish(struct mail_rewrite *w)
{
    bool known = w->what != MAIL_REWRITE_RECIPIENT;
    w->results = pr_arena_alloc(&w->arena, w->n * sizeof *w->results);
    w->owners = pr_arena_alloc(&w->arena, w->n * sizeof *w->owners);
    for (size_t i = 0; i < w->n; i++) {
        if (w->nodes[i].gone)
            continue;
        w->owners[w->n_results] = w->nodes[i].owner;
        w->results[w->n_results++] = w->nodes[i].address;
        if (w->what != MAIL_REWRITE_RECIPIENT ||
            role_of(w, parts_of(w, w->nodes[i].address).domain) != MAIL_DOMAIN_VIRTUAL)
            known = true;
        else
            warn(w, w->nodes[i].address, "has no alias, and its domain no mailboxes");
    }
    if (w->n_results == 0)
        /* Two aliases that lead only to each other, reached from a third address. Neither comes from the other, so the
         * loop check did not find them. */
        end(w, MAIL_REWRITE_LOOP, "the aliases of %.*s lead only to each other", PR_SLICE_ARG(w->nodes[0].address));
    else if (known)
        w->state = MAIL_REWRITE_DONE;
    else
        end(w, MAIL_REWRITE_UNKNOWN, "%.*s has no alias", PR_SLICE_ARG(w->results[0]));
}

enum mail_rewrite_state pr_mail_rewrite_next(struct mail_rewrite *w, struct mail_rewrite_question *ret)
{
    while (w->state == MAIL_REWRITE_ASK) {
        if (w->cursor == w->n) {
            finish(w);
            break;
        }
        if (!w->masked && !w->rules->expanded && w->nodes[w->cursor].at == order[w->what].again)
            masquerade(w);
        if (w->before_bcc && w->nodes[0].at == order[w->what].again) {
            begin_as(w, MAIL_REWRITE_RECIPIENT_BCC);
            w->changed = false;
        }
        if (w->nodes[w->cursor].at == order[w->what].n) {
            next_node(w);
            continue;
        }
        enum mail_map map = map_now(w);
        bool applied = w->rules->expanded && w->cursor == 0 && map != MAIL_MAP_ALIASES;
        if (applied || w->form == FORM_NR || tables_of(w->rules, w->what, map) == 0) {
            if (is_bcc(map)) /* no copy, so no aliases of one */
                w->nodes[w->cursor].at = order[w->what].n;
            else
                next_map(w);
        } else if (!make_key(w)) {
            w->form++;
        } else if (w->form != FORM_ALL && map != MAIL_MAP_ALIASES && w->rules->wants_whole != NULL &&
                   w->rules->wants_whole(w->rules->config, w->rules->maps[map].tables[w->table])) {
            w->asked = true;
            pr_mail_rewrite_not_found(w);
        } else {
            w->asked = true;
            *ret = (struct mail_rewrite_question){pr_slice_str(w->rules->maps[map].tables[w->table]),
                                                  pr_buf_slice(&w->key)};
            break;
        }
    }
    return w->state;
}

static void owner_known(struct mail_rewrite *w, bool exists)
{
    w->seeks_owner = false;
    if (exists && !complete(w, pr_buf_slice(&w->key), &w->nodes[w->cursor].owner))
        return;
    (void)make_key(w);
    expand(w, w->steps[w->n_steps - 1].value);
}

void pr_mail_rewrite_found(struct mail_rewrite *w, struct pr_slice value)
{
    pr_assert(w->asked && w->state == MAIL_REWRITE_ASK);
    w->asked = false;
    if (w->seeks_owner) {
        owner_known(w, true);
        return;
    }
    note_step(w, pr_mail_map_names[map_now(w)], w->rules->maps[map_now(w)].tables[w->table], pr_buf_slice(&w->key), value);
    w->seeks_owner = map_now(w) == MAIL_MAP_ALIASES && w->what == MAIL_REWRITE_RECIPIENT;
    if (w->seeks_owner)
        w->table = 0;
    else if (order[w->what].again > w->nodes[w->cursor].at)
        replace(w, value);
    else
        expand(w, value);
}

void pr_mail_rewrite_not_found(struct mail_rewrite *w)
{
    pr_assert(w->asked && w->state == MAIL_REWRITE_ASK);
    w->asked = false;
    if (++w->table == w->rules->maps[map_now(w)].n) {
        w->table = 0;
        if (w->seeks_owner)
            owner_known(w, false);
        else
            w->form++;
    }
}

void pr_mail_rewrite_failed(struct mail_rewrite *w, struct pr_slice reason)
{
    pr_assert(w->asked && w->state == MAIL_REWRITE_ASK);
    w->asked = false;
    end(w, MAIL_REWRITE_FAILED, "table %s: %.*s", w->rules->maps[map_now(w)].tables[w->table], PR_SLICE_ARG(reason));
}

/* ---- life ---- */

bool pr_mail_rewrite_needed(const struct mail_rewrite_rules *rules, enum mail_rewrite_what what)
{
    if (is_bcc(order[what].maps[0]))
        return tables_of(rules, what, order[what].maps[0]) > 0;
    for (unsigned i = 0; i < order[what].n; i++)
        if (tables_of(rules, what, order[what].maps[i]) > 0)
            return true;
    return rules->masquerade.n_domains > 0 && (rules->masquerade.uses & 1u << what) != 0;
}

struct mail_rewrite *pr_mail_rewrite_new(const struct mail_rewrite_rules *rules, enum mail_rewrite_what what,
                                         struct pr_slice address, bool utf8)
{
    struct mail_rewrite *w = pr_new(struct mail_rewrite);
    struct pr_buf full = {0};
    w->rules = rules;
    w->before_bcc = rules->as_postfix && what == MAIL_REWRITE_RECIPIENT_BCC;
    w->what = w->before_bcc ? MAIL_REWRITE_RECIPIENT : what;
    w->state = MAIL_REWRITE_ASK;
    w->utf8 = utf8;
    pr_map_init(&w->listed, 0);
    pr_buf_add(&full, address);
    if (pr_slice_rfind(address, '@') == SIZE_MAX) {
        pr_buf_char(&full, '@');
        pr_buf_str(&full, rules->origin);
    }
    add_node(w, (struct node){.address = normalized(w, pr_buf_slice(&full)), .parent = SIZE_MAX});
    pr_buf_fini(&full);
    return w;
}

void pr_mail_rewrite_free(struct mail_rewrite *w)
{
    if (w == NULL)
        return;
    pr_arena_fini(&w->arena);
    pr_map_fini(&w->listed);
    pr_free(w->nodes);
    pr_free(w->steps);
    pr_buf_fini(&w->key);
    pr_buf_fini(&w->why);
    pr_buf_fini(&w->warning);
    pr_free(w);
}

const struct pr_slice *pr_mail_rewrite_results(const struct mail_rewrite *w, size_t *ret_n)
{
    *ret_n = w->n_results;
    return w->results;
}

const struct pr_slice *pr_mail_rewrite_owners(const struct mail_rewrite *w) { return w->owners; }

bool pr_mail_rewrite_changed(const struct mail_rewrite *w) { return w->changed; }

const struct mail_rewrite_step *pr_mail_rewrite_steps(const struct mail_rewrite *w, size_t *ret_n)
{
    *ret_n = w->n_steps;
    return w->steps;
}

struct pr_slice pr_mail_rewrite_warning(const struct mail_rewrite *w) { return pr_buf_slice(&w->warning); }

struct pr_slice pr_mail_rewrite_why(const struct mail_rewrite *w) { return pr_buf_slice(&w->why); }
