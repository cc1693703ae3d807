#include "common/conf/parse/value.h"

#include <stdlib.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/base/text.h"
#include "common/base/assert.h"
#include "common/base/suggest.h"
#include "common/conf/impl.h"
#include "common/conf/delivery/transport.h"
#include "common/conf/parse/yaml_tree.h"
#include "common/mail/address.h"

void pr_conf_fault_fini(struct conf_fault *f)
{
    pr_buf_fini(&f->message);
    pr_buf_fini(&f->hint);
}

int pr_conf_fail(struct conf_fault *f, const char *hint, const char *fmt, ...)
{
    pr_buf_clear(&f->message);
    pr_buf_clear(&f->hint);
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&f->message, fmt, ap);
    va_end(ap);
    if (hint != NULL)
        pr_buf_str(&f->hint, hint);
    return PR_EPARSE;
}

/* Stores an integer in a field of this size. */
static void store_uint(void *field, size_t size, uint64_t v)
{
    switch (size) {
    case sizeof(uint8_t): *(uint8_t *)field = (uint8_t)v; break;
    case sizeof(uint16_t): *(uint16_t *)field = (uint16_t)v; break;
    case sizeof(uint32_t): *(uint32_t *)field = (uint32_t)v; break;
    case sizeof(uint64_t): *(uint64_t *)field = v; break;
    default: pr_unreachable();
    }
}

static uint64_t load_uint(const void *field, size_t size)
{
    switch (size) {
    case sizeof(uint8_t): return *(const uint8_t *)field;
    case sizeof(uint16_t): return *(const uint16_t *)field;
    case sizeof(uint32_t): return *(const uint32_t *)field;
    case sizeof(uint64_t): return *(const uint64_t *)field;
    default: pr_unreachable();
    }
}

/* Writes the limit in the form of the item. */
void pr_conf_bound_text(const struct conf_item *item, uint64_t v, struct pr_buf *out)
{
    if (item->type == CONF_DURATION) {
        pr_conf_duration_text(v * item->scale, out);
    } else if (item->type == CONF_SIZE || item->type == CONF_BYTE_RATE) {
        pr_conf_size_text(v, out);
    } else {
        pr_buf_u64(out, v);
    }
}

static int check_range(const struct conf_item *item, uint64_t v, struct pr_slice text, struct conf_fault *f)
{
    bool low = v < item->min, high = item->max != 0 && v > item->max;
    if (!low && !high)
        return PR_OK;
    struct pr_buf hint = {0};
    pr_buf_str(&hint, "from ");
    pr_conf_bound_text(item, item->min, &hint);
    if (item->max != 0) {
        pr_buf_str(&hint, " to ");
        pr_conf_bound_text(item, item->max, &hint);
    } else {
        pr_buf_str(&hint, " on");
    }
    int rc = pr_conf_fail(f, pr_buf_cstr(&hint), "%.*s is too %s for %s", PR_SLICE_ARG(text), low ? "small" : "large",
                          pr_conf_item_key(item));
    pr_buf_fini(&hint);
    return rc;
}

/* Plain words that YAML 1.1 parsers do not read as text. */
static bool yaml_word(struct pr_slice s)
{
    static const char *const words[] = {"yes", "no", "on", "off", "true", "false", "null", "~", "y", "n"};
    return PR_IS_ONE_OF(s, words);
}

static int parse_bool(const struct conf_input *in, bool *ret, struct conf_fault *f)
{
    static const char *const yes[] = {"true", "yes", "on"}, *const no[] = {"false", "no", "off"};
    if (!in->plain && !in->substituted)
        return pr_conf_fail(f, "true or false, without quotes", "text where true or false is expected");
    for (size_t i = 0; i < PR_ARRAY_LEN(yes); i++) {
        bool is_yes = pr_slice_ieq_str(in->text, yes[i]);
        if (is_yes || pr_slice_ieq_str(in->text, no[i])) {
            *ret = is_yes;
            return PR_OK;
        }
    }
    return pr_conf_fail(f, "true or false", "\"%.*s\" is neither true nor false", PR_SLICE_ARG(in->text));
}

