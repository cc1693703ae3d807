/* pieces.h - the content of a message that a stage of its upload keeps (upload.c), and its way to the next stage.
 *
 *   init or open -> add* -> (join_header, take, append) -> go_on
 *
 * Owns: the pieces, which a check on another thread may read meanwhile (kept.h); their memory counts as the upload's.
 * Borrows: the upload, whose owner they take the place of while they go on. Thread: that of the loop. */
#ifndef PR_INGRESS_SHELL_PIECES_H
#define PR_INGRESS_SHELL_PIECES_H

#include "ingress/shell/stages/kept.h"
#include "ingress/shell/spool/spool_internal.h"

struct pieces {
    struct upload *upload;
    struct kept *content;
    size_t ahead; /* octets reserved, and not yet received */
    enum upload_stage stage;
    size_t next; /* the piece that goes on next */
    const struct mail_envelope *envelope;
    const struct spool_owner *ops; /* of the upload, while the pieces go on */
    void *owner;
};

void ing_pieces_init(struct pieces *p, struct upload *u, enum upload_stage stage);
/* The same, and reserves the announced size, so that large messages cannot block each other half-way. False: no memory for it. */
PR_MUST_USE bool ing_pieces_open(struct pieces *p, struct upload *u, enum upload_stage stage);
void ing_pieces_fini(struct pieces *p);
/* Takes the octets, and the place that was reserved for them. */
void ing_pieces_add(struct pieces *p, struct pr_buf *piece);
/* No more will come: gives back what was reserved for it. */
void ing_pieces_complete(struct pieces *p);
/* The i-th piece becomes the caller's, and no longer counts. */
struct pr_buf ing_pieces_take(struct pieces *p, size_t i);
/* Puts back the first one after a change. */
void ing_pieces_put_first(struct pieces *p, struct pr_buf *piece);
/* Appends octets to the last piece, if that is not one of the first `from`, and to new ones. */
void ing_pieces_append(struct pieces *p, size_t from, struct pr_slice bytes);
/* Makes the first piece hold the whole header. */
void ing_pieces_join_header(struct pieces *p);
/* The next stage gets all pieces from p->next on; the last one ends the message, with the envelope, borrowed until then. */
void ing_pieces_go_on(struct pieces *p, const struct mail_envelope *envelope);

#endif
