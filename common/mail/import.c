#include "common/mail/import.h"

#include "common/base/alloc.h"
#include "common/base/hex.h"
#include "common/mail/text.h"
#include "common/mail/timing.h"

static const char *const text_names[MAIL_IMPORT_TEXT_NR] = {"hold",  "filter", "addr",  "name",     "helo",
                                                            "proto", "tenant", "class", "campaign", "pool"};
static const char *const flag_names[MAIL_IMPORT_FLAG_NR] = {"warned", "submitted", "unexpanded", "new", "requiretls"};

static bool is_text(struct pr_slice s) { return s.len > 0 && s.len <= MAIL_IMPORT_TEXT_MAX && pr_mail_text_valid(s); }

static struct pr_slice decoded(struct pr_slice s, struct pr_arena *arena)
{
    char *text = pr_arena_alloc(arena, s.len + 1);
    size_t n = 0;
    for (; s.len > 0; n++) {
        text[n] = s.ptr[0];
        s = pr_slice_from(s, pr_hex_unescape('%', s, &text[n]) ? 3 : 1);
    }
    return pr_slice(text, n);
}

static bool read_item(struct pr_slice item, struct pr_arena *arena, struct mail_import *m)
{
    struct pr_slice value;
    struct pr_slice name = pr_slice_cut(item, ':', &value);
    for (size_t i = 0; i < MAIL_IMPORT_FLAG_NR; i++)
        if (pr_slice_eq_str(item, flag_names[i])) {
            m->is[i] = true;
            return true;
        }
    for (size_t i = 0; i < MAIL_IMPORT_TEXT_NR; i++)
        if (pr_slice_eq_str(name, text_names[i])) {
            m->texts[i] = decoded(value, arena);
            return is_text(m->texts[i]);
        }
    if (pr_slice_eq_str(name, "key")) {
        char *key = pr_arena_alloc(arena, MAIL_IMPORT_KEY_LEN);
        m->key = pr_slice(key, MAIL_IMPORT_KEY_LEN);
        return pr_hex_read(value, MAIL_IMPORT_KEY_LEN, key);
    }
    if (pr_slice_eq_str(name, "arrival"))
        return pr_parse_u64(value, MAIL_TIME_MAX_MS, &m->arrival.ms) == 0;
    return pr_slice_eq_str(name, "retry") && pr_parse_u64(value, MAIL_TIME_MAX_MS, &m->retry.ms) == 0;
}

bool pr_mail_import_parse(struct pr_slice value, struct pr_arena *arena, struct mail_import *ret)
{
    *ret = (struct mail_import){0};
    while (value.len > 0)
        if (!read_item(pr_slice_cut(value, ',', &value), arena, ret))
            return false;
    return true;
}

void pr_mail_import_format(const struct mail_import *m, struct pr_buf *out)
{
    pr_buf_printf(out, "arrival:%llu", (unsigned long long)m->arrival.ms);
    if (m->retry.ms != 0)
        pr_buf_printf(out, ",retry:%llu", (unsigned long long)m->retry.ms);
    if (m->key.len > 0) {
        pr_buf_str(out, ",key:");
        pr_hex_encode(m->key, out);
    }
    for (size_t i = 0; i < MAIL_IMPORT_FLAG_NR; i++)
        if (m->is[i])
            pr_buf_printf(out, ",%s", flag_names[i]);
    for (size_t i = 0; i < MAIL_IMPORT_TEXT_NR; i++)
        if (is_text(m->texts[i])) {
            pr_buf_printf(out, ",%s:", text_names[i]);
            pr_percent_encode(m->texts[i], out);
        }
}

bool pr_mail_received_time(struct pr_slice value, pr_wall *ret)
{
    size_t at = pr_slice_rfind(value, ';');
    return at != SIZE_MAX && pr_mail_date_parse(pr_slice_from(value, at + 1), true, ret);
}
