#include "common/link/link.h"

#include <inttypes.h>

#include "common/base/alloc.h"
#include "common/base/tick/tick.h"
#include "common/link/customers_lane.h"
#include "common/link/idle.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "common/wire/version.h"

enum { HEARTBEAT_MS = 1000, REOPEN_MS = 1000, VERSION_LOG_EVERY_MS = 10000, PROBLEM_MS = 3000, NODE_IN_IDENTITY = 20 };
enum { SOURCES_AGAIN_MS = 10000 }; /* a node forgets a source after 30 s */
enum { ROSTER_LOOK_MS = 1000, HELPERS_MAX = 32 /* detours go through the first nodes */ };

const char *const pr_link_loss_names[PR_LINK_LOSS_NR] = {
    [PR_LINK_SILENT] = "silent",
    [PR_LINK_DISCONNECTED] = "disconnected",
    [PR_LINK_FORGOTTEN] = "forgotten",
    [PR_LINK_FRAMES_LOST] = "frames lost",
    [PR_LINK_RENEWED] = "renewed",
    [PR_LINK_RESTARTED] = "node restarted",
    [PR_LINK_VERSION] = "version",
    [PR_LINK_DETOUR] = "going through another node",
    [PR_LINK_DIRECT] = "going direct again",
    [PR_LINK_MOVED] = "another address",
    [PR_LINK_UNLISTED] = "not listed any more",
};

/* ---- sending ---- */

static struct pr_slice encode(struct pr_links *s, const struct wire_msg *m, struct pr_buf *payload)
{
    pr_buf_clear(&s->header);
    pr_wire_encode(m, &s->header, payload);
    return pr_buf_slice(&s->header);
}

static bool count_sent(struct pr_link *l, bool bulk, const struct wire_msg *m, bool sent)
{
    const struct pr_links *s = l->set;
    if (!sent && s->role->unsent != NULL)
        s->role->unsent(s->data);
    if (sent)
        pr_metric_inc2(s->metrics, s->role->metrics.messages, 1, (unsigned)m->type);
    if (m->type != WIRE_HELLO && m->type != WIRE_HEARTBEAT)
        pr_link_idle_used(l, pr_clock_now().mono);
    l->bulk_used = l->bulk_used || (bulk && m->type != WIRE_HELLO);
    if (sent && !bulk)
        l->sent = m->type == WIRE_HELLO ? 0 : l->sent + 1;
    return sent;
}

bool pr_link_send(struct pr_link *l, bool bulk, const struct wire_msg *m, struct pr_buf *payload)
{
    struct pr_bus *bus = bulk ? l->bulk : l->control;
    struct pr_slice header = encode(l->set, m, payload);
    return count_sent(l, bulk, m, bus != NULL && pr_bus_send(bus, PR_SLICE_LIT(""), header, payload) == 0);
}

bool pr_link_send_shared(struct pr_link *l, bool bulk, const struct wire_msg *m, struct pr_shared *payload)
{
    struct pr_bus *bus = bulk ? l->bulk : l->control;
    struct pr_buf view = pr_shared_view(payload); /* it contains the only body, so encoding adds nothing */
    struct pr_slice header = encode(l->set, m, &view);
    return count_sent(l, bulk, m, bus != NULL && pr_bus_send_shared(bus, PR_SLICE_LIT(""), header, payload) == 0);
}

/* A long list of sources goes only on bulk, and only now and then while it stays the same. */
static void shorten_sources(struct pr_link *l, struct wire_hello *h, pr_mono now)
{
    uint64_t digest = h->sources_digest;
    if (h->n_sources <= WIRE_SOURCES_SHORT_MAX || !h->bulk) {
        h->n_sources = PR_MIN(h->n_sources, (size_t)WIRE_SOURCES_SHORT_MAX);
        h->sources_digest = l->sources_told = 0;
    } else if (l->bulk_up && l->sources_told == digest && now.ms < l->next_sources.ms) {
        h->n_sources = 0;
    } else {
        l->sources_told = digest;
        l->next_sources = pr_mono_add(now, SOURCES_AGAIN_MS);
    }
}

