/* raft_codec.h - encodes Raft messages as frames, field by field, little-endian.
 *
 *   frame    version u8 = 1, type u8 (raft.h), message version u8, 0 u8, then by type:
 *   1 append    term, previous index, previous term, commit u64; n u32; n x {term u64, type u32, length u32, bytes}
 *   2 appended  term, rejected, last index u64; features, capacity u16
 *   3 vote      term, candidate, last index, last term u64; disrupt, pre-vote u8
 *   4 voted     term u64; granted, pre-vote u8; features, capacity u16
 *   5 install   term, last index, last term, index of the members u64; n u16; n x {id u64, role u8}; manifest
 *   6 timeout   term, last index, last term u64
 *
 * Decoding checks everything that libraft would only assert, because libraft trusts its peers.
 *
 * Thread: any. Errors: PR_EPARSE, PR_EVERSION (frame of another protocol). */
#ifndef PR_RAFT_RAFT_CODEC_H
#define PR_RAFT_RAFT_CODEC_H

#include <raft.h>

#include "common/base/buf.h"

/* Content of a libraft snapshot. The state itself is in the store. */
struct raft_manifest {
    uint64_t index, term; /* of the last entry that the snapshot covers */
    uint64_t durable;     /* index that the store had on disk when the snapshot was made; the log has the entries after it */
};
enum { RAFT_MANIFEST_LEN = 48 };
void pr_raft_manifest_encode(const struct raft_manifest *m, struct pr_buf *out);
PR_MUST_USE int pr_raft_manifest_decode(struct pr_slice in, struct raft_manifest *ret);

/* libraft requires a different address for each member: it gets the id in decimal. */
enum { RAFT_ADDRESS_LEN = 24 };
void pr_raft_address(uint64_t id, char ret[static RAFT_ADDRESS_LEN]);

void pr_raft_codec_encode(const struct raft_message *m, struct pr_buf *out);
/* Of the frame that has these entries. */
size_t pr_raft_codec_append_size(const struct raft_append_entries *a);
/* Allocates *ret with raft_malloc, ready for libraft's receive callback, which frees it; otherwise free it with
 * pr_raft_codec_drop. server_id is `from`, server_address stays NULL. max_entries: most entries that a message may have. */
PR_MUST_USE int pr_raft_codec_decode(struct pr_slice frame, uint64_t from, uint32_t max_entries,
                                     struct raft_message *ret);
void pr_raft_codec_drop(struct raft_message *m);

/* Checks the payload of a membership entry in libraft's encoding. */
PR_MUST_USE int pr_raft_codec_check_members(struct pr_slice payload);

#endif
