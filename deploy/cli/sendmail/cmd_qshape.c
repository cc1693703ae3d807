/* cmd_qshape.c - qshape: open recipients, or senders, by domain and age, in the columns that scripts parse. */
#include <stdlib.h>
#include <unistd.h>

#include "common/base/array.h"
#include "common/json/read.h"
#include "deploy/cli/client/listing.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/sendmail/sendmail.h"
#include "deploy/cli/sendmail/stored.h"

enum { BUCKETS_MAX = 40, WIDTH = 80, NAME_WIDTH = 18, OPTION_MAX = 100000, TIMEOUT_MS = 60000 };

struct row {
    const char *name;
    uint32_t subdomains;
    uint64_t counts[]; /* the total, then the buckets */
};

struct shape {
    bool senders, parents, linear;
    uint32_t buckets, minutes, width, min_subdomains;
    char **queues; /* ends with NULL */
    uint64_t now_ms;
    struct pr_arena arena;
    struct pr_map by_name;
    struct row **rows; /* TOTAL is the first */
    size_t n, cap;
};

/* The age in minutes at which a bucket ends; they count from 1. */
static uint64_t end_of(const struct shape *s, uint32_t bucket)
{
    return s->linear || bucket == 0 ? (uint64_t)s->minutes * bucket : (uint64_t)s->minutes << (bucket - 1);
}

static struct row *row_named(struct shape *s, struct pr_slice name)
{
    struct row *r = pr_map_get_str(&s->by_name, name);
    if (r != NULL)
        return r;
    r = pr_arena_zalloc(&s->arena, sizeof *r + (s->buckets + 1) * sizeof r->counts[0]);
    r->name = pr_arena_cstr(&s->arena, name);
    (void)pr_map_put_str(&s->by_name, pr_slice_str(r->name), r);
    PR_ARRAY_GROW(s->rows, s->n, s->cap, 64);
    s->rows[s->n++] = r;
    return r;
}

/* True: it is the row's first. */
static bool add_to(struct row *r, uint32_t bucket)
{
    r->counts[bucket]++;
    return r->counts[0]++ == 0;
}

static void count_address(struct shape *s, const char *address, uint32_t bucket)
{
    struct pr_buf b = {0};
    const char *at = strrchr(address, '@');
    for (const char *p = at == NULL ? address : at + 1; *p != '\0'; p++)
        pr_buf_char(&b, pr_lower(*p));
    const char *name = b.len == 0 ? "MAILER-DAEMON" : pr_buf_cstr(&b);
    (void)add_to(s->rows[0], bucket);
    bool is_new = add_to(row_named(s, pr_slice_str(name)), bucket);
    while (s->parents && (name = strchr(name + 1, '.')) != NULL && strchr(name + 1, '.') != NULL) {
        struct row *parent = row_named(s, pr_slice_str(name));
        parent->subdomains += is_new;
        is_new = add_to(parent, bucket);
    }
    pr_buf_fini(&b);
}

static int count_message(void *data, const json_t *m)
{
    struct shape *s = data;
    const json_t *rcpts = json_object_get(m, "recipients");
    bool wanted = s->queues[0] == NULL && strcmp(cli_stored_queue(m), "active") == 0;
    for (char **q = s->queues; *q != NULL; q++)
        wanted |= strcmp(basename(*q), cli_stored_queue(m)) == 0;
    uint64_t age = (s->now_ms - PR_MIN(cli_api_num(m, "arrival_ms"), s->now_ms)) / 60000;
    uint32_t bucket = 1;
    while (bucket < s->buckets && age >= end_of(s, bucket))
        bucket++;
    if (wanted && s->senders)
        count_address(s, cli_api_str(m, "sender"), bucket);
    for (size_t i = 0; wanted && !s->senders && i < json_array_size(rcpts); i++)
        if (strcmp(cli_api_str(json_array_get(rcpts, i), "status"), "pending") == 0)
            count_address(s, cli_api_str(json_array_get(rcpts, i), "address"), bucket);
    return CLI_OK;
}

static int largest_first(const void *a, const void *b)
{
    const struct row *x = *(struct row *const *)a;
    const struct row *y = *(struct row *const *)b;
    if (x->counts[0] != y->counts[0])
        return x->counts[0] > y->counts[0] ? -1 : 1;
    int longer = (int)strlen(x->name) - (int)strlen(y->name);
    return longer != 0 ? longer : strcmp(x->name, y->name);
}

