#include "common/customers/master/master_key.h"

#include <inttypes.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include "common/base/assert.h"
#include "common/base/hex.h"
#include "common/base/scan.h"

#define BLANKS " \t\r"

const char *const pr_master_state_names[MASTER_STATE_NR] = {"new", "usable", "removed"};

static uint64_t id_of(const unsigned char bytes[MASTER_KEY_BYTES])
{
    static const char label[] = "postrider-master-key-id";
    unsigned char text[sizeof label + MASTER_KEY_BYTES], hash[EVP_MAX_MD_SIZE];
    memcpy(text, label, sizeof label);
    memcpy(text + sizeof label, bytes, MASTER_KEY_BYTES);
    int ok = EVP_Digest(text, sizeof text, hash, NULL, EVP_sha256(), NULL);
    pr_assert(ok == 1);
    pr_wipe(text, sizeof text);
    uint64_t id = 0;
    for (size_t i = 0; i < sizeof id; i++)
        id = id << 8 | hash[i];
    return id == 0 ? 1 : id;
}

static size_t index_of(const struct master_list *l, uint64_t id)
{
    size_t i = 0;
    while (i < l->n && l->keys[i].id != id)
        i++;
    return i;
}

const struct master_key *pr_masters_find(const struct master_list *l, uint64_t id)
{
    size_t i = index_of(l, id);
    return i < l->n ? &l->keys[i] : NULL;
}

static bool is_newer(const struct master_key *a, const struct master_key *b)
{
    return a->order != b->order ? a->order > b->order : a->id > b->id;
}

const struct master_key *pr_masters_newest(const struct master_list *l, enum master_state state)
{
    const struct master_key *best = NULL;
    for (size_t i = 0; i < l->n; i++) {
        const struct master_key *k = &l->keys[i];
        if (k->has_bytes && k->state >= state && (best == NULL || is_newer(k, best)))
            best = k;
    }
    return best;
}

static void forget_bytes(struct master_key *k)
{
    k->held = k->has_bytes = false;
    pr_wipe(k->bytes, sizeof k->bytes);
}

/* ---- text ---- */

static bool parse_details(struct pr_slice id, struct pr_slice rest, struct master_key *k)
{
    uint64_t stated;
    if (pr_parse_hex64(id, &stated) != 0 || stated == 0 || (k->has_bytes && stated != k->id) ||
        pr_parse_u32(pr_take_word(&rest, BLANKS), INT32_MAX, &k->order) != 0 ||
        pr_parse_u32(pr_take_word(&rest, BLANKS), INT32_MAX, &k->version) != 0)
        return false;
    size_t state = pr_name_index(pr_take_word(&rest, BLANKS), pr_master_state_names, MASTER_STATE_NR);
    if (state == MASTER_STATE_NR)
        return false;
    k->id = stated;
    k->state = (enum master_state)state;
    if (k->state == MASTER_REMOVED)
        forget_bytes(k);
    return true; /* later versions may add words */
}

static bool parse_line(struct pr_slice first, struct pr_slice rest, struct master_key *k)
{
    *k = (struct master_key){.held = !pr_slice_eq_str(first, "-")};
    if (k->held && !pr_slice_eq_str(first, "+")) {
        if (!pr_hex_read(first, sizeof k->bytes, k->bytes))
            return false;
        k->has_bytes = true;
        k->id = id_of(k->bytes);
    }
    struct pr_slice id = pr_take_word(&rest, BLANKS);
    return id.len == 0 ? k->has_bytes : parse_details(id, rest, k);
}

size_t pr_masters_parse(struct pr_slice text, struct master_list *ret)
{
    size_t bad = 0;
    struct master_key k;
    ret->n = 0;
    for (size_t number = 1; text.len > 0; number++) {
        struct pr_slice comment, line = pr_slice_cut(pr_slice_cut(text, '\n', &text), '#', &comment);
        struct pr_slice first = pr_take_word(&line, BLANKS);
        if (first.len == 0)
            continue;
        if (!parse_line(first, line, &k) || ret->n == MASTER_KEYS_MAX)
            bad = bad == 0 ? number : bad;
        else if (pr_masters_find(ret, k.id) == NULL)
            ret->keys[ret->n++] = k;
    }
    pr_wipe(&k, sizeof k);
    return bad;
}

