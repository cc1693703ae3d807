#include "common/delivery/tls_policy/sts.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/base/text.h"
#include "common/mail/address.h"

const char *const pr_sts_mode_names[PR_STS_MODE_NR] = {"none", "testing", "enforce"};

void pr_sts_policy_fini(struct pr_sts_policy *p)
{
    pr_buf_fini(&p->hosts);
    *p = (struct pr_sts_policy){.mode = PR_STS_NONE};
}

void pr_sts_policy_copy(struct pr_sts_policy *to, const struct pr_sts_policy *from)
{
    pr_sts_policy_fini(to);
    *to = *from;
    pr_buf_init(&to->hosts);
    pr_buf_add(&to->hosts, pr_buf_slice(&from->hosts));
}

bool pr_policy_only_record(const struct pr_slice *texts, size_t n, const char *version, struct pr_slice *ret_fields)
{
    size_t found = 0;
    for (size_t i = 0; i < n; i++) {
        struct pr_slice fields, first = pr_slice_cut(texts[i], ';', &fields);
        if (fields.ptr != NULL && pr_slice_starts(first, pr_slice_str(version)) && pr_slice_eq_str(pr_slice_trim(first), version)) {
            *ret_fields = fields;
            found++;
        }
    }
    return found == 1;
}

static bool read_id(struct pr_slice text, char ret[PR_STS_ID_MAX + 1])
{
    if (text.len == 0 || text.len > PR_STS_ID_MAX)
        return false;
    for (size_t i = 0; i < text.len; i++)
        if (!pr_is_alnum(text.ptr[i]))
            return false;
    memcpy(ret, text.ptr, text.len);
    ret[text.len] = '\0';
    return true;
}

bool pr_sts_record(const struct pr_slice *texts, size_t n, char ret_id[PR_STS_ID_MAX + 1])
{
    struct pr_slice fields = {NULL, 0};
    if (!pr_policy_only_record(texts, n, "v=STSv1", &fields))
        return false;
    while (fields.ptr != NULL) {
        struct pr_slice value, name = pr_slice_cut(pr_slice_trim(pr_slice_cut(fields, ';', &fields)), '=', &value);
        if (pr_slice_eq_str(name, "id"))
            return read_id(value, ret_id);
    }
    return false;
}

static enum pr_sts_mode sts_mode_named(struct pr_slice word)
{
    return (enum pr_sts_mode)pr_name_index(word, pr_sts_mode_names, PR_STS_MODE_NR);
}

static bool add_pattern(struct pr_sts_policy *p, struct pr_slice pattern)
{
    bool any = pr_slice_starts(pattern, PR_SLICE_LIT("*."));
    struct pr_slice name = pr_slice_from(pattern, any ? 2 : 0);
    if (pr_slice_iends(name, PR_SLICE_LIT(".")))
        name.len--;
    if (!pr_mail_domain_valid(name, false))
        return false;
    pr_buf_str(&p->hosts, any ? " *." : " ");
    for (size_t i = 0; i < name.len; i++)
        pr_buf_char(&p->hosts, pr_lower(name.ptr[i]));
    return true;
}

static bool read_age(struct pr_slice text, struct pr_sts_policy *p)
{
    uint64_t age;
    if (text.len > 10 || pr_parse_u64(text, UINT64_MAX, &age) != 0)
        return false;
    p->max_age_s = (uint32_t)PR_MIN(age, (uint64_t)PR_STS_AGE_MAX_S);
    return true;
}

/* RFC 8461 3.2: of a field that is repeated the first counts, except for mx; unknown ones are ignored. So is an mx that no host can
 * match, because refusing the file would drop the protection of the others. */
