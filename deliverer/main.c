/* postrider-deliverer: takes jobs from the queue and speaks SMTP and LMTP to the world. */
#include <stddef.h>

#include "deliverer/agent/agent.h"
#include "deliverer/shell/process.h"

int main(int argc, char **argv)
{
    if (dlv_agent_is_meant(argc, argv))
        return dlv_agent_run(argv);
    return dlv_node_run(argc, argv, NULL);
}
