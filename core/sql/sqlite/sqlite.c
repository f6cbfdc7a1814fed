/* SPDX-License-Identifier: MIT */
/*
 * SQLite, and what it does not offer.
 *
 * Where its insides have changed in a later version, so that this does not fit, the build
 * takes SQLite alone and says so (tests/lib/build-sqlite).  What a node lacks then stands in
 * [operations#plain-sqlite].  Whatever is added here that changes what a database holds has
 * to show in the effect hash (effect.c).
 */
#include <counted.c> /* sqlite3.c, as work.c needs it */

#include "core/sql/sqlite/cost.c"

#include "core/sql/sqlite/kept.c"

#include "core/sql/sqlite/bounds.c"

#include "core/sql/sqlite/row.c"

#include "core/sql/sqlite/shadow.c"

#include "core/sql/sqlite/trust.c"

#include "core/sql/sqlite/levels.c"

#include "core/sql/sqlite/work.c"

#include "core/sql/sqlite/temp.c"

#include "core/sql/sqlite/searches.c"

#include "core/sql/sqlite/lists.c"

#include "core/sql/sqlite/vacuum.c"

#include "core/sql/sqlite/views.c"

#include "core/sql/sqlite/fts.c"

#include "core/sql/sqlite/parts.c"

#include "core/sql/sqlite/height.c"

#include "core/sql/sqlite/names.c"

#include "core/sql/sqlite/letters.c"

#include "core/sql/sqlite/renames.c"

#include "core/sql/sqlite/deep.c"

#include "core/sql/sqlite/explain.c"

#include "core/sql/sqlite/checks.c"

#include "core/sql/sqlite/computed.c"

#include "core/sql/sqlite/made.c"

#include "core/sql/sqlite/figures.c"

#include "core/sql/sqlite/pragma.c"

#include "core/sql/sqlite/doclists.c"

#include "core/sql/sqlite/program.c"

#include "core/sql/sqlite/tapped.c"