static int parse_number(const struct conf_item *item, const struct conf_input *in, void *field, struct conf_fault *f)
{
    struct pr_slice s = in->text;
    uint64_t max = item->size >= sizeof(uint64_t) ? UINT64_MAX : (1ULL << (8 * item->size)) - 1, v;
    bool may_be_auto = (item->flags & CONF_F_AUTO) != 0;
    if (may_be_auto && pr_slice_eq_str(s, "auto")) {
        store_uint(field, item->size, PR_CONF_AUTO);
        return PR_OK;
    }
    if (item->type == CONF_PERCENT && s.len > 0 && s.ptr[s.len - 1] == '%')
        s = pr_slice_head(s, s.len - 1);
    else if (item->type == CONF_PERCENT)
        return pr_conf_fail(f, "like 25%", "\"%.*s\" is not a percentage", PR_SLICE_ARG(s));
    else if (!in->plain && !in->substituted)
        return pr_conf_fail(f, "remove the quotes", "text where a number is expected");
    if (s.len > 1 && s.ptr[0] == '0')
        return pr_conf_fail(f, "decimal digits only, no leading zero: YAML 1.1 would read it as octal",
                            "\"%.*s\" is not a plain number", PR_SLICE_ARG(in->text));
    int rc = pr_parse_u64(s, UINT64_MAX, &v);
    if (rc == PR_EPARSE)
        return pr_conf_fail(f, may_be_auto ? "decimal digits, or auto" : "decimal digits only", "\"%.*s\" is not a whole number", PR_SLICE_ARG(in->text));
    if (rc != PR_OK || v > max)
        return pr_conf_fail(f, NULL, "%.*s is too large for %s", PR_SLICE_ARG(in->text), pr_conf_item_key(item));
    rc = check_range(item, v, in->text, f);
    if (rc == PR_OK)
        store_uint(field, item->size, v);
    return rc;
}

static int parse_hundredths(struct pr_slice s, unsigned *field, struct conf_fault *f)
{
    struct pr_slice decimals, number = pr_slice_head(s, s.len > 0 && s.ptr[s.len - 1] == '%' ? s.len - 1 : 0);
    struct pr_slice units = pr_slice_cut(number, '.', &decimals);
    uint64_t whole, part = 0;
    if (pr_parse_u64(units, 100, &whole) != 0 ||
        (units.len < number.len && (decimals.len > 2 || pr_parse_u64(decimals, 99, &part) != 0)) || (whole == 100 && part > 0))
        return pr_conf_fail(f, "like 5% or 0.25%", "\"%.*s\" is not a percentage up to 100%% with at most two decimals", PR_SLICE_ARG(s));
    *field = (unsigned)(whole * 100 + part * (decimals.len == 1 ? 10 : 1));
    return PR_OK;
}

static int parse_quantity(const struct conf_item *item, struct pr_slice s, void *field, struct conf_fault *f)
{
    uint64_t v = 0;
    int rc;
    if (item->type == CONF_DURATION) {
        rc = pr_conf_parse_duration(s, &v, f);
        if (rc == PR_OK && v % item->scale != 0)
            rc = pr_conf_fail(f, item->scale == 1000 ? "whole milliseconds" : NULL, "\"%.*s\" is too fine",
                              PR_SLICE_ARG(s));
        v /= item->scale;
    } else if (item->type == CONF_BYTE_RATE && !pr_slice_eq_str(s, "0")) {
        bool suffix = s.len > 2 && pr_slice_eq_str(pr_slice_from(s, s.len - 2), "/s");
        rc = suffix ? pr_conf_parse_size(pr_slice_head(s, s.len - 2), &v, f) : PR_EPARSE;
        if (rc != PR_OK)
            rc = pr_conf_fail(f, "like 500B/s or 1KiB/s", "\"%.*s\" is not a byte rate", PR_SLICE_ARG(s));
    } else {
        rc = pr_conf_parse_size(s, &v, f);
    }
    if (rc == PR_OK)
        rc = check_range(item, v, s, f);
    if (rc == PR_OK)
        store_uint(field, item->size, v);
    return rc;
}

