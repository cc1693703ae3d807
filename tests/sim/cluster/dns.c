/* The name servers, in place of c-ares' sockets. Each sink has one mail exchanger; other names have only an address. */
#include "common/net/dns/resolver_internal.h"
#include "deliverer/shell/checkup/checkup.h"
#include "system.h"

enum { HEADER_BYTES = 12, OPT_BYTES = 11, POINTER_TO_QUESTION = 0xc00c };
enum { FIRST_TRY_US = 2 * SECOND_US, LAST_TRY_US = 8 * SECOND_US, TIMEOUT_US = 14 * SECOND_US };

struct lookup {
    struct pr_list link;
    struct question *question; /* NULL: its resolver was closed */
    ares_channel channel;
    struct sim_loop *loop;
    int status;
    struct pr_buf reply;
};

static struct pr_list lookups = {&lookups, &lookups};

/* These name servers have none of our own records. */
WRAP(struct dlv_checkup *, dlv_checkup_new, struct pr_log *log) { return NULL; }

static void write_record(struct world *w, enum pr_dns_type type, struct pr_slice name, struct pr_buf *out)
{
    bool of_sink = pr_slice_iends(name, PR_SLICE_LIT(".test"));
    if (type == PR_DNS_A)
        pr_buf_be32(out, SINK_NETWORK + (of_sink ? sink_named(w, name) : SINKS));
    if (type != PR_DNS_MX || !of_sink)
        return;
    pr_buf_be16(out, 10);
    pr_buf_str(out, "\2mx");
    for (struct pr_slice rest = pr_slice_str(w->ledger->sinks[domain_sink(w, name)].name); rest.len > 0;) {
        struct pr_slice label = pr_slice_cut(rest, '.', &rest);
        pr_buf_char(out, (char)label.len);
        pr_buf_add(out, label);
    }
    pr_buf_char(out, 0);
}

static void write_reply(struct world *w, const struct question *q, struct pr_slice packet, struct pr_buf *out)
{
    struct pr_buf record = {0};
    write_record(w, q->type, pr_slice(q->key + 1, q->key_len - 1), &record);
    const uint16_t header[] = {q->id, 0x8180, 1, record.len > 0, 0, 0};
    const uint16_t answer[] = {POINTER_TO_QUESTION,     (uint16_t)q->type,   1, 0,
                               w->plan.moves ? 1 : 300, (uint16_t)record.len};
    for (size_t i = 0; i < PR_ARRAY_LEN(header); i++)
        pr_buf_be16(out, header[i]);
    pr_buf_append(out, packet.ptr + HEADER_BYTES, packet.len - HEADER_BYTES - OPT_BYTES);
    for (size_t i = 0; record.len > 0 && i < PR_ARRAY_LEN(answer); i++)
        pr_buf_be16(out, answer[i]);
    pr_buf_add(out, pr_buf_slice(&record));
    pr_buf_fini(&record);
}

static void receive(void *data)
{
    struct lookup *l = data;
    pr_list_remove(&l->link);
    if (l->question != NULL)
        pr_resolver_ares_done(l->question, l->status, pr_buf_slice(&l->reply));
    pr_buf_fini(&l->reply);
    pr_free(l);
}

static void arrive(struct world *w, void *lookup, uint64_t value)
{
    loop_post(((struct lookup *)lookup)->loop, receive, lookup);
}

/* c-ares asks three times, and doubles its wait. Name servers that are back by then answer. */
static void ask_again(struct world *w, void *lookup, uint64_t waited_us)
{
    struct lookup *l = lookup;
    if (waited_us == LAST_TRY_US) {
        l->status = ARES_ETIMEOUT;
        pr_buf_clear(&l->reply);
    } else if (w->running->ill == ILL_RESOLVER_SILENT) {
        after(w, w->running, 2 * waited_us, ask_again, l, 2 * waited_us);
        return;
    }
    arrive(w, l, 0);
}

void pr_resolver_ares_send(struct question *q, struct pr_slice packet)
{
    struct world *w = the_world();
    const enum lane_ill ill = w->running->ill;
    struct lookup *l = pr_new(struct lookup);
    *l = (struct lookup){.question = q, .channel = q->resolver->channel, .loop = loop_of(q->resolver->loop)};
    if (w->faults && chance(w, 5000))
        l->status = ARES_ETIMEOUT;
    else if (ill == ILL_RESOLVER_REFUSES || ill == ILL_NO_FILES || (w->faults && chance(w, 20000)))
        l->status = ARES_ECONNREFUSED;
    else
        write_reply(w, q, packet, &l->reply);
    pr_list_push_back(&lookups, &l->link);
    if (ill == ILL_RESOLVER_SILENT)
        after(w, w->running, FIRST_TRY_US, ask_again, l, FIRST_TRY_US);
    else
        after(w, w->running, l->status == ARES_ETIMEOUT ? TIMEOUT_US : between(w, 100, 1000), arrive, l, 0);
}

bool pr_resolver_direct_ask(struct question *q) { return false; }

WRAP(void, ares_destroy, ares_channel channel)
{
    struct pr_list *it, *tmp;
    pr_list_foreach (it, tmp, &lookups) {
        struct lookup *l = pr_list_entry(it, struct lookup, link);
        if (l->channel != channel || l->question == NULL)
            continue;
        pr_resolver_ares_done(l->question, ARES_EDESTRUCTION, PR_SLICE_LIT(""));
        l->question = NULL;
    }
    REAL(ares_destroy)(channel);
}
