/* restore.h - `postrider-scheduler restore`: turns a backup into the queue of a new cluster with this node as its only
 * member, or as one of those in cluster.nodes. Operators use `postrider restore`, which checks the backup first. Thread: main; nothing else runs. */
#ifndef PR_SCHEDULER_NODE_RESTORE_H
#define PR_SCHEDULER_NODE_RESTORE_H

/* argv: "restore", and words NAME=VALUE for the configuration file and the options of the command. Exit code: 0; 1 after an error; 4 if
 * there is a queue already. */
int sched_restore_run(int argc, char **argv);
/* `postrider-scheduler verify SHARD_DIRECTORY`: reads every row of one shard of a backup. Exit code: 0, or 1 after it has said why. */
int sched_verify_run(const char *path);

#endif
