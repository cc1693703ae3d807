/* The reply to EHLO: one extension a line after the first (RFC 5321 4.1.1.1). */
#include "common/base/alloc.h"
#include "common/mail/smtp/forward.h"
#include "common/mail/client/client.h"

struct keyword {
    const char *name;
    unsigned bit;
};
static const struct keyword keywords[] = {
    {"PIPELINING", DLV_CAP_PIPELINING}, {"SIZE", DLV_CAP_SIZE},
    {"8BITMIME", DLV_CAP_8BITMIME},     {"SMTPUTF8", DLV_CAP_SMTPUTF8},
    {"DSN", DLV_CAP_DSN},               {"CHUNKING", DLV_CAP_CHUNKING},
    {"BINARYMIME", DLV_CAP_BINARYMIME}, {"STARTTLS", DLV_CAP_STARTTLS},
    {"ENHANCEDSTATUSCODES", DLV_CAP_ENHANCED}, {"REQUIRETLS", DLV_CAP_REQUIRETLS},
    {"XFORWARD", DLV_CAP_XFORWARD},     {"DELIVERBY", DLV_CAP_DELIVERBY},
    {"MT-PRIORITY", DLV_CAP_PRIORITY}, {"XAGENT", DLV_CAP_AGENT},
};

/* RFC 9422: LIMITS RCPTMAX=n MAILMAX=n; a value that does not parse is ignored. */
static void parse_limits(struct pr_slice args, struct dlv_caps *caps)
{
    while (args.len > 0) {
        struct pr_slice value, word = pr_slice_cut(args, ' ', &args);
        struct pr_slice name = pr_slice_cut(word, '=', &value);
        uint32_t n;
        if (pr_parse_u32(value, UINT32_MAX, &n) != 0 || n == 0)
            continue;
        if (pr_slice_ieq_str(name, "RCPTMAX"))
            caps->rcpt_max = n;
        else if (pr_slice_ieq_str(name, "MAILMAX"))
            caps->mail_max = n;
    }
}

/* RFC 4954 3; some old servers write "AUTH=". */
static void parse_auth(struct pr_slice args, struct dlv_caps *caps)
{
    while (args.len > 0) {
        struct pr_slice word = pr_slice_cut(args, ' ', &args);
        for (unsigned m = 0; m < DLV_MECHANISM_NR; m++)
            if (pr_slice_ieq_str(word, dlv_mechanism_names[m]))
                caps->auth |= 1u << m;
    }
}

static void parse_line(struct pr_slice line, struct dlv_caps *caps)
{
    struct pr_slice args, word = pr_slice_cut(pr_slice_trim(line), ' ', &args);
    args = pr_slice_trim(args);
    for (size_t i = 0; i < PR_ARRAY_LEN(keywords); i++)
        if (pr_slice_ieq_str(word, keywords[i].name))
            caps->bits |= keywords[i].bit;
    uint64_t size;
    struct pr_slice more;
    if (pr_slice_ieq_str(word, "SIZE") && args.len > 0 && pr_parse_u64(args, UINT64_MAX, &size) == 0)
        caps->size_max = size;
    else if (pr_slice_ieq_str(word, "DELIVERBY") && pr_parse_u64(pr_slice_cut(args, ',', &more), UINT32_MAX, &size) == 0)
        caps->by_min_s = (uint32_t)size;
    else if (pr_slice_ieq_str(word, "XFORWARD"))
        caps->forward = pr_mail_forward_offered(args);
    else if (pr_slice_ieq_str(word, "LIMITS"))
        parse_limits(args, caps);
    else if (pr_slice_ieq_str(word, "AUTH"))
        parse_auth(args, caps);
    else if (pr_slice_istarts(line, PR_SLICE_LIT("AUTH=")))
        parse_auth(pr_slice_trim(pr_slice_from(line, 5)), caps);
}

void dlv_caps_parse(struct pr_slice text, struct dlv_caps *ret)
{
    *ret = (struct dlv_caps){.bits = 0};
    struct pr_slice rest;
    (void)pr_slice_cut(text, '\n', &rest); /* the first line has the peer's name and greeting */
    while (rest.len > 0)
        parse_line(pr_slice_cut(rest, '\n', &rest), ret);
    /* RFC 3030 section 3: BINARYMIME requires CHUNKING. RFC 6531 3.1: SMTPUTF8 implies 8BITMIME. */
    if ((ret->bits & DLV_CAP_CHUNKING) == 0)
        ret->bits &= ~(unsigned)DLV_CAP_BINARYMIME;
    if ((ret->bits & DLV_CAP_8BITMIME) == 0)
        ret->bits &= ~(unsigned)DLV_CAP_SMTPUTF8;
}
