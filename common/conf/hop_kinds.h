/* hop_kinds.h - the kinds of next hop, one row each. Parser, checks, hints, JSON schema and reference follow from it.
 *
 *   SERVER or AGENT(name, form, pattern, help, members of struct pr_hop_kind...)
 *
 * The deliverer connects to a SERVER. An AGENT is final, and delivers with `dlv_agent_NAME` (deliverer/agent), which
 * only the deliverer links. The functions that rows name are in parse/value_agent.c. The pattern is for the JSON
 * schema. */
#ifndef PR_CONF_HOP_KINDS_H
#define PR_CONF_HOP_KINDS_H

/* clang-format off */
#define PR_HOP_KINDS(SERVER, AGENT)                                                                                    \
    SERVER(mx, "mx", "mx", "the domain's mail exchangers",                                                             \
           .word = "mx", .noun = "a mail server", .parse = parse_mx,                                                   \
           .options = PR_HOP_NETWORK, .tls = PR_HOP_TLS_BY_POLICY, .in_tables = true)                                  \
    SERVER(host, "[host]:port, host:port (its MX), smtps:[host]:port", "(smtps:)?(" BRACKETS "|" HOST ")(:" PORT ")?", \
           "a relay host (smtps is TLS from the first byte, which port 465 always uses)",                              \
           .noun = "a mail server", .parse = pr_conf_parse_relay,                                                      \
           .options = PR_HOP_NETWORK, .tls = PR_HOP_TLS_BY_POLICY, .in_tables = true)                                  \
    SERVER(lmtp, "lmtp:[host]:port, lmtp:unix:/path", "lmtp:(unix:/.+|(" BRACKETS "|" HOST "):" PORT ")",              \
           "a mailbox server (RFC 2033)",                                                                              \
           .prefix = "lmtp:", .noun = "a mail server", .parse = pr_conf_parse_lmtp,                                    \
           .options = PR_HOP_NETWORK, .tls = PR_HOP_TLS_BY_POLICY, .final = true, .in_tables = true)                   \
    AGENT(maildir, "maildir:/path", "maildir:/.*", "a Maildir, with %d in the path for the domain and %u for the user",\
          .prefix = "maildir:", .noun = "a Maildir", .parse = parse_mailbox, .check = check_mailbox,                   \
          .hint = "like maildir:/var/mail/%d/%u, with %d for the domain, %u for the user, %a for the address",         \
          .options = PR_HOP_CREATE)                                                                                    \
    AGENT(program, "program:/path", "program:/.*", "a program that reads the message",                                 \
          .prefix = "program:", .noun = "a program", .parse = parse_program, .check = check_program,                   \
          .hint = "like via: \"program:/usr/bin/maildrop\", arguments: [-d, \"%u\"]; there is no shell",               \
          .options = PR_HOP_ARGUMENTS | PR_HOP_MEMORY | PR_HOP_TIMEOUT)                                                \
    AGENT(local, "local", "local(:.*)?", "Unix users, with their .forward files",                                      \
          .prefix = "local:", .word = "local", .parse = parse_word, .as_user = true, .in_tables = true)                \
    AGENT(local, "virtual", "virtual(:.*)?", "the mailboxes of local.virtual",                                         \
          .prefix = "virtual:", .word = "virtual", .parse = parse_word, .as_user = true, .in_tables = true)            \
    AGENT(local, "pipe:NAME", "pipe:.+", "one of local.pipes",                                                         \
          .prefix = "pipe:", .parse = parse_pipe, .as_user = true, .in_tables = true)                                  \
    AGENT(post, "https://host/path", "https://.+", "a POST for each recipient",                                        \
          .prefix = "https://", .noun = "a URL", .parse = parse_url,                                                   \
          .options = PR_HOP_TIMEOUT | PR_HOP_TOKEN, .tls = PR_HOP_TLS_ALWAYS, .retry_after = true)                     \
    AGENT(post, "http://host/path", "http://.+", "the same without TLS",                                               \
          .prefix = "http://", .noun = "a URL", .parse = parse_url,                                                    \
          .options = PR_HOP_TIMEOUT | PR_HOP_TOKEN, .tls = PR_HOP_TLS_NEVER, .retry_after = true)                      \
    AGENT(discard, "discard", "discard(:.*)?", "the mail is accepted and dropped",                                     \
          .prefix = "discard:", .word = "discard", .parse = parse_words, .in_tables = true)                            \
    AGENT(refusal, "error:TEXT", "error:.*", "the mail is refused or returned",                                        \
          .prefix = "error:", .parse = parse_error, .in_tables = true, .refuses = true)                                \
    AGENT(refusal, "retry:TEXT", "retry:.*", "the mail waits",                                                         \
          .prefix = "retry:", .parse = parse_retry, .in_tables = true, .refuses = true)
/* clang-format on */

/* Constant texts of all rows. Each row begins with a separator, and the index skips the first one. */
#define PR_HOP_FORM(name, form, ...) ", " form
#define PR_HOP_FORMS (&(PR_HOP_KINDS(PR_HOP_FORM, PR_HOP_FORM))[2])
#define PR_HOP_PATTERN(name, form, pattern, ...) "|^" pattern "$"
#define PR_HOP_PATTERNS (&(PR_HOP_KINDS(PR_HOP_PATTERN, PR_HOP_PATTERN))[1])
#define PR_HOP_HELP(name, form, pattern, help, ...) "; " form ": " help
#define PR_HOP_HELPS (&(PR_HOP_KINDS(PR_HOP_HELP, PR_HOP_HELP) ".")[2])

#endif
