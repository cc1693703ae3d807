/* raft_codec.c - encoding and decoding of Raft frames, manifests and membership entries. */
#include "scheduler/storage/raft/raft_codec.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"
#include "scheduler/storage/queue/command.h"
#include "scheduler/storage/raft/raft_host.h"

enum { FRAME_VERSION = 1, MANIFEST_MAGIC = 0x50524d46, MANIFEST_VERSION = 2, MEMBERS_FORMAT = 1 };
/* Higher than any real log index, and low enough that sums do not overflow. */
#define INDEX_MAX (1ULL << 62)

void pr_raft_address(uint64_t id, char ret[static RAFT_ADDRESS_LEN])
{
    (void)snprintf(ret, RAFT_ADDRESS_LEN, "%" PRIu64, id);
}

/* -------------------------------------------------------------------------------------------------------- manifest */

void pr_raft_manifest_encode(const struct raft_manifest *m, struct pr_buf *out)
{
    size_t at = out->len;
    pr_buf_le32(out, MANIFEST_MAGIC);
    pr_buf_le32(out, MANIFEST_VERSION);
    pr_buf_le64(out, m->index);
    pr_buf_le64(out, m->term);
    pr_buf_le64(out, m->durable);
    pr_buf_le64(out, 0); /* reserved */
    pr_buf_le64(out, pr_hash(pr_slice_from(pr_buf_slice(out), at), MANIFEST_MAGIC));
}

int pr_raft_manifest_decode(struct pr_slice in, struct raft_manifest *ret)
{
    uint32_t magic, version;
    uint64_t reserved, hash;
    if (in.len != RAFT_MANIFEST_LEN)
        return PR_ECORRUPT;
    uint64_t want = pr_hash(pr_slice_head(in, RAFT_MANIFEST_LEN - 8), MANIFEST_MAGIC);
    if (pr_get_le32(&in, &magic) != 0 || pr_get_le32(&in, &version) != 0 || pr_get_le64(&in, &ret->index) != 0 ||
        pr_get_le64(&in, &ret->term) != 0 || pr_get_le64(&in, &ret->durable) != 0 || pr_get_le64(&in, &reserved) != 0 ||
        pr_get_le64(&in, &hash) != 0)
        return PR_ECORRUPT;
    return magic == MANIFEST_MAGIC && version == MANIFEST_VERSION && hash == want ? 0 : PR_ECORRUPT;
}

/* -------------------------------------------------------------------------------------------------------- encoding */

static void put_u8(struct pr_buf *b, uint8_t v) { pr_buf_char(b, (char)v); }

static void put_append(const struct raft_append_entries *a, struct pr_buf *b)
{
    pr_buf_le64(b, a->term);
    pr_buf_le64(b, a->prev_log_index);
    pr_buf_le64(b, a->prev_log_term);
    pr_buf_le64(b, a->leader_commit);
    pr_buf_le32(b, a->n_entries);
    for (unsigned i = 0; i < a->n_entries; i++) {
        const struct raft_entry *e = &a->entries[i];
        pr_assert(e->buf.len <= CMD_ENTRY_HARD_MAX);
        pr_buf_le64(b, e->term);
        pr_buf_le32(b, (uint32_t)e->type);
        pr_buf_le32(b, (uint32_t)e->buf.len);
        pr_buf_append(b, e->buf.base, e->buf.len);
    }
}

size_t pr_raft_codec_append_size(const struct raft_append_entries *a)
{
    enum { HEAD = 4 + 4 * 8 + 4, ENTRY_HEAD = 8 + 4 + 4 };
    size_t size = HEAD;
    for (unsigned i = 0; i < a->n_entries; i++)
        size += ENTRY_HEAD + a->entries[i].buf.len;
    return size;
}

static void put_appended(const struct raft_append_entries_result *a, struct pr_buf *b)
{
    pr_buf_le64(b, a->term);
    pr_buf_le64(b, a->rejected);
    pr_buf_le64(b, a->last_log_index);
    pr_buf_le16(b, a->features);
    pr_buf_le16(b, a->capacity);
}

