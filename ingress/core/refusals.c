#include "ingress/core/refusals.h"

#include "common/mail/options.h"
#include "common/base/assert.h"

const char *const ing_stage_names[ING_STAGE_NR] = {
    [ING_AT_CONNECT] = "connect", [ING_AT_HELO] = "helo", [ING_AT_MAIL] = "mail",
    [ING_AT_RCPT] = "rcpt",       [ING_AT_DATA] = "data", [ING_AT_EOD] = "eod",
};

const char *const ing_reason_names[ING_REASON_NR] = {
    [ING_WHY_SYNTAX] = "syntax",
    [ING_WHY_SEQUENCE] = "sequence",
    [ING_WHY_UNSUPPORTED] = "unsupported",
    [ING_WHY_LINE_LENGTH] = "line_length",
    [ING_WHY_EARLY_TALKER] = "early_talker",
    [ING_WHY_PROTOCOL] = "protocol",
    [ING_WHY_ADDRESS] = "address",
    [ING_WHY_RELAY] = "relay",
    [ING_WHY_SIZE] = "size",
    [ING_WHY_RECIPIENTS] = "recipients",
    [ING_WHY_BARE_NEWLINE] = "bare_newline",
    [ING_WHY_TEXT_LINE] = "text_line",
    [ING_WHY_HEADER] = "header",
    [ING_WHY_LOOP] = "loop",
    [ING_WHY_ERRORS] = "errors",
    [ING_WHY_HARMLESS] = "harmless",
    [ING_WHY_MESSAGES] = "messages",
    [ING_WHY_TIMEOUT] = "timeout",
    [ING_WHY_CONNECTIONS] = "connections",
    [ING_WHY_MEMORY] = "memory",
    [ING_WHY_UNAVAILABLE] = "unavailable",
    [ING_WHY_DISK] = "disk",
    [ING_WHY_POLICY] = "policy",
    [ING_WHY_USER] = "unknown_user",
    [ING_WHY_LOOKUP] = "lookup",
    [ING_WHY_TLS] = "tls",
    [ING_WHY_AUTH] = "auth",
    [ING_WHY_CLIENT] = "client",
    [ING_WHY_RATE] = "rate",
    [ING_WHY_SUPPRESSED] = "suppressed",
    [ING_WHY_SHUTDOWN] = "shutdown",
};

const char *const ing_auth_status_names[ING_AUTH_STATUS_NR] = {
    [ING_AUTH_CHALLENGE] = "challenge", [ING_AUTH_OK] = "ok",
    [ING_AUTH_FAILED] = "failed",       [ING_AUTH_MALFORMED] = "malformed",
    [ING_AUTH_UNAVAILABLE] = "unavailable", [ING_AUTH_LIMITED] = "limited",
};

const char *const ing_close_names[ING_CLOSE_NR] = {
    [ING_CLOSE_QUIT] = "quit",       [ING_CLOSE_PEER] = "peer",         [ING_CLOSE_REFUSED] = "refused",
    [ING_CLOSE_TIMEOUT] = "timeout", [ING_CLOSE_SHUTDOWN] = "shutdown", [ING_CLOSE_TLS] = "tls",
};

