#include "scheduler/storage/store/keyspace.h"

#include "common/base/assert.h"

static void add(struct key *k, const void *p, size_t n)
{
    pr_assert(k->len + n <= KEY_MAX);
    memcpy(k->bytes + k->len, p, n);
    k->len = (uint8_t)(k->len + n);
}

static void add_be(struct key *k, uint64_t v, unsigned n)
{
    unsigned char b[8];
    for (unsigned i = 0; i < n; i++)
        b[i] = (unsigned char)(v >> (8 * (n - 1 - i)));
    add(k, b, n);
}

static struct key of_number(uint64_t v, unsigned n)
{
    struct key k = {0};
    add_be(&k, v, n);
    return k;
}

static struct key named(const char *name)
{
    struct key k = {0};
    add(&k, name, strlen(name));
    return k;
}

struct key pr_key_applied(void) { return named("applied"); }
struct key pr_key_counters(void) { return named("counters"); }
struct key pr_key_ages(void) { return named("ages"); }
struct key pr_key_held(void) { return named("held"); }
struct key pr_key_notes(void) { return named("notes"); }
struct key pr_key_epoch(void) { return named("epoch"); }
struct key pr_key_events(void) { return named("events"); }

struct key pr_key_upload(uint64_t body_id)
{
    struct key k = named("upload/");
    add_be(&k, body_id, 8);
    return k;
}

struct key pr_key_flow(uint32_t flow) { return of_number(flow, 4); }

struct key pr_key_msg(uint64_t msg_id) { return of_number(msg_id, 8); }

struct key pr_key_rcpt(uint64_t msg_id, uint16_t group)
{
    struct key k = pr_key_msg(msg_id);
    add_be(&k, group, 2);
    return k;
}

struct key pr_key_lease(uint64_t msg_id, uint16_t group) { return pr_key_rcpt(msg_id, group); }

struct key pr_key_sched(const struct pr_key_sched *s)
{
    struct key k = pr_key_sched_from(s->flow, s->due_ms);
    add_be(&k, s->msg_id, 8);
    add_be(&k, s->group, 2);
    add_be(&k, s->seq, 4);
    return k;
}

struct key pr_key_sched_from(uint32_t flow, uint64_t due_ms)
{
    struct key k = of_number(flow, 4);
    add_be(&k, due_ms, 8);
    return k;
}

struct key pr_key_expq(uint32_t minute, enum expq_kind kind, uint64_t id)
{
    struct key k = pr_key_expq_from(minute);
    add_be(&k, (uint64_t)kind, 1);
    add_be(&k, id, 8);
    return k;
}

static struct key with_dictionary(struct key k, struct pr_slice id)
{
    pr_assert(id.len == KEY_DICTIONARY_ID_LEN);
    add(&k, id.ptr, id.len);
    return k;
}

struct key pr_key_expq_dictionary(uint32_t minute, struct pr_slice id)
{
    struct key k = pr_key_expq_from(minute);
    add_be(&k, EXPQ_DICTIONARY, 1);
    return with_dictionary(k, id);
}

struct key pr_key_dictionary(struct pr_slice id) { return with_dictionary(named("\xff" "d"), id); }

struct key pr_key_expq_from(uint32_t minute) { return of_number(minute, 4); }

struct key pr_key_erasure_mark(uint32_t which)
{
    struct key k = named("erased");
    add_be(&k, which, 4);
    return k;
}

struct key pr_key_body(uint64_t body_id, uint32_t chunk)
{
    struct key k = of_number(body_id, 8);
    add_be(&k, chunk, 4);
    return k;
}

struct key pr_key_dedup(uint64_t index) { return of_number(index, 8); }

struct key pr_key_notes_from(void) { return of_number(0xff, 1); }

int pr_key_sched_parse(struct pr_slice key, struct pr_key_sched *ret)
{
    struct pr_key_sched s;
    if (pr_get_be32(&key, &s.flow) != 0 || pr_get_be64(&key, &s.due_ms) != 0 || pr_get_be64(&key, &s.msg_id) != 0 ||
        pr_get_be16(&key, &s.group) != 0 || pr_get_be32(&key, &s.seq) != 0 || key.len != 0)
        return PR_ECORRUPT;
    *ret = s;
    return 0;
}

int pr_key_expq_parse(struct pr_slice key, struct pr_key_expq *ret)
{
    struct pr_key_expq e = {0};
    uint8_t kind;
    if (pr_get_be32(&key, &e.minute) != 0 || pr_get_u8(&key, &kind) != 0)
        return PR_ECORRUPT;
    if (kind == EXPQ_DICTIONARY && key.len == sizeof e.dictionary)
        memcpy(e.dictionary, key.ptr, key.len);
    else if (pr_get_be64(&key, &e.id) != 0 || key.len != 0 || kind < EXPQ_CHECK || kind > EXPQ_REPORT)
        return PR_ECORRUPT;
    e.kind = (enum expq_kind)kind;
    *ret = e;
    return 0;
}

int pr_key_msg_parse(struct pr_slice key, uint64_t *ret_msg_id)
{
    uint64_t id;
    if (pr_get_be64(&key, &id) != 0 || key.len != 0)
        return PR_ECORRUPT;
    *ret_msg_id = id;
    return 0;
}

int pr_key_group_parse(struct pr_slice key, uint64_t *ret_msg_id, uint16_t *ret_group)
{
    uint64_t id;
    uint16_t group;
    if (pr_get_be64(&key, &id) != 0 || pr_get_be16(&key, &group) != 0 || key.len != 0)
        return PR_ECORRUPT;
    *ret_msg_id = id;
    *ret_group = group;
    return 0;
}

int pr_key_flow_parse(struct pr_slice key, uint32_t *ret_flow)
{
    uint32_t flow;
    if (pr_get_be32(&key, &flow) != 0 || key.len != 0)
        return PR_ECORRUPT;
    *ret_flow = flow;
    return 0;
}

int pr_key_dedup_parse(struct pr_slice key, uint64_t *ret_index) { return pr_key_msg_parse(key, ret_index); }

struct key pr_key_event(uint64_t number) { return pr_key_msg(number); }
int pr_key_event_parse(struct pr_slice key, uint64_t *ret_number) { return pr_key_msg_parse(key, ret_number); }

static const char balance_prefix[] = "balance/";

void pr_key_balance(struct pr_slice tenant, struct pr_buf *out)
{
    pr_buf_clear(out);
    pr_buf_str(out, balance_prefix);
    pr_buf_add(out, tenant);
}

struct pr_slice pr_key_balance_tenant(struct pr_slice key) { return pr_slice_from(key, sizeof balance_prefix - 1); }
