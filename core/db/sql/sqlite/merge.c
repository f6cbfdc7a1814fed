/* SPDX-License-Identifier: MIT */
/*
 * FTS5 segment merges copy runs of doclist entries whole.
 *
 * SQLite decodes and encodes each entry. Consecutive entries from one input page to one
 * output page keep their encoding, so one copy writes the same bytes. Each entry is charged
 * as in fts5MultiIterNext().
 */

/* Call after writing the entry at the iterator, which moves to the last entry copied. */
static void merge_copy_run(Fts5Index *index, Fts5Iter *iter, Fts5SegWriter *writer)
{
    enum { MAX_VARINT = 9 };
    Fts5SegIter *in = &iter->aSeg[iter->aFirst[1].iFirst];
    Fts5Buffer *out = &writer->writer.buf;

    if (in->iRowid >= iter->iSwitchRowid || index->rc != SQLITE_OK || in->pTombArray ||
        writer->bFirstRowidInPage)
        return;
    const u8 *page = in->pLeaf->p;
    i64 start = in->iLeafOffset + in->nPos, at = start;
    i64 space = MIN(validate_page_bytes(index->pConfig) - writer->writer.pgidx.n - 1,
                    out->nSpace - MAX_VARINT) -
                out->n;
    i64 end = MIN(MIN(in->pLeaf->szLeaf, in->iEndofDoclist), start + space);

    /* A leading 0x80 may be a varint that is longer than SQLite would write it. Reading
     * ahead stays within FTS5_DATA_PADDING. */
    while (at < end && page[at] != 0x80) {
        u64 delta = page[at];
        i64 positions = at + (delta < 0x80 ? 1 : fts5GetVarint(page + at, &delta)) + 1;
        i64 rowid = (i64)((u64)in->iRowid + delta);
        u8 size = page[positions - 1]; /* twice the bytes, plus the delete flag */

        if (size < 2 || size >= 0x80 || positions + size / 2 > end ||
            rowid >= iter->iSwitchRowid || !meter_try_work(ENTRY))
            break;
        in->iRowid = rowid;
        in->iLeafOffset = positions;
        in->nPos = size / 2;
        in->bDel = size & 1;
        at = positions + size / 2;
    }
    if (at == start) return;
    (memcpy)(out->p + out->n, page + start, (size_t)(at - start)); /* not metered */
    out->n += (int)(at - start);
    writer->iPrevRowid = in->iRowid;
}