static int parse_choice(const struct conf_item *item, struct pr_slice s, struct pr_arena *arena, void *field,
                        struct conf_fault *f)
{
    size_t at = pr_conf_choice_find(item->choices, s);
    if (at == SIZE_MAX) {
        struct pr_buf hint = {0};
        struct pr_suggest suggest;
        pr_suggest_init(&suggest, s);
        for (size_t i = 0; pr_conf_choice_at(item->choices, i).len > 0; i++) {
            struct pr_slice c = pr_conf_choice_at(item->choices, i);
            pr_buf_printf(&hint, "%s%.*s", i == 0 ? "one of " : ", ", PR_SLICE_ARG(c));
            pr_suggest_try(&suggest, pr_arena_cstr(arena, c));
        }
        if (suggest.best != NULL)
            pr_buf_printf(&hint, "; did you mean %s?", suggest.best);
        int rc = pr_conf_fail(f, pr_buf_cstr(&hint), "\"%.*s\" is not a value of %s", PR_SLICE_ARG(s),
                              pr_conf_item_key(item));
        pr_buf_fini(&hint);
        return rc;
    }
    if (item->type == CONF_CHOICE)
        *(char **)field = pr_arena_cstr(arena, s);
    else
        store_uint(field, item->size, at);
    return PR_OK;
}

static int check_regex(struct pr_slice s, struct conf_fault *f)
{
    int code;
    PCRE2_SIZE offset;
    pcre2_code *re = pcre2_compile((PCRE2_SPTR)s.ptr, s.len, PCRE2_UTF, &code, &offset, NULL);
    if (re != NULL) {
        pcre2_code_free(re);
        return PR_OK;
    }
    char text[160] = "";
    (void)pcre2_get_error_message(code, (PCRE2_UCHAR *)text, sizeof text);
    return pr_conf_fail(f, NULL, "bad regular expression at character %zu: %s", (size_t)offset + 1, text);
}

static int parse_server(struct pr_slice s, struct pr_arena *arena, char **ret, struct conf_fault *f)
{
    struct in6_addr a;
    struct pr_hostport hp = {.port = 53};
    int rc = PR_OK;
    if (pr_conf_parse_address(s, &a))
        hp.host = pr_arena_cstr(arena, s);
    else
        rc = pr_conf_parse_hostport(s, arena, &hp, f);
    if (rc != PR_OK || hp.unix_path != NULL || !pr_conf_parse_address(pr_slice_str(hp.host), &a))
        return pr_conf_fail(f, "an address, with :port if it is not 53: 127.0.0.1, 127.0.0.1:5353, [::1]:5353",
                            "\"%.*s\" is not a DNS server", PR_SLICE_ARG(s));
    struct pr_buf b = {0};
    pr_conf_hostport_text(&hp, &b);
    *ret = pr_arena_take_cstr(arena, &b);
    return PR_OK;
}

static int check_endpoint(struct pr_slice s, struct pr_arena *arena, struct conf_fault *f)
{
    struct pr_hostport hp;
    if (pr_slice_starts(s, PR_SLICE_LIT("ipc:///")) && s.len > 7)
        return PR_OK;
    if (pr_slice_starts(s, PR_SLICE_LIT("tcp://")) &&
        pr_conf_parse_hostport(pr_slice_from(s, 6), arena, &hp, f) == PR_OK && hp.unix_path == NULL)
        return PR_OK;
    return pr_conf_fail(f, "like ipc:///run/postrider/bus or tcp://127.0.0.1:7070", "\"%.*s\" is not an endpoint",
                        PR_SLICE_ARG(s));
}

