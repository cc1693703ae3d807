/* keys.c - parses key files and allow-lists; keys_file.c reads and writes the files. */
#include "common/net/bus/keys.h"

#include <string.h>
#include <zmq.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/base/text.h"
#include "common/base/map.h"

enum { KEY_BYTES = 32, MAKE_TRIES = 1000, NOTES_MAX = 4096 };

const char *const pr_role_names[PR_ROLE_NR] = {"scheduler", "ingress", "deliverer", "admin"};

bool pr_role_parse(struct pr_slice name, enum pr_role *ret)
{
    for (unsigned r = 0; r < PR_ROLE_NR; r++)
        if (pr_slice_eq_str(name, pr_role_names[r])) {
            *ret = (enum pr_role)r;
            return true;
        }
    return false;
}

bool pr_key_valid(struct pr_slice key)
{
    char text[PR_KEY_TEXT + 1];
    uint8_t bytes[KEY_BYTES];
    if (key.len != PR_KEY_TEXT || memchr(key.ptr, '\0', key.len) != NULL)
        return false;
    memcpy(text, key.ptr, PR_KEY_TEXT);
    text[PR_KEY_TEXT] = '\0';
    bool good = zmq_z85_decode(bytes, text) != NULL;
    explicit_bzero(text, sizeof text);
    explicit_bzero(bytes, sizeof bytes);
    return good;
}

bool pr_key_node_valid(struct pr_slice node)
{
    if (node.len == 0 || node.len > PR_KEY_NODE_MAX)
        return false;
    return pr_all_alnum(node, "-._");
}

static void copy_text(char *to, struct pr_slice s)
{
    memcpy(to, s.ptr, s.len);
    to[s.len] = '\0';
}

bool pr_allowed_make(enum pr_role role, struct pr_slice node, struct pr_slice key, struct pr_allowed *ret)
{
    if (role >= PR_ROLE_NR || !pr_key_node_valid(node) || !pr_key_valid(key))
        return false;
    *ret = (struct pr_allowed){.role = role};
    copy_text(ret->node, node);
    copy_text(ret->key, key);
    return true;
}

int pr_key_pair_make(enum pr_role role, struct pr_slice node, struct pr_key_pair *ret)
{
    if (!pr_key_node_valid(node))
        return PR_EINVAL;
    *ret = (struct pr_key_pair){.role = role};
    copy_text(ret->node, node);
    /* Try again if the public key could be mistaken for something else: "${" starts a substitution in a configuration,
     * '-' a command option, '#' a comment. */
    for (unsigned i = 0; i < MAKE_TRIES; i++) {
        if (zmq_curve_keypair(ret->public_key, ret->secret_key) != 0)
            return PR_EUNAVAIL;
        char first = ret->public_key[0];
        if (strstr(ret->public_key, "${") == NULL && first != '-' && first != '#')
            return 0;
    }
    return PR_EUNAVAIL;
}

void pr_key_pair_clear(struct pr_key_pair *k)
{
    explicit_bzero(k, sizeof *k);
}

/* The next line that is not empty, without its comment and surrounding spaces. */
static bool next_line(struct pr_slice *text, struct pr_slice *ret, unsigned *line)
{
    while (pr_text_line(text, ret)) {
        *ret = pr_text_trim(*ret);
        ++*line;
        if (ret->len > 0 && ret->ptr[0] != '#')
            return true;
    }
    return false;
}

static bool halves_match(const struct pr_key_pair *k)
{
    char derived[PR_KEY_TEXT + 1];
    return zmq_curve_public(derived, k->secret_key) == 0 && strcmp(derived, k->public_key) == 0;
}

static bool take_field(struct pr_key_pair *k, struct pr_slice name, struct pr_slice value, unsigned *have)
{
    static const char *const names[] = {"node", "role", "public", "secret"};
    unsigned i = 0;
    while (i < PR_ARRAY_LEN(names) && !pr_slice_eq_str(name, names[i]))
        i++;
    if (i == PR_ARRAY_LEN(names) || (*have & (1u << i)) != 0)
        return false;
    *have |= 1u << i;
    switch (i) {
    case 0:
        if (!pr_key_node_valid(value))
            return false;
        copy_text(k->node, value);
        return true;
    case 1: return pr_role_parse(value, &k->role);
    default:
        if (!pr_key_valid(value))
            return false;
        copy_text(i == 2 ? k->public_key : k->secret_key, value);
        return true;
    }
}

int pr_key_pair_parse(struct pr_slice text, struct pr_key_pair *ret)
{
    enum { ALL = 15 };
    struct pr_key_pair k = {0};
    struct pr_slice line, value;
    unsigned nr = 0, have = 0;
    bool good = true;
    while (good && next_line(&text, &line, &nr)) {
        struct pr_slice name = pr_slice_cut(line, ':', &value);
        good = take_field(&k, name, pr_slice_trim(value), &have);
    }
    good = good && have == ALL && halves_match(&k);
    if (good)
        *ret = k;
    explicit_bzero(&k, sizeof k);
    return good ? 0 : PR_EPARSE;
}

int pr_allowed_parse(struct pr_slice line, struct pr_allowed *ret)
{
    struct pr_slice key = pr_take_word(&line, " \t"), role = pr_take_word(&line, " \t"), node = pr_take_word(&line, " \t");
    struct pr_allowed a = {0};
    line = pr_slice_trim(line);
    if (!pr_key_valid(key) || key.ptr[0] == '#' || !pr_role_parse(role, &a.role) || !pr_key_node_valid(node) ||
        (line.len > 0 && line.ptr[0] != '#'))
        return PR_EPARSE;
    copy_text(a.key, key);
    copy_text(a.node, node);
    *ret = a;
    return 0;
}

void pr_allow_list_fini(struct pr_allow_list *l)
{
    pr_free(l->items);
    pr_buf_fini(&l->notes);
    *l = (struct pr_allow_list){0};
}

int pr_allow_list_parse(struct pr_slice text, struct pr_allow_list *ret)
{
    struct pr_allow_list l = {.items = pr_calloc(PR_ALLOWED_MAX, sizeof *l.items)};
    struct pr_map seen;
    struct pr_slice line;
    unsigned nr = 0;
    int rc = 0;
    pr_map_init(&seen, 0);
    while (rc == 0 && next_line(&text, &line, &nr)) {
        struct pr_allowed a;
        const char *why = NULL;
        if (pr_allowed_parse(line, &a) != 0)
            why = "not a line of the form PUBLIC-KEY ROLE NODE";
        else if (pr_map_get_str(&seen, pr_slice_str(a.key)) != NULL)
            why = "this key is listed already in an earlier line, so this line is ignored";
        else if (l.n == PR_ALLOWED_MAX)
            rc = PR_ETOOBIG;
        if (why != NULL && l.notes.len < NOTES_MAX)
            pr_buf_printf(&l.notes, "%u: %s\n", nr, why);
        if (why != NULL || rc != 0)
            continue;
        l.items[l.n] = a;
        (void)pr_map_put_str(&seen, pr_slice_str(a.key), &l.items[l.n++]);
    }
    pr_map_fini(&seen);
    if (rc == 0)
        *ret = l;
    else
        pr_allow_list_fini(&l);
    return rc;
}
