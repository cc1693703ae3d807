/* GET and POST /api/v1/silences: what remote hosts have asked for (shard/silence.h), in the shards that this node leads. Clients ask all
 * nodes. */
#include <jansson.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/conf/parse/value.h"
#include "common/json/tree.h"
#include "common/mail/address.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/api/destinations/resolve.h"
#include "scheduler/api/in_force.h"
#include "scheduler/api/limit_rows.h"
#include "scheduler/state/silence.h"

static void write_one(const struct silence *x, struct pr_buf *b)
{
    pr_json(b, J_OPEN_OBJECT(NULL), J_STR("about", pr_mail_silences[x->about]), J_SLICE("name", x->name),
            J_STR("then", x->about == MAIL_SILENCE_ALERT ? "alert" : pr_mail_heeds[x->heed.how]));
    if (x->heed.how == MAIL_HEED_SLOW) {
        size_t begin = pr_json_begin_string(b, "rate");
        pr_conf_rate_text(&(struct pr_rate){x->heed.rate_count, x->heed.rate_per_ms}, b);
        pr_json_end_string(b, begin);
    }
    pr_json(b, J_SLICE("destination", x->destination), J_UINT("since_ms", x->since_ms), J_UINT("until_ms", x->until_ms),
            J_SLICE("rule", x->rule), J_SLICE("reply", x->reply), J_CLOSE_OBJECT);
}

static bool wanted(const struct silence *x, struct pr_slice name, struct pr_slice destination, uint64_t now_ms)
{
    return x->until_ms > now_ms &&
           (name.len == 0 || pr_slice_ieq(x->destination, name) || pr_slice_ieq(x->destination, destination));
}

/* A domain keeps the back-offs from a time in which it was a destination of its own, so both names count. */
static int write_list(struct node *n, struct pr_slice name, struct pr_slice destination, bool led, struct pr_buf *b)
{
    uint64_t now_ms = pr_clock_now().wall.ms;
    int rc = 0;
    struct silences l = {.map = {0}};
    size_t it = 0;
    if (!led)
        sched_api_known_silences(n, &l);
    for (uint32_t s = 0; led && rc == 0 && s < n->replicas.homes; s++)
        if (sched_api_holds(n, s))
            rc = sched_silences_read(&l, sched_shard_stage(n->replicas.of[s]), sched_shard_ahead_ms(n->replicas.of[s]));
    pr_json(b, J_OPEN_ARRAY(NULL));
    for (const struct silence *x; rc == 0 && (x = sched_silences_next(&l, &it)) != NULL;)
        if (wanted(x, name, destination, now_ms))
            write_one(x, b);
    pr_json(b, J_CLOSE_ARRAY);
    sched_silences_fini(&l);
    return rc;
}

int sched_api_write_silences(struct node *n, struct pr_slice destination, bool led, struct pr_buf *b)
{
    return write_list(n, destination, destination, led, b);
}

void sched_api_silences(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct pr_buf scratch = {0}, destination = {0};
    struct pr_config *c = sched_node_config(data);
    struct pr_slice name = sched_api_destination_plain(c, pr_slice_str(pr_http_query(req, "destination")), &scratch);
    bool mx_unknown = name.len > 0 && sched_api_resolve(data, req, name, &destination) == RESOLVED_UNKNOWN;
    pr_json(&out->body, J_OPEN_OBJECT(NULL), J_KEY(PR_SLICE_LIT("silences")));
    int rc = write_list(data, name, pr_buf_slice(&destination), true, &out->body);
    pr_json(&out->body, J_IF(mx_unknown, J_BOOL("mx_unknown", true)), J_CLOSE_OBJECT, J_END_LINE);
    pr_buf_fini(&destination);
    pr_buf_fini(&scratch);
    pr_config_unref(c);
    if (rc != 0)
        sched_api_error_reply(out, rc);
}

/* Counts those that have just ended as well: a probe that is refused renews them, and one block makes one alert. */
void sched_api_count_silences(struct node *n, int64_t counts[MAIL_SILENCE_NR])
{
    uint64_t now_ms = pr_clock_now().wall.ms;
    for (uint32_t s = 0; s < n->replicas.end; s++) {
        struct silences l = {.map = {0}};
        size_t it = 0;
        if (sched_api_holds(n, s) && sched_silences_read(&l, sched_shard_stage(n->replicas.of[s]), sched_shard_ahead_ms(n->replicas.of[s])) == 0)
            for (const struct silence *x; (x = sched_silences_next(&l, &it)) != NULL;)
                counts[x->about] += x->heed.how != MAIL_HEED_SLOW && x->until_ms + SILENCE_AFTER_MS > now_ms;
        sched_silences_fini(&l);
    }
}

/* ---- forgetting ---- */

struct done {
    size_t shards;  /* those concerned that this node leads */
    size_t changed; /* silences that ended */
    bool awaited, in_force, mx_unknown;
};

