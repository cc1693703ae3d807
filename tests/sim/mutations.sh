#!/bin/bash
# mutations.sh [SEEDS]: do the tests notice when a rule is left out?
#
# In a copy of the tree one line of the program is changed, and a simulation, story or unit test is built and run: it must fail.
# In the environment, ONLY=PATTERN chooses the changes by their names, and JOBS bounds the compilers.
# A line that is not found is an error, so that the list keeps up with the code. Exit code 0: all were noticed.
set -eu
seeds=${1:-800}
root=$(cd "$(dirname "$0")/../.." && pwd)
work=${MUTATIONS_DIR:-$(mktemp -d)}
trap '[ -n "${MUTATIONS_DIR:-}" ] || rm -rf "$work"' EXIT
programs=$work/tree/build/release/tests
bad=0
export CMOCKA_TEST_ABORT=1 # the tests after a failed one may crash on what it has left

build() {
    cmake --build "$work/tree/build/release" -j"${JOBS:-$(nproc)}" --target "$@" >"$work/build.log" 2>&1 || {
        tail -20 "$work/build.log"
        exit 2
    }
}

# A seed that fails without the change too would be taken for a mutation that was noticed.
fails_unchanged() {
    local replay
    read -ra replay < <(sed -n 's/^replay: sim_cluster\(.*\)--trace/\1/p' "$work/run.log") &&
        ! "$work/unchanged" "${replay[@]}" >/dev/null 2>&1
}

verdict() { # NAME COMMAND...: the command must fail, by what it found
    local name=$1 rc=0
    shift
    "$@" >"$work/run.log" 2>&1 || rc=$?
    if [ $rc = 0 ]; then
        echo "NOT NOTICED: $name"
        bad=1
    elif [ $rc = 139 ] || grep -q 'ends with signal 11' "$work/run.log"; then
        echo "CRASHED, which proves nothing: $name"
        bad=1
    elif fails_unchanged; then
        echo "FAILS WITHOUT THE CHANGE: $name ($(tail -1 "$work/run.log"))"
        bad=1
    else
        echo "noticed: $name ($(grep -m1 -oE 'seed [0-9]+.*|.*Assertion.*|.*error: .*' "$work/run.log" | cut -c1-100))"
    fi
}

replace() { # NAME FILE FROM TO
    FROM=$3 TO=$4 perl -0pi -e 's/\Q$ENV{FROM}\E/$ENV{TO}/ or die "not found\n"' "$work/tree/$2" || {
        echo "$1: the line is not in $2 any more"
        exit 2
    }
}