const char *pr_sts_parse(struct pr_slice file, struct pr_sts_policy *ret)
{
    struct pr_slice line, version = {NULL, 0}, mode = {NULL, 0}, age = {NULL, 0};
    if (pr_slice_starts(file, PR_SLICE_LIT("\xef\xbb\xbf")))
        file = pr_slice_from(file, 3);
    while (pr_text_line(&file, &line)) {
        struct pr_slice value, name = pr_slice_cut(line, ':', &value);
        struct pr_slice *field = pr_slice_eq_str(name, "version") ? &version : pr_slice_eq_str(name, "mode") ? &mode
                                 : pr_slice_eq_str(name, "max_age") ? &age : NULL;
        if (field != NULL && field->ptr == NULL)
            *field = value;
        else if (pr_slice_eq_str(name, "mx"))
            (void)add_pattern(ret, pr_slice_trim(value));
    }
    if (!pr_slice_eq_str(pr_slice_trim(version), "STSv1"))
        return "it lacks \"version: STSv1\"";
    if (sts_mode_named(pr_slice_trim(mode)) == PR_STS_MODE_NR)
        return "its mode is not enforce, testing or none";
    ret->mode = sts_mode_named(pr_slice_trim(mode));
    if (!read_age(pr_slice_trim(age), ret))
        return "its max_age is not a number";
    return ret->hosts.len == 0 && ret->mode != PR_STS_NONE ? "it names no valid mx" : NULL;
}

static bool next_pattern(struct pr_slice *rest, struct pr_slice *ret)
{
    struct pr_slice ignored;
    if (rest->len == 0)
        return false;
    *ret = pr_slice_cut(pr_slice_from(*rest, 1), ' ', &ignored);
    *rest = pr_slice_from(*rest, 1 + ret->len);
    return true;
}

/* RFC 8461 4.1: the star stands for exactly one label. */
bool pr_sts_allows(const struct pr_sts_policy *p, struct pr_slice host)
{
    struct pr_slice rest = pr_buf_slice(&p->hosts), pattern, parent;
    struct pr_slice label = pr_slice_cut(host, '.', &parent);
    while (next_pattern(&rest, &pattern))
        if (pattern.ptr[0] == '*' ? label.len > 0 && pr_slice_ieq(pr_slice_from(pattern, 2), parent) : pr_slice_ieq(pattern, host))
            return true;
    return false;
}

void pr_sts_lines(const struct pr_sts_policy *p, char between, struct pr_buf *out)
{
    struct pr_slice rest = pr_buf_slice(&p->hosts), pattern;
    pr_buf_printf(out, "version: STSv1%cmode: %s%cmax_age: %u", between, pr_sts_mode_names[p->mode], between, p->max_age_s);
    while (next_pattern(&rest, &pattern))
        pr_buf_printf(out, "%cmx: %.*s", between, PR_SLICE_ARG(pattern));
}

uint64_t pr_policy_note_hash(struct pr_slice text)
{
    uint64_t h = 0xcbf29ce484222325; /* FNV-1a */
    for (size_t i = 0; i < text.len; i++)
        h = (h ^ (unsigned char)text.ptr[i]) * 0x100000001b3;
    return h;
}

void pr_policy_note_domain(struct pr_slice domain, struct pr_buf *out)
{
    if (domain.len > PR_NOTE_DOMAIN_MAX) {
        pr_buf_printf(out, "%016llx~", (unsigned long long)pr_policy_note_hash(domain));
        domain = pr_slice_from(domain, domain.len - (PR_NOTE_DOMAIN_MAX - 17));
    }
    pr_buf_add(out, domain);
}

void pr_sts_note_key(struct pr_slice domain, struct pr_buf *out)
{
    pr_buf_str(out, PR_STS_PREFIX);
    pr_policy_note_domain(domain, out);
}

void pr_sts_note_value(const struct pr_sts_policy *p, struct pr_buf *out)
{
    pr_buf_printf(out, "%s %s %u", p->id, pr_sts_mode_names[p->mode], p->max_age_s);
    pr_buf_add(out, pr_buf_slice(&p->hosts));
}

bool pr_sts_note_parse(struct pr_slice value, struct pr_sts_policy *ret)
{
    if (!read_id(pr_slice_cut(value, ' ', &value), ret->id))
        return false;
    enum pr_sts_mode mode = sts_mode_named(pr_slice_cut(value, ' ', &value));
    if (mode == PR_STS_MODE_NR || !read_age(pr_slice_cut(value, ' ', &value), ret))
        return false;
    ret->mode = mode;
    while (value.ptr != NULL)
        if (!add_pattern(ret, pr_slice_cut(value, ' ', &value)))
            return false;
    return true;
}
