/* resolver.c - the way of a question:
 *   1. a *query* (mx or addr) has one *part* per record type (addr of both families: two);
 *   2. a part finds its *record* in the cache, or joins the running *question* for the same name and type, or starts one;
 *   3. the question's reply is parsed (dns_packet.c), cached (dns_cache.c) and given to every part that waits for it;
 *   4. a query with no waiting part is put on the ready list; the idle handle calls the callbacks in the next turn, so
 *      that none is called from inside a call, or from inside c-ares. */
#include "common/net/dns/resolver_internal.h"

#include <string.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/buf.h"
#include "common/sys/clock.h"

enum {
    TEMP_TTL_MS = 5000, /* for failures, and for negative answers without a lifetime */
    QUESTIONS_MAX = 32768,
    /* A datagram that finds a full buffer is lost, here or at the server, and costs a time-out. So no more than this many go out
     * within this time without an answer; those that take longer are being looked up, and lie in nobody's buffer. */
    FRESH_MAX = 128,
    FRESH_MS = 50,
    BUSY_WAITING = 8 * FRESH_MAX,
    OLDEST_EVERY = 8,
    CACHE_DEFAULT = 65536,
    TTL_MAX_DEFAULT_MS = 86400000,
    TICK_MIN_MS = 10,
    TICK_MAX_MS = 100,
    KEY_ANY_MX = 127, /* in place of the type in a key: MX records whatever their hosts are called */
};

#define RESOLV_CONF "/etc/resolv.conf"

/* --- answers --- */

static uint64_t lifetime_ms(const struct pr_resolver *r, const struct pr_dns_reply *reply)
{
    uint64_t ttl_ms = (uint64_t)reply->ttl_s * 1000;
    switch (reply->status) {
    case PR_DNS_OK:
        return PR_MIN(PR_MAX(ttl_ms, r->o.ttl_min_ms), PR_MAX(r->o.ttl_max_ms, r->o.ttl_min_ms));
    case PR_DNS_NODATA:
    case PR_DNS_NXDOMAIN:
        return PR_MIN(PR_MAX(ttl_ms, (uint64_t)TEMP_TTL_MS), r->o.negative_ttl_max_ms);
    case PR_DNS_TEMP:
    case PR_DNS_STATUS_NR:
        break;
    }
    return TEMP_TTL_MS;
}

static struct dns_record *new_record(const struct pr_resolver *r, const struct pr_dns_reply *reply,
                                     enum pr_dns_type type)
{
    uint64_t now_ms = pr_clock_now().mono.ms;
    struct dns_record *rec = pr_dns_record_new(reply, type, now_ms + lifetime_ms(r, reply));
    rec->made_ms = now_ms;
    rec->secure = r->trusted && reply->authentic;
    return rec;
}

static void on_idle(uv_idle_t *h);

static void query_free(struct query *q)
{
    for (size_t i = 0; i < q->n_parts; i++) {
        pr_list_remove(&q->parts[i].link);
        pr_dns_record_unref(q->parts[i].record);
    }
    pr_list_remove(&q->ready);
    pr_free(q);
}

static void make_ready(struct pr_resolver *r, struct query *q)
{
    pr_list_push_back(&r->ready, &q->ready);
    uv_idle_start(&r->idle, on_idle);
}

static void part_done(struct pr_resolver *r, struct part *p, struct dns_record *rec, bool cached)
{
    p->record = pr_dns_record_ref(rec);
    p->cached = cached;
    if (--p->query->waiting == 0)
        make_ready(r, p->query);
}

static uint32_t seconds_left(const struct dns_record *rec)
{
    uint64_t now_ms = pr_clock_now().mono.ms;
    return rec->expires_ms <= now_ms ? 0 : (uint32_t)PR_MIN((rec->expires_ms - now_ms) / 1000, (uint64_t)UINT32_MAX);
}

static void answer_of(const struct part *p, struct pr_dns_answer *ret)
{
    const struct dns_record *rec = p->record;
    *ret = (struct pr_dns_answer){
        .status = rec->status,
        .error = rec->error,
        .n = rec->n,
        .mx = rec->mx,
        .addrs = rec->addrs,
        .texts = rec->texts,
        .ttl_s = seconds_left(rec),
        .cached = p->cached,
        .secure = rec->secure,
        .alias = rec->alias,
    };
}

