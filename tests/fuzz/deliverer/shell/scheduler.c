/* The lane's link, and a scheduler at its other end. All that the lane sends passes the real codec. */
#include "common/link/link.h"
#include "common/sys/clock.h"
#include "world.h"

enum { TERM = 1, ATTEMPTS_MAX = 2, JOBS_MAX = 40, GRANT_MS = 3600000 };

struct mail {
    struct pr_slice content, envelope, signatures;
    struct mail_rcpt rcpts[RCPTS_MAX];
    uint64_t attempt_id; /* 0: no lane has it */
    uint32_t attempts;
};

static struct scheduler {
    unsigned plan;
    struct pr_arena arena;
    struct pr_links *links;
    struct pr_buf frames;
    struct pr_slice domain;
    struct mail mails[MAILS_MAX];
    size_t n_mails, n_rcpts;
    uint64_t issued, allowed, grants;
    bool demand_changed;
} sched;

static bool planned(enum plan what) { return (sched.plan & what) != 0; }

static void make_mail(struct mail *m, unsigned number)
{
    const char *text = planned(PLAN_EIGHT_BIT) ? "Gr\303\274\303\237e" : "Greetings";
    struct pr_buf encoded = {0};
    m->content = pr_arena_format(&sched.arena,
                                 "From: ann@" SENDER_DOMAIN "\r\nSubject: %s\r\nMIME-Version: 1.0\r\n"
                                 "Content-Type: text/plain; charset=utf-8\r\n\r\n%s\r\n.\r\nThe end of %u\r\n",
                                 text, text, number);
    const struct mail_envelope e = {.sender = PR_SLICE_LIT("ann@" SENDER_DOMAIN),
                                    .envid = pr_slice_str(planned(PLAN_DSN) ? "id" : ""),
                                    .body = planned(PLAN_EIGHT_BIT) ? MAIL_BODY_8BITMIME : MAIL_BODY_7BIT,
                                    .tenant = PR_SLICE_LIT("default"),
                                    .pool = PR_SLICE_LIT("default"),
                                    .class_ = planned(PLAN_BULK) ? MAIL_CLASS_BULK : MAIL_CLASS_NORMAL,
                                    .arrival = pr_clock_now().wall,
                                    .size_bytes = m->content.len,
                                    .submitted = !planned(PLAN_RELAYED),
                                    .verp = !planned(PLAN_RELAYED)};
    pr_wire_envelope_encode(&e, &encoded);
    m->envelope = pr_arena_take(&sched.arena, &encoded);
    for (unsigned r = 0; r < sched.n_rcpts; r++)
        m->rcpts[r] = (struct mail_rcpt){
            .address = pr_arena_format(&sched.arena, "u%u%u@%.*s", number, r, PR_SLICE_ARG(sched.domain)),
            .notify = planned(PLAN_DSN) ? MAIL_NOTIFY_SUCCESS | MAIL_NOTIFY_FAILURE : 0};
}

void scheduler_begin(unsigned plan)
{
    sched = (struct scheduler){.plan = plan, .demand_changed = true};
    sched.domain = pr_slice_str(planned(PLAN_GMAIL) ? "gmail.com" : "dst.example");
    sched.n_mails = planned(PLAN_SEVERAL) ? MAILS_MAX : 1;
    sched.n_rcpts = planned(PLAN_RELAYED) ? RCPTS_MAX : 1;
    for (unsigned i = 0; i < sched.n_mails; i++)
        make_mail(&sched.mails[i], i);
}

void scheduler_end(void)
{
    pr_buf_fini(&sched.frames);
    pr_arena_fini(&sched.arena);
}

static size_t count_rcpts(const struct mail *m, enum mail_rcpt_status status)
{
    size_t n = 0;
    for (size_t r = 0; r < sched.n_rcpts; r++)
        n += m->rcpts[r].status == status;
    return n;
}

bool scheduler_awaits_result(void)
{
    bool any = false;
    for (size_t i = 0; i < sched.n_mails; i++)
        any |= sched.mails[i].attempt_id != 0;
    return any;
}

