#include "deploy/cli/sendmail/queue_file.h"

#include "common/base/array.h"
#include "common/mail/rewrite/written.h"
#include "common/mail/timing.h"

enum { WANTS_SMTPUTF8 = 1, WANTS_REQUIRETLS = 1 << 5, PROBE_FLAGS = 0x300, LENGTH_BITS_MAX = 35 };

const char *const cli_queue_attributes[MAIL_IMPORT_TEXT_NR] = {
    [MAIL_IMPORT_ADDRESS] = "log_client_address",  [MAIL_IMPORT_NAME] = "log_client_name",
    [MAIL_IMPORT_HELO] = "log_helo_name",          [MAIL_IMPORT_PROTOCOL] = "log_protocol_name",
    [MAIL_IMPORT_TENANT] = "postrider_tenant",     [MAIL_IMPORT_CLASS] = "postrider_class",
    [MAIL_IMPORT_CAMPAIGN] = "postrider_campaign", [MAIL_IMPORT_POOL] = "postrider_pool",
};

/* The number at that position among the words; 0: there is none. */
static uint64_t number(struct pr_slice words, unsigned position, uint64_t max)
{
    struct pr_slice word = {0};
    uint64_t n = 0;
    for (unsigned i = 0; i <= position; i++)
        word = pr_slice_cut(pr_slice_trim(words), ' ', &words);
    return pr_parse_u64(word, max, &n) == 0 ? n : 0;
}

static const char *read_record(struct queue_reader *r, struct queue_record *ret)
{
    static const char truncated[] = "the file is truncated, or is not a queue file";
    struct pr_slice in = pr_slice_from(r->file, r->at);
    uint8_t type = 0;
    uint8_t octet = 0x80;
    uint64_t len = 0;
    if (pr_get_u8(&in, &type) != 0)
        return truncated;
    for (unsigned shift = 0; (octet & 0x80) != 0; shift += 7) {
        if (shift == LENGTH_BITS_MAX || pr_get_u8(&in, &octet) != 0)
            return truncated;
        len |= (uint64_t)(octet & 0x7f) << shift;
    }
    *ret = (struct queue_record){.type = (char)type, .offset = r->at};
    if (pr_get_bytes(&in, len, &ret->data) != 0)
        return truncated;
    r->at = r->file.len - in.len;
    r->consumed += r->at - ret->offset;
    return r->consumed > r->file.len ? "its pointer records form a loop" : NULL;
}

bool cli_queue_record_next(struct queue_reader *r, struct queue_record *ret)
{
    while (!r->ended && r->fault == NULL && (r->fault = read_record(r, ret)) == NULL) {
        uint64_t to = 0;
        if (ret->type == 'p' && pr_parse_u64(pr_slice_trim(ret->data), r->file.len, &to) != 0)
            r->fault = "a pointer record leads out of the file";
        else if (to != 0)
            r->at = to;
        if (ret->type == 'p' || ret->type == 'w')
            continue;
        ret->is_text = r->in_content && ret->type != 'X';
        if (ret->type == '\0' || strchr(ret->is_text ? "NL" : "CTcFILSDRO/WAK>fdMXrePV<ionmE", ret->type) == NULL)
            r->fault = "it has a record of an unknown type";
        r->in_content = ret->is_text || ret->type == 'M';
        r->ended = ret->type == 'E';
        return r->fault == NULL;
    }
    return false;
}

void cli_queue_file_add(struct queue_file *f, struct queue_rcpt rcpt)
{
    PR_ARRAY_GROW(f->rcpts, f->n_rcpts, f->cap_rcpts, 4);
    f->rcpts[f->n_rcpts++] = rcpt;
}

static void read_attribute(struct queue_file *f, struct queue_rcpt *next, struct pr_slice data)
{
    struct pr_slice value;
    struct pr_slice name = pr_slice_cut(data, '=', &value);
    if (pr_slice_eq_str(name, "dsn_orig_rcpt"))
        next->orcpt = value;
    else if (pr_slice_eq_str(name, "notify_flags"))
        next->notify = (unsigned)number(value, 0, 15);
    else if (pr_slice_eq_str(name, "envelope_id"))
        f->envid = value;
    else if (pr_slice_eq_str(name, "ret_flags"))
        f->ret = (enum mail_ret)number(value, 0, MAIL_RET_HDRS);
    else if (pr_slice_eq_str(name, "trace_flags"))
        f->probe = (number(value, 0, UINT32_MAX) & PROBE_FLAGS) != 0;
    else if (pr_slice_eq_str(name, "sasl_username"))
        f->login = value;
    else if (pr_slice_eq_str(name, "rewrite_context"))
        f->local = pr_slice_eq_str(value, "local");
    else if (pr_slice_eq_str(name, "postrider_submitted"))
        f->submitted = true;
    for (size_t i = 0; i < MAIL_IMPORT_TEXT_NR && f->cleaned; i++) /* any user writes the other files */
        if (cli_queue_attributes[i] != NULL && pr_slice_eq_str(name, cli_queue_attributes[i]))
            f->texts[i] = value;
}