/* The part that decides the answer if neither family has addresses. */
static const struct part *worse(const struct part *a, const struct part *b)
{
    if (a->record->status == PR_DNS_TEMP || b->record->status == PR_DNS_TEMP)
        return a->record->status == PR_DNS_TEMP ? a : b;
    return a->record->status == PR_DNS_NODATA ? a : b;
}

/* IPv6 first. Neither family can use up all places. */
static size_t join_addrs(const struct dns_record *six, const struct dns_record *four,
                         struct in6_addr out[PR_DNS_RECORDS_MAX])
{
    size_t half = PR_DNS_RECORDS_MAX / 2;
    size_t n4 = four->n <= half ? four->n : PR_MIN(four->n, PR_DNS_RECORDS_MAX - PR_MIN(six->n, half));
    size_t n6 = PR_MIN(six->n, PR_DNS_RECORDS_MAX - n4);
    if (n6 > 0)
        memcpy(out, six->addrs, n6 * sizeof *out);
    if (n4 > 0)
        memcpy(out + n6, four->addrs, n4 * sizeof *out);
    return n6 + n4;
}

static void deliver(struct query *q)
{
    struct pr_dns_answer a, b;
    struct in6_addr addrs[PR_DNS_RECORDS_MAX];
    answer_of(&q->parts[0], &a);
    if (q->n_parts == 2) {
        const struct part *six = &q->parts[0], *four = &q->parts[1];
        if (six->record->n + four->record->n > 0) {
            answer_of(four, &b);
            a.ttl_s = PR_MIN(a.ttl_s, b.ttl_s);
            a.n = join_addrs(six->record, four->record, addrs);
            a.addrs = addrs;
            a.status = PR_DNS_OK;
            a.error = NULL;
            a.secure = a.secure || b.secure; /* one family may have failed */
            a.alias = a.alias != NULL ? a.alias : b.alias;
        } else {
            answer_of(worse(six, four), &a);
        }
        a.cached = six->cached && four->cached;
    }
    q->fn(q->data, q->id, &a);
}

static void on_idle(uv_idle_t *h)
{
    struct pr_resolver *r = h->data;
    struct pr_list due;
    pr_list_init(&due);
    for (struct pr_list *n; (n = pr_list_pop_front(&r->ready)) != NULL;)
        pr_list_push_back(&due, n);
    for (struct pr_list *n; (n = pr_list_pop_front(&due)) != NULL;) {
        struct query *q = pr_list_entry(n, struct query, ready);
        (void)pr_map_del(&r->queries, q->id);
        deliver(q);
        query_free(q);
    }
    if (!r->closing && pr_list_empty(&r->ready))
        uv_idle_stop(&r->idle);
}

/* --- questions in flight --- */

static const char *type_name(enum pr_dns_type type)
{
    switch (type) {
    case PR_DNS_A:
        return "a";
    case PR_DNS_AAAA:
        return "aaaa";
    case PR_DNS_MX:
        return "mx";
    case PR_DNS_NS:
        return "ns";
    case PR_DNS_PTR:
        return "ptr";
    case PR_DNS_SOA:
        return "soa";
    case PR_DNS_CNAME:
        return "cname";
    case PR_DNS_TLSA:
        return "tlsa";
    case PR_DNS_TXT:
        return "txt";
    }
    pr_unreachable();
}

/* Results of c-ares without a packet. */
static struct pr_dns_reply reply_of_ares(int status)
{
    switch (status) {
    case ARES_ETIMEOUT:
        return (struct pr_dns_reply){.status = PR_DNS_TEMP, .error = "no reply from the server"};
    case ARES_ECONNREFUSED: /* no server there, or each one failed or refused */
        return (struct pr_dns_reply){.status = PR_DNS_TEMP, .error = "no name server accepted the question"};
    default:
        return (struct pr_dns_reply){.status = PR_DNS_TEMP, .error = "question failed"};
    }
}

static void leave_fresh(struct question *q)
{
    if (pr_list_linked(&q->link))
        q->resolver->n_fresh--;
    pr_list_remove(&q->link);
}

static void send_waiting(struct pr_resolver *r);

void pr_resolver_conclude(struct question *q, struct dns_record *rec)
{
    struct pr_resolver *r = q->resolver;
    struct pr_slice key = pr_slice(q->key, q->key_len);
    if (r->o.on_query != NULL && !(r->denials.asking && q->key_len == 1))
        r->o.on_query(r->o.on_query_data, type_name(q->type), rec->status, pr_clock_us() - q->started_us);
    (void)pr_map_del_str(&r->questions, key);
    pr_dns_cache_put(&r->cache, key, rec);
    for (struct pr_list *n; (n = pr_list_pop_front(&q->parts)) != NULL;)
        part_done(r, pr_list_entry(n, struct part, link), rec, false);
    pr_dns_record_unref(rec);
    if (pr_map_count(&r->questions) == 0)
        uv_timer_stop(&r->tick);
    pr_free(q);
}

