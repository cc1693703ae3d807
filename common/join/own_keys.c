#include "common/join/own_keys.h"

#include "common/conf/joined.h"
#include "common/conf/parse/lost.h"
#include "common/join/seeker.h"

static int make_key(const struct pr_config *c, enum pr_role role, struct pr_key_pair *ret, struct pr_buf *reterr)
{
    const struct pr_conf_join_secret *s = pr_config_join_secret(c, role);
    pr_buf_clear(reterr);
    if (s == NULL) {
        pr_buf_printf(reterr, "cluster.join_secrets has no readable secret for the role %s", pr_role_names[role]);
        return PR_ENOTFOUND;
    }
    if (role != PR_ROLE_SCHEDULER)
        return pr_join_shared_key(pr_slice_str(s->secret), role, s->name, ret);
    if (c->cluster.self == SIZE_MAX) {
        pr_buf_str(reterr, "a scheduler that joins by itself needs cluster.address");
        return PR_EINVAL;
    }
    PR_TRY(pr_key_pair_make(role, pr_slice_str(c->cluster.node), ret));
    return pr_key_pair_write(c->cluster.dir, ret, reterr);
}

static void allow_shared_keys(struct pr_security *security, const struct pr_config *c)
{
    for (size_t i = 0; i < c->cluster.n_secrets; i++) {
        const struct pr_conf_join_secret *s = &c->cluster.secrets[i];
        struct pr_key_pair k = {0};
        struct pr_allowed a;
        if (s->role != PR_ROLE_SCHEDULER && !pr_config_lacks(c, s) &&
            pr_join_shared_key(pr_slice_str(s->secret), (enum pr_role)s->role, s->name, &k) == 0 &&
            pr_allowed_make(k.role, pr_slice_str(k.node), pr_slice_str(k.public_key), &a))
            (void)!pr_security_allow(security, &a); /* if a file has the key too, that line counts */
        pr_key_pair_clear(&k);
    }
}

int pr_join_security_load(const struct pr_config *c, enum pr_role role, struct pr_security **ret, struct pr_buf *reterr)
{
    struct pr_key_pair own = {0};
    int err = pr_joined_recover(c);
    if (err != 0) {
        pr_buf_printf(reterr, "cannot put this machine's keys back into %s: %s", c->cluster.dir, strerrordesc_np(err));
        return PR_EIO;
    }
    int rc = pr_security_load(c, role, ret, reterr);
    if (rc == PR_ENOTFOUND && c->cluster.n_seeds > 0) {
        rc = make_key(c, role, &own, reterr);
        if (rc == 0)
            rc = pr_security_make(c, &own, ret, reterr);
        pr_key_pair_clear(&own);
    }
    if (rc == 0 && *ret != NULL && role == PR_ROLE_SCHEDULER)
        allow_shared_keys(*ret, c);
    return rc;
}