static void send_hello(struct pr_link *l, bool bulk, pr_mono now)
{
    const struct pr_links *s = l->set;
    struct pr_arena arena = {0};
    struct wire_msg m = {.type = WIRE_HELLO,
                         .hello = {.role = s->role->role,
                                   .node_id = s->node_id,
                                   .boot_id = s->boot_id,
                                   .lane = s->lane,
                                   .bulk = bulk,
                                   .http = s->http}};
    if (s->role->hello != NULL)
        s->role->hello(s->data, &m.hello, &arena);
    shorten_sources(l, &m.hello, now);
    bool settled = pr_link_send(l, bulk, &m, NULL) && bulk && l->bulk_up;
    *(bulk ? &l->next_bulk_hello : &l->next_hello) =
        settled ? pr_tick_after(now, s->role->bulk_hello_ms) : pr_mono_add(now, s->role->hello_ms);
    pr_arena_fini(&arena);
}

static void send_heartbeat(struct pr_link *l, bool idle, bool pong)
{
    const struct pr_links *s = l->set;
    struct pr_buf faults = {0}, problems = {0}, padding = {0};
    if (l->bulk_used) /* a stuck bulk socket would go unnoticed, so the same fault must stop this one */
        pr_wire_detour_pad(&padding);
    l->bulk_used = false;
    if (s->lane == 0)
        pr_problems_json(s->log, &problems);
    if (s->role->heartbeat != NULL)
        s->role->heartbeat(s->data, l, &faults);
    struct pr_roster *roster = s->lane == 0 ? pr_bus_roster(s->ctx) : NULL;
    struct pr_slice known = roster != NULL ? roster->head : pr_slice_str(s->lane == 0 ? "none" : NULL);
    const struct wire_msg m = {.type = WIRE_HEARTBEAT,
                               .heartbeat = {l->sent, pr_buf_slice(&faults), pr_buf_slice(&problems), known, idle,
                                             l->answered, pong, s->unacked_ms}};
    if (!pr_link_send(l, false, &m, &padding))
        pr_link_lose(l, PR_LINK_DISCONNECTED);
    pr_roster_unref(roster);
    pr_buf_fini(&faults);
    pr_buf_fini(&problems);
    pr_buf_fini(&padding);
}

static void ping_scout(struct pr_link *l, bool padded)
{
    static const struct wire_msg ping = {.type = WIRE_HEARTBEAT};
    struct pr_buf padding = {0};
    if (padded)
        pr_wire_detour_pad(&padding);
    (void)!pr_bus_send(l->scout, PR_SLICE_LIT(""), encode(l->set, &ping, NULL), &padding);
}

/* ---- up and down ---- */

static void set_up(struct pr_link *l, bool up)
{
    if (l->up != up)
        pr_metric_add(l->set->metrics, l->set->role->metrics.peers, 0, 0, 0, up ? 1 : -1);
    if (!up)
        pr_customers_link_down(l->set->customers, l);
    l->up = up;
    l->bulk_up = false;
}

static void go_down(struct pr_link *l, enum pr_link_loss why)
{
    bool was_up = l->up;
    set_up(l, false);
    l->next_hello = (pr_mono){0};
    l->set->role->down(l->set->data, l, why, was_up);
}

void pr_link_lose(struct pr_link *l, enum pr_link_loss why)
{
    if (l->set->role->renews) {
        l->broken = true;
        l->loss = why;
    } else {
        go_down(l, why);
        send_hello(l, false, pr_clock_now().mono);
    }
}

static void go_up(struct pr_link *l, const struct wire_hello_ok *h, pr_mono now)
{
    bool restarted = l->boot_id != 0 && l->boot_id != h->boot_id;
    set_up(l, true);
    l->boot_id = h->boot_id;
    l->received = h->frames;
    l->ups++;
    l->answered = 0;
    l->idle.is = false;
    l->idle.used = l->last_beat = l->next_heartbeat = now;
    l->set->role->up(l->set->data, l, h, restarted);
    send_hello(l, true, now);
}

/* ---- receiving ---- */

/* The versions do not fit: the node refuses us too, or will, so none of its reports count. */
static void refuse_version(struct pr_link *l, const struct wire_hello_ok *h, pr_mono now)
{
    if (now.ms >= l->next_version_log.ms) {
        l->next_version_log = pr_mono_add(now, VERSION_LOG_EVERY_MS);
        l->set->role->version_refused(l->set->data, l, h->version);
    }
    if (l->up)
        go_down(l, PR_LINK_VERSION);
}