const struct ing_refusal ing_refusals[ING_REFUSAL_NR] = {
    [ING_R_NONE] = {ING_WHY_SYNTAX, {500, "5.5.1", "Error"}},

    [ING_R_LINE_TOO_LONG] = {ING_WHY_LINE_LENGTH, {500, "5.5.2", "Line too long"}},
    [ING_R_FLOOD] = {ING_WHY_LINE_LENGTH, {421, "4.7.0", "Too much data without a line end, closing"}},
    [ING_R_BAD_BYTES] = {ING_WHY_SYNTAX, {500, "5.5.2", "Bare CR, bare LF, NUL or other invalid byte in command"}},
    [ING_R_UNKNOWN_VERB] = {ING_WHY_UNSUPPORTED, {500, "5.5.2", "Command not recognized"}},
    [ING_R_FOREIGN] = {ING_WHY_PROTOCOL, {521, "5.5.2", "This is an SMTP server, closing"}},
    [ING_R_EARLY_GREETING] = {ING_WHY_EARLY_TALKER, {554, "5.5.0", "Command sent before the greeting, closing"}},
    [ING_R_EARLY_EHLO] = {ING_WHY_EARLY_TALKER, {554, "5.5.0", "Command sent before the reply to EHLO or HELO, closing"}},
    [ING_R_EARLY_DATA] = {ING_WHY_EARLY_TALKER, {554, "5.5.0", "You sent content before the reply to DATA, closing"}},

    [ING_R_NEED_HELO] = {ING_WHY_SEQUENCE, {503, "5.5.1", "Send EHLO or HELO first"}},
    [ING_R_NEED_EHLO] = {ING_WHY_SEQUENCE, {503, "5.5.1", "Send EHLO first"}},
    [ING_R_NEED_MAIL] = {ING_WHY_SEQUENCE, {503, "5.5.1", "Send MAIL first"}},
    [ING_R_NEED_RCPT] = {ING_WHY_SEQUENCE, {503, "5.5.1", "Send RCPT first"}},
    [ING_R_NO_VALID_RCPT] = {ING_WHY_RECIPIENTS, {554, "5.5.1", "No valid recipients"}},
    [ING_R_NESTED_MAIL] = {ING_WHY_SEQUENCE, {503, "5.5.1", "Nested MAIL"}},
    [ING_R_IN_BDAT] = {ING_WHY_SEQUENCE, {503, "5.5.1", "Only BDAT continues a chunked message; RSET drops it"}},
    [ING_R_TLS_ACTIVE] = {ING_WHY_SEQUENCE, {503, "5.5.1", "TLS is already active"}},
    [ING_R_BINARY_NEEDS_BDAT] = {ING_WHY_SEQUENCE, {503, "5.5.1", "BODY=BINARYMIME needs BDAT"}},
    [ING_R_AUTHENTICATED] = {ING_WHY_SEQUENCE, {503, "5.5.1", "Already authenticated"}},
    [ING_R_AUTH_IN_MAIL] = {ING_WHY_SEQUENCE, {503, "5.5.1", "AUTH is not permitted during a mail transaction"}},
    [ING_R_FORWARD_IN_MAIL] = {ING_WHY_SEQUENCE, {503, "5.5.1", "Not permitted during a mail transaction"}},
    [ING_R_NEED_TLS] = {ING_WHY_TLS, {530, "5.7.0", "Must issue a STARTTLS command first"}},
    [ING_R_NEED_AUTH] = {ING_WHY_AUTH, {530, "5.7.0", "Authentication required"}},

    [ING_R_NOT_LMTP] = {ING_WHY_UNSUPPORTED, {500, "5.5.1", "This is SMTP, not LMTP"}},
    [ING_R_NOT_IMPLEMENTED] = {ING_WHY_UNSUPPORTED, {502, "5.5.1", "This command is not offered here"}},
    [ING_R_NO_AUTH] = {ING_WHY_UNSUPPORTED, {502, "5.5.1", "AUTH is not offered here"}},
    [ING_R_NO_EXPN] = {ING_WHY_UNSUPPORTED, {502, "5.5.1", "EXPN is not offered"}},
    [ING_R_NO_VRFY] = {ING_WHY_UNSUPPORTED, {502, "5.5.1", "VRFY is not offered"}},
    [ING_R_NO_STARTTLS] = {ING_WHY_UNSUPPORTED, {502, "5.5.1", "STARTTLS is not offered here"}},
    [ING_R_NO_CHUNKING] = {ING_WHY_UNSUPPORTED, {502, "5.5.1", "CHUNKING is not offered here"}},

    [ING_R_NO_ARGUMENT] = {ING_WHY_SYNTAX, {501, "5.5.4", "This command takes no argument"}},
    [ING_R_NEED_ARGUMENT] = {ING_WHY_SYNTAX, {501, "5.5.4", "This command needs an argument"}},
    [ING_R_BAD_FORWARD] = {ING_WHY_SYNTAX, {501, "5.5.4", "Unknown attribute, or a malformed value"}},
    [ING_R_BAD_HELO] = {ING_WHY_SYNTAX, {501, "5.5.4", "EHLO and HELO need one host name or address literal"}},
    [ING_R_BAD_BDAT] = {ING_WHY_SYNTAX, {501, "5.5.4", "Syntax: BDAT size [LAST]"}},
    [ING_R_BAD_BDAT_SIZE] = {ING_WHY_SYNTAX, {501, "5.5.4", "Invalid chunk size, closing"}},

    [ING_R_AUTH_NEEDS_TLS] = {ING_WHY_TLS, {538, "5.7.11", "Encryption required for authentication"}},
    [ING_R_NO_MECHANISM] = {ING_WHY_UNSUPPORTED, {504, "5.5.4", "Unrecognized authentication mechanism"}},
    [ING_R_BAD_BASE64] = {ING_WHY_SYNTAX, {501, "5.5.2", "Cannot decode base64"}},
    [ING_R_AUTH_CANCELLED] = {ING_WHY_AUTH, {501, "5.7.0", "Authentication cancelled"}},
    [ING_R_AUTH_MALFORMED] = {ING_WHY_SYNTAX, {501, "5.5.2", "Malformed authentication data"}},
    [ING_R_AUTH_TOO_LONG] = {ING_WHY_LINE_LENGTH, {500, "5.5.6", "Authentication exchange line is too long"}},
    [ING_R_AUTH_FAILED] = {ING_WHY_AUTH, {535, "5.7.8", "Authentication credentials invalid"}},
    [ING_R_AUTH_UNAVAILABLE] = {ING_WHY_UNAVAILABLE, {454, "4.7.0", "Temporary authentication failure"}},
    [ING_R_AUTH_LIMITED] = {ING_WHY_AUTH, {454, "4.7.0", "Too many authentication failures, try again later"}},
    [ING_R_TOO_MANY_AUTHS] = {ING_WHY_AUTH, {421, "4.7.0", "Too many authentication failures, closing"}},

    [ING_R_CLIENT] = {ING_WHY_CLIENT, {554, "5.7.1", "Access denied"}},
    [ING_R_NO_VERDICT] = {ING_WHY_UNAVAILABLE, {451, "4.3.0", "Temporary policy check failure, try again later"}},
    [ING_R_RELAY] = {ING_WHY_RELAY, {550, "5.7.1", "Relaying denied"}},
    [ING_R_SENDER_LOGIN] = {ING_WHY_POLICY, {553, "5.7.1", "Your login may not use this sender address"}},
    [ING_R_USER] = {ING_WHY_USER, {550, "5.1.1", "User unknown"}},
    [ING_R_ALIASES] = {ING_WHY_LOOKUP, {451, "4.3.5", "The aliases of this address are broken, try again later"}},
    [ING_R_HARMFUL] = {ING_WHY_UNAVAILABLE, {451, "4.3.0", "This message caused a server error and is deferred until it is fixed"}},
    [ING_R_TOO_MANY_RCPTS] = {ING_WHY_RECIPIENTS, {452, "4.5.3", "Too many recipients"}},
    [ING_R_SIZE] = {ING_WHY_SIZE, {552, "5.3.4", "Message is larger than the limit"}},
    [ING_R_TOO_MANY_ERRORS] = {ING_WHY_ERRORS, {421, "4.7.0", "Too many errors, closing"}},
    [ING_R_TOO_MANY_HARMLESS] = {ING_WHY_HARMLESS, {421, "4.7.0", "Too many commands without mail, closing"}},
    [ING_R_TOO_MANY_MESSAGES] = {ING_WHY_MESSAGES, {421, "4.7.0", "Too many messages in this connection, closing"}},
    [ING_R_CONNECTIONS] = {ING_WHY_CONNECTIONS, {421, "4.7.0", "Too many connections, try again later"}},
    [ING_R_TIMEOUT] = {ING_WHY_TIMEOUT, {421, "4.4.2", "Timeout, closing"}},
    [ING_R_SHUTDOWN] = {ING_WHY_SHUTDOWN, {421, "4.3.2", "Service not available now, connect again later"}},

    [ING_R_BARE_NEWLINE] = {ING_WHY_BARE_NEWLINE, {550, "5.6.0", "Message contains bare CR or LF; lines end with CRLF"}},
    [ING_R_NUL] = {ING_WHY_BARE_NEWLINE, {550, "5.6.0", "Message contains NUL"}},
    [ING_R_HEADER_FIELD] = {ING_WHY_HEADER, {552, "5.3.4", "Message contains a header field over the limit"}},
    [ING_R_METADATA] = {ING_WHY_HEADER, {550, "5.6.0", "Metadata must be a JSON object of at most 12288 octets, nested at most 8 deep"}},
    [ING_R_TAGS] = {ING_WHY_HEADER, {550, "5.6.0", "Tags must be at most 20 words of at most 255 octets, separated by commas"}},
    [ING_R_PLACEHOLDER] = {ING_WHY_HEADER, {550, "5.6.0", "Unsubscribe placeholder must be one word of 3 to 100 ASCII characters"}},
    [ING_R_OPTIONS] = {ING_WHY_HEADER, {550, "5.6.0", "Unknown option: there are " MAIL_OPTION_WORDS}},
    [ING_R_NO_LINKS] = {ING_WHY_HEADER, {550, "5.3.3", "Message names an unsubscribe placeholder, but unsubscribe links are not configured"}},
    [ING_R_LOOP] = {ING_WHY_LOOP, {554, "5.4.6", "Too many hops, this looks like a mail loop"}},

    [ING_R_MEMORY] = {ING_WHY_MEMORY, {452, "4.3.1", "Insufficient system storage, try again later"}},
    [ING_R_DISK_FULL] = {ING_WHY_DISK, {452, "4.3.1", "Queue is out of space, try again later"}},
    [ING_R_OVER_SHARE] = {ING_WHY_RATE, {452, "4.3.1", "You have used your share of this service, try again later"}},
    [ING_R_QUEUE_LIMIT] = {ING_WHY_RATE, {452, "4.3.1", "You have reached your limit of queued mail, try again later"}},
    [ING_R_UNAVAILABLE] = {ING_WHY_UNAVAILABLE, {451, "4.3.0", "Queue is not available, try again later"}},
    [ING_R_UNKNOWN_OUTCOME] = {ING_WHY_UNAVAILABLE, {451, "4.4.2", "Queue did not confirm the message, try again later"}},
    [ING_R_INVALID] = {ING_WHY_UNAVAILABLE, {554, "5.3.0", "Queue refused the message"}},
    [ING_R_CANCELLED] = {ING_WHY_POLICY, {550, "5.7.1", "Campaign is cancelled; resume it, or use another name"}},
    [ING_R_HEADER] = {ING_WHY_HEADER, {552, "5.3.4", "Message header is larger than the limit"}},
    [ING_R_LOOKUP] = {ING_WHY_LOOKUP, {451, "4.3.0", "Address lookup failed, try again later"}},
};