static int forget(struct node *n, uint32_t shard, const char *destination, const char *key, bool dry_run, struct done *ret)
{
    if (!sched_api_holds(n, shard))
        return 0;
    struct admin_request *r = sched_admin_request_new(ADMIN_FORGET);
    r->destination = pr_strdup(destination);
    r->silence = key == NULL ? NULL : pr_strdup(key);
    r->dry_run = dry_run;
    int rc = sched_admin_request_run(n->replicas.of[shard], r, API_TIMEOUT_MS);
    ret->shards += rc == 0;
    ret->changed += rc == 0 ? r->changed : 0;
    ret->awaited = rc == 0 && r->changed > 0 && !dry_run;
    sched_admin_request_unref(r);
    return rc == PR_ENOTLEADER && n->join != NULL ? 0 : rc;
}

/* The key of the one that the request names, or nothing if it means all of the destination. */
static int read_one(json_t *body, const char *destination, struct pr_buf *key, struct pr_http_response *out)
{
    const char *about = pr_tree_text(body, "about");
    struct silence x = {.name = pr_slice_str(pr_tree_text(body, "name")), .destination = pr_slice_str(destination)};
    if (about[0] == '\0' && x.name.len == 0)
        return 0;
    size_t i = pr_name_index(pr_slice_str(about), pr_mail_silences, MAIL_SILENCE_NR);
    if (i == MAIL_SILENCE_NR) {
        pr_http_error(out, 400, "bad_about", "about must be source, site, sender, dkim, tenant, recipient, domain, campaign, forwarded or alert");
        return PR_EPARSE;
    }
    x.about = (enum mail_silence)i;
    struct pr_buf normal = {0};
    if (x.about == MAIL_SILENCE_SENDER || x.about == MAIL_SILENCE_DKIM || x.about == MAIL_SILENCE_FORWARDED)
        pr_mail_domain_normalize(x.name, &normal);
    else if (x.about == MAIL_SILENCE_RECIPIENT)
        pr_mail_mailbox_normalize(x.name, &normal);
    x.name = normal.len > 0 ? pr_buf_slice(&normal) : x.name;
    sched_silence_key(&x, key);
    pr_buf_fini(&normal);
    return 0;
}

static bool has_backoff(struct node *n, struct pr_slice destination)
{
    struct silences l = {.map = {0}};
    uint64_t now_ms = pr_clock_now().wall.ms;
    size_t it = 0;
    bool found = false;
    sched_api_known_silences(n, &l);
    for (const struct silence *x; !found && (x = sched_silences_next(&l, &it)) != NULL;)
        found = wanted(x, destination, destination, now_ms);
    sched_silences_fini(&l);
    return found;
}

/* A name in the list of back-offs means itself, even if its mail belongs to another destination by now. */
static int read_destination(struct node *n, const struct pr_http_request *req, const char *text, struct pr_buf *ret,
                            bool *ret_mx_unknown, struct pr_http_response *out)
{
    struct pr_config *c = sched_node_config(n);
    struct pr_buf name = {0};
    int rc = sched_api_destination_named(c, text, true, &name, out);
    if (rc == 0 && has_backoff(n, pr_buf_slice(&name)))
        pr_buf_add(ret, pr_buf_slice(&name));
    else if (rc == 0)
        *ret_mx_unknown = sched_api_resolve(n, req, pr_buf_slice(&name), ret) == RESOLVED_UNKNOWN;
    pr_buf_fini(&name);
    pr_config_unref(c);
    return rc;
}

void sched_api_silence_forget(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct done done = {0};
    struct pr_buf name = {0}, key = {0};
    json_t *body = sched_api_read_json(req, "action destination about name dry_run reason", out);
    if (body == NULL)
        return;
    bool dry_run = json_is_true(json_object_get(body, "dry_run"));
    int rc = PR_EPARSE;
    if (strcmp(pr_tree_text(body, "action"), "forget") != 0)
        pr_http_error(out, 400, "bad_action", "action must be forget");
    else if (read_destination(n, req, pr_tree_text(body, "destination"), &name, &done.mx_unknown, out) == 0)
        rc = read_one(body, pr_buf_cstr(&name), &key, out);
    if (rc == 0) {
        rc = forget(n, pr_wire_gate_shard(pr_buf_slice(&name), n->replicas.homes), pr_buf_cstr(&name), key.len == 0 ? NULL : pr_buf_cstr(&key), dry_run,
                    &done);
        const struct committed_change change = {CHANGE_LIMITS, .published = PUBLISHED_SILENCES,
                                                .home = pr_wire_gate_shard(pr_buf_slice(&name), n->replicas.homes)};
        done.in_force = done.awaited && sched_api_await_in_force(n, req, change);
        if (rc == 0)
            pr_json(&out->body,
                    J_OBJECT(NULL, J_UINT("shards", done.shards), J_UINT("of", 1), J_UINT("changed", done.changed),
                             J_IF(done.mx_unknown, J_BOOL("mx_unknown", true)),
                             J_IF(done.awaited, J_BOOL("everywhere", done.in_force))),
                    J_END_LINE);
        else
            sched_api_error_reply(out, rc);
        if (!dry_run && (rc != 0 || done.changed > 0))
            sched_api_audit(n, req, "forget silence", pr_buf_slice(&name), pr_slice_str(pr_tree_text(body, "reason")), out->status);
    }
    pr_buf_fini(&name);
    pr_buf_fini(&key);
    json_decref(body);
}
