/* dialogue.h - records SMTP sessions while an operator watches them (`postrider trace`). While nobody watches, it costs
 * one look at a flag. Only sessions that begin while somebody watches are recorded, because each byte must be
 * classified: content is counted but not kept, and secrets of AUTH are replaced by stars.
 *
 * Owns: the last lines. Thread: any (one lock); a struct dialogue belongs to its connection. */
#ifndef PR_NET_DIALOGUE_H
#define PR_NET_DIALOGUE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/slice.h"

enum { DIALOGUE_LINES = 4096, DIALOGUE_TEXT_MAX = 240, DIALOGUE_PEER_MAX = 120 };

/* State of one connection; all zero at the start. */
struct dialogue {
    uint64_t session; /* 0: nobody watched when it began */
    bool begun;
    bool content;     /* the client is sending a message */
    bool secret;      /* the client's next line is its answer to AUTH */
    bool after_auth;  /* no other command has followed AUTH */
    uint64_t chunk;   /* octets of BDAT that are still to come */
    uint32_t asked;   /* replies that the server still has to send */
    uint32_t to_data; /* how many of them until the reply to DATA, which some clients do not wait for; 0: none is due */
    uint64_t skipped; /* octets of content since they were last reported */
    /* Incomplete lines of server and client; what does not fit is dropped. */
    uint16_t n_part[2];
    char part[2][DIALOGUE_TEXT_MAX];
};

struct dialogues;
struct dialogues *pr_dialogues_new(void);
void pr_dialogues_free(struct dialogues *d);
/* Records what one side has sent. peer: the other end, as shown to operators. d may be NULL. */
void pr_dialogue_said(struct dialogues *d, struct dialogue *x, bool client, const char *peer, struct pr_slice bytes);
/* Appends {"lines":[{"at_ms","session","peer","client","text"}],"next":N,"lost":bool}: the lines after line N of an
 * earlier answer (0: from now on) whose peer contains `peer`. Each call keeps the recording on for some seconds. */
void pr_dialogues_write(struct dialogues *d, uint64_t after, struct pr_slice peer, struct pr_buf *out);

#endif
