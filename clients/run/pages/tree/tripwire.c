/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/tripwire.h"

#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>

#include "clients/run/pages/commit/rules.h"
#include "core/base/rand.h"

/* The page may be beyond the end of the file. These calls then fail, where an access would be fatal. */
static bool tripwire_store_marker(struct tripwire *wire)
{
    const struct iovec from = {&wire->marker, sizeof wire->marker},
                       to = {wire->page, from.iov_len};

    return process_vm_writev(getpid(), &from, 1, &to, 1, 0) > 0;
}

static bool tripwire_has_marker(const struct tripwire *wire)
{
    uint64_t found = 0;
    const struct iovec to = {&found, sizeof found}, from = {wire->page, to.iov_len};

    return process_vm_readv(getpid(), &to, 1, &from, 1, 0) > 0 && found == wire->marker;
}

uint64_t tripwire_intact_bytes(const struct tripwire *wire)
{
    return wire->page && (tripwire_has_marker(wire) || !rules_hold("tripwire"))
               ? wire->offset
               : 0;
}

void tripwire_clear(struct tripwire *wire)
{
    if (wire->page) munmap(wire->page, 1);
    *wire = (struct tripwire){0};
}

uint64_t tripwire_move(struct tripwire *wire, int fd, uint64_t size)
{
    const uint64_t page_bytes = (uint64_t)getpagesize();
    struct tripwire next = {.offset = size ? (size - 1) / page_bytes * page_bytes : 0};

    if (next.offset == wire->offset && tripwire_intact_bytes(wire)) return wire->offset;
    if (next.offset > 0) {
        next.page =
            mmap(NULL, 1, PROT_READ | PROT_WRITE, MAP_PRIVATE, fd, (off_t)next.offset);
        next.marker = rand_entropy() | 1;
        if (next.page == MAP_FAILED) next.page = NULL;
    }
    if (!next.page || !tripwire_store_marker(&next)) tripwire_clear(&next);
    /* The old one is checked last, so that no truncation falls between the two. */
    const uint64_t intact_bytes = tripwire_intact_bytes(wire);

    tripwire_clear(wire);
    *wire = next;
    return intact_bytes;
}
