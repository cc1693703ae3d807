/* The link to one scheduler node.
 *
 *   1. Sends HELLO on both lanes until each has its HELLO_OK. The bulk lane may connect later than control. The node
 *      drops what arrives there before it knows the lane, so parts of bodies wait.
 *   2. Every HELLO_OK says which shards the node leads and how much they accept. A new boot id means that the node was
 *      restarted: messages under way may be stored or not, so they are sent again with the same tokens.
 *   3. After three seconds without a message from the node the link counts as down, and the node as leading nothing.
 *      The same happens when the node does not know this client any more, or when frames were lost with a connection
 *      that was restored by itself. */
#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/net/problems.h"
#include "common/wire/version.h"
#include "ingress/shell/spool/spool_internal.h"

enum { VERSION_LOG_EVERY_MS = 10000, FAULTS_EVERY_MS = 5000 };

static void note_sent(struct spool_link *l, bool bulk, const struct wire_msg *m)
{
    pr_metric_inc2(l->spool->o.metrics, IM_BUS_MESSAGES, 1, (unsigned)m->type);
    if (!bulk)
        l->sent = m->type == WIRE_HELLO ? 0 : l->sent + 1;
}

bool ing_link_send(struct spool_link *l, bool bulk, const struct wire_msg *m, struct pr_buf *payload)
{
    struct spool *sp = l->spool;
    pr_buf_clear(&sp->header);
    pr_wire_encode(m, &sp->header, payload);
    if (pr_bus_send(bulk ? l->bulk : l->control, pr_slice("", 0), pr_buf_slice(&sp->header), payload) != 0)
        return false;
    note_sent(l, bulk, m);
    return true;
}

bool ing_link_send_shared(struct spool_link *l, bool bulk, const struct wire_msg *m, struct pr_shared *payload)
{
    struct spool *sp = l->spool;
    struct pr_buf view = pr_shared_view(payload); /* it contains the only body, so encoding adds nothing */
    pr_buf_clear(&sp->header);
    pr_wire_encode(m, &sp->header, &view);
    if (pr_bus_send_shared(bulk ? l->bulk : l->control, pr_slice("", 0), pr_buf_slice(&sp->header), payload) != 0)
        return false;
    note_sent(l, bulk, m);
    return true;
}

static void send_hello(struct spool_link *l, bool bulk)
{
    struct spool *sp = l->spool;
    struct wire_msg m = {.type = WIRE_HELLO,
                         .hello = {.role = WIRE_ROLE_INGRESS,
                                   .node_id = pr_slice_str(sp->node_id),
                                   .boot_id = sp->o.boot_id,
                                   .lane = sp->o.lane,
                                   .bulk = bulk,
                                   .http = sp->o.http}};
    (void)ing_link_send(l, bulk, &m, NULL); /* the tick repeats it */
}

void ing_link_down(struct spool_link *l, const char *why, bool restarted)
{
    struct spool *sp = l->spool;
    if (!l->up)
        return;
    l->up = l->bulk_up = false;
    pr_metric_add(sp->o.metrics, IM_BUS_PEERS, 0, 0, 0, -1);
    pr_warn(sp->o.log, "link_down", PR_U("lane", sp->o.lane), PR_S("node", l->name), PR_S("reason", why));
    ing_book_down(&sp->book, l->node, restarted);
    ing_spool_news(sp);
}

static void link_up(struct spool_link *l, const struct wire_hello_ok *h)
{
    struct spool *sp = l->spool;
    if (l->boot_id != 0 && l->boot_id != h->boot_id)
        ing_book_down(&sp->book, l->node, true); /* the node restarted while the link was down */
    l->up = true;
    l->last_faults = (pr_mono){0};
    l->boot_id = h->boot_id;
    l->received = h->frames;
    pr_metric_add(sp->o.metrics, IM_BUS_PEERS, 0, 0, 0, 1);
    pr_info(sp->o.log, "link_up", PR_U("lane", sp->o.lane), PR_S("node", l->name), PR_SL("node_id", h->node_id),
            PR_U("shards", h->n_shards));
    ing_book_up(&sp->book, l->node);
    send_hello(l, true);
}

static void take_states(struct spool_link *l, const struct wire_hello_ok *h)
{
    struct ing_word words[ING_SHARDS_MAX];
    size_t n = PR_MIN(h->n_shards, PR_ARRAY_LEN(words));
    for (size_t i = 0; i < n; i++) {
        const struct wire_shard_state *s = &h->shards[i];
        words[i] = (struct ing_word){.shard = s->shard,
                                     .term = s->term,
                                     .leads = s->leader,
                                     .admission = s->admission,
                                     .queued = s->queued,
                                     .window = s->window_bytes};
    }
    ing_book_say(&l->spool->book, l->node, words, n);
}

