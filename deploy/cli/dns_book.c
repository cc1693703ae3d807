#include "deploy/cli/dns_book.h"

#include "common/base/alloc.h"
#include "deploy/cli/cli.h"
#include "deploy/cli/dns_txt.h"

enum { RECORDS_MAX = PR_DNS_RECORDS_MAX, QUESTION_MS = 10000 };

struct entry {
    struct policy_answer answer;
    struct pr_slice texts[RECORDS_MAX]; /* each on the heap */
    struct in6_addr addrs[RECORDS_MAX];
};

void cli_dns_book_init(struct cli_dns_book *b, const char *servers, uint64_t timeout_ms)
{
    *b = (struct cli_dns_book){.servers = servers, .deadline_ms = cli_now_ms() + timeout_ms};
    pr_map_init(&b->answers, 0);
}

void cli_dns_book_fini(struct cli_dns_book *b)
{
    size_t it = 0;
    for (struct entry *e; (e = pr_map_next(&b->answers, &it, NULL)) != NULL;) {
        for (size_t i = 0; i < RECORDS_MAX; i++)
            pr_free((char *)(uintptr_t)e->texts[i].ptr);
        pr_free(e);
    }
    pr_map_fini(&b->answers);
}

static void take(void *entry, const struct pr_dns_answer *answer)
{
    struct entry *e = entry;
    e->answer.n = answer->n;
    for (size_t i = 0; i < answer->n; i++) {
        if (answer->addrs != NULL) {
            e->addrs[i] = answer->addrs[i];
            continue;
        }
        struct pr_slice text = answer->texts != NULL ? answer->texts[i] : pr_slice_str(answer->mx[i].host);
        e->texts[i] = pr_slice(pr_strndup(text.ptr == NULL ? "" : text.ptr, text.len), text.len);
    }
}

static void look_up(struct cli_dns_book *b, enum policy_type type, const char *name, struct entry *e)
{
    static const enum pr_dns_type types[POLICY_TYPE_NR] = {PR_DNS_TXT, PR_DNS_A, PR_DNS_AAAA, PR_DNS_MX, PR_DNS_PTR, PR_DNS_SOA};
    uint64_t now = cli_now_ms();
    const char *why = "no answer in time";
    enum pr_dns_status status = PR_DNS_TEMP;
    if (now < b->deadline_ms)
        status = cli_dns_ask(b->servers, types[type], name, PR_MIN(b->deadline_ms - now, (uint64_t)QUESTION_MS), take, e, &why);
    if (status == PR_DNS_TEMP) {
        e->answer.status = POLICY_FAILED;
        e->answer.why = why;
    } else if (status == PR_DNS_NXDOMAIN) {
        e->answer.status = POLICY_NO_NAME;
    }
}

const struct policy_answer *cli_dns_book_ask(void *book, enum policy_type type, struct pr_slice name)
{
    struct cli_dns_book *b = book;
    struct pr_buf key = {0};
    pr_buf_char(&key, (char)('0' + (int)type));
    for (size_t i = 0; i < name.len; i++)
        pr_buf_char(&key, pr_lower(name.ptr[i]));
    struct entry *e = pr_map_get_str(&b->answers, pr_buf_slice(&key));
    if (e == NULL) {
        e = pr_new(struct entry);
        look_up(b, type, pr_buf_cstr(&key) + 1, e);
        e->answer.texts = e->texts;
        e->answer.addrs = e->addrs;
        pr_map_put_str(&b->answers, pr_buf_slice(&key), e);
    }
    pr_buf_fini(&key);
    return &e->answer;
}
