"""What the tests of time zones share."""
import os

LOCAL = "datetime('2026-07-01 23:30', 'localtime')"
IN_TOKYO, IN_BERLIN, IN_UTC, IN_NEW_YORK = "2026-07-02 08:30:00", "2026-07-02 01:30:00", "2026-07-01 23:30:00", "2026-07-01 19:30:00"
TABLE = f"CREATE TABLE t(v, local DEFAULT ({LOCAL}))"


def with_zone(name: str, **more: str) -> dict[str, str]:
    return os.environ | {"TZ": name, **more}
