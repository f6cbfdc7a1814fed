/* SPDX-License-Identifier: MIT */
#include "core/fsm/apply/divergence.h"

void divergence_record(struct divergence *d, uint64_t index, uint64_t hash)
{
    size_t at = index % DIVERGENCE_KEPT;

    atomic_store(&d->slots[at].index, 0);
    atomic_store(&d->slots[at].hash, hash);
    atomic_store(&d->slots[at].index, index);
}

uint64_t divergence_hash_at(const struct divergence *d, uint64_t index)
{
    size_t at = index % DIVERGENCE_KEPT;
    uint64_t before = atomic_load(&d->slots[at].index);
    uint64_t hash = atomic_load(&d->slots[at].hash);

    if (index == 0 || before != index || atomic_load(&d->slots[at].index) != index)
        return 0;
    return hash;
}

void divergence_forget(struct divergence *d)
{
    for (size_t i = 0; i < DIVERGENCE_KEPT; i++) atomic_store(&d->slots[i].index, 0);
}
