/* pieces.h - the content of a message that a stage of its upload keeps (stage.h), and its way to the next stage.
 *
 *   join -> keep* -> complete -> (join_header, take, append) -> go_on
 *
 * Owns: the pieces, which a check on another thread may read meanwhile (kept.h); their memory counts as the upload's.
 * Borrows: the upload, whose owner they take the place of while they go on. Thread: that of the loop. */
#ifndef PR_INGRESS_SHELL_PIECES_H
#define PR_INGRESS_SHELL_PIECES_H

#include "ingress/shell/stages/kept.h"
#include "ingress/shell/stages/stage.h"

struct pieces {
    struct stage stage;
    struct kept *content;
    size_t ahead; /* octets reserved, and not yet received */
    size_t next; /* the piece that goes on next */
    struct mail_envelope envelope;
};

/* For a stage that keeps only what is left at the end. */
void ing_pieces_init(struct pieces *p, const struct stage *stage);
/* For one that keeps everything, after ing_upload_reserve. Its `take` is ing_pieces_keep. */
void ing_pieces_join(struct pieces *p, struct upload *u, const struct stage_type *type);
bool ing_pieces_keep(struct stage *s, struct pr_buf *chunk);
void ing_pieces_fini(struct pieces *p);
/* Takes the octets, and the place that was reserved for them. */
void ing_pieces_add(struct pieces *p, struct pr_buf *piece);
/* Takes the last octets, copies the envelope, and gives back what is still reserved. */
void ing_pieces_complete(struct pieces *p, const struct mail_envelope *envelope, struct pr_buf *last);
/* The i-th piece becomes the caller's, and no longer counts. */
struct pr_buf ing_pieces_take(struct pieces *p, size_t i);
/* Puts back the first one after a change. */
void ing_pieces_put_first(struct pieces *p, struct pr_buf *piece);
/* Appends octets to the last piece, if that is not one of the first `from`, and to new ones. */
void ing_pieces_append(struct pieces *p, size_t from, struct pr_slice bytes);
/* Makes the first piece hold the whole header. */
void ing_pieces_join_header(struct pieces *p);
/* The next stage gets all pieces from p->next on; the last one ends the message, with p->envelope. */
void ing_pieces_go_on(struct pieces *p);

#endif
