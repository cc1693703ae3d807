#include "common/auth/tokens.h"

#include <openssl/evp.h>
#include <openssl/rand.h>
#include <stdatomic.h>
#include <string.h>

#include "common/base/arena.h"
#include "common/base/array.h"
#include "common/base/hex.h"
#include "common/base/map.h"
#include "common/base/scan.h"
#include "common/base/text.h"
#include "common/mail/envelope.h"
#include "common/sys/file.h"

enum { WORD_MAX = 64, SECRET_BYTES = 32 };

struct pr_tokens {
    atomic_uint refs;
    struct pr_arena arena;
    struct principal *list;
    size_t n, cap;
    struct pr_buf notes;
    unsigned n_notes;
};

static bool digest(struct pr_slice s, unsigned char ret[PR_TOKEN_HASH_LEN])
{
    return EVP_Digest(s.ptr == NULL ? "" : s.ptr, s.len, ret, NULL, EVP_sha256(), NULL) == 1;
}

static bool word_valid(struct pr_slice s)
{
    return pr_all_alnum(s, "-_.") && s.len > 0 && s.len <= WORD_MAX;
}

/* Returns an empty word at the end of the line, or where a remark begins. */
static struct pr_slice take_word(struct pr_slice *s)
{
    struct pr_slice word = pr_take_word(s, " \t,");
    bool remark = word.len > 0 && word.ptr[0] == '#';
    if (remark)
        *s = pr_slice("", 0);
    return remark ? *s : word;
}

struct pr_slice pr_token_line_name(struct pr_slice line)
{
    line = pr_text_trim(line);
    return take_word(&line);
}

/* The text without what surrounds its words, and without a remark. */
static struct pr_slice all_words(struct pr_slice s)
{
    struct pr_slice word = take_word(&s), all = word;
    for (; word.len > 0; word = take_word(&s))
        all.len = (size_t)(word.ptr + word.len - all.ptr);
    return all;
}

/* Reads a setting such as class=bulk into t. NULL: done; otherwise what is wrong. *ret_is: it is a setting, not a sender. */
static const char *pr_token_set(struct principal *t, struct pr_slice word, bool *ret_is)
{
    struct pr_slice value, key = pr_slice_cut(word, '=', &value);
    *ret_is = value.ptr != NULL && pr_slice_find(word, '@') == SIZE_MAX;
    if (!*ret_is)
        return NULL;
    bool may = pr_slice_eq_str(key, "may_set"), none = may && pr_slice_eq_str(value, "none");
    t->rules = t->rules || may;
    for (unsigned i = 0; i < MAIL_MARK_NR; i++) {
        if (may && pr_slice_eq_str(value, pr_mail_mark_names[i])) {
            t->may |= 1u << i;
            return NULL;
        }
        if (may || i == MAIL_MARK_TENANT || !pr_slice_eq_str(key, pr_mail_mark_names[i]))
            continue;
        t->marks.of[i] = value;
        if (i == MAIL_MARK_CLASS && pr_mail_class_named(value) == MAIL_CLASS_NR)
            return "class is transactional, normal or bulk";
        return value.len > 0 && value.len <= pr_mail_mark_max[i] ? NULL : "a name is empty or too long";
    }
    return none ? NULL : "settings are class=, campaign=, pool= and may_set= with tenant, class, campaign, pool or none";
}

/* Reads the settings between hash and senders. */
static const char *take_settings(struct principal *t, struct pr_slice *rest)
{
    const char *wrong = NULL;
    bool is = true;
    while (is && wrong == NULL) {
        struct pr_slice after = *rest, word = take_word(&after);
        wrong = pr_token_set(t, word, &is);
        if (is)
            *rest = after;
    }
    for (struct pr_slice word, senders = *rest; wrong == NULL && (word = take_word(&senders)).len > 0;) {
        struct principal late = {.rules = false};
        (void)pr_token_set(&late, word, &is);
        wrong = is ? "settings come before the senders" : NULL;
    }
    return wrong;
}

static void split_senders(struct principal *token, struct pr_arena *arena)
{
    char **patterns = pr_arena_alloc(arena, (token->senders.len / 2 + 1) * sizeof *patterns);
    for (struct pr_slice word, rest = token->senders; (word = take_word(&rest)).len > 0;)
        patterns[token->n_patterns++] = pr_arena_cstr(arena, word);
    token->patterns = patterns;
}

/* Returns NULL, or the error in the line. */
static const char *add_line(struct pr_tokens *t, struct pr_map *names, struct pr_slice line, struct pr_text_fault *fault)
{
    struct principal token = {.source = PRINCIPAL_TOKEN};
    struct pr_slice rest = line;
    token.name = take_word(&rest);
    token.marks.of[MAIL_MARK_TENANT] = take_word(&rest);
    struct pr_slice hash = take_word(&rest);
    const char *wrong = take_settings(&token, &rest);
    token.senders = all_words(rest);
    if (pr_text_check(line, line, fault) != 0)
        return fault->text;
    if (!word_valid(token.name) || !word_valid(token.marks.of[MAIL_MARK_TENANT]))
        return "a name and a tenant are words of letters, digits, dots, hyphens and underscores";
    if (!pr_hex_read(hash, PR_TOKEN_HASH_LEN, token.hash))
        return "the third word is not a SHA-256 in hexadecimal";
    if (wrong != NULL)
        return wrong;
    if (pr_map_get_str(names, token.name) != NULL)
        return "duplicate name; the earlier line is used";
    (void)pr_map_put_str(names, token.name, t);
    split_senders(&token, &t->arena);
    PR_ARRAY_GROW(t->list, t->n, t->cap, 16);
    t->list[t->n++] = token;
    return NULL;
}