static void put_vote(const struct raft_request_vote *v, struct pr_buf *b)
{
    pr_buf_le64(b, v->term);
    pr_buf_le64(b, v->candidate_id);
    pr_buf_le64(b, v->last_log_index);
    pr_buf_le64(b, v->last_log_term);
    put_u8(b, v->disrupt_leader);
    put_u8(b, v->pre_vote);
}

static void put_voted(const struct raft_request_vote_result *v, struct pr_buf *b)
{
    pr_buf_le64(b, v->term);
    put_u8(b, v->vote_granted);
    put_u8(b, v->pre_vote);
    pr_buf_le16(b, v->features);
    pr_buf_le16(b, v->capacity);
}

static void put_install(const struct raft_install_snapshot *s, struct pr_buf *b)
{
    pr_buf_le64(b, s->term);
    pr_buf_le64(b, s->last_index);
    pr_buf_le64(b, s->last_term);
    pr_buf_le64(b, s->conf_index);
    pr_buf_le16(b, (uint16_t)s->conf.n);
    for (unsigned i = 0; i < s->conf.n; i++) {
        pr_buf_le64(b, s->conf.servers[i].id);
        put_u8(b, (uint8_t)s->conf.servers[i].role);
    }
    pr_buf_append(b, s->data.base, s->data.len);
}

/* Each message type has its version at the same place, but under another name. */
static uint8_t version_of(const struct raft_message *m)
{
    switch (m->type) {
    case RAFT_APPEND_ENTRIES:
        return m->append_entries.version;
    case RAFT_APPEND_ENTRIES_RESULT:
        return m->append_entries_result.version;
    case RAFT_REQUEST_VOTE:
        return m->request_vote.version;
    case RAFT_REQUEST_VOTE_RESULT:
        return m->request_vote_result.version;
    case RAFT_INSTALL_SNAPSHOT:
        return m->install_snapshot.version;
    case RAFT_TIMEOUT_NOW:
        return m->timeout_now.version;
    }
    pr_unreachable();
}

void pr_raft_codec_encode(const struct raft_message *m, struct pr_buf *out)
{
    put_u8(out, FRAME_VERSION);
    put_u8(out, (uint8_t)m->type);
    put_u8(out, version_of(m));
    put_u8(out, 0);
    switch (m->type) {
    case RAFT_APPEND_ENTRIES:
        put_append(&m->append_entries, out);
        break;
    case RAFT_APPEND_ENTRIES_RESULT:
        put_appended(&m->append_entries_result, out);
        break;
    case RAFT_REQUEST_VOTE:
        put_vote(&m->request_vote, out);
        break;
    case RAFT_REQUEST_VOTE_RESULT:
        put_voted(&m->request_vote_result, out);
        break;
    case RAFT_INSTALL_SNAPSHOT:
        put_install(&m->install_snapshot, out);
        break;
    case RAFT_TIMEOUT_NOW:
        pr_buf_le64(out, m->timeout_now.term);
        pr_buf_le64(out, m->timeout_now.last_log_index);
        pr_buf_le64(out, m->timeout_now.last_log_term);
        break;
    }
}

/* -------------------------------------------------------------------------------------------------------- decoding */

static int get_u64(struct pr_slice *in, unsigned long long *ret)
{
    uint64_t v;
    PR_TRY(pr_get_le64(in, &v));
    *ret = v;
    return 0;
}

static int get_bool(struct pr_slice *in, bool *ret)
{
    uint8_t v;
    PR_TRY(pr_get_u8(in, &v));
    *ret = v == 1;
    return v <= 1 ? 0 : PR_EPARSE;
}

static int get_u16(struct pr_slice *in, unsigned short *ret)
{
    uint16_t v;
    PR_TRY(pr_get_le16(in, &v));
    *ret = v;
    return 0;
}

/* The end of a log: either both index and term are set, or both are 0 (empty log). */
static bool is_position(uint64_t index, uint64_t term, uint64_t now_term)
{
    return (index == 0) == (term == 0) && index < INDEX_MAX && term <= now_term;
}