static void refuse_level(struct pr_link *l)
{
    char subject[PR_PROBLEM_SUBJECT_MAX];
    (void)snprintf(subject, sizeof subject, "old scheduler %s", l->name);
    pr_problem(l->set->log, PR_PROBLEM_LINK_DOWN, pr_slice_str(subject), WIRE_TOO_OLD_MS,
               "The scheduler %s " WIRE_TOO_OLD, l->name);
    if (l->up)
        go_down(l, PR_LINK_VERSION);
}

/* On control only, which keeps the reports about shards and the answers in order. */
static void on_hello_ok(struct pr_link *l, const struct wire_hello_ok *h, pr_mono now)
{
    const struct pr_links *s = l->set;
    if (!pr_wire_version_supported(h->version)) {
        refuse_version(l, h, now);
        return;
    }
    l->too_old = h->feature_level < WIRE_LEVEL_OLDEST;
    if (l->too_old) {
        refuse_level(l);
        return;
    }
    if (l->up && h->boot_id != l->boot_id) { /* it knows nothing of the old session, so the sockets may stay */
        go_down(l, PR_LINK_RESTARTED);
        send_hello(l, false, now);
    } else if (l->up && h->unknown) {
        pr_link_lose(l, PR_LINK_FORGOTTEN);
    }
    if (h->unknown)
        return; /* perhaps our HELLO is still on its way */
    if (!l->up)
        go_up(l, h, now);
    bool lost = h->frames != 0 && h->frames != l->received;
    l->received++;
    if (lost) {
        pr_metric_inc1(s->metrics, s->role->metrics.dropped, s->role->metrics.lost);
        pr_link_lose(l, PR_LINK_FRAMES_LOST);
        return;
    }
    pr_wire_detour_node(&l->detour, h->boot_id);
    pr_customers_state(s->customers, l, &h->customers, now);
    pr_link_idle_heard(l, h, now);
    s->role->shards(s->data, l, h);
    struct pr_roster *roster;
    if (h->roster.len > 0 && pr_roster_parse(h->roster, &roster) == 0)
        pr_bus_learn(s->ctx, roster);
    if (l->up && h->question != l->answered) {
        pr_customers_require(s->customers, h->customers.revision, now);
        l->answered = h->question;
        send_heartbeat(l, l->idle.is, h->ping);
    } else if (l->up && h->ping) {
        send_heartbeat(l, l->idle.is, true);
    }
}

/* Comes in answer to our HELLO, or to a message that the node dropped because it does not know this socket. */
static void on_bulk_hello_ok(struct pr_link *l, const struct wire_hello_ok *h, pr_mono now)
{
    if (!l->up || h->boot_id != l->boot_id || l->bulk_up != h->unknown)
        return;
    l->bulk_up = !h->unknown;
    if (h->unknown)
        send_hello(l, true, now);
    l->set->role->bulk(l->set->data, l);
}

/* True: the role has taken over the frame. */
static bool dispatch(struct pr_link *l, const struct pr_bus *bus, const struct wire_msg *m, struct pr_bus_msg *frame)
{
    const struct pr_links *s = l->set;
    pr_mono now = pr_clock_now().mono;
    bool bulk = bus == l->bulk;
    if (bus == l->scout) {
        if (m->type == WIRE_HELLO_OK && m->hello_ok.ping) /* small frames pass, and large ones must too */
            ping_scout(l, true);
        else if (m->type == WIRE_HELLO_OK)
            pr_wire_detour_scout_answered(&l->detour, m->hello_ok.boot_id, now);
        return false;
    }
    pr_metric_inc2(s->metrics, s->role->metrics.messages, 0, (unsigned)m->type);
    if (!bulk) {
        l->heard = now;
        pr_wire_detour_heard(&l->detour, now);
    }
    if (m->type == WIRE_HELLO_OK) {
        (bulk ? on_bulk_hello_ok : on_hello_ok)(l, &m->hello_ok, now);
        return false;
    }
    if (l->too_old)
        return false;
    l->received += !bulk;
    pr_link_idle_used(l, now);
    if (m->type == WIRE_CUSTOMERS) {
        pr_customers_answers(s->customers, l, &m->customers, now);
        return false;
    }
    s->role->message(s->data, l, bulk, m, frame);
    return true;
}

