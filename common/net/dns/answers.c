#include "common/net/dns/answers.h"

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/map.h"

struct known {
    struct pr_answers *answers;
    enum policy_type type;
    struct pr_slice name; /* with the type before it: the key */
    uint64_t query;       /* 0: none under way */
    bool wanted;          /* not known yet */
    struct policy_answer answer;
    void *block; /* texts or addrs */
};

struct pr_answers {
    struct pr_resolver *resolver;
    struct pr_map all;
    struct known **wanted;
    size_t n_wanted, cap_wanted, open, max;
    bool given_up;
    void (*done)(void *data);
    void *data;
};

struct pr_answers *pr_answers_new(struct pr_resolver *resolver, size_t max)
{
    struct pr_answers *a = pr_new(struct pr_answers);
    a->resolver = resolver;
    a->given_up = resolver == NULL;
    a->max = max;
    pr_map_init(&a->all, 0);
    return a;
}

static void cancel(struct pr_answers *a)
{
    size_t it = 0;
    for (struct known *k; (k = pr_map_next(&a->all, &it, NULL)) != NULL; k->query = 0)
        if (k->query != 0)
            pr_resolver_cancel(a->resolver, k->query);
}

void pr_answers_free(struct pr_answers *a)
{
    size_t it = 0;
    if (a == NULL)
        return;
    cancel(a);
    for (struct known *k; (k = pr_map_next(&a->all, &it, NULL)) != NULL;) {
        pr_free((char *)(uintptr_t)k->name.ptr);
        pr_free(k->block);
        pr_free(k);
    }
    pr_map_fini(&a->all);
    pr_free(a->wanted);
    pr_free(a);
}

const struct policy_answer *pr_answers_ask(void *answers, enum policy_type type, struct pr_slice name)
{
    static const struct policy_answer failed = {.status = POLICY_FAILED};
    struct pr_answers *a = answers;
    struct pr_buf key = {0};
    pr_buf_char(&key, (char)('0' + (int)type));
    for (size_t i = 0; i < name.len; i++)
        pr_buf_char(&key, pr_lower(name.ptr[i]));
    struct known *k = pr_map_get_str(&a->all, pr_buf_slice(&key));
    if (k == NULL && pr_map_count(&a->all) < a->max && !a->given_up) {
        k = pr_new(struct known);
        *k = (struct known){.answers = a, .type = type, .wanted = true};
        k->name.ptr = pr_buf_steal(&key, &k->name.len);
        PR_ARRAY_GROW(a->wanted, a->n_wanted, a->cap_wanted, 16);
        a->wanted[a->n_wanted++] = k;
        (void)pr_map_put_str(&a->all, k->name, k);
    }
    pr_buf_fini(&key);
    if (k == NULL || (k->wanted && a->given_up))
        return &failed;
    return k->wanted ? NULL : &k->answer;
}

/* --- answers that arrive --- */

static void copy_texts(struct known *k, const struct pr_dns_answer *answer)
{
    size_t bytes = 0;
    for (size_t i = 0; i < answer->n; i++)
        bytes += answer->texts != NULL ? answer->texts[i].len : strlen(answer->mx[i].host);
    struct pr_slice *texts = pr_malloc(answer->n * sizeof *texts + bytes);
    char *octets = (char *)(texts + answer->n);
    for (size_t i = 0; i < answer->n; i++) {
        struct pr_slice t = answer->texts != NULL ? answer->texts[i] : pr_slice_str(answer->mx[i].host);
        memcpy(octets, t.ptr, t.len);
        texts[i] = pr_slice(octets, t.len);
        octets += t.len;
    }
    k->answer.texts = texts;
    k->block = texts;
}

static void keep(struct known *k, const struct pr_dns_answer *answer)
{
    static const enum policy_status statuses[PR_DNS_STATUS_NR] = {
        [PR_DNS_OK] = POLICY_ANSWERED,
        [PR_DNS_NODATA] = POLICY_ANSWERED,
        [PR_DNS_NXDOMAIN] = POLICY_NO_NAME,
        [PR_DNS_TEMP] = POLICY_FAILED,
    };
    k->wanted = false;
    k->answer = (struct policy_answer){.status = statuses[answer->status], .n = answer->n, .why = answer->error};
    if (answer->n == 0)
        return;
    if (k->type == POLICY_A || k->type == POLICY_AAAA)
        k->answer.addrs = k->block = pr_memdup(answer->addrs, answer->n * sizeof *answer->addrs);
    else
        copy_texts(k, answer);
}

static void finish(struct pr_answers *a)
{
    void (*done)(void *data) = a->done;
    a->done = NULL;
    if (done != NULL)
        done(a->data);
}

static void on_answer(void *data, uint64_t id, const struct pr_dns_answer *answer)
{
    struct known *k = data;
    (void)id;
    k->query = 0;
    keep(k, answer);
    if (--k->answers->open == 0)
        finish(k->answers);
}

void pr_answers_fetch(struct pr_answers *a, void (*done)(void *data), void *data)
{
    static const enum pr_dns_type types[] = {[POLICY_TXT] = PR_DNS_TXT,
                                             [POLICY_A] = PR_DNS_A,
                                             [POLICY_AAAA] = PR_DNS_AAAA,
                                             [POLICY_MX] = PR_DNS_MX,
                                             [POLICY_PTR] = PR_DNS_PTR,
                                             [POLICY_SOA] = PR_DNS_SOA};
    pr_assert(a->done == NULL && a->n_wanted > 0 && !a->given_up);
    a->done = done;
    a->data = data;
    a->open = a->n_wanted;
    for (size_t i = 0; i < a->n_wanted; i++) {
        struct known *k = a->wanted[i];
        k->query = pr_resolver_records(a->resolver, types[k->type], pr_slice_from(k->name, 1), on_answer, k);
    }
    a->n_wanted = 0;
}

void pr_answers_give_up(struct pr_answers *a)
{
    a->given_up = true;
    cancel(a);
    finish(a);
}
