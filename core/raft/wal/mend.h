/* SPDX-License-Identifier: MIT */
/*
 * mend: a record that is not what it was.  Did a crash interrupt its writing, or has the
 * disk damaged it; and if that is one flipped bit, which?  Pure.
 */
#ifndef CORE_WAL_MEND_H
#define CORE_WAL_MEND_H

#include <stdbool.h>
#include <stdint.h>

/* Is there a sector of which data[from..to) has nothing but zeroes?  That is what a crash
 * leaves: whole sectors are missing, and the file was all zero before.  (etcd tells the
 * two apart in the same way.) */
bool mend_lacks_sector(const uint8_t *data, uint64_t from, uint64_t to);

/* If the record at p, of which left bytes are there, is right but for one bit, turn that
 * bit and say in which byte it is.  A CRC tells; only in long records other damage might
 * look the same, so they are left as they are.  torn: so it would if sectors are missing,
 * but a record that is right with another length is all there. */
bool mend_record(uint8_t *p, uint64_t left, uint32_t seed, bool torn, uint32_t *at);

#endif