/* Decodes one entry without its payload; *ret_bytes points into the frame. */
static int get_entry(struct pr_slice *in, struct raft_entry *e, struct pr_slice *ret_bytes)
{
    uint32_t type, len;
    PR_TRY(get_u64(in, &e->term));
    PR_TRY(pr_get_le32(in, &type));
    PR_TRY(pr_get_le32(in, &len));
    if (type < RAFT_COMMAND || type > RAFT_CHANGE || len == 0 || len % 8 != 0 || len > CMD_ENTRY_HARD_MAX)
        return PR_EPARSE;
    e->type = (enum raft_entry_type)type;
    PR_TRY(pr_get_bytes(in, len, ret_bytes));
    return e->type == RAFT_CHANGE ? pr_raft_codec_check_members(*ret_bytes) : 0;
}

/* Checks all entries before anything is allocated; *ret_bytes is the sum of their payloads. */
static int check_entries(struct pr_slice in, const struct raft_append_entries *a, size_t *ret_bytes)
{
    uint64_t term = a->prev_log_term;
    *ret_bytes = 0;
    for (unsigned i = 0; i < a->n_entries; i++) {
        struct raft_entry e;
        struct pr_slice bytes;
        PR_TRY(get_entry(&in, &e, &bytes));
        if (e.term == 0 || e.term < term || e.term > a->term) /* terms never decrease along a log */
            return PR_EPARSE;
        term = e.term;
        *ret_bytes += bytes.len;
    }
    return in.len == 0 ? 0 : PR_EPARSE;
}

/* All payloads share one block, because libraft frees them as one. */
static int copy_entries(struct pr_slice in, size_t n_bytes, struct raft_append_entries *a)
{
    a->entries = raft_calloc(a->n_entries, sizeof *a->entries);
    char *block = raft_malloc(n_bytes);
    pr_assert(a->entries != NULL && block != NULL);
    char *at = block;
    for (unsigned i = 0; i < a->n_entries; i++) {
        struct pr_slice bytes;
        PR_TRY(get_entry(&in, &a->entries[i], &bytes));
        memcpy(at, bytes.ptr, bytes.len);
        a->entries[i].buf = (struct raft_buffer){.base = at, .len = bytes.len};
        a->entries[i].batch = block;
        at += bytes.len;
    }
    return 0;
}

static int get_append(struct pr_slice in, uint32_t max_entries, struct raft_append_entries *a)
{
    uint32_t n;
    size_t n_bytes;
    PR_TRY(get_u64(&in, &a->term));
    PR_TRY(get_u64(&in, &a->prev_log_index));
    PR_TRY(get_u64(&in, &a->prev_log_term));
    PR_TRY(get_u64(&in, &a->leader_commit));
    PR_TRY(pr_get_le32(&in, &n));
    if (a->term == 0 || n > max_entries || a->leader_commit >= INDEX_MAX ||
        !is_position(a->prev_log_index, a->prev_log_term, a->term))
        return PR_EPARSE;
    a->n_entries = n;
    PR_TRY(check_entries(in, a, &n_bytes));
    return n == 0 ? 0 : copy_entries(in, n_bytes, a);
}

static int get_appended(struct pr_slice *in, struct raft_append_entries_result *a)
{
    PR_TRY(get_u64(in, &a->term));
    PR_TRY(get_u64(in, &a->rejected));
    PR_TRY(get_u64(in, &a->last_log_index));
    PR_TRY(get_u16(in, &a->features));
    PR_TRY(get_u16(in, &a->capacity));
    if (a->rejected >= INDEX_MAX)
        return PR_EPARSE;
    /* libraft 0.22.1 leaves this field unset in answers to an old term, where only the new term matters. */
    if (a->last_log_index >= INDEX_MAX)
        a->last_log_index = 0;
    /* A rejected index is always after the end of the member's log; libraft relies on that. */
    if (a->rejected > 0 && a->last_log_index >= a->rejected)
        a->last_log_index = a->rejected - 1;
    return 0;
}

