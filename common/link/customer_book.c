#include "common/link/customer_book.h"

#include "common/base/alloc.h"
#include "common/base/lru.h"
#include "common/customers/copy.h"

enum { MAP_SLOT_BYTES = 96 };

struct cust_entry {
    struct pr_list question; /* in `fresh`, `again` or `sent` */
    struct pr_list asks;
    pr_mono sent_at;
    bool known;
    bool lacks_key;
    pr_mono known_at;           /* when the question left */
    uint64_t as_of, era;        /* of the replica that answered */
    struct cust_object *object; /* NULL: there is none */
    size_t object_bytes;
};

struct customer_book {
    struct customer_book_options o;
    struct customer_nodes nodes;
    struct pr_lru entries;             /* by kind and name; weighed in bytes */
    struct pr_list fresh, again, sent; /* questions: for the best node, for another one, under way */
    struct pr_list waiting, answered;  /* asks, oldest first */
    struct customer_counts counts;
};

static void free_object(struct cust_entry *e)
{
    if (e->object != NULL)
        pr_wipe(e->object, e->object_bytes);
    pr_free(e->object);
}

static void entry_release(void *entry)
{
    struct cust_entry *e = entry;
    free_object(e);
    pr_list_remove(&e->question);
}

struct customer_book *pr_customer_book_new(const struct customer_book_options *o)
{
    struct customer_book *b = pr_new(struct customer_book);
    b->o = *o;
    pr_lru_init(&b->entries, o->seed, entry_release);
    pr_list_init(&b->fresh);
    pr_list_init(&b->again);
    pr_list_init(&b->sent);
    pr_list_init(&b->waiting);
    pr_list_init(&b->answered);
    return b;
}

void pr_customer_book_limit(struct customer_book *b, size_t bytes_max) { b->o.bytes_max = bytes_max; }

struct customer_nodes *pr_customer_book_nodes(struct customer_book *b) { return &b->nodes; }

struct customer_counts pr_customer_book_counts(const struct customer_book *b)
{
    struct customer_counts counts = b->counts;
    counts.bytes = b->entries.weight;
    return counts;
}

bool pr_customer_book_is_waiting(const struct customer_book *b) { return !pr_list_empty(&b->waiting); }

/* ---- entries ---- */

static size_t entry_bytes(const struct cust_entry *e) { return pr_lru_bytes(e) + MAP_SLOT_BYTES + e->object_bytes; }

static struct pr_slice key_in(char *key, unsigned kind, struct pr_slice name)
{
    key[0] = (char)kind;
    memcpy(key + 1, name.ptr, name.len);
    return pr_slice(key, name.len + 1);
}

static struct cust_entry *entry_get(struct customer_book *b, enum cust_kind kind, struct pr_slice name)
{
    char room[CUST_NAME_MAX + 1];
    struct pr_slice key = key_in(room, kind, name);
    struct cust_entry *e = pr_lru_get(&b->entries, key);
    if (e == NULL) {
        e = pr_lru_add(&b->entries, key, sizeof *e);
        pr_list_init(&e->question);
        pr_list_init(&e->asks);
        pr_lru_set_weight(&b->entries, e, entry_bytes(e));
    }
    return e;
}

static bool lacks_key(const struct cust_object *o)
{
    for (size_t i = 0; o->kind == CUST_DOMAIN && i < o->as_domain.n_keys; i++)
        if (o->as_domain.keys[i].state == CUST_KEY_SIGNING && o->as_domain.keys[i].private_key.bytes.len == 0)
            return true;
    return false;
}

static void entry_set(struct customer_book *b, struct cust_entry *e, const struct cust_object *o)
{
    free_object(e);
    e->object_bytes = o == NULL ? 0 : pr_cust_size(o);
    e->object = o == NULL ? NULL : pr_cust_copy_to(o, pr_malloc(e->object_bytes));
    e->lacks_key = o != NULL && b->o.signs && lacks_key(o);
    pr_lru_set_weight(&b->entries, e, entry_bytes(e));
}

