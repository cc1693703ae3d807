#include "tests/bench/bench_mail.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"

enum { RANDOM_LINE = 72, QP_LINE = 75, WORDS = 3000, WORD_MAX = 12, ARTICLES = 40, LINK_MAX = 96 };

/* splitmix64, inline: the client shares the processors with the MTA. */
static inline uint64_t next(uint64_t *state)
{
    uint64_t x = *state += 0x9e3779b97f4a7c15U;
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9U;
    x = (x ^ x >> 27) * 0x94d049bb133111ebU;
    return x ^ x >> 31;
}

/* 1 to limit - 1, k with a probability in proportion to 1/k. */
static unsigned zipf(uint64_t *state, unsigned limit)
{
    return (unsigned)pow(limit, (double)(next(state) >> 11) * 0x1p-53);
}

void bench_random_body(uint64_t seed, size_t size, struct pr_buf *out)
{
    uint64_t state = next(&seed);
    for (size_t left = size; left > 0;) {
        size_t n = left < RANDOM_LINE + 2 ? PR_MAX(left, (size_t)2) - 2 : RANDOM_LINE;
        char *line = pr_buf_reserve(out, RANDOM_LINE + 2);
        for (size_t i = 0; i < n; i += 8) {
            uint64_t eight = (next(&state) & 0x3f3f3f3f3f3f3f3fU) + 0x3030303030303030U; /* '0' to 'o' */
            memcpy(line + i, &eight, 8);
        }
        line[n] = '\r';
        line[n + 1] = '\n';
        out->len += n + 2;
        left -= PR_MIN(left, n + 2);
    }
}

void bench_mailing_domain(uint64_t n, char *out, size_t size)
{
    uint64_t state = next(&n);
    unsigned percent = (unsigned)(next(&state) % 100);
    if (percent < 60)
        (void)snprintf(out, size, "p%d.example", (percent >= 30) + (percent >= 50));
    else if (percent < 75)
        (void)snprintf(out, size, "c%u.example", (unsigned)(next(&state) % 1000));
    else
        (void)snprintf(out, size, "w%u.example", zipf(&state, 20000));
}

/* ---- the newsletter ---- */

/* What precedes a link is the same for all and starts a line, so it is encoded once. */
struct encoded {
    struct pr_buf text;
    size_t column;
};

struct newsletter {
    char words[WORDS][WORD_MAX];
    struct encoded plain[ARTICLES], html[ARTICLES];
};

/* Quoted-printable, for ASCII without spaces at the ends of lines. Returns the new column. */
static size_t encode(const char *text, size_t column, struct pr_buf *out)
{
    char *start = pr_buf_reserve(out, 4 * strlen(text) + 8), *to = start;
    for (; *text != '\0'; text++) {
        if (*text == '\n') {
            to = mempcpy(to, "\r\n", 2);
            column = 0;
            continue;
        }
        bool quoted = *text == '=' || (*text == '.' && (column == 0 || column == QP_LINE));
        size_t width = quoted ? 3 : 1;
        if (column + width > QP_LINE) {
            to = mempcpy(to, "=\r\n", 3);
            column = 0;
        }
        if (quoted)
            to = mempcpy(to, *text == '=' ? "=3D" : "=2E", 3);
        else
            *to++ = *text;
        column += width;
    }
    out->len += (size_t)(to - start);
    return column;
}

static const char *prose(const struct newsletter *l, uint64_t *state, unsigned words, struct pr_buf *out)
{
    pr_buf_clear(out);
    for (unsigned i = 0; i < words; i++)
        pr_buf_printf(out, "%s%s", i > 0 ? " " : "", l->words[zipf(state, WORDS)]);
    return pr_buf_cstr(out);
}