/* Appends the column's heading, and returns its width. */
static int add_heading(const struct shape *s, uint32_t column, struct pr_buf *out)
{
    struct pr_buf text = {0};
    pr_buf_u64(&text, s->rows[0]->counts[column]);
    size_t width = PR_MAX(text.len, (size_t)2);
    pr_buf_clear(&text);
    if (column == 0)
        pr_buf_char(&text, 'T');
    else
        pr_buf_u64(&text, end_of(s, PR_MIN(column, s->buckets - 1)));
    pr_buf_str(&text, column == s->buckets ? "+" : "");
    width = PR_MAX(width, text.len) + 1;
    pr_buf_printf(out, "%*s", (int)width, pr_buf_cstr(&text));
    pr_buf_fini(&text);
    return (int)width;
}

static int print_shape(struct shape *s)
{
    struct pr_buf headings = {0};
    struct pr_buf out = {0};
    int widths[BUCKETS_MAX + 1] = {0};
    for (uint32_t k = 0; k <= s->buckets; k++)
        widths[k] = add_heading(s, k, &headings);
    int room = PR_MAX((int)s->width, WIDTH) - (int)headings.len;
    room = PR_MAX(room, NAME_WIDTH);
    pr_buf_printf(&out, "%*s%s\n", room, "", pr_buf_cstr(&headings));
    pr_buf_fini(&headings);
    qsort(s->rows + 1, s->n - 1, sizeof(struct row *), largest_first);
    for (size_t i = 0; i < s->n; i++) {
        const struct row *r = s->rows[i];
        const char *cut = r->name[0] == '.' ? ".+" : "+";
        int excess = (int)strlen(r->name) - room;
        if (r->name[0] == '.' && r->subdomains < s->min_subdomains)
            continue;
        if (excess > 0)
            pr_buf_printf(&out, "%s%s", cut, r->name + excess + strlen(cut));
        else
            pr_buf_printf(&out, "%*s", room, r->name);
        for (uint32_t k = 0; k <= s->buckets; k++)
            pr_buf_printf(&out, "%*llu", widths[k], (unsigned long long)r->counts[k]);
        pr_buf_char(&out, '\n');
    }
    return cli_print(&out);
}

static bool read_options(int argc, char **argv, struct shape *s, const char **ret_config)
{
    static const char *const queues[] = {"incoming", "active", "deferred", "hold", "maildrop"};
    for (int o; (o = getopt(argc, argv, "b:c:lm:N:n:pst:w:")) != -1;) {
        s->senders |= o == 's';
        s->parents |= o == 'p';
        s->linear |= o == 'l';
        uint32_t *number = o == 'b'   ? &s->buckets
                           : o == 't' ? &s->minutes
                           : o == 'w' ? &s->width
                           : o == 'm' ? &s->min_subdomains
                                      : NULL;
        if (o == '?' ||
            (number != NULL && (pr_parse_u32(pr_slice_str(optarg), OPTION_MAX, number) != 0 || *number == 0)))
            return false;
        if (o == 'c')
            *ret_config = cli_sendmail_config_option(optarg);
    }
    s->queues = argv + optind;
    int known = 0;
    for (char **q = s->queues; *q != NULL; q++)
        for (size_t i = 0; i < PR_ARRAY_LEN(queues); i++)
            known += strcmp(basename(*q), queues[i]) == 0;
    return known == argc - optind && s->buckets <= BUCKETS_MAX;
}

int cli_qshape_main(int argc, char **argv)
{
    struct shape s = {.buckets = 10, .minutes = 5, .min_subdomains = 5, .now_ms = cli_wall_ms()};
    struct api a = {.timeout_ms = TIMEOUT_MS};
    const char *config = NULL;
    if (!read_options(argc, argv, &s, &config))
        return cli_sendmail_fail(
            "qshape", 1,
            "usage: qshape [-slp] [-m subdomains] [-b buckets, at most %d] [-t minutes] [-w width] [-c file] "
            "[incoming|active|deferred|hold]...",
            BUCKETS_MAX);
    if (cli_sendmail_config(config, &a.config) != 0)
        return 1;
    (void)row_named(&s, PR_SLICE_LIT("TOTAL"));
    int code =
        cli_listing_each(&a, "", PR_TREE_MEMBERS("state", "arrival_ms", "sender", "recipients"), count_message, &s);
    if (code == CLI_OK)
        code = cli_api_end(&a, print_shape(&s));
    pr_free(s.rows);
    pr_map_fini(&s.by_name);
    pr_arena_fini(&s.arena);
    cli_api_fini(&a);
    return code != CLI_OK;
}