# [first=SEED] change NAME FILE FROM TO [TEST [ARGUMENT...]]: FROM is a fixed string. Without a TEST, sim_cluster searches
# from the seed that noticed the change last time.
change() {
    local name=$1 file=$work/tree/$2
    [[ $name =~ ${ONLY:-.} ]] || return 0
    [ $# -ge 5 ] || set -- "$@" sim_cluster --from "${first:-1}" --seeds "$seeds"
    cp "$file" "$work/saved"
    replace "$@"
    build "$5"
    verdict "$name" "$programs/$5" "${@:6}"
    cp "$work/saved" "$file"
}

# month NAME KIND FILE FROM TO [FROM TO]: the story of the first month must find a violation of that kind, in a seed
# that test_first_month.py passes.
month() {
    local name="first month: $1" file=$work/tree/$3 found
    [[ $name =~ ${ONLY:-.} ]] || return 0
    cp "$file" "$work/saved"
    replace "$name" "${@:3:3}"
    [ $# = 5 ] || replace "$name" "$3" "${@:6}"
    build postrider postrider-ingress postrider-scheduler postrider-deliverer
    POSTRIDER_BIN=$programs/../bin POSTRIDER_TMP=$work "$root/tests/e2e/story.py" --seed 6 >"$work/run.log" 2>&1 || true
    if found=$(grep "^  $2: " "$work/run.log"); then
        echo "noticed: $name (${found:2:100})"
    else
        echo "NOT NOTICED: $name ($(head -1 "$work/run.log"))"
        bad=1
    fi
    cp "$work/saved" "$file"
}

mkdir -p "$work/tree"
# With new times, so that nothing of an earlier run is taken for built.
(cd "$root" && git ls-files -z | tar --null -T - -cf -) | tar -xmf - -C "$work/tree"
if command -v ccache >/dev/null; then # the copy has the flags and layout of a release build, and shares its objects
    export CMAKE_C_COMPILER_LAUNCHER=ccache CCACHE_BASEDIR=$work/tree CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1
fi
cmake -S "$work/tree" --preset release >/dev/null
build sim_cluster unit_raftlog_test_disk
"$programs/unit_raftlog_test_disk" # it depends on the file system
cp "$programs/sim_cluster" "$work/unchanged"

change "undrain returns before the leaders have moved" deploy/cli/commands/cmd_cluster.c \
    ' && !cli_api_bool(zero, "leaders_moving")' '' \
    sim_cluster --stories --story drain --seeds 5
change "a leader that Raft has replaced reports that it leads" scheduler/shard/shard_stats.c 'v.leader = v.leader && v.term == s->term;' '' \
    sim_cluster --stories --story stalled-leader --seeds 5
change "two links of a lane have one name" common/link/link.c 's->lane, l->node, l->session' 's->lane, l->node * 0, l->session' \
    sim_cluster --stories --story first-join-token --seeds 5
change "a node that no longer asks is replaced" scheduler/member/join_answer.c 'pr_mono_since(p->asked, p->since)' \
    'pr_mono_since(pr_clock_now().mono, p->since)' sim_cluster --stories --story replace-after --seeds 5
change "a new leader hears of a back-off only with the next repeat" deliverer/shell/link/silences.c \
    ' || r->term != dlv_lane_term(w->lane, r->shard)' '' sim_cluster --stories --story back-off --seeds 5
change "a new leader does not wait for a stalled deliverer" scheduler/shard/reports/shard_take_back.c '&& j->asked' \
    '&& where == SCHED_INFLIGHT' sim_cluster --stories --story stalled-deliverer --seeds 5
change "a tombstone has the time of a wrong clock" scheduler/api/customers/life.c 'sched_shard_stored_now_ms(zero) :' \
    'pr_clock_now().wall.ms :' sim_cluster --stories --story wrong-clock
change "an erasure has the time of a wrong clock" scheduler/erasure/orders.c 'sched_shard_stored_now_ms(n->shards->of[0])' \
    'e->ordered_ms' sim_cluster --stories --story wrong-clock
change "a follower lists suspensions that have ended" scheduler/api/operations/walks.c 'if (complete)' 'if (false)' \
    sim_cluster --stories --story slow-follower
change "a new leader gets an empty inventory" deliverer/shell/link/link_out.c 'm.inventory.last = true;' 'm.inventory.last = true, m.inventory.n = 0;'
change "a member that was half added is left so" scheduler/member/cluster_map.c ' || m->role == RAFT_MEMBER_SPARE' '' unit_scheduler_test_cluster_map
change "a snapshot is stored before its entries" scheduler/storage/raftlog/disk_keeper.c 'has_written(d, d->put->index)' 'has_written(d, 0)' \
    unit_raftlog_test_disk
change "a suspension does not wait for its recalls" scheduler/shard/reports/shard_confirm.c \
    '!sched_take_back_awaits(s, TAKE_BACK_STOPPED)' 'true' sim_cluster --stories --story stalled-deliverer --seeds 5
change "entries are acknowledged before they are written" scheduler/storage/raftlog/disk_writer.c \
    '    if (!put_on_disk(d, &s, buffer, n, w->at))
        return 0;
    uv_mutex_lock(&d->lock);
    bool answers = complete(d, w);
    uv_mutex_unlock(&d->lock);
    if (answers)
        uv_async_send(&d->async);
    return n;' \
    '    uint64_t at = w->at;
    uv_mutex_lock(&d->lock);
    (void)complete(d, w);
    uv_mutex_unlock(&d->lock);
    uv_async_send(&d->async);
    return put_on_disk(d, &s, buffer, n, at) ? n : 0;' unit_raftlog_test_disk
change "a write that was complete may be missing" scheduler/storage/raftlog/seglog_scan.c \
    ' || stamp.write_no - stamp.behind > next' '' unit_raftlog_test_seglog
change "writes of the log are not synced" scheduler/storage/raftlog/disk_segment.c \
    'open_named(d, name, O_DSYNC, &ret->fd);
    if (err == 0)
        return finish' \
    'open_named(d, name, 0, &ret->fd);
    if (err == 0)
        return finish' unit_raftlog_test_disk
first=4 change "250 before the commit" scheduler/shard/mail/shard_enqueue.c \
    '    if (sched_shard_propose(s, &c, &enqueue_ops, &w) != 0) {' \
    '    sched_shard_acknowledge(s, &(struct shard_asker){asker->peer, asker->token, 0}, WIRE_ACK_OK, c.enqueue.msg_id);
    if (sched_shard_propose(s, &c, &enqueue_ops, &w) != 0) {'
change "no check of the term of a job" deliverer/core/job.c 'job->term < s->term' 'false' unit_deliverer_test_lane
change "the applied index written after the data" scheduler/storage/queue/fsm.c \
    '    stamp(f);
    int err = pr_stage_spill(f->stage);' \
    '    int err = pr_stage_spill(f->stage);
    stamp(f);'
change "bodies are left to a log that does not have them on the disk" scheduler/storage/store/stage.c ' || b->index > log->stored' '' \
    unit_store_test_stage
change "bodies that are left to the log are not listed" scheduler/storage/store/stage.c \
    's->kv->ops->batch_put(s->batch, KV_FLOW, LEFT_ROW, pr_buf_slice(&s->scratch));' ''
change "the log is dropped before its bodies are in the store" scheduler/storage/raft/raft_machine.c 'PR_MIN(h->durable + 1, h->store_needs)' \
    'h->durable + 1' unit_raft_test_raft_host
change "a content is freed while the bus still sends it" common/net/bus/bus.c 'unref_payload, pr_shared_ref(payload))' \
    'unref_payload, payload)' unit_net_test_bus
change "any body of the same length is a twin" scheduler/storage/store/stage.c 's->entry + s->twins[i].at == body.ptr && ' '' unit_store_test_stage
change "the shorter queue gets all large mail" ingress/cluster/pick.c 'b - a > MESSAGES + a / PART' 'MESSAGES + PART > 0' unit_ingress_test_pick
change "further shards are listed with the homes" scheduler/bus/bus_shards.c 'h->n_shards = b->n_homes;' 'h->n_shards = b->n_homes + 1;' \
    unit_scheduler_test_bus_server
change "keys stay with the homes" common/wire/key_owners.c 'owner = shard;' '' sim_keys
change "the former owner of a key is not asked" common/wire/key_owners.c 'moving ? owner_in' 'moving && hash == 0 ? owner_in' sim_keys
change "a move of keys ends before all shards know of it" scheduler/member/key_moves.c 'revision < k->since' 'revision == 0' sim_keys
change "a shard disowns a key that it still takes" scheduler/shard/mail/shard_elsewhere.c 'return may_take ?' 'return may_take && s == NULL ?' sim_keys
change "a key is taken from an outdated ingress" scheduler/shard/mail/shard_elsewhere.c 'it->owners_since == owners_of(s)->since' 'true' sim_keys
change "tokens are not looked up" scheduler/storage/queue/apply/fsm_enqueue.c 'token ? pr_dedup_find(&f->dedup, &e->token) : NULL' 'NULL'
first=7 change "jobs leave before their ISSUE is committed" scheduler/shard/mail/shard_jobs.c \
    '        pr_unreachable();' \
    '        pr_unreachable();
    sched_shard_send_job(s, issue);'
change "a result that was partly delivered counts as none" scheduler/shard/mail/shard_results.c \
    'w.n_open == w.n_aborted' 'w.n_pending == w.n_aborted' \
    sim_cluster --stories --story killed-deliverer --seeds 5
change "a lease that could not be released is forgotten" scheduler/shard/mail/shard_repeat.c '.failed = failed}' '.failed = false ? failed : NULL}' \
    sim_cluster --stories --story full-log --seeds 5
change "a deliverer does not wait for the answer to its goodbye" deliverer/shell/worker.c 'c.connections > 0 || !dlv_lane_may_leave(w->lane)' \
    'c.connections > 0' sim_cluster --stops --seeds 40
change "a deliverer leaves while its shard has no leader" deliverer/core/lane.c \
    '(s->led || s->n_accounts > 0 || !pr_list_empty(&s->jobs))' 's->led' sim_cluster --stops --seeds 40
change "a deliverer leaves with its slots" deliverer/core/lane.c 'return !dlv_gates_have_lent(l);' 'return true;' \
    unit_deliverer_test_lane_gate
change "a goodbye is answered before the releases are committed" scheduler/shard/mail/shard_results.c \
    'sched_shard_entries_ended(s) >= g->entries' 'true' sim_cluster --stops --seeds 40
change "a new gate waits for a deliverer that has said goodbye" scheduler/shard/limits/shard_members.c \
    'goodbye ? HEARD_GOODBYE' 'goodbye && s == NULL ? HEARD_GOODBYE' sim_cluster --stops --seeds 40
change "a job is sent after the goodbye" scheduler/core/issue.c ' || l->leaving' '' \
    scenario_scheduler "$root/tests/scenario/scheduler/goodbye.scn"
change "a slot ends before its job has come" scheduler/core/dest.c 'd->backlog == 0 && d->issuing > 0' 'd == NULL' \
    sim_cluster --slow-volumes --seeds 12
change "credit outlasts its slot" deliverer/core/credit.c 'revoked = a->dest->slots == 0' 'revoked = l == NULL' \
    sim_cluster --slow-volumes --seeds 80
change "members of the gate overwrite each other" scheduler/shard/limits/shard_members.c \
    'holder_of(l)) == HEARD_INVENTORY)' 'holder_of(l)) == HEARD_INVENTORY && out->len == 0 && n == 0)' \
    sim_cluster --stories --story silent-deliverer --seeds 5
change "the next gate does not know what lanes may hold" scheduler/shard/limits/shard_held.c \
    'memcpy(r.steps, value.ptr, value.len);' '' \
    sim_cluster --stories --story silent-deliverer --seeds 5
change "all connections try a host that was silent" deliverer/core/dead.c 'if (item->visitor == NULL) {' 'if (item->at.port != 0) {' unit_deliverer_test_dead
change "a surplus reply leaves its decisions standing" common/mail/client/in_step.c '(code < 400 || t->accepted > 0)' '(code == 0)' unit_deliverer_test_in_step
change "the replies to BDAT need no proof" common/mail/client/in_step.c 't->plan.bdat || (c->o.lmtp' '(c->o.lmtp' unit_deliverer_test_in_step
change "silent hosts keep the places that others need" deliverer/core/lane.c ' || dlv_making_free(l, ret, now)' '' unit_deliverer_test_ways
change "each request repeats all small changes" deliverer/core/gate.c 'soon ? &d->gate->news : &d->gate->later' '&d->gate->news' unit_deliverer_test_lane_gate
change "requests put the period off" deliverer/core/gate.c '    g->sent = now;' '    g->sent = now, g->period = pr_mono_add(now, GATE_PERIOD_MS);' unit_deliverer_test_lane_gate
change "an urgent change waits behind a small one" deliverer/core/gate.c 'soon || !pr_list_linked(&d->news)' '!pr_list_linked(&d->news)' unit_deliverer_test_lane_gate
change "slots grow only ten times a second" deliverer/core/gate.c '|| proven ||' '|| (proven && none) ||' unit_deliverer_test_lane_gate
change "successes are told at once at the limit too" deliverer/core/gate.c '        d->growing = d->growing && d->ok <= d->slots / 2;' '' unit_deliverer_test_lane_gate
change "a quick host gets any number of jobs ahead" deliverer/core/credit.c 'slots * QUICK_JOBS' 'UINT64_MAX' unit_deliverer_test_lane_credit
change "a small flow is counted like a full page" scheduler/core/internal.h 'SCHED_SEEK_ROWS = 32' 'SCHED_SEEK_ROWS = 512' unit_scheduler_test_sched_flow
change "a busy log removes files that it soon needs" scheduler/storage/raftlog/disk_keeper.c '? DISK_SPARES_BUSY :' '? DISK_SPARES :' unit_raftlog_test_disk
change "a log that rests keeps all its files" scheduler/storage/raftlog/disk_keeper.c 'if (d->n_spares > DISK_SPARES)' 'if (d->n_spares > DISK_SPARES_BUSY)' unit_raftlog_test_disk
change "the stage keeps all flows" scheduler/storage/store/stage.c 'cf == KV_META || cf == KV_LEASE' 'cf == KV_META || cf == KV_FLOW || cf == KV_LEASE' unit_store_test_stage
change "a destination with mail is forgotten" scheduler/storage/queue/apply/fsm_flow.c '*ret = w->rows > 0;' '*ret = false;' unit_queue_test_fsm_admin
change "a connection for one message stays while places are scarce" deliverer/core/dest.c 'l->scarce_until = pr_mono_add(now, l->o.idle_ms);' '' unit_deliverer_test_ways
change "a destination with more mail loses its connection" deliverer/core/dest.c 'dlv_credit_backlog(job->dest) <= 1' 'dlv_credit_backlog(job->dest) <= 9' unit_deliverer_test_ways
change "a destination that had mail lately loses its connection" deliverer/core/dest.c 'job->dest->received == 1 && ' '' unit_deliverer_test_ways
change "a family with removed ranges gets the insert hint" scheduler/storage/store/kv_rocks_open.c 'kv_cf_ranged(cf) ? o : ' '' unit_store_test_kv_conformance
change "all handshakes run in one turn" common/net/stream_handshakes.c 'STEPS_PER_TURN = 32' 'STEPS_PER_TURN = 32000' unit_net_test_stream_handshakes
change "handshakes that have begun wait behind new ones" common/net/stream_handshakes.c 't->begun ? &l->begun : &l->new_ones' '&l->new_ones' unit_net_test_stream_handshakes
change "a lane that is behind opens more connections" deliverer/core/dest.c ' || l->behind)' ')' unit_deliverer_test_ways
change "a job is sent without its content" deliverer/core/job.c 'dlv_way_lacking(conn->way) != NULL || ' '' unit_deliverer_test_ways
change "a content that does not come is not asked for again" deliverer/core/dest.c 'job->ask_again = pr_mono_add(now, FETCH_AGAIN_MS);' 'job->ask_again.ms = UINT64_MAX;' unit_deliverer_test_ways
change "a connection loses its place while the content comes" deliverer/core/dest.c 'conn->since) < FETCH_AGAIN_MS;' 'conn->since) == UINT64_MAX;' unit_deliverer_test_ways
change "the log grows while its flush is behind" scheduler/storage/raft/raft_flush.c 'h->applied_bytes >= h->settings.unflushed_bytes &&' 'false &&' unit_raft_test_raft_group
change "other mail pushes a request's token out" scheduler/storage/queue/apply/fsm_requests.c 'if (!e->request_row ||' 'if (true ||' unit_queue_test_requests
change "white space stays before the end of a line" common/mailauth/dkim/canon.c "equals(octets_at(p + 2), '\\n')" "equals(octets_at(p + 2), 0)" unit_dkim_test_canon
change "the loans of a silent shard never end" scheduler/core/quota_keeper.c 'b->silent ? QUOTA_LOAN_MS :' 'b->silent ? 9 * QUOTA_LOAN_MS :' sim_quotas
change "a new keeper waits for a dead shard for ever" scheduler/core/quota_keeper.c 'return pr_mono_add(k->since, QUOTA_LOAN_MS);' 'return pr_mono_add(k->since, UINT32_MAX);' sim_quotas
change "a new keeper forgets the loans of a shard that is no home" scheduler/core/quota_keeper.c 'b->missing || sched_bounds_none(&b->bounds)' 'true' sim_quotas
change "a resumed domain sends beside its site" scheduler/shard/shard_parts.c '.suspended = sched_shard_is_suspended' '.suspended = NULL' sim_cluster --crowd
change "a returned rate is lent again at once" scheduler/gate/gate_path.c 'rate == 0 || p->limit.rate_count == 0' 'true' sim_cluster --paces
change "a new shard sends before it knows what is suspended" scheduler/shard/limits/shard_copies.c 'if (s->copies->holding)' 'if (false)' unit_scheduler_test_shard_copies
change "a replica of shard 0 that lags ends a suspension" scheduler/shard/limits/shard_copies.c 'return z->applied >= s->copies->index;' 'return true;' unit_scheduler_test_shard_copies
change "a late repeat of a write undoes a newer one" scheduler/shard/shard_writes.c 'if (m->serial < x->oldest)' 'if (false)' unit_scheduler_test_shard_copies
change "the loans of a silent shard end too soon" scheduler/core/quota_keeper.c 'b->silent ? QUOTA_LOAN_MS :' 'b->silent ? 2 * SILENT_MS :' sim_quotas
change "a lost deliverer keeps its tickets for the hold time" scheduler/core/lane.c 'sched_quota_lane_lost(s, l);' '' sim_quotas
change "a ticket is used at any time" scheduler/core/quota_session.c ': s->now.mono, it->use_ms);' ': s->now.mono, 100 * QUOTA_USE_MS);' unit_scheduler_test_sched_quota
change "bulk uses the reserve of a quota" scheduler/core/quota_budget.c 'a->budget.amount - reserve;' 'a->budget.amount - reserve * 0;' sim_quotas
change "tickets are lent before their bounds are stored" scheduler/core/quota_account.c 'if (!sched_loan_cover(l, 1))' 'if (!sched_loan_cover(l, 1) && k == NULL)' unit_scheduler_test_quota
change "a silent shard holds up a rate" scheduler/core/quota_keeper.h 'l->of->silent ? 0 : ' '' unit_scheduler_test_quota
change "bulk keeps the tickets that a login code waits for" scheduler/core/quota_account.c 'l->recalled = true;' '' unit_scheduler_test_quota
change "a shard that hears no keeper goes on asking" scheduler/core/quota_session.c 'x->deaf = x->list = true;' 'x->deaf = false;' unit_scheduler_test_sched_quota
change "a clock is believed that years have passed" scheduler/core/queue_clock.c '183 * DAY_MS' '18300 * DAY_MS' unit_scheduler_test_queue_clock
change "a leader trusts a suppression list that is behind" scheduler/state/freshness.c 's->caught_up ? FRESHNESS_CURRENT : FRESHNESS_BEHIND' 'FRESHNESS_CURRENT' unit_scheduler_test_freshness
change "a crash brings back an old suppression list" scheduler/state/freshness.c 'return !lacks_confirmed;' 'return true;' unit_scheduler_test_freshness
change "mail waits for the majority of shard 0" scheduler/state/freshness.c 'return FRESHNESS_UNLED;' 'return FRESHNESS_BEHIND;' unit_scheduler_test_freshness
change "a moved entry takes a newer one along" scheduler/storage/queue/suppress_row.c '!(overrules(gone, &e) && overrules(&e, gone))' '!overrules(&e, gone)' unit_queue_test_suppress
change "one node restores everything" scheduler/member/restored.c 'load[i] < load[at] ? i : at' 'load[i] < load[at] ? 0 : at' unit_scheduler_test_restored
change "a wrong clock is not outvoted" scheduler/core/queue_clock.c '{agree(own, median) ? own : median,' '{own,' unit_scheduler_test_queue_clock
change "an unreadable body is taken for deleted" scheduler/shard/mail/shard_unread.c 'if (records == PR_ENOTFOUND)' 'if (records == PR_ENOTFOUND || records == 0)' sim_cluster --stories --story damaged-bodies
change "each failure of a bad sender or domain is the site's" deliverer/core/results/judgement.c '.needed = UNRELATED' '.needed = 1' \
    unit_deliverer_test_record
change "one customer's block stops the site" deliverer/core/results/judgement.c 'wide && a->domains > 1' 'false' sim_cluster --bystander --trouble customer-block
change "a block by all customers does not stop the source" deliverer/core/results/judgement.c 'by_domain ? a->domains : 1' 'by_domain ? 99 : 1' sim_cluster --bystander --trouble source
change "the cause of a back-off renews it" deliverer/core/results/judgement.c 'q->needed + is_old' 'q->needed + (is_old && false)' unit_deliverer_test_record
change "retries of stray refusals make a streak" deliverer/core/results/streak.c 'x->repeats_ms > 0' 'false' unit_deliverer_test_streak
change "a shard closes before another has opened" scheduler/member/shard_count.c 'r->revision >= p->c.places[shard].life_since' 'r->revision > 0' unit_scheduler_test_shard_count
change "a shard is sealed while bounces need its log" scheduler/shard/cluster/shard_life.c '!may_have_origins(s) &&' '(may_have_origins(s) || true) &&' unit_scheduler_test_shard_life

# bystander TROUBLE NAME FILE FROM TO: unrelated mail must suffer from that trouble, or the operator not be told of it
bystander() { change "$2" "$3" "$4" "$5" sim_cluster --bystander --trouble "$1" --from "${first:-1}" --seeds 3; }
bystander port-drops "a connection without an answer keeps its jobs" deliverer/core/reach.c 'STALL_MS = 700,' 'STALL_MS = 70000,'
bystander port-rejects "a deliverer's failure is the destination's" scheduler/gate/gate_reach.c 'bool lone = !knows_others(g, e->lane);' 'bool lone = !knows_others(g, e->lane) || true;'
change "a deliverer that fails keeps its slots" scheduler/gate/gate_reach.c 'e->reach.aside && !e->reach.probes ?' 'false ?' \
    unit_scheduler_test_gate_reach
bystander port-rejects "a deliverer that has failed never probes" deliverer/core/dest.c 'dlv_reach_wants_probe(l, d) && lent' 'dlv_reach_wants_probe(l, d) && !lent && lent'
bystander port-rejects "a failing deliverer lowers the limit" scheduler/gate/gate_reach.c 'dip->tries == 1' 'false'
change "refusals are reported after the lane has failed" deliverer/core/reach.c 'd->pushback.news.refused = 0;' '' unit_deliverer_test_reach
change "probes stay rare when the resolver is back" deliverer/core/reach.c 'l->reach.lacks_resolver && !lacks' 'false' unit_deliverer_test_reach
change "a probe waits for silent name servers" deliverer/shell/connect/conn.c 'dlv_probe_timeout(c);' '' \
    sim_cluster --bystander --trouble resolver-silent --seeds 20
bystander domain-421 "bad mail ends one connection after another" deliverer/shell/connect/surplus.c \
    'return suspect &&' 'return suspect && false &&'
bystander resolver-silent "mail waits for one deliverer's resolver" scheduler/core/site_book.c '->asked, SITE_LATE_MS)' '->asked, SITE_AGAIN_MS)'
bystander deliverer-link "no node passes frames on" scheduler/bus/relay.c 'address == NULL || pr_map' 'address != NULL || pr_map'
bystander ingress-link "an ingress takes no detour" common/link/link.c 'while (detour_step(l, now))' 'while (role->renews && detour_step(l, now))'
bystander scheduler-link "a silent member is not named" scheduler/shard/cluster/shard_cluster.c '    name_silent_members(s);' '    (void)name_silent_members;'
change "a lone deliverer blames destinations for its own failure" deliverer/core/reach.c '    return DLV_FAULT_OWN;' '    return DLV_FAULT_SITE;' unit_deliverer_test_reach
change "urgent sources wait in line" scheduler/gate/gate_site.c '{urgent, for_urgent}' '{urgent_with_turn, for_urgent}' unit_scheduler_test_gate_site
change "an idle connection keeps its place" deliverer/core/gate.c 'd->idle_ms = g->idle_ms;' '' unit_deliverer_test_lane_gate
change "mail waits behind a slow transaction" deliverer/core/gate.c 'need *= 2;' 'need *= 1;' unit_deliverer_test_lane_gate
change "the watchdog takes an answer for granted" scheduler/core/watchdog.c '!has_reason(data, &d->ref)' 'has_reason(data, &d->ref)' \
    scenario_scheduler "$root/tests/scenario/scheduler/watchdog.scn"
change "a consumer skips the events of a new shard" scheduler/events/shard_position.c 'ret->next = 1;' 'ret->next = order->to.next[0];' \
    unit_scheduler_test_shard_position
change "a position needs a number for each shard" scheduler/events/position.c 'ret->n >= least' 'ret->n >= PR_MAX(least, most)' \
    unit_scheduler_test_shard_position
change "demand goes to every lane" scheduler/core/demand.c 'LANES_FIRST = 1' 'LANES_FIRST = 4096' unit_scheduler_test_demand
change "demand stays with lanes that take nothing" scheduler/core/demand.c 'at_least = 2 * before' 'at_least = before' unit_scheduler_test_demand
change "the first lane waits for the others' slots" scheduler/gate/gate_alloc.c 'wanting <= 2' 'wanting <= 99' unit_scheduler_test_gate_alloc
change "the flood limit counts by key" common/net/bus/flood.c 'pr_hash(process_of(routing_id), 0)' 'pr_hash(process_of(routing_id), 0) & 0' unit_net_test_flood
change "an answer can cover only 64 shards" common/net/client/call.c 'pr_parse_u32(of, PR_BITS_MAX, &n)' 'pr_parse_u32(of, 64, &n)' unit_cli_test_http_call
change "a join token is not used up" scheduler/member/access.c 'tokens].uses--;' 'tokens].uses -= 0;' unit_scheduler_test_access
change "a removed scheduler is still admitted" scheduler/member/cluster_map.c '    sched_access_tidy(&next, arena);' '' unit_scheduler_test_access
change "a replica that restarts during its move is dropped" scheduler/member/cluster_map.c 'return awaits && voters' 'return !awaits && voters' \
    unit_scheduler_test_cluster_steps
# place NAME FILE FROM TO
place() { change "$1" "scheduler/member/$2" "$3" "$4" sim_placement; }
place "a replica that returns keeps its id" placement.c 'pr_wire_replica_id(p->c.members[at].id, p->c.revision)' 'pr_wire_replica_id(p->c.members[at].id, 1)'
place "a replica is deleted before its group has dropped it" placement.c '(p->founding || reported(p->reports[shard], r.id) == NULL)' 'true'
place "zones do not count" placement.c 'return PR_MAX(s->target / 2, (s->target + zones - 1) / zones);' 'return s->target + zones;'
place "replicas are rebuilt while many nodes are silent" plan.c 'return silent * 3 >' 'return silent * 1 >'
place "a full node keeps its replicas" placement.c 'worth = UINT32_MAX;' 'worth += 0;'
place "nodes take any partners" placement.c '(UINT32_MAX - shared)' 'shared'
place "leaders are not evened out" placement_leaders.c 'while (even_out(l))' 'while (false && even_out(l))'
place "all replicas are rebuilt at once" placement.c 'if (copies && v->incoming[to] >= PLAN_INCOMING_MAX)' 'if (false)'
change "a member without a pod does not stop evictions" scheduler/member/eviction.c '>= pods)' '>= UINT32_MAX)' unit_scheduler_test_eviction
dictionary() { change "$1" scheduler/storage/queue/apply/fsm_dictionary.c "${@:2}"; }
first=2 dictionary "a chunk is stored without its dictionary" '*status = FSM_NO_DICTIONARY;' '*status = FSM_OK;'
dictionary "a dictionary in use is removed" 'u->chunks > 0 || u->keep_ms' 'u->keep_ms' unit_queue_test_dictionaries
dictionary "a message that has gone still counts" 'u.chunks--;' ''
dictionary "an unused dictionary stays" 'u->reap_minute >= key_minute(pr_fsm_time(f))' 'u->reap_minute >= 2'
change "tenants share dictionaries" ingress/core/scope.c 'pr_buf_len32(out, tenant);' ''
first=6 change "a reverted node is not fenced" scheduler/member/witness.c 'w->count : w->start' 'w->count : UINT64_MAX'
change "a node votes before any witness has answered" scheduler/member/witness.c 'answered > 0 && ' '' unit_scheduler_test_witness
change "each scheduler keeps the deliverer that came first" scheduler/bus/bus_clones.c 'boot_id < h->boot_id' 'boot_id != h->boot_id' \
    sim_cluster --stories --story cloned-deliverer --seeds 10
delay_notices=(scheduler/shard/reports/shard_dsn.c 'MAIL_DSN_DELAY && !asked' 'MAIL_DSN_DELAY && asked')
month "list mail causes delay notices" notice "${delay_notices[@]}"
month "delay notices use up the budget" expired "${delay_notices[@]}" \
    'sched_shard_mark_notice(s, source_of(s, msg, c))' 'source_of(s, msg, c)'
month "a budget keeps no room for login codes" late-code scheduler/core/warmup_volume.c \
    'amount * RESERVE_PERCENT_MAX' 'amount * 0'
month "the expected time ignores a warm-up" wrong-time scheduler/api/wait/estimate.c \
    'b->pool == NULL || !pr_tree_flag' 'true || !pr_tree_flag'
month "the warm-up follows the date" burst scheduler/core/warmup_volume.c \
    'step += !before->bad && accepted >= sched_warmup_needed(amount);' 'step += r->day - before->day;'
month "an application has its own suppression list" after-unsubscribe common/conf/suppression.c 'own->n + 1}' '0}'
month "a transactional credential never sends list mail" after-unsubscribe ingress/core/list_mail.c \
    'if (m->class_named)' 'if (m->class_named || m->class_ == MAIL_CLASS_TRANSACTIONAL)'
month "an opt-out stops mail without a class" dropped common/mail/suppression.c \
    'q->individual && pr_mail_cause_is_opt_out' 'false && pr_mail_cause_is_opt_out'
month "a complaint needs the event log" after-complaint common/delivery/feedback/match.c \
    '(pr_recipient_field_read(' '(false && pr_recipient_field_read('
exit $bad