static void on_frame(void *data, struct pr_bus *bus, struct pr_bus_msg *frame)
{
    struct pr_link *l = data;
    const struct pr_links *s = l->set;
    struct pr_arena arena = {0};
    struct wire_msg m;
    bool decoded = pr_wire_decode(pr_bus_msg_header(frame), pr_bus_msg_payload(frame), &arena, &m) == 0;
    if (!decoded) {
        pr_metric_inc1(s->metrics, s->role->metrics.dropped, s->role->metrics.undecoded);
        l->received += bus == l->control;
    }
    if (!decoded || !dispatch(l, bus, &m, frame))
        pr_bus_msg_free(frame);
    pr_arena_fini(&arena);
    if (s->role->arrived != NULL)
        s->role->arrived(s->data);
}

/* ---- sockets ---- */

/* The next heartbeat would find it out too, but until then the lane would count as ready. */
static void on_connection_lost(void *data, struct pr_bus *bus)
{
    struct pr_link *l = data;
    if (bus != l->control || !l->up)
        return;
    pr_link_lose(l, PR_LINK_DISCONNECTED);
    if (l->set->role->arrived != NULL)
        l->set->role->arrived(l->set->data);
}

void pr_links_prepare(struct pr_bus_ctx *ctx)
{
    pr_bus_ctx_on_lost(ctx, on_connection_lost);
    pr_link_idle_prepare(ctx);
}

static void on_socket_closed(void *data)
{
    struct pr_links *s = data;
    if (--s->open_sockets == 0 && s->on_closed != NULL)
        s->on_closed(s->data);
}

static void close_socket(struct pr_link *l, struct pr_bus **socket)
{
    if (*socket != NULL)
        pr_bus_close(*socket, on_socket_closed, l->set);
    *socket = NULL;
}

static void close_sockets(struct pr_link *l)
{
    close_socket(l, &l->control);
    close_socket(l, &l->bulk);
    close_socket(l, &l->scout);
    l->detour = (struct wire_detour){.taken = false};
}

/* Through the node of l->detour, or direct. */
static int open_socket(struct pr_link *l, bool detour, struct pr_bus **socket)
{
    struct pr_links *s = l->set;
    const struct pr_link *to = detour ? &s->links[l->detour.via] : l;
    const char *address = socket == &l->bulk ? to->bulk_address : to->address;
    struct pr_slice node = pr_slice_head(s->node_id, NODE_IN_IDENTITY);
    struct pr_buf id = {0};
    char *text = NULL;
    if (detour || socket == &l->scout)
        pr_wire_detour_identity(detour ? l->name : NULL, pr_random_seed(), &id);
    else /* Must be short, and never used before: a scheduler under a new name would take it for the old session. */
        pr_buf_printf(&id, "%c:%.*s:%016" PRIx64 ":%u:%u:%u%s", s->role->name[0], PR_SLICE_ARG(node), s->boot_id,
                      s->lane, l->node, l->session, socket == &l->bulk ? ":bulk" : "");
    int rc = pr_bus_connect(s->ctx, s->loop, address, pr_buf_slice(&id), on_frame, l, socket, &text);
    if (rc == 0)
        s->open_sockets++;
    else
        s->role->connect_failed(s->data, address, text == NULL ? pr_strerror(rc) : text);
    pr_free(text);
    pr_buf_fini(&id);
    return rc;
}

static int open_session(struct pr_link *l, pr_mono now)
{
    l->session++;
    int rc = l->control != NULL ? 0 : open_socket(l, l->detour.taken, &l->control);
    if (rc == 0)
        rc = open_socket(l, l->detour.taken, &l->bulk);
    l->broken = rc != 0;
    l->next_open = pr_mono_add(now, l->broken ? REOPEN_MS : 0);
    return rc;
}

/* control: a socket that is open already, or NULL. */
static int renew(struct pr_link *l, enum pr_link_loss why, struct pr_bus *control, pr_mono now)
{
    go_down(l, why);
    close_socket(l, &l->control);
    close_socket(l, &l->bulk);
    l->control = control;
    return open_session(l, now);
}

/* ---- time ---- */

static uint32_t helpers_of(const struct pr_link *l, pr_mono now)
{
    uint32_t helpers = 0;
    for (uint32_t i = 0; i < PR_MIN(l->set->n, (uint32_t)HELPERS_MAX); i++) {
        const struct pr_link *other = &l->set->links[i];
        if (other != l && other->up && pr_wire_detour_can_help(&other->detour, now))
            helpers |= 1U << i;
    }
    return helpers;
}

