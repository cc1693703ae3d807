#include "scheduler/state/silence.h"

#include "common/base/alloc.h"
#include "scheduler/storage/queue/rows.h"

enum { VERSION = 1, VERSION_HEED = 2 /* only for what is no plain silence */, TEXT_MAX = 1024 };

void sched_silence_slow_down(const struct mail_heed *asked, struct pr_rate *rate)
{
    if (rate->count == 0 || (double)asked->rate_count / (double)asked->rate_per_ms < (double)rate->count / (double)rate->per_ms)
        *rate = (struct pr_rate){asked->rate_count, asked->rate_per_ms};
}

void sched_silence_say(const struct silence *x, struct pr_buf *out)
{
    static const char *const words[MAIL_SILENCE_NR] = {
        [MAIL_SILENCE_SOURCE] = "mail from the source ", [MAIL_SILENCE_SITE] = "mail",          [MAIL_SILENCE_SENDER] = "mail of ",
        [MAIL_SILENCE_TENANT] = "mail of the tenant ",   [MAIL_SILENCE_DKIM] = "mail signed by ", [MAIL_SILENCE_RECIPIENT] = "mail for ",
        [MAIL_SILENCE_ALERT] = "the rule ",              [MAIL_SILENCE_DOMAIN] = "mail for ",     [MAIL_SILENCE_CAMPAIGN] = "mail of the campaign ",
        [MAIL_SILENCE_FORWARDED] = "forwarded mail of ",
    };
    pr_buf_str(out, x->about == MAIL_SILENCE_SOURCE && x->name.len == 0 ? "mail from our address" : words[x->about]);
    pr_buf_add(out, x->name);
}

void sched_silence_key(const struct silence *x, struct pr_buf *out)
{
    pr_buf_add(out, pr_row_prefix(ROW_SILENCE));
    pr_buf_printf(out, "%s%s/", x->heed.how == MAIL_HEED_SLOW ? "slow-" : "", pr_mail_silences[x->about]);
    for (size_t i = 0; i < x->name.len; i++)
        pr_buf_char(out, pr_lower(x->name.ptr[i]));
    pr_buf_char(out, '/');
    pr_buf_add(out, x->destination);
}

static void put_text(struct pr_buf *out, struct pr_slice text) { pr_buf_len32(out, pr_slice_head(text, TEXT_MAX)); }

void sched_silence_encode(const struct silence *x, struct pr_buf *out)
{
    pr_buf_le32(out, x->heed.how == MAIL_HEED_WAIT ? VERSION : VERSION_HEED);
    pr_buf_le32(out, x->about);
    pr_buf_le64(out, x->since_ms);
    pr_buf_le64(out, x->until_ms);
    put_text(out, x->name);
    put_text(out, x->destination);
    put_text(out, x->rule);
    put_text(out, x->reply);
    if (x->heed.how == MAIL_HEED_WAIT)
        return;
    pr_buf_le32(out, x->heed.how);
    pr_buf_le32(out, x->eased);
    pr_buf_le64(out, x->heed.rate_count);
    pr_buf_le64(out, x->heed.rate_per_ms);
}

static int get_text(struct pr_slice *in, struct pr_slice *ret)
{
    return pr_get_len32(in, ret) == 0 && ret->len <= TEXT_MAX ? 0 : PR_EPARSE;
}

static int get_heed(struct pr_slice *in, struct silence *x)
{
    uint32_t how;
    if (pr_get_le32(in, &how) != 0 || pr_get_le32(in, &x->eased) != 0 || pr_get_le64(in, &x->heed.rate_count) != 0 ||
        pr_get_le64(in, &x->heed.rate_per_ms) != 0 || !pr_mail_heed_is_valid(x->about, how, x->heed.rate_count, x->heed.rate_per_ms))
        return PR_EPARSE;
    x->heed.how = (enum mail_heed_how)how;
    return 0;
}