/* The versions do not fit: the node refuses us too, or will, so none of its reports count. */
static void refuse_version(struct spool_link *l, const struct wire_hello_ok *h)
{
    pr_mono now = pr_clock_now().mono;
    if (now.ms >= l->next_version_log.ms) {
        l->next_version_log = pr_mono_add(now, VERSION_LOG_EVERY_MS);
        pr_warn(l->spool->o.log, "node_version_refused", PR_S("node", l->name), PR_U("version", h->version),
                PR_U("oldest", WIRE_VERSION_OLDEST), PR_U("newest", WIRE_VERSION));
    }
    ing_link_down(l, "version", true);
}

/* Our state and the node's differ: restart the link. */
static void begin_anew(struct spool_link *l, const char *why, bool restarted)
{
    ing_link_down(l, why, restarted);
    send_hello(l, false);
}

/* On the control lane only, which keeps shard reports and answers in order. */
static void on_hello_ok(struct spool_link *l, const struct wire_hello_ok *h)
{
    if (!pr_wire_version_supported(h->version)) {
        refuse_version(l, h);
        return;
    }
    if (l->up && h->boot_id != l->boot_id)
        begin_anew(l, "node restarted", true);
    else if (l->up && h->unknown)
        begin_anew(l, "forgotten", false);
    if (h->unknown)
        return; /* the next HELLO has been sent already */
    if (!l->up)
        link_up(l, h);
    if (h->frames != 0 && h->frames != l->received) {
        pr_metric_inc1(l->spool->o.metrics, IM_BUS_DROPPED, IM_DROP_LOST);
        begin_anew(l, "frames lost", false);
        return;
    }
    l->received++;
    pr_wire_detour_node(&l->detour, h->boot_id, h->feature_level);
    l->counts_rates = h->counts_rates;
    l->holds = h->holds;
    l->keeps_times = h->feature_level >= WIRE_LEVEL_ANYWHERE;
    l->keeps_notes = h->keeps_notes;
    take_states(l, h);
    ing_spool_news(l->spool);
}

/* Comes in answer to our HELLO, or to a message that the node dropped because it does not know this socket. */
static void on_bulk_hello_ok(struct spool_link *l, const struct wire_hello_ok *h)
{
    bool known = !h->unknown;
    if (!l->up || h->boot_id != l->boot_id || (known && l->bulk_up))
        return;
    l->bulk_up = known;
    if (!known)
        send_hello(l, true);
    ing_parts_on_bulk(l, known);
}

static void dispatch(struct spool_link *l, bool bulk, const struct wire_msg *m)
{
    if (m->type == WIRE_HELLO_OK && bulk)
        on_bulk_hello_ok(l, &m->hello_ok);
    else if (m->type == WIRE_HELLO_OK)
        on_hello_ok(l, &m->hello_ok);
    else if (m->type == WIRE_ENQUEUE_ACK)
        ing_batch_on_ack(l, &m->enqueue_ack);
    else if (m->type == WIRE_PART_ACK)
        ing_parts_on_ack(l, &m->part_ack);
    else if (m->type == WIRE_RATE_GRANT && !bulk)
        l->spool->o.on_rate_grant(l->spool->o.data, &m->rate_grant);
    else if (m->type == WIRE_NOTES && !bulk)
        l->spool->o.on_notes(l->spool->o.data, &m->notes);
    else
        pr_metric_inc1(l->spool->o.metrics, IM_BUS_DROPPED, IM_DROP_TYPE);
}

/* Handles the message completely; keeps nothing of the frame. */
static void on_message(void *data, struct pr_bus *bus, struct pr_bus_msg *msg)
{
    struct spool_link *l = data;
    struct pr_arena arena = {NULL, 0, 0};
    struct wire_msg m;
    bool bulk = bus == l->bulk;
    if (pr_wire_decode(pr_bus_msg_header(msg), pr_bus_msg_payload(msg), &arena, &m) != 0) {
        pr_metric_inc1(l->spool->o.metrics, IM_BUS_DROPPED, IM_DROP_DECODE);
        l->received += bus == l->control;
    } else if (bus == l->scout) {
        if (m.type == WIRE_HELLO_OK)
            pr_wire_detour_scout_answered(&l->detour, m.hello_ok.boot_id, pr_clock_now().mono);
    } else {
        pr_metric_inc2(l->spool->o.metrics, IM_BUS_MESSAGES, 0, (unsigned)m.type);
        if (!bulk) {
            l->last_sign = pr_clock_now().mono;
            pr_wire_detour_heard(&l->detour, l->last_sign);
        }
        l->received += !bulk && m.type != WIRE_HELLO_OK; /* on_hello_ok counts those itself */
        dispatch(l, bulk, &m);
    }
    pr_arena_fini(&arena);
    pr_bus_msg_free(msg);
}

