#include "deliverer/shell/message/dictionaries.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/lru.h"
#include "common/pack/pack.h"

struct entry {
    struct pr_list link; /* in `absent` */
    struct pr_list watchers;
    char *content;
    size_t len;
    bool asked;
    pr_mono when; /* of its last use, or of the request */
};

struct dlv_dictionaries {
    struct pr_lru by_id;
    struct pr_list absent; /* entries without content; they are pinned and weigh nothing */
    size_t n_asked;
    dlv_dictionary_changed *changed;
    void *data;
};

static void release(void *entry) { pr_free(((struct entry *)entry)->content); }

static size_t cost_of(size_t len) { return len + 2 * sizeof(struct entry); }

struct dlv_dictionaries *dlv_dictionaries_new(uint64_t seed, dlv_dictionary_changed *changed, void *data)
{
    struct dlv_dictionaries *d = pr_new(struct dlv_dictionaries);
    pr_lru_init(&d->by_id, seed, release);
    pr_list_init(&d->absent);
    d->changed = changed;
    d->data = data;
    return d;
}

void dlv_dictionaries_free(struct dlv_dictionaries *d)
{
    pr_lru_clear(&d->by_id);
    pr_free(d);
}

static void set_absent(struct dlv_dictionaries *d, struct entry *e)
{
    pr_lru_pin(e);
    pr_lru_set_weight(&d->by_id, e, 0);
    pr_list_push_back(&d->absent, &e->link);
}

static struct entry *find_or_add(struct dlv_dictionaries *d, struct pr_slice id)
{
    struct entry *e = pr_lru_peek(&d->by_id, id);
    if (e != NULL)
        return e;
    pr_assert(id.len == PACK_ID_LEN);
    e = pr_lru_add(&d->by_id, id, sizeof *e);
    pr_list_init(&e->watchers);
    set_absent(d, e);
    return e;
}

static void use(struct dlv_dictionaries *d, struct entry *e, pr_mono now)
{
    e->when = now;
    pr_lru_touch(&d->by_id, e);
}

static void tell_watchers(const struct dlv_dictionaries *d, struct entry *e)
{
    for (struct pr_list *it = e->watchers.next; it != &e->watchers; it = it->next)
        d->changed(d->data, it, e->content != NULL);
}

static void end_request(struct dlv_dictionaries *d, struct entry *e)
{
    d->n_asked -= e->asked;
    e->asked = false;
}

static void evict(struct dlv_dictionaries *d, struct entry *e)
{
    pr_free(e->content);
    e->content = NULL;
    e->len = 0;
    set_absent(d, e);
    tell_watchers(d, e);
}

struct pr_slice dlv_dictionaries_find(struct dlv_dictionaries *d, struct pr_slice id, pr_mono now)
{
    struct entry *e = pr_lru_peek(&d->by_id, id);
    if (e == NULL || e->content == NULL)
        return pr_slice(NULL, 0);
    use(d, e, now);
    return pr_slice(e->content, e->len);
}

bool dlv_dictionaries_want(struct dlv_dictionaries *d, struct pr_slice id, pr_mono now)
{
    if (dlv_dictionaries_find(d, id, now).len > 0 || d->n_asked >= DLV_DICTIONARIES_ASKED_MAX)
        return false;
    struct entry *e = find_or_add(d, id);
    if (e->asked)
        return false;
    e->asked = true;
    e->when = now;
    d->n_asked++;
    return true;
}

void dlv_dictionaries_put(struct dlv_dictionaries *d, struct pr_slice id, struct pr_slice content, size_t limit_bytes,
                          pr_mono now)
{
    struct entry *e = find_or_add(d, id);
    end_request(d, e);
    if (e->content != NULL || content.len == 0 || cost_of(content.len) > limit_bytes)
        return;
    while (d->by_id.weight + cost_of(content.len) > limit_bytes)
        evict(d, pr_lru_oldest(&d->by_id));
    e->content = pr_memdup(content.ptr, content.len);
    e->len = content.len;
    pr_list_remove(&e->link);
    pr_lru_set_weight(&d->by_id, e, cost_of(e->len));
    use(d, e, now);
    tell_watchers(d, e);
}

void dlv_dictionaries_drop(struct dlv_dictionaries *d, struct pr_slice id)
{
    struct entry *e = pr_lru_peek(&d->by_id, id);
    if (e != NULL && e->content != NULL)
        evict(d, e);
}

void dlv_dictionaries_watch(struct dlv_dictionaries *d, struct pr_slice id, struct pr_list *watcher)
{
    pr_list_push_back(&find_or_add(d, id)->watchers, watcher);
}

static void evict_unused(struct dlv_dictionaries *d, pr_mono now)
{
    for (struct entry *e; (e = pr_lru_oldest(&d->by_id)) != NULL;) {
        if (pr_mono_since(now, e->when) < DLV_DICTIONARY_UNUSED_MS)
            return;
        if (pr_list_empty(&e->watchers))
            evict(d, e);
        else
            use(d, e, now);
    }
}

void dlv_dictionaries_tick(struct dlv_dictionaries *d, pr_mono now)
{
    struct pr_list *it, *tmp;
    evict_unused(d, now);
    pr_list_foreach (it, tmp, &d->absent) {
        struct entry *e = pr_list_entry(it, struct entry, link);
        if (pr_mono_since(now, e->when) >= DLV_DICTIONARY_ANSWER_MS)
            end_request(d, e);
        if (e->asked || !pr_list_empty(&e->watchers))
            continue;
        pr_list_remove(&e->link);
        pr_lru_remove(&d->by_id, e);
    }
}
