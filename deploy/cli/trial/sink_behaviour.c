#include "deploy/cli/trial/sink_behaviour.h"

#include <string.h>

#include "common/mailauth/dkim/verify.h"
#include "deploy/cli/trial/sample/story.h"

enum {
    THROTTLE_CONNECTIONS = 4,
    GREYLIST_MS = 3000,
    BOUNCE_ONE_IN = 100,
    FULL_ONE_IN = 10,
    SLOW_MS = 2000,
    STRICT_MS = 500,
    STRICT_CONNECTIONS = 7,
    BUSY_TAKES_ONE_IN = 5,
};

const struct manner_info cli_manner_infos[MANNER_NR] = {
    [MANNER_GOOD] = {"good", "accepts everything at once", NULL},
    [MANNER_THROTTLE] = {"throttle", "allows four connections at once, and refuses others with 421", NULL},
    [MANNER_GREYLIST] = {"greylist", "accepts a message at the second attempt, 3 s after the first or later", NULL},
    [MANNER_BOUNCE] = {"bounce", "refuses one in a hundred recipients as unknown", NULL},
    [MANNER_FULL] = {"full", "says that one in ten mailboxes is full", NULL},
    [MANNER_SLOW] = {"slow", "answers each message after 2 s", NULL},
    [MANNER_STRICT] = {"strict", "answers each message after 0.5 s, and has an unpublished connection limit for each address", NULL},
    [MANNER_BUSY] = {"busy", "refuses four of five connections", NULL},
    [MANNER_TLS] = {"broken-tls", "offers STARTTLS, and hangs up instead of a handshake", NULL},
    [MANNER_GMAIL] = {"gmail", "has a quota for each address and each DKIM domain, and refuses more with 421 4.7.28", &cli_provider_gmail},
    [MANNER_OUTLOOK] = {"outlook", "has a quota for each address, and refuses more with 451 4.7.650", &cli_provider_outlook},
    [MANNER_YAHOO] = {"yahoo", "has a quota for each address and one for all, and refuses more with 421 [TSS04] or 451", &cli_provider_yahoo},
    [MANNER_APPLE] = {"apple", "has one quota for all mail, and calls itself busy beyond it", &cli_provider_apple},
    [MANNER_BLOCKED] = {"blocked", "takes ten messages from an address, and blocks it then", &cli_provider_blocked},
};

enum manner cli_manner_find(const char *name)
{
    unsigned i = 0;
    while (i < MANNER_NR && strcmp(cli_manner_infos[i].name, name) != 0)
        i++;
    return (enum manner)i;
}

void cli_manner_names(struct pr_buf *out)
{
    for (unsigned i = 0; i < MANNER_NR; i++)
        pr_buf_printf(out, "%s%s", i == 0 ? "" : i + 1 == MANNER_NR ? " or " : ", ", cli_manner_infos[i].name);
}

static const struct mail_reply throttled = {421, "4.7.0", "Too many connections from you, try again later"};
static const struct mail_reply greylisted = {450, "4.2.0", "Greylisted, try again in a few seconds"};
static const struct mail_reply unknown = {550, "5.1.1", "No such user here"};
static const struct mail_reply full = {452, "4.2.2", "Mailbox full"};
static const struct mail_reply busy = {421, "4.3.2", "Too busy, try again later"};

static const struct ing_verdict yes = {.reply = NULL};
static const struct ing_verdict throttle = {.reply = &throttled, .close = true, .reason = ING_WHY_POLICY};
static const struct ing_verdict greylist = {.reply = &greylisted, .reason = ING_WHY_POLICY};
static const struct ing_verdict bounce = {.reply = &unknown, .reason = ING_WHY_USER};
static const struct ing_verdict refill = {.reply = &full, .reason = ING_WHY_POLICY};
static const struct ing_verdict turn_away = {.reply = &busy, .close = true, .reason = ING_WHY_POLICY};

/* Pairs in the same slot share its time, so the later one may not have to wait. */
static bool too_early(struct manners *m, const struct ing_question *q, uint64_t now_ms)
{
    uint64_t hash = pr_hash(q->sender, pr_hash(q->to->path.text, 0));
    uint64_t *first = &m->first[hash % GREYLIST_SLOTS];
    if (*first == 0)
        *first = now_ms;
    return now_ms - *first < GREYLIST_MS;
}

