#include "common/mail/kind.h"

static const struct mail_kind_rules rules[MAIL_KIND_NR] = {
    [MAIL_KIND_MESSAGE] = {.has_content = true,
                           .retried = true,
                           .reported = true,
                           .has_events = true,
                           .suppressible = true,
                           .counted = true},
    [MAIL_KIND_CALLOUT] = {.lifetime_ms = 60000},
};

const struct mail_kind_rules *pr_mail_kind(enum mail_kind kind) { return &rules[kind]; }