static bool detour_step(struct pr_link *l, pr_mono now)
{
    struct pr_bus *scout = l->scout;
    switch (pr_wire_detour_next(&l->detour, helpers_of(l, now), now)) {
    case WIRE_DETOUR_NOTHING:
        return false;
    case WIRE_DETOUR_OPEN:
        (void)open_socket(l, !l->detour.taken, &l->scout);
        break;
    case WIRE_DETOUR_PING:
        if (scout != NULL)
            ping_scout(l, false);
        break;
    case WIRE_DETOUR_CLOSE:
        close_socket(l, &l->scout);
        break;
    case WIRE_DETOUR_SWITCH:
        l->scout = NULL;
        (void)renew(l, l->detour.taken ? PR_LINK_DETOUR : PR_LINK_DIRECT, scout, now);
        break;
    case WIRE_DETOUR_LEAVE:
        close_socket(l, &l->scout);
        (void)renew(l, PR_LINK_DIRECT, NULL, now);
        break;
    }
    return true;
}

static void beat(struct pr_link *l, pr_mono now)
{
    const struct pr_links *s = l->set;
    l->next_heartbeat = pr_tick_after(now, HEARTBEAT_MS);
    l->last_beat = now;
    if (l->up)
        send_heartbeat(l, pr_link_idle_begins(l, now), false);
    if (pr_wire_detour_lasts(&l->detour, now))
        pr_problem(s->log, PR_PROBLEM_LINK_DOWN, pr_slice_str(l->name), PROBLEM_MS,
                   "This %s cannot reach the scheduler %s at %s. %s through %s.", s->role->name, l->name, l->address,
                   s->role->traffic, s->links[l->detour.via].name);
}

static void tick(struct pr_link *l, pr_mono now)
{
    const struct pr_link_role *role = l->set->role;
    if (pr_link_idle_lasts(l, now))
        return;
    while (detour_step(l, now))
        continue;
    bool slept = role->renews && pr_mono_since(now, l->last_beat) > role->silence_ms;
    if (l->up && (slept || pr_mono_since(now, l->heard) > role->silence_ms))
        pr_link_lose(l, PR_LINK_SILENT);
    if (l->broken && now.ms >= l->next_open.ms)
        (void)renew(l, l->loss, NULL, now);
    if (now.ms >= (l->up ? l->next_bulk_hello : l->next_hello).ms)
        send_hello(l, l->up, now);
    if (now.ms >= l->next_heartbeat.ms)
        beat(l, now);
}

static int follow_roster(struct pr_links *s, pr_mono now);

void pr_links_tick(struct pr_links *s, pr_mono now)
{
    s->next_look = pr_tick_after(now, ROSTER_LOOK_MS);
    if (!s->closed && s->roster_changes != pr_bus_roster_changes(s->ctx))
        (void)follow_roster(s, now); /* logged, and tried again */
    for (uint32_t i = 0; i < s->n; i++)
        if (!s->links[i].unlisted)
            tick(&s->links[i], now);
    if (!s->closed)
        pr_customers_tick(s->customers, now);
}

pr_mono pr_links_deadline(const struct pr_links *s)
{
    pr_mono due =
        s->closed ? PR_MONO_NEVER : (pr_mono){PR_MIN(s->next_look.ms, pr_customers_deadline(s->customers).ms)};
    for (uint32_t i = 0; i < s->n; i++) {
        const struct pr_link *l = &s->links[i];
        if (l->unlisted)
            continue;
        due.ms = PR_MIN(due.ms, PR_MIN((l->up ? l->next_bulk_hello : l->next_hello).ms, l->next_heartbeat.ms));
        due.ms = PR_MIN(due.ms, pr_wire_detour_deadline(&l->detour).ms);
        if (l->broken)
            due.ms = PR_MIN(due.ms, l->next_open.ms);
    }
    return due;
}

bool pr_links_are_calm(const struct pr_links *s, pr_mono now)
{
    for (const struct pr_link *l = s->links; l < s->links + s->n; l++) {
        bool overdue = s->n > 1 && !l->idle.is && pr_mono_since(now, l->heard) > WIRE_CLUSTER_BEAT_MS + PR_TICK_FAST_MS;
        if (!l->unlisted && (!l->up || !l->bulk_up || l->broken || l->detour.scouting || overdue))
            return false;
    }
    return pr_customers_deadline(s->customers).ms == PR_MONO_NEVER.ms;
}

void pr_links_hello_again(struct pr_links *s, pr_mono now)
{
    for (uint32_t i = 0; i < s->n; i++)
        s->links[i].next_bulk_hello = now;
}

/* ---- the list of nodes ---- */