/* Always chooses the same recipients. Reports (sender <>) are accepted, because the manner concerns only other mail. */
static bool is_one_in(unsigned n, const struct ing_question *q)
{
    struct pr_slice run; /* what bench appends to its recipients */
    return q->sender.len > 0 && pr_hash(pr_slice_cut(q->to->path.text, '=', &run), n) % n == 0;
}

static const struct ing_verdict *judge(struct manners *m, enum manner manner, const struct ing_question *q,
                                       const struct manner_client *client, uint64_t now_ms)
{
    const struct provider *provider = cli_manner_infos[manner].provider;
    if (provider != NULL && q->stage == ING_AT_CONNECT)
        return cli_provider_connect(provider, &m->memory, client->address, client->open, now_ms, &m->counts[manner]);
    if (provider != NULL && q->stage == ING_AT_MAIL)
        return cli_provider_mail(provider, &m->memory, client->address, now_ms, &m->counts[manner]);
    if (q->stage == ING_AT_MAIL)
        return &yes;
    if (q->stage == ING_AT_CONNECT && manner == MANNER_BUSY)
        return m->connections++ % BUSY_TAKES_ONE_IN != 0 ? &turn_away : &yes;
    if (q->stage == ING_AT_CONNECT && manner == MANNER_STRICT)
        return client->open >= STRICT_CONNECTIONS ? &throttle : &yes;
    if (q->stage == ING_AT_CONNECT)
        return manner == MANNER_THROTTLE && m->open >= THROTTLE_CONNECTIONS ? &throttle : &yes;
    const struct ing_verdict *sample = cli_story_verdict(q->to->path.text);
    if (sample != NULL)
        return sample;
    if (manner == MANNER_GREYLIST)
        return too_early(m, q, now_ms) ? &greylist : &yes;
    if (manner == MANNER_BOUNCE)
        return is_one_in(BOUNCE_ONE_IN, q) ? &bounce : &yes;
    return manner == MANNER_FULL && is_one_in(FULL_ONE_IN, q) ? &refill : &yes;
}

static const struct ing_verdict *counted(struct manners *m, enum manner manner, const struct ing_verdict *v)
{
    if (v->reply != NULL)
        atomic_fetch_add(&m->counts[manner].refusals, 1);
    return v;
}

const struct ing_verdict *cli_manners_judge(struct manners *m, const struct ing_question *q, const struct manner_client *client,
                                            uint64_t now_ms)
{
    enum manner manner = (enum manner)atomic_load(&m->now);
    return counted(m, manner, judge(m, manner, q, client, now_ms));
}

/* Appends the domain of the first signature. */
static void signed_by(struct pr_slice content, struct pr_buf *out)
{
    struct dkim_header h = {0};
    if (pr_dkim_header_split(pr_slice_head(content, pr_dkim_header_end(content)), &h) == 0)
        for (size_t i = 0; i < h.n && out->len == 0; i++) {
            struct dkim_signature s = {0};
            struct dkim_verdict ignored;
            if (!pr_slice_ieq(h.fields[i].name, PR_SLICE_LIT("DKIM-Signature")))
                continue;
            (void)pr_dkim_signature_parse(&h.fields[i], &s, &ignored);
            pr_buf_add(out, s.domain);
            pr_dkim_signature_fini(&s);
        }
    pr_dkim_header_fini(&h);
}

const struct ing_verdict *cli_manners_judge_content(struct manners *m, struct pr_slice content, uint64_t now_ms)
{
    enum manner manner = (enum manner)atomic_load(&m->now);
    const struct provider *provider = cli_manner_infos[manner].provider;
    struct pr_buf domain = {0};
    if (provider == NULL || provider->quotas[PROVIDER_OF_DOMAIN].messages == 0)
        return &yes;
    signed_by(content, &domain);
    const struct ing_verdict *v = cli_provider_content(provider, &m->memory, pr_buf_slice(&domain), now_ms, &m->counts[manner]);
    pr_buf_fini(&domain);
    return counted(m, manner, v);
}

uint64_t cli_manners_reply_ms(const struct manners *m)
{
    enum manner manner = (enum manner)atomic_load(&m->now);
    return manner == MANNER_SLOW ? SLOW_MS : manner == MANNER_STRICT ? STRICT_MS : 0;
}