static void read_envelope(struct queue_file *f, struct queue_rcpt *next, const struct queue_record *r)
{
    switch (r->type) {
    case 'C':
        f->cleaned |= r->offset == 0;
        f->smtputf8 = (number(r->data, 5, UINT32_MAX) & WANTS_SMTPUTF8) != 0;
        f->requiretls = (number(r->data, 5, UINT32_MAX) & WANTS_REQUIRETLS) != 0;
        break;
    case 'T':
        if (f->arrival_us == 0)
            f->arrival_us = number(r->data, 0, MAIL_TIME_MAX_MS / 1000 - 1) * 1000000 + number(r->data, 1, 999999);
        break;
    case 'S':
        f->sender = r->data;
        break;
    case 'F':
        f->full_name = r->data;
        break;
    case 'V':
        f->verp = r->data;
        break;
    case '>':
        f->redirect = r->data;
        break;
    case 'L':
        f->texts[MAIL_IMPORT_FILTER] = r->data;
        break;
    case 'W': /* when the warning is due; 0 or -1 after it */
        f->warned = number(r->data, 0, UINT64_MAX) == 0;
        break;
    case 'A':
        read_attribute(f, next, r->data);
        break;
    case 'O':
        next->original = r->data;
        break;
    case 'R':
    case 'D':
    case '/':
        next->address = r->data;
        next->done = r->type != 'R';
        next->offset = r->offset;
        cli_queue_file_add(f, *next);
        *next = (struct queue_rcpt){0};
        break;
    default:
        break;
    }
}

const char *cli_queue_file_parse(struct pr_slice bytes, struct queue_file *ret)
{
    struct queue_reader reader = {.file = bytes};
    struct queue_record r;
    struct queue_rcpt next = {0};
    bool has_content = false;
    *ret = (struct queue_file){0};
    while (cli_queue_record_next(&reader, &r)) {
        has_content |= r.type == 'M';
        if (r.is_text)
            pr_buf_add(&ret->content, r.data);
        else
            read_envelope(ret, &next, &r);
        if (r.type == 'N')
            pr_buf_str(&ret->content, "\r\n");
        if (ret->n_rcpts > QUEUE_FILE_RCPTS_MAX)
            return "it has too many recipients";
    }
    if (reader.fault != NULL)
        return reader.fault;
    return ret->sender.ptr == NULL || ret->arrival_us == 0 || !has_content
               ? "it lacks a sender, an arrival time or content"
               : NULL;
}

void cli_queue_file_fini(struct queue_file *f)
{
    pr_free(f->rcpts);
    pr_buf_fini(&f->content);
}

struct pr_slice cli_queue_mailbox(struct pr_slice internal, const char *origin, struct pr_arena *arena)
{
    struct pr_buf b = {0};
    pr_mail_internal_mailbox(internal, pr_slice_str(origin), &b);
    return b.len == 0 ? PR_SLICE_LIT("") : pr_arena_take(arena, &b);
}

static void read_log_line(struct pr_slice line, struct queue_log_entry *e)
{
    static const char *const actions[MAIL_DSN_KIND_NR] = {"failed", "delayed", "delivered", "relayed", "expanded"};
    struct mail_rcpt *r = &e->rcpt;
    struct pr_slice value;
    struct pr_slice name = pr_slice_trim(pr_slice_cut(line, '=', &value));
    value = pr_slice_trim(value);
    if (pr_slice_eq_str(name, "recipient"))
        r->address = value;
    else if (pr_slice_eq_str(name, "offset"))
        e->offset = number(value, 0, UINT64_MAX);
    else if (pr_slice_eq_str(name, "dsn_orig_rcpt"))
        r->orcpt = value;
    else if (pr_slice_eq_str(name, "notify_flags"))
        r->notify = (unsigned)number(value, 0, 15);
    else if (pr_slice_eq_str(name, "status"))
        r->enhanced = value;
    else if (pr_slice_eq_str(name, "mta_mname"))
        r->remote = value;
    else if (pr_slice_eq_str(name, "diag_text") || (pr_slice_eq_str(name, "reason") && r->diagnostic.len == 0))
        r->diagnostic = value;
    for (size_t i = 0; i < MAIL_DSN_KIND_NR && pr_slice_eq_str(name, "action"); i++)
        if (pr_slice_eq_str(value, actions[i]))
            e->kind = (enum mail_dsn_kind)i;
}

bool cli_queue_log_next(struct pr_slice *text, struct queue_log_entry *ret)
{
    *ret = (struct queue_log_entry){.kind = MAIL_DSN_FAILURE};
    while (text->len > 0) {
        struct pr_slice line = pr_slice_cut(*text, '\n', text);
        if (line.len == 0 && ret->rcpt.address.len > 0)
            break;
        read_log_line(line, ret);
    }
    return ret->rcpt.address.len > 0;
}