void pr_master_write(const struct master_key *key, bool with_bytes, struct pr_buf *out)
{
    if (with_bytes && key->has_bytes)
        pr_hex_encode(pr_slice(key->bytes, sizeof key->bytes), out);
    else
        pr_buf_char(out, key->held ? '+' : '-');
    pr_buf_printf(out, " %016" PRIx64 " %" PRIu32 " %" PRIu32 " %s\n", key->id, key->order, key->version,
                  pr_master_state_names[key->state]);
}

size_t pr_masters_export(const struct master_list *l, struct pr_buf *out)
{
    const struct master_key *last = NULL;
    for (size_t count = 0;; count++) {
        const struct master_key *next = NULL;
        for (const struct master_key *k = l->keys; k < l->keys + l->n; k++)
            if (k->has_bytes && (last == NULL || is_newer(last, k)) && (next == NULL || is_newer(k, next)))
                next = k;
        if (next == NULL)
            return count;
        pr_hex_encode(pr_slice(next->bytes, sizeof next->bytes), out);
        pr_buf_printf(out, " # master key %016" PRIx64 "\n", next->id);
        last = next;
    }
}

/* ---- changes ---- */

bool pr_masters_merge(struct master_list *l, const struct master_key *key)
{
    size_t i = index_of(l, key->id);
    if (i == MASTER_KEYS_MAX)
        return false;
    bool is_new = i == l->n;
    if (is_new)
        l->keys[l->n++] = (struct master_key){.id = key->id};
    struct master_key *k = &l->keys[i];
    const uint32_t order = k->order, version = k->version;
    const enum master_state state = k->state;
    const bool had_bytes = k->has_bytes;
    if (key->version > k->version) {
        k->version = key->version;
        k->state = key->state;
        k->order = key->order;
    } else if (key->version == k->version) {
        k->state = PR_MAX(k->state, key->state);
        k->order = PR_MAX(k->order, key->order);
    }
    if (k->state == MASTER_REMOVED) {
        forget_bytes(k);
    } else if (key->has_bytes) {
        k->held = k->has_bytes = true;
        memcpy(k->bytes, key->bytes, sizeof k->bytes);
    }
    return is_new || k->order != order || k->version != version || k->state != state || k->has_bytes != had_bytes;
}

int pr_masters_make(struct master_list *l, uint64_t *ret_id)
{
    struct master_key k = {.order = 1, .has_bytes = true};
    if (l->n == MASTER_KEYS_MAX)
        return PR_ETOOBIG;
    if (RAND_priv_bytes(k.bytes, sizeof k.bytes) != 1)
        return PR_EIO;
    for (size_t i = 0; i < l->n; i++)
        k.order = PR_MAX(k.order, l->keys[i].order + 1);
    *ret_id = k.id = id_of(k.bytes);
    (void)pr_masters_merge(l, &k);
    pr_wipe(&k, sizeof k);
    return 0;
}

int pr_masters_import(struct master_list *l, const struct master_list *from, size_t *ret_added)
{
    bool leads = pr_masters_newest(l, MASTER_NEW) == NULL;
    *ret_added = 0;
    for (size_t i = 0; i < from->n; i++) {
        const struct master_key *known = pr_masters_find(l, from->keys[i].id);
        if (!from->keys[i].has_bytes || (known != NULL && known->has_bytes))
            continue;
        if (known == NULL && l->n == MASTER_KEYS_MAX)
            return PR_ETOOBIG;
        struct master_key k = from->keys[i];
        k.state = MASTER_NEW;
        /* An export has no orders: its first key is the newest. */
        k.order = leads ? PR_MAX(k.order, (uint32_t)(i == 0)) : 0;
        k.version = known == NULL ? 0 : known->version + (known->state == MASTER_REMOVED);
        *ret_added += pr_masters_merge(l, &k);
        pr_wipe(&k, sizeof k);
    }
    return 0;
}

void pr_masters_raise(struct master_list *l, uint64_t id, enum master_state state)
{
    const struct master_key *known = pr_masters_find(l, id);
    struct master_key k = {.id = id, .state = state, .version = known == NULL ? 0 : known->version};
    (void)pr_masters_merge(l, &k);
}