static void question_done(struct question *q, struct pr_dns_reply *reply)
{
    struct pr_resolver *r = q->resolver;
    struct dns_record *rec = new_record(r, reply, q->type);
    leave_fresh(q);
    if (!pr_resolver_denials_hold(q, rec))
        pr_resolver_conclude(q, rec);
    send_waiting(r);
}

void pr_resolver_ask_again(struct question *q)
{
    pr_list_push_back(&q->resolver->waiting, &q->link);
    q->resolver->n_waiting++;
    send_waiting(q->resolver);
}

static void parse_reply(const struct question *q, struct pr_slice packet, struct pr_dns_reply *ret)
{
    pr_dns_parse(packet, pr_slice(q->key + 1, q->key_len - 1), q->type, q->key[0] == KEY_ANY_MX, ret);
}

static void send_question(struct question *q);

void pr_resolver_ares_done(struct question *q, int status, struct pr_slice packet)
{
    if (q->resolver->closing) {
        pr_free(q);
        return;
    }
    struct pr_dns_reply reply;
    (void)pr_map_del(&q->resolver->ids, q->id);
    bool changed = status == ARES_EDESTRUCTION || q->trusting != q->resolver->trusted; /* the servers, or our trust in them */
    if (changed || (status == ARES_ECONNREFUSED && q->sends < q->resolver->o.tries)) {
        send_question(q);
        return;
    }
    if ((status == ARES_EBADNAME || status == ARES_ETIMEOUT || (status == ARES_EBADRESP && packet.len == 0)) && pr_resolver_direct_ask(q))
        return;
    /* A refusal (NXDOMAIN, NODATA, SERVFAIL ...) may come with its packet, which says more than the status. */
    reply = reply_of_ares(status);
    if (packet.len > 0) {
        pr_dns_pace_answered(&q->resolver->rate, pr_clock_now().mono.ms, 0);
        parse_reply(q, packet, &reply);
    }
    question_done(q, &reply);
    pr_dns_reply_fini(&reply);
}

void pr_resolver_direct_done(struct question *q, struct pr_slice packet)
{
    struct pr_dns_reply reply = reply_of_ares(ARES_ETIMEOUT);
    if (q->resolver->closing) {
        pr_free(q);
    } else if (q->trusting != q->resolver->trusted) {
        send_question(q);
    } else {
        if (packet.len > 0)
            parse_reply(q, packet, &reply);
        question_done(q, &reply);
        pr_dns_reply_fini(&reply);
    }
}

/* RFC 1035 4.1, with the OPT record of RFC 6891 6.1.2. A server tells whether it has validated only if the question has the AD
 * bit (RFC 6840 5.7). */
void pr_resolver_write_packet(const struct question *q, uint16_t id, struct pr_buf *out)
{
    enum { RECURSION_DESIRED = 0x0100, AUTHENTIC_DATA = 0x0020, CLASS_IN = 1, TYPE_OPT = 41 };
    const uint16_t header[] = {id, (uint16_t)(RECURSION_DESIRED | (q->trusting ? AUTHENTIC_DATA : 0)), 1, 0, 0, 1};
    const uint16_t opt[] = {TYPE_OPT, EDNS_BYTES, 0, 0, 0};
    for (size_t i = 0; i < PR_ARRAY_LEN(header); i++)
        pr_buf_be16(out, header[i]);
    for (struct pr_slice rest = pr_slice(q->key + 1, q->key_len - 1); rest.len > 0;) {
        struct pr_slice label = pr_slice_cut(rest, '.', &rest);
        pr_buf_char(out, (char)label.len);
        pr_buf_add(out, label);
    }
    pr_buf_char(out, 0);
    pr_buf_be16(out, (uint16_t)q->type);
    pr_buf_be16(out, CLASS_IN);
    pr_buf_char(out, 0);
    for (size_t i = 0; i < PR_ARRAY_LEN(opt); i++)
        pr_buf_be16(out, opt[i]);
}