bool scheduler_has_delivered_all(void)
{
    bool all = true;
    for (size_t i = 0; i < sched.n_mails; i++)
        all &= count_rcpts(&sched.mails[i], MAIL_RCPT_DELIVERED) == sched.n_rcpts;
    return all;
}

static void tell(const struct wire_msg *m)
{
    sched.links->role->message(sched.links->data, &sched.links->links[0], false, m, NULL);
    sched.links->role->arrived(sched.links->data);
}

/* ---- jobs ---- */

static bool is_due(const struct mail *m)
{
    return m->attempt_id == 0 && m->attempts < ATTEMPTS_MAX && count_rcpts(m, MAIL_RCPT_PENDING) > 0 &&
           sched.issued < JOBS_MAX;
}

static void issue(struct mail *m)
{
    struct pr_buf group = {0};
    pr_wire_group_encode(&(struct mail_group){sched.domain, m->rcpts, sched.n_rcpts}, &group);
    m->attempt_id = ++sched.issued;
    struct wire_job job = {.msg_id = (uint64_t)(m - sched.mails) + 1,
                           .attempt_id = m->attempt_id,
                           .attempt = m->attempts + 1,
                           .destination = sched.domain,
                           .envelope = m->envelope,
                           .recipients = pr_arena_take(&sched.arena, &group),
                           .size_bytes = m->content.len,
                           .body = m->content,
                           .signed_before = m->signatures};
    sched.demand_changed = true;
    tell(&(struct wire_msg){.type = WIRE_JOB, .jobs = {0, TERM, &job, 1}});
}

static struct mail *take_back(const struct wire_attempt_ref *ref)
{
    pr_assert(ref->msg_id >= 1 && ref->msg_id <= sched.n_mails);
    struct mail *m = &sched.mails[ref->msg_id - 1];
    pr_assert(m->attempt_id == ref->attempt_id);
    m->attempt_id = 0;
    sched.demand_changed = true;
    return m;
}

static void on_result(struct wire_result *result)
{
    struct mail *m = take_back(&result->ref);
    pr_assert(result->n_rcpts == count_rcpts(m, MAIL_RCPT_PENDING));
    for (size_t i = 0; i < result->n_rcpts; i++) {
        const struct wire_rcpt_result *r = &result->rcpts[i];
        pr_assert(r->index < sched.n_rcpts && m->rcpts[r->index].status == MAIL_RCPT_PENDING);
        pr_assert(pr_no_controls(r->diagnostic) && pr_no_controls(r->enhanced));
        if (r->outcome == MAIL_OUTCOME_DELIVERED) {
            pr_assert(r->code / 100 == 2 && servers_got((unsigned)(m - sched.mails), r->index));
            m->rcpts[r->index].status = MAIL_RCPT_DELIVERED;
        } else if (r->outcome == MAIL_OUTCOME_PERM) {
            pr_assert(r->diagnostic.len > 0 && (r->code == 0 || r->code / 100 == 5));
            m->rcpts[r->index].status = MAIL_RCPT_FAILED;
        }
    }
    m->attempts++;
    m->signatures = result->signed_as.len > 0 ? result->signed_as : m->signatures;
    tell(&(struct wire_msg){.type = WIRE_RESULT_ACK, .refs = {0, TERM, &result->ref, .n = 1}});
}

static void on_gate_request(const struct wire_gate_req *request)
{
    struct gate_slot *slots = pr_arena_zalloc(&sched.arena, (request->n + 1) * sizeof *slots);
    for (size_t i = 0; i < request->n; i++)
        slots[i] = (struct gate_slot){.destination = request->items[i].destination,
                                      .pool = request->items[i].pool,
                                      .seq = ++sched.grants,
                                      .slots = PR_MIN(request->items[i].wants, planned(PLAN_PARALLEL) ? 2U : 1U),
                                      .messages_per_connection = 100,
                                      .recipients_per_message = 100};
    tell(&(struct wire_msg){.type = WIRE_GATE_GRANT,
                            .gate_grant = {0, TERM, request->t_seq, GRANT_MS, slots, request->n}});
}