static int get_vote(struct pr_slice *in, uint64_t from, struct raft_request_vote *v)
{
    PR_TRY(get_u64(in, &v->term));
    PR_TRY(get_u64(in, &v->candidate_id));
    PR_TRY(get_u64(in, &v->last_log_index));
    PR_TRY(get_u64(in, &v->last_log_term));
    PR_TRY(get_bool(in, &v->disrupt_leader));
    PR_TRY(get_bool(in, &v->pre_vote));
    return v->term > 0 && v->candidate_id == from && is_position(v->last_log_index, v->last_log_term, v->term)
               ? 0
               : PR_EPARSE;
}

static int get_voted(struct pr_slice *in, struct raft_request_vote_result *v)
{
    PR_TRY(get_u64(in, &v->term));
    PR_TRY(get_bool(in, &v->vote_granted));
    PR_TRY(get_bool(in, &v->pre_vote));
    PR_TRY(get_u16(in, &v->features));
    return get_u16(in, &v->capacity);
}

static int get_members(struct pr_slice *in, struct raft_configuration *conf)
{
    uint16_t n;
    PR_TRY(pr_get_le16(in, &n));
    if (n == 0 || n > RAFT_MEMBERS_MAX)
        return PR_EPARSE;
    for (unsigned i = 0; i < n; i++) {
        uint64_t id;
        uint8_t role;
        char address[RAFT_ADDRESS_LEN];
        PR_TRY(pr_get_le64(in, &id));
        PR_TRY(pr_get_u8(in, &role));
        if (id == 0 || role > RAFT_SPARE)
            return PR_EPARSE;
        pr_raft_address(id, address);
        if (raft_configuration_add(conf, id, address, role) != 0) /* a repeated id, or no memory */
            return PR_EPARSE;
    }
    return 0;
}

static int get_install(struct pr_slice *in, struct raft_install_snapshot *s)
{
    struct raft_manifest m;
    raft_configuration_init(&s->conf);
    PR_TRY(get_u64(in, &s->term));
    PR_TRY(get_u64(in, &s->last_index));
    PR_TRY(get_u64(in, &s->last_term));
    PR_TRY(get_u64(in, &s->conf_index));
    if (s->term == 0 || s->last_index == 0 || !is_position(s->last_index, s->last_term, s->term) ||
        s->conf_index == 0 || s->conf_index > s->last_index)
        return PR_EPARSE;
    PR_TRY(get_members(in, &s->conf));
    if (pr_raft_manifest_decode(*in, &m) != 0 || m.index != s->last_index || m.term != s->last_term)
        return PR_EPARSE;
    s->data.base = raft_malloc(in->len);
    pr_assert(s->data.base != NULL);
    memcpy(s->data.base, in->ptr, in->len);
    s->data.len = in->len;
    *in = pr_slice_from(*in, in->len);
    return 0;
}

static int get_timeout(struct pr_slice *in, struct raft_timeout_now *t)
{
    PR_TRY(get_u64(in, &t->term));
    PR_TRY(get_u64(in, &t->last_log_index));
    PR_TRY(get_u64(in, &t->last_log_term));
    return t->term > 0 && t->last_log_index > 0 && is_position(t->last_log_index, t->last_log_term, t->term)
               ? 0
               : PR_EPARSE;
}