static void send_question(struct question *q)
{
    struct pr_buf packet = {0};
    q->trusting = q->resolver->trusted;
    if (q->resolver->first.suspect && pr_resolver_direct_ask(q))
        return;
    q->sends++;
    do /* c-ares 1.18 tells its questions apart by this alone */
        pr_random_bytes(&q->id, sizeof q->id);
    while (pr_map_get(&q->resolver->ids, q->id) != NULL);
    (void)pr_map_put(&q->resolver->ids, q->id, q);
    pr_resolver_write_packet(q, q->id, &packet);
    pr_resolver_ares_send(q, pr_buf_slice(&packet));
    pr_buf_fini(&packet);
}

static void on_pace(uv_timer_t *t)
{
    send_waiting(t->data);
}

/* c-ares may answer at once, which leads here again: the first call goes on. */
static void send_waiting(struct pr_resolver *r)
{
    uint64_t now_ms = pr_clock_now().mono.ms;
    struct pr_list *n;
    if (r->sending || pr_list_empty(&r->waiting))
        return;
    r->sending = true;
    while ((n = pr_list_first(&r->fresh)) != NULL && now_ms - pr_list_entry(n, struct question, link)->sent_ms >= FRESH_MS)
        leave_fresh(pr_list_entry(n, struct question, link));
    while (r->n_fresh < FRESH_MAX && r->n_waiting > 0 && pr_dns_pace_take(&r->rate, now_ms, 0)) {
        /* Most turns go to the newest, or a login code would wait behind a mailing at each of its steps. */
        bool newest = r->rate.second.sent % OLDEST_EVERY != 0;
        struct question *q = pr_list_entry(newest ? r->waiting.prev : r->waiting.next, struct question, link);
        pr_list_remove(&q->link);
        r->n_waiting--;
        q->sends = 0;
        q->sent_ms = now_ms;
        pr_list_push_back(&r->fresh, &q->link);
        r->n_fresh++;
        send_question(q);
    }
    r->sending = false;
    if (!pr_list_empty(&r->waiting))
        uv_timer_start(&r->pace, on_pace, r->rate.per_s != 0 ? TICK_MIN_MS : FRESH_MS, 0);
}

static void on_tick(uv_timer_t *t)
{
    struct pr_resolver *r = t->data;
    ares_process_fd(r->channel, ARES_SOCKET_BAD, ARES_SOCKET_BAD);
}

struct dns_record *pr_resolver_own_record(struct pr_resolver *r, enum pr_dns_status status, const char *error)
{
    struct pr_dns_reply reply = {.status = status, .error = error};
    return new_record(r, &reply, PR_DNS_A);
}

static void ask(struct pr_resolver *r, struct part *p, struct pr_slice key, enum pr_dns_type type)
{
    if (key.len > 1) /* the root is also asked for from inside c-ares, where its channel must stay */
        pr_resolver_look_for_servers(r);
    struct question *q = pr_map_get_str(&r->questions, key);
    if (q != NULL) {
        pr_list_push_back(&q->parts, &p->link);
        return;
    }
    if (pr_map_count(&r->questions) >= QUESTIONS_MAX) {
        struct dns_record *rec = pr_resolver_own_record(r, PR_DNS_TEMP, "too many questions in flight");
        part_done(r, p, rec, false);
        pr_dns_record_unref(rec);
        return;
    }
    q = pr_new(struct question);
    q->resolver = r;
    q->type = type;
    q->started_us = pr_clock_us();
    q->key_len = key.len;
    memcpy(q->key, key.ptr, key.len);
    pr_list_init(&q->parts);
    pr_list_push_back(&q->parts, &p->link);
    pr_list_init(&q->link);
    pr_list_push_back(&r->waiting, &q->link);
    r->n_waiting++;
    (void)pr_map_put_str(&r->questions, key, q);
    if (!uv_is_active((uv_handle_t *)&r->tick)) {
        uint64_t ms = PR_MAX(PR_MIN((uint64_t)r->o.timeout_ms / 4, (uint64_t)TICK_MAX_MS), (uint64_t)TICK_MIN_MS);
        uv_timer_start(&r->tick, on_tick, ms, ms);
    }
    send_waiting(r);
}

static struct pr_slice make_key(char key[DNS_KEY_MAX], struct pr_slice name, enum pr_dns_type type)
{
    key[0] = (char)type;
    for (size_t k = 0; k < name.len; k++)
        key[1 + k] = pr_lower(name.ptr[k]);
    return pr_slice(key, 1 + name.len);
}