int pr_tokens_parse(struct pr_slice text, struct pr_tokens **ret, char **reterr_text)
{
    struct pr_buf room = {NULL, 0, 0};
    struct pr_text_fault fault;
    struct pr_slice line;
    struct pr_map names;
    if (pr_text_open(text, &room, &text, &fault) != 0) {
        *reterr_text = pr_strdup(fault.text);
        pr_buf_fini(&room);
        return PR_EPARSE;
    }
    struct pr_tokens *t = pr_new(struct pr_tokens);
    atomic_init(&t->refs, 1);
    text = pr_arena_dup(&t->arena, text);
    pr_map_init(&names, 0);
    pr_buf_fini(&room);
    for (unsigned n = 1; pr_text_line(&text, &line); n++) {
        line = pr_text_trim(line);
        const char *wrong = line.len == 0 || line.ptr[0] == '#' ? NULL : add_line(t, &names, line, &fault);
        if (wrong != NULL && t->n_notes++ < PR_TOKENS_NOTES_MAX)
            pr_buf_printf(&t->notes, "%sline %u: %s", t->notes.len > 0 ? "\n" : "", n, wrong);
    }
    pr_map_fini(&names);
    (void)pr_buf_cstr(&t->notes);
    *ret = t;
    return 0;
}

int pr_tokens_load(const char *path, struct pr_tokens **ret, char **reterr_text)
{
    struct pr_buf text = {NULL, 0, 0};
    int err = pr_file_read(path, PR_TOKENS_FILE_MAX, &text), rc = PR_EIO;
    if (err != 0)
        *reterr_text = pr_strdup(strerrordesc_np(err));
    else
        rc = pr_tokens_parse(pr_buf_slice(&text), ret, reterr_text);
    pr_buf_fini(&text);
    return rc;
}

const char *pr_tokens_notes(const struct pr_tokens *t) { return t->notes.len == 0 ? "" : t->notes.ptr; }

struct pr_tokens *pr_tokens_ref(struct pr_tokens *t)
{
    atomic_fetch_add_explicit(&t->refs, 1, memory_order_relaxed);
    return t;
}

void pr_tokens_unref(struct pr_tokens *t)
{
    if (t == NULL || atomic_fetch_sub_explicit(&t->refs, 1, memory_order_acq_rel) != 1)
        return;
    pr_arena_fini(&t->arena);
    pr_buf_fini(&t->notes);
    pr_free(t->list);
    pr_free(t);
}

size_t pr_tokens_count(const struct pr_tokens *t) { return t->n; }

const struct principal *pr_tokens_at(const struct pr_tokens *t, size_t i) { return &t->list[i]; }

const struct principal *pr_tokens_find(const struct pr_tokens *t, struct pr_slice secret)
{
    unsigned char hash[PR_TOKEN_HASH_LEN];
    const struct principal *found = NULL;
    if (!digest(secret, hash))
        return NULL;
    for (size_t i = 0; i < t->n; i++)
        if (pr_slice_eq_secret(pr_slice(t->list[i].hash, PR_TOKEN_HASH_LEN), pr_slice(hash, PR_TOKEN_HASH_LEN)))
            found = &t->list[i];
    return found;
}

bool pr_token_derive(const struct principal *t, struct pr_slice key, uint64_t i, unsigned char ret[PR_TOKEN_HASH_LEN])
{
    struct pr_buf b = {NULL, 0, 0};
    if (t->generation != 0)
        pr_buf_printf(&b, "%llu\n", (unsigned long long)t->generation);
    pr_buf_printf(&b, "%.*s %.*s %llu ", PR_SLICE_ARG(t->marks.of[MAIL_MARK_TENANT]), PR_SLICE_ARG(t->name), (unsigned long long)i);
    pr_buf_add(&b, key);
    bool ok = digest(pr_buf_slice(&b), ret);
    pr_buf_fini(&b);
    return ok;
}

int pr_token_make(struct pr_slice name, struct pr_slice tenant, struct pr_buf *ret_secret, struct pr_buf *ret_line)
{
    unsigned char bytes[SECRET_BYTES], hash[PR_TOKEN_HASH_LEN];
    if (!word_valid(name) || !word_valid(tenant))
        return PR_EINVAL;
    if (RAND_bytes(bytes, sizeof bytes) != 1)
        return PR_EIO;
    pr_buf_str(ret_secret, "prt_");
    pr_hex_encode(pr_slice(bytes, sizeof bytes), ret_secret);
    pr_wipe(bytes, sizeof bytes);
    if (!digest(pr_buf_slice(ret_secret), hash))
        return PR_EIO;
    pr_buf_printf(ret_line, "%.*s %.*s ", PR_SLICE_ARG(name), PR_SLICE_ARG(tenant));
    pr_hex_encode(pr_slice(hash, sizeof hash), ret_line);
    pr_buf_char(ret_line, '\n');
    return 0;
}