/* ZeroMQ RFC 32 (Z85): 32 octets are 40 characters. */
static int check_public_key(struct pr_slice s, struct conf_fault *f)
{
    enum { KEY_TEXT = 40 };
    bool good = s.len == KEY_TEXT;
    for (size_t i = 0; good && i < s.len; i++)
        good = pr_is_alnum(s.ptr[i]) || (s.ptr[i] != '\0' && strchr(".-:+=^!/*?&<>()[]{}@%$#", s.ptr[i]) != NULL);
    return good ? PR_OK
                : pr_conf_fail(f, "40 characters in quotes, as `postrider keys show` prints them",
                               "\"%.*s\" is not a public key", PR_SLICE_ARG(s));
}

/* Accepts a domain or .domain; with pattern also "*". */
static int parse_domain(struct pr_slice s, bool pattern, struct pr_arena *arena, char **ret, struct conf_fault *f)
{
    struct pr_slice name = s;
    if (pattern && pr_slice_eq_str(s, "*")) {
        *ret = pr_arena_cstr(arena, s);
        return PR_OK;
    }
    if (pr_slice_starts(s, PR_SLICE_LIT("*.")))
        return pr_conf_fail(f, "write .example.com for everything below example.com", "\"%.*s\" is not a domain",
                            PR_SLICE_ARG(s));
    if (name.len > 0 && name.ptr[0] == '.')
        name = pr_slice_from(name, 1);
    if (!pr_mail_domain_valid(name, true))
        return pr_conf_fail(f,
                            pattern ? "like example.com, .example.com (all below), or \"*\" (all others)"
                                    : "like example.com, or .example.com for all below it",
                            "\"%.*s\" is not a domain", PR_SLICE_ARG(s));
    struct pr_buf b = {0};
    if (name.len != s.len)
        pr_buf_char(&b, '.');
    pr_mail_domain_normalize(name, &b);
    *ret = pr_arena_take_cstr(arena, &b);
    return PR_OK;
}

/* The place of a content filter or a transport among routes. */
static int parse_named_route(struct pr_slice s, struct pr_arena *arena, char **ret, struct conf_fault *f)
{
    struct pr_slice name = pr_slice_from(s, pr_slice_find(s, ':') + 1);
    bool good = name.len > 0 && name.len <= 64;
    for (size_t i = 0; i < name.len; i++)
        good = good && (pr_is_alnum(name.ptr[i]) || strchr("-_", name.ptr[i]) != NULL);
    *ret = pr_arena_cstr(arena, s);
    return good ? PR_OK : pr_conf_fail(f, "letters, digits, - and _", "\"%.*s\" is not a valid %s name", PR_SLICE_ARG(name),
                                       pr_conf_is_filter(s) ? "filter" : "transport");
}

/* With CONF_F_MX, after "mx:": host names as in parse_domain; in limits "*" or the name of a site (common/mail/site.h). */
static int parse_exchangers(const struct conf_item *item, struct pr_slice s, struct pr_arena *arena, char **ret, struct conf_fault *f)
{
    struct pr_slice hash, name = item->type == CONF_DEST ? pr_slice_cut(s, '~', &hash) : s;
    char *host;
    int rc = parse_domain(name, item->type == CONF_DEST, arena, &host, f);
    if (rc == PR_OK && item->type == CONF_DEST && name.len > 0 && name.ptr[0] == '.')
        rc = pr_conf_fail(f, "name it in providers: domains: [\"mx:.example.com\"]", "\"mx:%.*s\" is many sites", PR_SLICE_ARG(s));
    if (rc != PR_OK)
        return rc;
    *ret = pr_arena_printf(arena, "mx:%s%.*s", host, PR_SLICE_ARG(pr_slice_from(s, name.len)));
    return PR_OK;
}

static int parse_exception(struct pr_slice s, struct pr_arena *arena, char **ret, struct conf_fault *f)
{
    char *domain;
    int rc = parse_domain(pr_slice_from(s, 1), false, arena, &domain, f);
    if (rc == PR_OK)
        *ret = pr_arena_printf(arena, "!%s", domain);
    return rc;
}

