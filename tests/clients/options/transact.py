"""Runs one transaction for each URL on standard input, and prints "ok" or the error."""
import sys
from contextlib import closing

import rqlited

for url in sys.stdin:
    try:
        with closing(rqlited.connect(url.strip(), autocommit=False)) as db, db:
            db.execute("DELETE FROM t")
        print("ok", flush=True)
    except rqlited.Error as error:
        print(repr(error), flush=True)