enum ing_refusal_id ing_refusal_of_auth(enum ing_auth_status status)
{
    switch (status) {
    case ING_AUTH_FAILED:
        return ING_R_AUTH_FAILED;
    case ING_AUTH_MALFORMED:
        return ING_R_AUTH_MALFORMED;
    case ING_AUTH_UNAVAILABLE:
        return ING_R_AUTH_UNAVAILABLE;
    case ING_AUTH_LIMITED:
        return ING_R_AUTH_LIMITED;
    case ING_AUTH_OK:
    case ING_AUTH_CHALLENGE:
    case ING_AUTH_STATUS_NR:
        break;
    }
    pr_unreachable();
}

enum ing_refusal_id ing_refusal_of_spool(enum ing_spool_status status)
{
    switch (status) {
    case ING_SPOOL_MEMORY:
        return ING_R_MEMORY;
    case ING_SPOOL_DISK_FULL:
        return ING_R_DISK_FULL;
    case ING_SPOOL_OVER_SHARE:
        return ING_R_OVER_SHARE;
    case ING_SPOOL_QUEUE_LIMIT:
        return ING_R_QUEUE_LIMIT;
    case ING_SPOOL_UNAVAILABLE:
        return ING_R_UNAVAILABLE;
    case ING_SPOOL_UNKNOWN:
        return ING_R_UNKNOWN_OUTCOME;
    case ING_SPOOL_INVALID:
    case ING_SPOOL_REFUSED:
    case ING_SPOOL_TAKEN:
        return ING_R_INVALID;
    case ING_SPOOL_CANCELLED:
        return ING_R_CANCELLED;
    case ING_SPOOL_HEADER:
        return ING_R_HEADER;
    case ING_SPOOL_LOOKUP:
        return ING_R_LOOKUP;
    case ING_SPOOL_OK:
    case ING_SPOOL_KNOWN:
    case ING_SPOOL_MAY_EXPIRE:
    case ING_SPOOL_STATUS_NR:
        break;
    }
    pr_unreachable();
}