/* A destination of limits: a routing domain, or a next hop as in routes. */
static int parse_dest(struct pr_slice s, struct pr_arena *arena, char **ret, struct conf_fault *f)
{
    struct pr_conf_route route = {0};
    if (parse_domain(s, true, arena, ret, f) == PR_OK)
        return PR_OK;
    if (pr_slice_starts(s, PR_SLICE_LIT("*.")))
        return PR_EPARSE;
    if (pr_slice_eq_str(s, "mx") || pr_conf_parse_route(s, arena, &route, f) != PR_OK)
        return pr_conf_fail(f, "a domain, .domain, \"*\", or a next hop as written in routes",
                            "\"%.*s\" is not a destination", PR_SLICE_ARG(s));
    *ret = route.text;
    return PR_OK;
}

/* A secret that is too short is as good as none. */
static int store_secret(const struct conf_item *item, struct pr_slice secret, struct pr_arena *arena, char **ret, struct conf_fault *f)
{
    f->lost = secret.len == 0 || secret.len < item->min;
    if (f->lost)
        return secret.len == 0 ? pr_conf_fail(f, NULL, "the %s is empty", pr_conf_item_key(item)) :
               pr_conf_fail(f, "openssl rand -hex 24", "the %s can be guessed: it has fewer than %llu characters",
                            pr_conf_item_key(item), (unsigned long long)item->min);
    *ret = pr_arena_cstr(arena, secret);
    return PR_OK;
}

static int parse_secret(const struct conf_item *item, const struct conf_input *in, struct pr_arena *arena, char **ret,
                        struct conf_fault *f)
{
    if (!pr_slice_starts(in->text, PR_SLICE_LIT("file:")))
        return store_secret(item, in->text, arena, ret, f);
    struct pr_buf b = {0};
    struct pr_slice path = pr_slice_from(in->text, 5);
    int rc = pr_conf_read_value_file(in->dir, path, &b);
    f->lost = rc != PR_OK;
    if (rc == PR_OK)
        rc = store_secret(item, pr_buf_slice(&b), arena, ret, f);
    else
        rc = pr_conf_fail(f, CONF_VALUE_FILE_HINT, "cannot read \"%.*s\": %s", PR_SLICE_ARG(path), pr_strerror(rc));
    pr_buf_wipe(&b);
    return rc;
}

/* Accepts one line of text without control bytes, because it may be used in a reply or a log. */
static int check_text(const struct conf_item *item, const struct conf_input *in, struct conf_fault *f)
{
    if (in->text.len == 0 && !(item->flags & CONF_F_EMPTY))
        return pr_conf_fail(f, "remove the key to get the default", "%s has no value", pr_conf_item_key(item));
    if (in->plain && !in->substituted && yaml_word(in->text))
        return pr_conf_fail(f, "put it in quotes if you mean the word", "\"%.*s\" is a YAML keyword, not text",
                            PR_SLICE_ARG(in->text));
    for (size_t i = 0; i < in->text.len; i++)
        if (pr_is_ctl(in->text.ptr[i]))
            return pr_conf_fail(f, "one line of text", "%s holds a line break or control byte", pr_conf_item_key(item));
    if (item->max != 0 && in->text.len > item->max)
        return pr_conf_fail(f, NULL, "%s is longer than %llu bytes", pr_conf_item_key(item),
                            (unsigned long long)item->max);
    return PR_OK;
}