static void write_article(struct newsletter *l, uint64_t *state, size_t i)
{
    struct pr_buf title = {0}, story = {0}, text = {0};
    const char *t = prose(l, state, 5, &title), *s = prose(l, state, 58, &story);
    pr_buf_printf(&text, "%s\n%.120s...\n", t, s);
    l->plain[i].column = encode(pr_buf_cstr(&text), 0, &l->plain[i].text);
    unsigned long long picture[2] = {next(state), next(state)};
    pr_buf_clear(&text);
    pr_buf_printf(&text,
                  "<table class=\"article\" align=\"center\" width=\"640\" cellspacing=\"0\" cellpadding=\"0\" "
                  "style=\"border-collapse:collapse;border-top:1px solid #dddddd;background:#fafafa\"><tbody><tr>"
                  "<td valign=\"top\" style=\"color:#222222;font:normal 15px/22px Georgia,Times,serif;"
                  "padding:%upx 32px 16px 32px\"><h3 style=\"font-size:20px;margin:0 0 8px\">%s</h3>"
                  "<img alt=\"%s\" width=\"576\" style=\"border:none;display:block;height:auto;max-width:100%%\" "
                  "src=\"https://static.src.example/%016llx%016llx.png\"><div style=\"margin:8px 0\">%s</div>"
                  "<a href=\"",
                  (unsigned)(8 + next(state) % 32), t, t, picture[0], picture[1], s);
    l->html[i].column = encode(pr_buf_cstr(&text), 0, &l->html[i].text);
    pr_buf_fini(&title);
    pr_buf_fini(&story);
    pr_buf_fini(&text);
}

struct newsletter *bench_newsletter_new(void)
{
    static const char letters[] = "eeettaaooiinnsshrdlcumwfgp";
    struct newsletter *l = pr_new(struct newsletter);
    uint64_t state = 1;
    for (size_t i = 0; i < WORDS; i++)
        for (size_t k = 2 + next(&state) % 9; k-- > 0;)
            l->words[i][k] = letters[next(&state) % (sizeof letters - 1)];
    for (size_t i = 0; i < ARTICLES; i++)
        write_article(l, &state, i);
    return l;
}

void bench_newsletter_free(struct newsletter *l)
{
    for (size_t i = 0; l != NULL && i < ARTICLES; i++) {
        pr_buf_fini(&l->plain[i].text);
        pr_buf_fini(&l->html[i].text);
    }
    pr_free(l);
}

static const char *link_of(uint64_t n, size_t article, char out[LINK_MAX])
{
    static const char site[] = "https://links.src.example/t/";
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    uint64_t seed = n * (ARTICLES + 1) + article, state = next(&seed), bits = 0;
    char *to = mempcpy(out, site, sizeof site - 1);
    for (size_t i = 0, length = 35 + next(&state) % 16; i < length; i++, bits >>= 6) {
        if (i % 10 == 0)
            bits = next(&state);
        *to++ = digits[bits & 63];
    }
    *to = '\0';
    return out;
}

void bench_newsletter_fields(const struct newsletter *l, uint64_t n, struct pr_buf *out)
{
    char link[LINK_MAX];
    pr_buf_printf(out,
                  "Subject: This week's offers for %s\r\nList-Unsubscribe: <%s>\r\n"
                  "List-Unsubscribe-Post: List-Unsubscribe=One-Click\r\nMIME-Version: 1.0\r\n"
                  "Content-Type: multipart/alternative; boundary=\"=_part\"\r\n",
                  l->words[n % WORDS], link_of(n, ARTICLES, link));
}

static void add_part(const char *type, const char *greeting, const struct encoded *articles, uint64_t n,
                     const char *after_link, struct pr_buf *out)
{
    char link[LINK_MAX];
    pr_buf_printf(out, "--=_part\r\nContent-Type: text/%s; charset=utf-8\r\n", type);
    pr_buf_str(out, "Content-Transfer-Encoding: quoted-printable\r\n\r\n");
    (void)encode(greeting, 0, out);
    for (size_t i = 0; i < ARTICLES; i++) {
        pr_buf_add(out, pr_buf_slice(&articles[i].text));
        (void)encode(after_link, encode(link_of(n, i, link), articles[i].column, out), out);
    }
}

void bench_newsletter_body(const struct newsletter *l, uint64_t n, struct pr_buf *out)
{
    char greeting[64];
    (void)snprintf(greeting, sizeof greeting, "Hello %s,\n\n", l->words[n % WORDS]);
    add_part("plain", greeting, l->plain, n, "\n\n", out);
    (void)snprintf(greeting, sizeof greeting, "<html><body><h1>Hello %s,</h1>\n", l->words[n % WORDS]);
    add_part("html", greeting, l->html, n,
             "\" style=\"background:#b3261e;border-radius:6px;color:#ffffff;font-weight:bold;padding:10px 18px\">"
             "Read on</a></td></tr></tbody></table>\n",
             out);
    pr_buf_str(out, "</body></html>\r\n--=_part--\r\n");
}
