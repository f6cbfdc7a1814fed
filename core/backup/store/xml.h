/* SPDX-License-Identifier: MIT */
/* xml: the little of it that answers of S3 need: the text of an element by its name.  Pure. */
#ifndef CORE_ARCHIVE_XML_H
#define CORE_ARCHIVE_XML_H

#include <stdbool.h>
#include <stddef.h>

struct xml { /* what is inside of an element, or a whole document */
    const char *p, *end;
};

/* The next whole element of that name in *rest, at any depth; *rest becomes what follows it. */
bool xml_next(struct xml *rest, const char *name, struct xml *inside);

/* The text of the first one, with its entities replaced.  False, and "": there is none, or it
 * needs more room. */
bool xml_text(struct xml in, const char *name, char *out, size_t size);

#endif