static void on_frame(struct pr_slice frame)
{
    struct wire_msg m;
    int rc = pr_wire_decode(frame, PR_SLICE_LIT(""), &sched.arena, &m);
    pr_assert(rc == 0); /* or a server's words could keep a result from the queue */
    for (size_t i = 0; m.type == WIRE_CREDIT && i < m.credit.n; i++)
        sched.allowed = PR_MAX(sched.allowed, m.credit.items[i].jobs_allowed);
    for (size_t i = 0; m.type == WIRE_RESULT && !m.results.interim && i < m.results.n; i++)
        on_result(&m.results.items[i]);
    for (size_t i = 0; m.type == WIRE_RETURN && i < m.return_.n; i++)
        (void)take_back(&m.return_.items[i]);
    if (m.type == WIRE_GATE_REQ)
        on_gate_request(&m.gate_req);
}

static void beat(void)
{
    struct wire_shard_state shard = {.term = TERM, .leader = true};
    const struct wire_hello_ok hello = {.shards = &shard, .n_shards = 1};
    struct pr_link *l = &sched.links->links[0];
    if (!l->up)
        sched.links->role->up(sched.links->data, l, &hello, false);
    l->up = true;
    sched.links->role->shards(sched.links->data, l, &hello);
}

bool scheduler_step(void)
{
    struct wire_demand_item demand = {.destination = sched.domain, .weight = 1};
    struct pr_slice frames = pr_arena_take(&sched.arena, &sched.frames), frame;
    bool any = frames.len > 0 || sched.demand_changed;
    beat();
    for (uint32_t len; pr_get_le32(&frames, &len) == 0 && pr_get_bytes(&frames, len, &frame) == 0;)
        on_frame(frame);
    for (size_t i = 0; i < sched.n_mails; i++) {
        if (is_due(&sched.mails[i]) && sched.issued < sched.allowed)
            issue(&sched.mails[i]);
        demand.backlog += is_due(&sched.mails[i]);
    }
    if (sched.demand_changed)
        tell(&(struct wire_msg){.type = WIRE_DEMAND, .demand = {.term = TERM, .items = &demand, .n = 1}});
    sched.demand_changed = false;
    return any;
}

/* ---- in place of common/link/link.c and the bus ---- */

int pr_links_set_nodes(struct pr_links *s, const struct pr_conf_node *nodes, size_t n, pr_mono now)
{
    static char name[] = "scheduler";
    sched.links = s;
    s->links[0] = (struct pr_link){.set = s, .name = name};
    s->n = 1;
    return 0;
}

bool pr_link_send(struct pr_link *l, bool bulk, const struct wire_msg *m, struct pr_buf *payload)
{
    struct pr_buf header = {0};
    pr_wire_encode(m, &header, NULL);
    pr_buf_le32(&sched.frames, (uint32_t)header.len);
    pr_buf_add(&sched.frames, pr_buf_slice(&header));
    pr_buf_fini(&header);
    return true;
}

void pr_links_tick(struct pr_links *s, pr_mono now) {}
pr_mono pr_links_deadline(const struct pr_links *s) { return (pr_mono){UINT64_MAX}; }
void pr_links_close(struct pr_links *s, void (*on_closed)(void *data)) {}
void pr_links_fini(struct pr_links *s) {}
void pr_links_hello_again(struct pr_links *s, pr_mono now) {}
void pr_link_lose(struct pr_link *l, enum pr_link_loss why) {}
struct pr_slice pr_bus_msg_header(const struct pr_bus_msg *m) { return PR_SLICE_LIT(""); }
struct pr_slice pr_bus_msg_payload(const struct pr_bus_msg *m) { return PR_SLICE_LIT(""); }
void pr_bus_msg_free(struct pr_bus_msg *m) {}