static void send_heartbeat(struct spool_link *l, pr_mono now)
{
    const struct spool_options *o = &l->spool->o;
    struct pr_buf faults = {0}, problems = {0};
    if (o->lane == 0)
        pr_problems_json(o->log, &problems);
    if (o->sender_faults != NULL && pr_mono_since(now, l->last_faults) >= FAULTS_EVERY_MS) {
        o->sender_faults(o->data, &faults);
        l->last_faults = now;
    }
    const struct wire_msg beat = {.type = WIRE_HEARTBEAT, .heartbeat = {l->sent, pr_buf_slice(&faults), pr_buf_slice(&problems)}};
    l->last_heartbeat = now;
    if (!ing_link_send(l, false, &beat, NULL))
        ing_link_down(l, "disconnected", false);
    pr_buf_fini(&faults);
    pr_buf_fini(&problems);
}

void ing_link_tick(struct spool_link *l, pr_mono now)
{
    if (l->control == NULL || l->bulk == NULL)
        return;
    ing_link_detour_tick(l, now);
    if (l->up && pr_mono_since(now, l->last_sign) > SPOOL_SILENT_MS)
        ing_link_down(l, "silent", false);
    if (!l->up || !l->bulk_up || pr_mono_since(now, l->last_hello) >= SPOOL_HELLO_MS) {
        l->last_hello = now;
        if (!l->up)
            send_hello(l, false);
        send_hello(l, true);
    }
    if (l->up && pr_mono_since(now, l->last_heartbeat) >= SPOOL_HEARTBEAT_MS)
        send_heartbeat(l, now);
}

void ing_link_close(struct spool_link *l)
{
    if (l->up)
        pr_metric_add(l->spool->o.metrics, IM_BUS_PEERS, 0, 0, 0, -1);
    l->up = l->bulk_up = false;
    if (l->control != NULL)
        pr_bus_close(l->control, ing_spool_on_socket_closed, l->spool);
    if (l->bulk != NULL)
        pr_bus_close(l->bulk, ing_spool_on_socket_closed, l->spool);
    if (l->scout != NULL)
        pr_bus_close(l->scout, ing_spool_on_socket_closed, l->spool);
    l->control = l->bulk = l->scout = NULL;
    l->detour = (struct wire_detour){.taken = false};
}

/* The routing id is "i:node:boot:lane[:bulk]", at most 64 octets. */
int ing_link_socket(struct spool_link *l, bool bulk, bool detour, bool lasting, struct pr_bus **ret)
{
    enum { NODE_MAX = 30 };
    struct spool *sp = l->spool;
    struct pr_buf id = {NULL, 0, 0};
    char *text = NULL;
    const struct spool_link *to = detour ? &sp->links[l->detour.via] : l;
    const char *address = bulk ? to->bulk_address : to->address;
    if (lasting)
        pr_buf_printf(&id, "i:%.*s:%016llx:%u%s", NODE_MAX, sp->node_id, (unsigned long long)sp->o.boot_id, sp->o.lane,
                      bulk ? ":bulk" : "");
    else
        pr_wire_detour_identity(detour ? l->name : NULL, pr_random_seed(), &id);
    int rc = pr_bus_connect(sp->o.ctx, sp->loop, address, pr_buf_slice(&id), on_message, l, ret, &text);
    if (rc == 0)
        sp->open_sockets++;
    else
        pr_error(sp->o.log, "bus_connect_failed", PR_S("address", address), PR_S("error", text == NULL ? "" : text));
    pr_free(text);
    pr_buf_fini(&id);
    return rc;
}

int ing_link_open(struct spool_link *l)
{
    int rc = ing_link_socket(l, false, false, true, &l->control);
    if (rc == 0)
        rc = ing_link_socket(l, true, false, true, &l->bulk);
    if (rc != 0)
        ing_link_close(l);
    return rc;
}