void pr_customer_book_free(struct customer_book *b)
{
    if (b == NULL)
        return;
    pr_lru_clear(&b->entries);
    pr_free(b);
}

/* ---- asks ---- */

static bool has_revision(const struct customer_book *b, const struct cust_entry *e)
{
    return e->known && e->era == b->nodes.era && !e->lacks_key;
}

static bool is_unchanged(const struct customer_book *b, const struct cust_entry *e, pr_mono now)
{
    uint32_t best = pr_customer_nodes_best(&b->nodes, now);
    return has_revision(b, e) && best != CUSTOMER_NO_NODE && b->nodes.of[best].state.revision <= e->as_of;
}

static void want(struct customer_book *b, struct cust_entry *e)
{
    if (!pr_list_linked(&e->question))
        pr_list_push_back(e->lacks_key ? &b->again : &b->fresh, &e->question);
}

static enum cust_answer answer_from(struct cust_ask *ask, const struct cust_entry *e)
{
    ask->object = e->object;
    ask->state = e->object != NULL ? CUST_FOUND : CUST_NONE;
    return ask->state;
}

enum cust_answer pr_customer_book_ask(struct customer_book *b, enum cust_kind kind, struct pr_slice name,
                                      struct cust_ask *ask, pr_mono now)
{
    ask->entry = NULL;
    ask->object = NULL;
    ask->state = CUST_NONE;
    if (name.len == 0 || name.len > CUST_NAME_MAX || pr_customer_nodes_have_none(&b->nodes, kind, now))
        return CUST_NONE;
    struct cust_entry *e = entry_get(b, kind, name);
    uint64_t age_ms = e->known && e->as_of >= b->nodes.settled ? pr_mono_since(now, e->known_at) : UINT64_MAX;
    bool unchanged = is_unchanged(b, e, now);
    if (!unchanged && age_ms >= CUSTOMER_FRESH_MS / 2)
        want(b, e);
    if (unchanged || age_ms < CUSTOMER_FRESH_MS) {
        b->counts.asks[CUSTOMER_AT_ONCE]++;
        return answer_from(ask, e);
    }
    ask->state = CUST_WAIT;
    ask->entry = e;
    ask->until = pr_mono_add(now, CUSTOMER_WAIT_MS);
    pr_list_init(&ask->link);
    pr_list_init(&ask->of_entry);
    pr_list_push_back(&e->asks, &ask->of_entry);
    pr_list_push_back(&b->waiting, &ask->link);
    return CUST_WAIT;
}

void pr_customer_book_cancel(struct cust_ask *ask)
{
    if (ask->entry == NULL)
        return;
    ask->entry = NULL;
    pr_list_remove(&ask->link);
    pr_list_remove(&ask->of_entry);
}

static void settle(struct customer_book *b, struct cust_ask *ask, enum cust_answer state)
{
    b->counts.asks[state == CUST_UNKNOWN ? CUSTOMER_UNANSWERED : CUSTOMER_WAITED]++;
    ask->state = state;
    pr_list_remove(&ask->link);
    pr_list_remove(&ask->of_entry);
    pr_list_push_back(&b->answered, &ask->link);
}

static void tell(struct customer_book *b)
{
    for (struct pr_list *n; (n = pr_list_pop_front(&b->answered)) != NULL;) {
        struct cust_ask *ask = pr_list_entry(n, struct cust_ask, link);
        if (ask->state == CUST_FOUND)
            (void)answer_from(ask, ask->entry);
        ask->entry = NULL;
        ask->answered(ask);
    }
}

/* ---- answers ---- */

/* False: it refers to an object that is no longer here. What is known from a later revision stays. */
static bool learn(struct customer_book *b, struct cust_entry *e, const struct wire_customer *item, uint64_t as_of)
{
    bool same = has_revision(b, e) && e->object != NULL && e->object->revision == item->revision;
    if (has_revision(b, e) && as_of < e->as_of)
        return true;
    if (!same && item->object == NULL && item->revision != 0)
        return false;
    if (!same || (item->object != NULL && item->kind == CUST_TENANT)) /* its plan also depends on its credentials */
        entry_set(b, e, item->object);
    e->known = true;
    e->as_of = as_of;
    e->era = b->nodes.era;
    return true;
}