static void start_part(struct pr_resolver *r, struct query *q, size_t i, struct pr_slice name, enum pr_dns_type type)
{
    char key[DNS_KEY_MAX];
    struct pr_slice k = make_key(key, name, type);
    if (type == PR_DNS_MX && !q->for_hosts)
        key[0] = KEY_ANY_MX;
    struct dns_record *rec = pr_dns_cache_get(&r->cache, k, pr_clock_now().mono.ms);
    if (rec != NULL)
        part_done(r, &q->parts[i], rec, true);
    else
        ask(r, &q->parts[i], k, type);
}

static void refuse_part(struct pr_resolver *r, struct part *p)
{
    struct dns_record *rec = pr_resolver_own_record(r, PR_DNS_NXDOMAIN, NULL);
    part_done(r, p, rec, false);
    pr_dns_record_unref(rec);
}

/* for_hosts: the name, and those in MX records, must be names of hosts. */
static uint64_t start_query(struct pr_resolver *r, struct pr_slice name, bool for_hosts, const enum pr_dns_type *types, unsigned n,
                            pr_dns_fn fn, void *data)
{
    struct query *q = pr_new(struct query);
    bool valid = for_hosts ? pr_dns_host_valid(name) : pr_dns_name_valid(name) || (name.len == 0 && types[0] == PR_DNS_SOA);
    q->for_hosts = for_hosts;
    q->id = ++r->next_id;
    q->fn = fn;
    q->data = data;
    q->n_parts = q->waiting = n;
    pr_list_init(&q->ready);
    for (size_t i = 0; i < n; i++) {
        q->parts[i].query = q;
        pr_list_init(&q->parts[i].link);
    }
    (void)pr_map_put(&r->queries, q->id, q);
    for (size_t i = 0; i < n; i++)
        if (valid && !pr_slice_iends(name, PR_SLICE_LIT(".onion"))) /* RFC 7686 2 */
            start_part(r, q, i, name, types[i]);
        else
            refuse_part(r, &q->parts[i]);
    return q->id;
}

uint64_t pr_resolver_mx(struct pr_resolver *r, struct pr_slice name, pr_dns_fn fn, void *data)
{
    const enum pr_dns_type types[] = {PR_DNS_MX};
    return start_query(r, name, true, types, 1, fn, data);
}

bool pr_resolver_forget_mx(struct pr_resolver *r, struct pr_slice name, uint64_t age_ms)
{
    char key[DNS_KEY_MAX];
    uint64_t now_ms = pr_clock_now().mono.ms;
    if (name.len == 0 || name.len > PR_DNS_NAME_MAX)
        return false;
    struct pr_slice k = make_key(key, name, PR_DNS_MX);
    const struct dns_record *rec = pr_dns_cache_get(&r->cache, k, now_ms);
    bool old = rec != NULL && now_ms - rec->made_ms >= age_ms;
    if (old)
        pr_dns_cache_del(&r->cache, k);
    return old;
}

uint64_t pr_resolver_addr(struct pr_resolver *r, struct pr_slice name, int want, pr_dns_fn fn, void *data)
{
    const enum pr_dns_type both[] = {PR_DNS_AAAA, PR_DNS_A};
    if (want == AF_UNSPEC)
        return start_query(r, name, true, both, 2, fn, data);
    return start_query(r, name, true, want == AF_INET6 ? &both[0] : &both[1], 1, fn, data);
}

void pr_dns_reverse(const struct in6_addr *addr, struct pr_slice zone, struct pr_buf *out)
{
    const uint8_t *a = addr->s6_addr;
    if (IN6_IS_ADDR_V4MAPPED(addr))
        pr_buf_printf(out, "%u.%u.%u.%u.", a[15], a[14], a[13], a[12]);
    else
        for (unsigned i = 16; i-- > 0;)
            pr_buf_printf(out, "%x.%x.", a[i] & 15U, a[i] >> 4);
    pr_buf_add(out, zone);
}

uint64_t pr_resolver_ptr(struct pr_resolver *r, const struct in6_addr *addr, pr_dns_fn fn, void *data)
{
    const enum pr_dns_type types[] = {PR_DNS_PTR};
    struct pr_buf name = {NULL, 0, 0};
    pr_dns_reverse(addr, IN6_IS_ADDR_V4MAPPED(addr) ? PR_SLICE_LIT("in-addr.arpa") : PR_SLICE_LIT("ip6.arpa"), &name);
    uint64_t id = start_query(r, pr_buf_slice(&name), true, types, 1, fn, data);
    pr_buf_fini(&name);
    return id;
}

uint64_t pr_resolver_records(struct pr_resolver *r, enum pr_dns_type type, struct pr_slice name, pr_dns_fn fn, void *data)
{
    return start_query(r, name, false, &type, 1, fn, data);
}