static int parse_text(const struct conf_item *item, const struct conf_input *in, struct pr_arena *arena, char **field,
                      struct conf_fault *f)
{
    struct pr_slice s = in->text;
    int rc = PR_OK;
    if (item->type == CONF_SECRET)
        return parse_secret(item, in, arena, field, f);
    if (item->type == CONF_FQDN || (item->type == CONF_ENDPOINT && !pr_slice_starts(s, PR_SLICE_LIT("ipc:"))))
        s = pr_conf_host_ascii(s, arena);
    bool typed = (item->flags & CONF_F_PATTERNS) != 0 && (pr_slice_starts(s, PR_SLICE_LIT("regexp:/")) || pr_slice_starts(s, PR_SLICE_LIT("pcre:/")));
    if (item->type == CONF_PATH && !typed && (s.len == 0 || s.ptr[0] != '/'))
        rc = pr_conf_fail(f, "begin it with /", "\"%.*s\" is not an absolute path", PR_SLICE_ARG(s));
    else if (item->type == CONF_FQDN && !pr_conf_host_valid(s))
        rc = pr_conf_fail(f, "letters, digits, hyphens and dots: mail.example.com", "\"%.*s\" is not a host name",
                          PR_SLICE_ARG(s));
    else if (item->type == CONF_REGEX)
        rc = check_regex(s, f);
    else if (item->type == CONF_ENDPOINT)
        rc = check_endpoint(s, arena, f);
    else if (item->type == CONF_PUBLIC_KEY)
        rc = check_public_key(s, f);
    if (rc == PR_OK)
        *field = pr_arena_cstr(arena, s);
    return rc;
}

/* Removes invisible characters at both ends. Inside names, addresses and paths they are errors; in other texts they may
 * be intended. */
static int check_visible(const struct conf_item *item, struct conf_input *in, struct conf_fault *f)
{
    struct pr_text_fault fault;
    bool text = item->type == CONF_STRING || item->type == CONF_SECRET || item->type == CONF_REGEX;
    if (in->plain || !text)
        in->text = pr_text_trim(in->text);
    if (text || pr_is_ascii(in->text) || pr_text_check(in->text, in->text, &fault) == 0)
        return PR_OK;
    return pr_conf_fail(f, "retype the value", "character %u of the value: %s", fault.column, fault.text);
}

int pr_conf_value_parse(const struct conf_item *item, const struct conf_input *given, struct pr_arena *arena,
                        void *field, struct conf_fault *reterr_fault)
{
    struct conf_fault *f = reterr_fault;
    struct conf_input visible = *given;
    const struct conf_input *in = &visible;
    if (check_visible(item, &visible, f) != PR_OK)
        return PR_EPARSE;
    if (item->type == CONF_BOOL)
        return parse_bool(in, field, f);
    if (item->type == CONF_PERCENT && item->scale == 100)
        return parse_hundredths(in->text, field, f);
    if (item->type == CONF_UINT || item->type == CONF_PERCENT)
        return parse_number(item, in, field, f);
    int rc = check_text(item, in, f);
    /* `tls: none` is a choice, but `line_endings: no` is not. YAML keywords are accepted as text only where they are
     * listed as a choice. */
    if (rc != PR_OK && !((item->type == CONF_ENUM || item->type == CONF_CHOICE) && in->text.len > 0))
        return rc;
    switch (item->type) {
    case CONF_DURATION:
    case CONF_SIZE:
    case CONF_BYTE_RATE: return parse_quantity(item, in->text, field, f);
    case CONF_RATE:
        return pr_conf_parse_rate(in->text, field, f);
    case CONF_QUOTA:
        return pr_conf_parse_quota(in->text, field, f);
    case CONF_CIDR:
        return pr_conf_parse_cidr(in->text, field, f);
    case CONF_HOSTPORT:
        return pr_conf_parse_hostport(in->text, arena, field, f);
    case CONF_SERVER: return parse_server(in->text, arena, field, f);
    case CONF_DOMAIN:
    case CONF_DEST:
        if ((item->flags & CONF_F_MX) != 0 && pr_slice_starts(in->text, PR_SLICE_LIT("mx:")))
            return parse_exchangers(item, pr_slice_from(in->text, 3), arena, field, f);
        if (pr_conf_is_transport(in->text) && strcmp(item->path, "limits[].destination") == 0)
            return parse_named_route(in->text, arena, field, f);
        if ((item->flags & CONF_F_NOT) != 0 && pr_slice_starts(in->text, PR_SLICE_LIT("!")))
            return parse_exception(in->text, arena, field, f);
        return item->type == CONF_DEST ? parse_dest(in->text, arena, field, f) : parse_domain(in->text, false, arena, field, f);
    case CONF_PATTERN:
        if (pr_conf_is_filter(in->text) || (pr_conf_is_transport(in->text) && strcmp(item->path, "routes[].domain") == 0))
            return parse_named_route(in->text, arena, field, f);
        return parse_domain(in->text, true, arena, field, f);
    case CONF_ROUTE:
        return pr_conf_parse_route(in->text, arena, field, f);
    case CONF_ENUM:
    case CONF_CHOICE: return parse_choice(item, in->text, arena, field, f);
    case CONF_ENDPOINT:
    case CONF_PUBLIC_KEY:
    case CONF_FQDN:
    case CONF_STRING:
    case CONF_PATH:
    case CONF_REGEX:
    case CONF_SECRET: return parse_text(item, in, arena, field, f);
    case CONF_BOOL:
    case CONF_UINT:
    case CONF_PERCENT:
    case CONF_SECTION:
    case CONF_ENTRIES:
    case CONF_TYPE_NR: break;
    }
    pr_unreachable();
}