/* NULL: there are too many nodes. */
static struct pr_link *new_link(struct pr_links *s, const char *name)
{
    uint32_t i = s->n < PR_LINKS_MAX ? s->n++ : 0;
    while (i < s->n && s->links[i].name != NULL && !s->links[i].unlisted)
        i++;
    if (i == s->n)
        return NULL;
    struct pr_link *l = &s->links[i];
    pr_free(l->name);
    *l = (struct pr_link){.set = s,
                          .node = i,
                          .name = pr_strdup(name),
                          .address = l->address,
                          .bulk_address = l->bulk_address,
                          .session = l->session,
                          .ups = l->ups};
    return l;
}

static int set_node(struct pr_links *s, const struct pr_conf_node *n, pr_mono now)
{
    struct pr_link *l = s->links;
    while (l < s->links + s->n && strcmp(l->name, n->name) != 0)
        l++;
    bool is_new = l == s->links + s->n;
    if (is_new && (l = new_link(s, n->name)) == NULL) {
        s->role->too_many(s->data, n->name);
        return 0;
    }
    if (!is_new && !l->unlisted && strcmp(n->address, l->address) == 0 && strcmp(n->bulk_address, l->bulk_address) == 0)
        return 0;
    pr_free(l->address);
    pr_free(l->bulk_address);
    l->address = pr_strdup(n->address);
    l->bulk_address = pr_strdup(n->bulk_address);
    l->unlisted = false;
    close_sockets(l);
    return is_new ? open_session(l, now) : renew(l, PR_LINK_MOVED, NULL, now);
}

static int set_nodes(struct pr_links *s, const struct pr_conf_node *nodes, size_t n, pr_mono now)
{
    int first = 0;
    for (uint32_t i = 0; i < s->n; i++) {
        struct pr_link *l = &s->links[i];
        size_t k = 0;
        while (k < n && strcmp(nodes[k].name, l->name) != 0)
            k++;
        if (k < n || l->unlisted)
            continue;
        l->unlisted = true;
        go_down(l, PR_LINK_UNLISTED);
        close_sockets(l);
    }
    for (size_t i = 0; i < n; i++) {
        int rc = set_node(s, &nodes[i], now);
        first = first != 0 ? first : rc;
    }
    return first;
}

static int follow_roster(struct pr_links *s, pr_mono now)
{
    s->roster_changes = pr_bus_roster_changes(s->ctx);
    struct pr_roster *roster = pr_bus_roster(s->ctx);
    struct pr_conf_node *all = pr_calloc(PR_SCHEDULERS_MAX, sizeof *all);
    /* A single machine has become a cluster. After its next start, the scheduler no longer has the listed socket. */
    const char *local = pr_bus_local_scheduler(s->ctx);
    bool grown = local != NULL && roster != NULL && pr_conf_node_named(roster->nodes, roster->n, local) != NULL;
    size_t n = pr_roster_merge(s->listed, grown ? 0 : s->n_listed, roster, all);
    s->n_wanted = (unsigned)n;
    int rc = set_nodes(s, all, n, now);
    pr_free(all);
    pr_roster_unref(roster);
    return rc;
}

int pr_links_set_nodes(struct pr_links *s, const struct pr_conf_node *nodes, size_t n, pr_mono now)
{
    pr_arena_fini(&s->arena);
    pr_arena_init(&s->arena);
    s->listed = pr_arena_alloc(&s->arena, n * sizeof *s->listed);
    s->n_listed = n;
    for (size_t i = 0; i < n; i++)
        s->listed[i] = pr_conf_node_copy(&s->arena, &nodes[i]);
    return follow_roster(s, now);
}

void pr_links_close(struct pr_links *s, void (*on_closed)(void *data))
{
    s->closed = true;
    s->on_closed = on_closed;
    s->open_sockets++; /* counts this function itself: all sockets may have been closed before */
    for (uint32_t i = 0; i < s->n; i++) {
        s->links[i].unlisted = true;
        set_up(&s->links[i], false);
        close_sockets(&s->links[i]);
    }
    on_socket_closed(s);
}

void pr_links_fini(struct pr_links *s)
{
    for (uint32_t i = 0; i < s->n; i++) {
        pr_free(s->links[i].name);
        pr_free(s->links[i].address);
        pr_free(s->links[i].bulk_address);
    }
    pr_buf_fini(&s->header);
    pr_arena_fini(&s->arena);
}