uint64_t pr_resolver_root(struct pr_resolver *r, pr_dns_fn fn, void *data)
{
    const enum pr_dns_type types[] = {PR_DNS_SOA};
    return start_query(r, PR_SLICE_LIT(""), false, types, 1, fn, data);
}

void pr_resolver_trust(struct pr_resolver *r, bool trusted)
{
    if (r->closing || r->trusted == trusted)
        return;
    r->trusted = trusted;
    pr_dns_cache_fini(&r->cache);
    pr_dns_cache_init(&r->cache, r->o.cache_entries, pr_random_seed());
}

bool pr_resolver_is_busy(const struct pr_resolver *r)
{
    return r->n_waiting >= BUSY_WAITING || pr_map_count(&r->questions) >= QUESTIONS_MAX / 2;
}

void pr_resolver_cancel(struct pr_resolver *r, uint64_t query_id)
{
    struct query *q = pr_map_del(&r->queries, query_id);
    if (q != NULL)
        query_free(q);
}

/* --- opening and closing --- */

int pr_resolver_new(uv_loop_t *loop, const struct pr_resolver_options *o, struct pr_resolver **ret, char **reterr_text)
{
    struct pr_resolver *r = pr_new(struct pr_resolver);
    r->loop = loop;
    r->o = *o;
    r->o.timeout_ms = o->timeout_ms == 0 ? TIMEOUT_DEFAULT_MS : o->timeout_ms;
    r->o.tries = o->tries == 0 ? TRIES_DEFAULT : PR_MIN(o->tries, 10U);
    if (r->o.cache_entries == 0)
        r->o.cache_entries = CACHE_DEFAULT;
    if (r->o.ttl_max_ms == 0)
        r->o.ttl_max_ms = TTL_MAX_DEFAULT_MS;
    if (o->n_servers == 0) {
        r->resolv_conf = pr_strdup(o->resolv_conf == NULL ? RESOLV_CONF : o->resolv_conf);
        pr_resolver_note_servers(r);
    }
    int rc = pr_resolver_open_channel(r);
    r->o.servers = NULL; /* borrowed only until return */
    if (rc != ARES_SUCCESS) {
        struct pr_buf b;
        pr_buf_init(&b);
        pr_buf_printf(&b, "cannot set up DNS: %s", ares_strerror(rc));
        *reterr_text = pr_buf_steal(&b, NULL);
        pr_free(r->resolv_conf);
        pr_free(r);
        return PR_EINVAL;
    }
    uint64_t seed = pr_random_seed(); /* random, because peers choose the names */
    pr_dns_cache_init(&r->cache, r->o.cache_entries, seed);
    pr_map_init(&r->questions, seed);
    pr_map_init(&r->queries, seed);
    pr_map_init(&r->ids, seed);
    pr_list_init(&r->ready);
    pr_list_init(&r->watches);
    pr_list_init(&r->waiting);
    pr_list_init(&r->fresh);
    pr_list_init(&r->denials.held);
    uv_timer_init(loop, &r->tick);
    uv_timer_init(loop, &r->pace);
    uv_idle_init(loop, &r->idle);
    r->tick.data = r->pace.data = r->idle.data = r;
    r->handles = 3;
    *ret = r;
    return 0;
}

static void on_handle_closed(uv_handle_t *h) { pr_resolver_handle_closed(h->data); }

void pr_resolver_close(struct pr_resolver *r, void (*on_closed)(void *data), void *data)
{
    if (r->closing)
        return;
    r->closing = true;
    r->on_closed = on_closed;
    r->on_closed_data = data;
    size_t it = 0;
    for (struct query *q; (q = pr_map_next(&r->queries, &it, NULL)) != NULL;)
        query_free(q);
    pr_resolver_denials_close(r);
    pr_resolver_direct_close(r);
    ares_destroy(r->channel); /* also frees the questions that were sent, and closes the sockets */
    for (struct pr_list *n; (n = pr_list_pop_front(&r->waiting)) != NULL;)
        pr_free(pr_list_entry(n, struct question, link));
    pr_map_fini(&r->queries);
    pr_map_fini(&r->ids);
    pr_map_fini(&r->questions);
    pr_dns_cache_fini(&r->cache);
    uv_close((uv_handle_t *)&r->tick, on_handle_closed);
    uv_close((uv_handle_t *)&r->pace, on_handle_closed);
    uv_close((uv_handle_t *)&r->idle, on_handle_closed);
}