void pr_customer_book_answers(struct customer_book *b, const struct wire_customers *m)
{
    bool believed = pr_customer_nodes_believe(&b->nodes, &m->state);
    for (size_t i = 0; i < m->n; i++) {
        char room[CUST_NAME_MAX + 1];
        struct cust_entry *e = pr_lru_peek(&b->entries, key_in(room, m->items[i].kind, m->items[i].name));
        if (e != NULL && !believed) { /* a change has overtaken the answer */
            pr_list_remove(&e->question);
            want(b, e);
        }
        if (e == NULL || !believed || !learn(b, e, &m->items[i], m->state.revision))
            continue;
        e->known_at.ms = PR_MAX(e->known_at.ms, m->asked_ms);
        pr_list_remove(&e->question);
        for (struct pr_list *n; (n = pr_list_first(&e->asks)) != NULL;)
            settle(b, pr_list_entry(n, struct cust_ask, of_entry), CUST_FOUND);
    }
    tell(b);
}

void pr_customer_book_tick(struct customer_book *b, pr_mono now)
{
    struct pr_list *it;
    struct pr_list *tmp;
    pr_list_foreach (it, tmp, &b->waiting) {
        struct cust_ask *ask = pr_list_entry(it, struct cust_ask, link);
        if (pr_customer_nodes_have_none(&b->nodes, (unsigned char)pr_lru_key(ask->entry).ptr[0], now))
            settle(b, ask, CUST_NONE);
        else if (now.ms >= ask->until.ms)
            settle(b, ask, CUST_UNKNOWN);
    }
    pr_list_foreach (it, tmp, &b->sent) {
        struct cust_entry *e = pr_list_entry(it, struct cust_entry, question);
        if (pr_mono_since(now, e->sent_at) < CUSTOMER_AGAIN_MS)
            break;
        pr_list_remove(it);
        if (!pr_list_empty(&e->asks))
            pr_list_push_back(&b->again, it);
    }
    tell(b);
}

/* ---- what goes out ---- */

static void send_questions(struct customer_book *b, struct pr_list *questions, uint32_t node, pr_mono now)
{
    struct wire_customer items[WIRE_CUSTOMERS_MAX];
    struct wire_customers m = {.asked_ms = now.ms, .items = items};
    if (node == CUSTOMER_NO_NODE || b->nodes.of[node].state.revision == 0)
        return;
    for (struct pr_list *it; (it = pr_list_pop_front(questions)) != NULL;) {
        struct cust_entry *e = pr_list_entry(it, struct cust_entry, question);
        e->sent_at = now;
        pr_list_push_back(&b->sent, it);
        struct pr_slice key = pr_lru_key(e);
        items[m.n++] = (struct wire_customer){.kind = (unsigned char)key.ptr[0],
                                              .name = pr_slice(key.ptr + 1, key.len - 1),
                                              .revision = has_revision(b, e) && e->object ? e->object->revision : 0};
        if (m.n < WIRE_CUSTOMERS_MAX && !pr_list_empty(questions))
            continue;
        b->o.send(b->o.data, node, &m);
        m.n = 0;
    }
}

static bool is_awaited(const void *entry) { return !pr_list_empty(&((const struct cust_entry *)entry)->asks); }

void pr_customer_book_flush(struct customer_book *b, pr_mono now)
{
    pr_lru_trim(&b->entries, b->o.bytes_max, is_awaited);
    if (!pr_list_empty(&b->fresh))
        send_questions(b, &b->fresh, pr_customer_nodes_best(&b->nodes, now), now);
    if (!pr_list_empty(&b->again))
        send_questions(b, &b->again, pr_customer_nodes_next(&b->nodes, now), now);
}