static int get_body(struct pr_slice in, uint8_t version, uint64_t from, uint32_t max_entries, struct raft_message *m)
{
    int err = 0;
    switch (m->type) {
    case RAFT_APPEND_ENTRIES:
        m->append_entries.version = version;
        return get_append(in, max_entries, &m->append_entries);
    case RAFT_APPEND_ENTRIES_RESULT:
        m->append_entries_result.version = version;
        err = get_appended(&in, &m->append_entries_result);
        break;
    case RAFT_REQUEST_VOTE:
        m->request_vote.version = version;
        err = get_vote(&in, from, &m->request_vote);
        break;
    case RAFT_REQUEST_VOTE_RESULT:
        m->request_vote_result.version = version;
        err = get_voted(&in, &m->request_vote_result);
        break;
    case RAFT_INSTALL_SNAPSHOT:
        m->install_snapshot.version = version;
        err = get_install(&in, &m->install_snapshot);
        break;
    case RAFT_TIMEOUT_NOW:
        m->timeout_now.version = version;
        err = get_timeout(&in, &m->timeout_now);
        break;
    }
    return err != 0 ? err : in.len == 0 ? 0 : PR_EPARSE;
}

int pr_raft_codec_decode(struct pr_slice frame, uint64_t from, uint32_t max_entries, struct raft_message *ret)
{
    uint8_t frame_version, type, version, zero;
    memset(ret, 0, sizeof *ret); /* also clears members that only newer versions of a message have */
    PR_TRY(pr_get_u8(&frame, &frame_version));
    if (frame_version != FRAME_VERSION)
        return PR_EVERSION;
    PR_TRY(pr_get_u8(&frame, &type));
    PR_TRY(pr_get_u8(&frame, &version));
    PR_TRY(pr_get_u8(&frame, &zero));
    if (type < RAFT_APPEND_ENTRIES || type > RAFT_TIMEOUT_NOW || zero != 0 || from == 0)
        return PR_EPARSE;
    ret->type = (enum raft_message_type)type;
    ret->server_id = from;
    int err = get_body(frame, version, from, max_entries, ret);
    if (err != 0)
        pr_raft_codec_drop(ret);
    return err;
}

void pr_raft_codec_drop(struct raft_message *m)
{
    if (m->type == RAFT_APPEND_ENTRIES && m->append_entries.entries != NULL) {
        raft_free(m->append_entries.entries[0].batch);
        raft_free(m->append_entries.entries);
        m->append_entries.entries = NULL;
        m->append_entries.n_entries = 0;
    }
    if (m->type == RAFT_INSTALL_SNAPSHOT) {
        raft_configuration_close(&m->install_snapshot.conf);
        raft_configuration_init(&m->install_snapshot.conf);
        raft_free(m->install_snapshot.data.base);
        m->install_snapshot.data = (struct raft_buffer){.base = NULL, .len = 0};
    }
}

/* --------------------------------------------------------------------------------------------------------- members */

/* Format 1: u8 format, u64 n, n x {u64 id, address with NUL, u8 role}, zeros up to a multiple of 8. */
static int check_member(struct pr_slice *in, uint64_t *ret_id)
{
    char address[RAFT_ADDRESS_LEN];
    struct pr_slice bytes;
    uint8_t role;
    PR_TRY(pr_get_le64(in, ret_id));
    if (*ret_id == 0)
        return PR_EPARSE;
    pr_raft_address(*ret_id, address);
    PR_TRY(pr_get_bytes(in, strlen(address) + 1, &bytes));
    PR_TRY(pr_get_u8(in, &role));
    return memcmp(bytes.ptr, address, bytes.len) == 0 && role <= RAFT_SPARE ? 0 : PR_EPARSE;
}

int pr_raft_codec_check_members(struct pr_slice payload)
{
    uint8_t format;
    uint64_t n, ids[RAFT_MEMBERS_MAX];
    PR_TRY(pr_get_u8(&payload, &format));
    PR_TRY(pr_get_le64(&payload, &n));
    if (format != MEMBERS_FORMAT || n == 0 || n > RAFT_MEMBERS_MAX)
        return PR_EPARSE;
    for (uint64_t i = 0; i < n; i++) {
        PR_TRY(check_member(&payload, &ids[i]));
        for (uint64_t k = 0; k < i; k++)
            if (ids[k] == ids[i])
                return PR_EPARSE;
    }
    if (payload.len >= 8)
        return PR_EPARSE;
    for (size_t i = 0; i < payload.len; i++)
        if (payload.ptr[i] != 0)
            return PR_EPARSE;
    return 0;
}
