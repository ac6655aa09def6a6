/* SCRAM credentials, as the cluster gets them. */
#ifndef CHRONIK_TOOLS_ADMIN_CREDENTIALS_H
#define CHRONIK_TOOLS_ADMIN_CREDENTIALS_H

#include "admin.h"

/* Fills in what the cluster keeps of a password, but for the user's name. Takes some 10 ms. */
void password_salt(struct admin *admin, enum sasl_mechanism mechanism, int32_t rounds,
                   struct text password, struct alter_user_scram_credentials_request_upsertion *to);

#endif