int sched_silence_decode(struct pr_slice value, struct silence *ret)
{
    uint32_t version, about;
    struct silence x = {.about = MAIL_SILENCE_SOURCE};
    if (pr_get_le32(&value, &version) != 0 || pr_get_le32(&value, &about) != 0)
        return PR_EPARSE;
    if ((version != VERSION && version != VERSION_HEED) || about >= MAIL_SILENCE_NR)
        return PR_EVERSION;
    x.about = (enum mail_silence)about;
    if (pr_get_le64(&value, &x.since_ms) != 0 || pr_get_le64(&value, &x.until_ms) != 0 || get_text(&value, &x.name) != 0 ||
        get_text(&value, &x.destination) != 0 || get_text(&value, &x.rule) != 0 || get_text(&value, &x.reply) != 0 ||
        (version == VERSION_HEED && get_heed(&value, &x) != 0) || value.len != 0)
        return PR_EPARSE;
    *ret = x;
    return 0;
}

/* ---- lists ---- */

static struct pr_slice copy(struct pr_slice s, char **at)
{
    char *to = *at;
    if (s.len > 0)
        memcpy(to, s.ptr, s.len);
    *at += s.len;
    return pr_slice(to, s.len);
}

void sched_silences_put(struct silences *l, const struct silence *x)
{
    struct pr_buf key = {0};
    struct silence *mine = pr_malloc(sizeof *mine + x->name.len + x->destination.len + x->rule.len + x->reply.len);
    char *at = (char *)(mine + 1);
    *mine = *x;
    mine->name = copy(x->name, &at);
    mine->destination = copy(x->destination, &at);
    mine->rule = copy(x->rule, &at);
    mine->reply = copy(x->reply, &at);
    sched_silence_key(x, &key);
    pr_free(pr_map_put_str(&l->map, pr_buf_slice(&key), mine));
    pr_buf_fini(&key);
}

static struct silence *find(const struct silences *l, const struct silence *x)
{
    struct pr_buf key = {0};
    if (pr_map_count(&l->map) == 0)
        return NULL;
    sched_silence_key(x, &key);
    struct silence *found = pr_map_get_str(&l->map, pr_buf_slice(&key));
    pr_buf_fini(&key);
    return found;
}

struct silence *sched_silences_find(const struct silences *l, enum mail_silence about, struct pr_slice name, struct pr_slice destination)
{
    return find(l, &(struct silence){.about = about, .name = name, .destination = destination});
}

struct silence *sched_silences_rate(const struct silences *l, enum mail_silence about, struct pr_slice name, struct pr_slice destination)
{
    return find(l, &(struct silence){.about = about, .heed.how = MAIL_HEED_SLOW, .name = name, .destination = destination});
}

void sched_silences_remove(struct silences *l, const struct silence *x)
{
    struct pr_buf key = {0};
    sched_silence_key(x, &key);
    struct silence *gone = pr_map_count(&l->map) == 0 ? NULL : pr_map_del_str(&l->map, pr_buf_slice(&key));
    pr_buf_fini(&key);
    pr_free(gone);
}

struct silence *sched_silences_next(const struct silences *l, size_t *it)
{
    return pr_map_count(&l->map) == 0 ? NULL : pr_map_next(&l->map, it, NULL);
}

struct each {
    silence_fn fn;
    void *data;
};

static bool on_row(void *data, const struct pr_row *row)
{
    const struct each *e = data;
    struct silence x;
    return sched_silence_decode(row->bytes, &x) != 0 || e->fn(e->data, &x);
}

int sched_silence_each(struct stage *stage, silence_fn fn, void *data)
{
    return pr_rows_each(stage, ROW_SILENCE, "", on_row, &(struct each){fn, data});
}

struct reading {
    struct silences *list;
    int64_t add_ms;
};

static bool on_stored(void *data, const struct silence *stored)
{
    const struct reading *r = data;
    struct silence x = *stored;
    x.since_ms = (uint64_t)((int64_t)x.since_ms + r->add_ms);
    x.until_ms = (uint64_t)((int64_t)x.until_ms + r->add_ms);
    sched_silences_put(r->list, &x);
    return true;
}

int sched_silences_read(struct silences *l, struct stage *stage, int64_t add_ms)
{
    return sched_silence_each(stage, on_stored, &(struct reading){l, add_ms});
}

void sched_silences_fini(struct silences *l)
{
    size_t it = 0;
    for (struct silence *x; (x = sched_silences_next(l, &it)) != NULL;)
        pr_free(x);
    pr_map_fini(&l->map);
    *l = (struct silences){.map = {0}};
}