static bool text_or_null(const char *s, struct pr_buf *out)
{
    if (s != NULL)
        pr_buf_str(out, s);
    return s != NULL;
}

void pr_conf_secret_mark(const char *secret, struct pr_buf *out)
{
    bool hidden = strncmp(secret, CONF_MARK, strlen(CONF_MARK)) == 0; /* the value is a mark, read from such a text */
    if (hidden)
        pr_buf_str(out, secret);
    else
        pr_buf_printf(out, CONF_MARK "%04x)", (unsigned)(pr_hash_u64(pr_hash(pr_slice_str(secret), 0)) & 0xffff));
}

bool pr_conf_value_text(const struct conf_item *item, const void *field, struct pr_buf *out)
{
    switch (item->type) {
    case CONF_BOOL: pr_buf_str(out, *(const bool *)field ? "true" : "false"); return true;
    case CONF_UINT:
        if ((item->flags & CONF_F_AUTO) != 0 && load_uint(field, item->size) == PR_CONF_AUTO)
            return text_or_null("auto", out);
        pr_buf_u64(out, load_uint(field, item->size));
        return true;
    case CONF_PERCENT: pr_buf_printf(out, "%g%%", *(const unsigned *)field / (item->scale == 100 ? 100.0 : 1.0)); return true;
    case CONF_DURATION:
        pr_conf_duration_text(load_uint(field, item->size) * item->scale, out);
        return true;
    case CONF_SIZE:
        pr_conf_size_text(load_uint(field, item->size), out);
        return true;
    case CONF_BYTE_RATE:
        pr_conf_size_text(load_uint(field, item->size), out);
        if (load_uint(field, item->size) != 0)
            pr_buf_str(out, "/s");
        return true;
    case CONF_RATE:
        pr_conf_rate_text(field, out);
        return true;
    case CONF_QUOTA:
        pr_conf_quota_text(field, out);
        return true;
    case CONF_CIDR:
        pr_conf_cidr_text(field, out);
        return true;
    case CONF_HOSTPORT: {
        const struct pr_hostport *hp = field;
        if (hp->host == NULL && hp->unix_path == NULL)
            return false;
        pr_conf_hostport_text(hp, out);
        return true;
    }
    case CONF_ENUM:
        pr_buf_add(out, pr_conf_choice_at(item->choices, (size_t)load_uint(field, item->size)));
        return true;
    case CONF_ROUTE: return text_or_null(((const struct pr_conf_route *)field)->text, out);
    case CONF_SECRET: return text_or_null(*(char *const *)field == NULL ? NULL : "(redacted)", out);
    case CONF_SERVER:
    case CONF_ENDPOINT:
    case CONF_PUBLIC_KEY:
    case CONF_FQDN:
    case CONF_DOMAIN:
    case CONF_PATTERN:
    case CONF_DEST:
    case CONF_STRING:
    case CONF_PATH:
    case CONF_REGEX:
    case CONF_CHOICE: return text_or_null(*(char *const *)field, out);
    case CONF_SECTION:
    case CONF_ENTRIES:
    case CONF_TYPE_NR: break;
    }
    pr_unreachable();
}
