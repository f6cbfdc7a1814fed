/* SPDX-License-Identifier: MIT */
/* What test_proof.c has, over TLS. */
#define HARNESS_TLS 1
#include "tests/unit/net/rpc/test_proof.c"
