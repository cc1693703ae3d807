/* milter_packet.h - packets of the milter protocol, versions 2 to 6: writes commands, reads what milters say. A packet is
 * a length of four octets, a letter, and the letter's data.
 *
 * Owns: nothing; replies borrow from the packet. Thread: any. Errors: PR_EPARSE for what no milter may say, PR_ETOOBIG for
 * a packet above the limit. */
#ifndef PR_INGRESS_CORE_MILTER_PACKET_H
#define PR_INGRESS_CORE_MILTER_PACKET_H

#include "common/base/buf.h"
#include "common/mail/smtp/command.h"

enum { ING_MILTER_PACKET_MAX = (1 << 20) + 64, ING_MILTER_BODY_MAX = 65535, ING_MILTER_LISTS = 7 };

enum ing_milter_command {
    ING_MILTER_ABORT = 'A',
    ING_MILTER_BODY = 'B',
    ING_MILTER_CONNECT = 'C',
    ING_MILTER_MACROS = 'D',
    ING_MILTER_END = 'E',
    ING_MILTER_HELO = 'H',
    ING_MILTER_QUIT_NEXT = 'K', /* the client has gone; another one follows on this connection */
    ING_MILTER_HEADER = 'L',
    ING_MILTER_MAIL = 'M',
    ING_MILTER_END_HEADER = 'N',
    ING_MILTER_OPTIONS = 'O',
    ING_MILTER_QUIT = 'Q',
    ING_MILTER_RCPT = 'R',
    ING_MILTER_DATA = 'T',
    ING_MILTER_UNKNOWN = 'U',
};

/* What a milter may do to a message. */
enum ing_milter_action {
    ING_MILTER_MAY_ADD_HEADERS = 0x1,
    ING_MILTER_MAY_CHANGE_BODY = 0x2,
    ING_MILTER_MAY_ADD_RCPT = 0x4,
    ING_MILTER_MAY_DELETE_RCPT = 0x8,
    ING_MILTER_MAY_CHANGE_HEADERS = 0x10,
    ING_MILTER_MAY_QUARANTINE = 0x20,
    ING_MILTER_MAY_CHANGE_SENDER = 0x40,
    ING_MILTER_MAY_ADD_RCPT_ARGS = 0x80,
};

/* What a milter does not want to hear, and what it will not answer. */
enum ing_milter_step {
    ING_MILTER_NO_CONNECT = 0x1,
    ING_MILTER_NO_HELO = 0x2,
    ING_MILTER_NO_MAIL = 0x4,
    ING_MILTER_NO_RCPT = 0x8,
    ING_MILTER_NO_BODY = 0x10,
    ING_MILTER_NO_HEADERS = 0x20,
    ING_MILTER_NO_END_HEADER = 0x40,
    ING_MILTER_MUTE_HEADER = 0x80,
    ING_MILTER_NO_UNKNOWN = 0x100,
    ING_MILTER_NO_DATA = 0x200,
    ING_MILTER_MUTE_CONNECT = 0x1000,
    ING_MILTER_MUTE_HELO = 0x2000,
    ING_MILTER_MUTE_MAIL = 0x4000,
    ING_MILTER_MUTE_RCPT = 0x8000,
    ING_MILTER_MUTE_DATA = 0x10000,
    ING_MILTER_MUTE_UNKNOWN = 0x20000,
    ING_MILTER_MUTE_END_HEADER = 0x40000,
    ING_MILTER_MUTE_BODY = 0x80000,
    ING_MILTER_LEADING_SPACE = 0x100000, /* values of header fields keep the blank behind the colon */
};

/* Begins a packet; returns its place for ing_milter_packet_end. */
size_t ing_milter_packet_begin(struct pr_buf *out, enum ing_milter_command command);
void ing_milter_packet_end(struct pr_buf *out, size_t at);
void ing_milter_packet(struct pr_buf *out, enum ing_milter_command command, struct pr_slice data);
/* Appends a text and its NUL; a NUL within the text ends it. */
void ing_milter_text(struct pr_buf *out, struct pr_slice text);
/* The offer of options in that version of the protocol. */
void ing_milter_offer(struct pr_buf *out, uint32_t version);

enum ing_milter_word {
    ING_MILTER_SAYS_CONTINUE,
    ING_MILTER_SAYS_ACCEPT,
    ING_MILTER_SAYS_REJECT,
    ING_MILTER_SAYS_TEMPFAIL,
    ING_MILTER_SAYS_DISCARD,
    ING_MILTER_SAYS_REPLY,    /* text: "550 5.7.1 No", perhaps several lines */
    ING_MILTER_SAYS_SHUTDOWN, /* 421, and close the client's connection */
    ING_MILTER_SAYS_SKIP,
    ING_MILTER_SAYS_PROGRESS,
    ING_MILTER_SAYS_OPTIONS,
    /* Changes, allowed at the end of the message. */
    ING_MILTER_SAYS_ADD_HEADER,    /* name, value */
    ING_MILTER_SAYS_INSERT_HEADER, /* index, name, value */
    ING_MILTER_SAYS_CHANGE_HEADER, /* index, name, value; an empty value removes the field */
    ING_MILTER_SAYS_BODY,          /* text: a piece of the new body */
    ING_MILTER_SAYS_SENDER,        /* name: the address with <>; value: ESMTP parameters */
    ING_MILTER_SAYS_ADD_RCPT,      /* as SENDER */
    ING_MILTER_SAYS_DELETE_RCPT,   /* name */
    ING_MILTER_SAYS_QUARANTINE,    /* text: the reason */
};

struct ing_milter_reply {
    enum ing_milter_word word;
    uint32_t index;
    struct pr_slice name, value, text;
    uint32_t version, actions, steps;           /* OPTIONS */
    struct pr_slice macros[ING_MILTER_LISTS];   /* OPTIONS: wanted macros by stage; ptr NULL: the usual ones */
};
static inline bool ing_milter_is_change(enum ing_milter_word word) { return word >= ING_MILTER_SAYS_ADD_HEADER; }

/* Takes the first packet of `in`. *ret_used 0: more octets are needed. */
PR_MUST_USE int ing_milter_packet_take(struct pr_slice in, struct pr_slice *ret_packet, size_t *ret_used);
/* packet: the letter and its data. */
PR_MUST_USE int ing_milter_reply_parse(struct pr_slice packet, struct ing_milter_reply *ret);

/* MAIL and RCPT as milters want them: the address in <>, then the ESMTP parameters, each with a NUL. */
void ing_milter_put_mail(const struct mail_from *from, struct pr_buf *out);
void ing_milter_put_rcpt(const struct mail_to *to, struct pr_buf *out);

#endif
