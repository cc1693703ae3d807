/* postrider-ingress: takes mail by SMTP and answers 250 when the queue has it. */
#include <stddef.h>

#include "ingress/shell/process.h"

int main(int argc, char **argv)
{
    return ing_ingress_run(argc, argv, NULL);
}
