/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/tripwire.h"

#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "clients/run/pages/commit/rules.h"
#include "core/base/rand.h"

/*
 * Copies a marker through the kernel, which fails if the page is beyond the end of the file. A
 * direct access would raise SIGBUS. Sandboxes often forbid process_vm_writev() and pipe().
 */
static bool tripwire_copy(void *to, const void *from)
{
    const ssize_t len = sizeof(uint64_t);
    int ends[2];

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends)) return false;
    const bool is_copied =
        write(ends[0], from, len) == len && read(ends[1], to, len) == len;

    close(ends[0]);
    close(ends[1]);
    return is_copied;
}

static bool tripwire_has_marker(const struct tripwire *wire)
{
    uint64_t found = 0;

    return tripwire_copy(&found, wire->page) && found == wire->marker;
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
    if (!next.page || !tripwire_copy(next.page, &next.marker)) tripwire_clear(&next);
    /* The old one is checked last, so that no truncation falls between the two. */
    const uint64_t intact_bytes = tripwire_intact_bytes(wire);

    tripwire_clear(wire);
    *wire = next;
    return intact_bytes;
}
