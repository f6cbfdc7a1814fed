"""Compares queries on a cluster with Django's SQLite backend on a file: same_as_file.py URL CHECK [ARGUMENT...]"""
import json
import os
import random
import sys
import time
import zoneinfo
from datetime import date, datetime, timedelta
from datetime import timezone as fixed
from decimal import Decimal

from beside_file import STORED_ZONE, assert_same, connections, fetch, outcome, stored
from django.conf import settings
from django.core.management.color import no_style
from django.db import DataError, NotSupportedError, OperationalError, models
from django.db.models import Count, ExpressionWrapper, F, Max, Min, OuterRef, Q, StdDev, Subquery, TimeField, Value, Variance, Window, functions
from django.test.utils import CaptureQueriesContext
from django.utils import timezone
from shop.models import Order

DATE_PARTS = "year iso_year quarter month week day week_day iso_week_day".split()
DATE_UNITS, TIME_UNITS = "year quarter month week day".split(), "hour minute second".split()
# Each zone with moments, in UTC, at which its offset changed.
CHANGES = {
    "UTC": ["2020-12-31 23:59:59", "2024-02-29 00:00", "2023-04-01 00:00"],
    "Asia/Kolkata": ["2022-12-31 18:30", "1905-12-31 18:38:50"],  # from an offset with seconds
    "Asia/Kathmandu": ["1985-12-31 18:30"],
    "Australia/Lord_Howe": ["2023-04-01 15:00", "2023-09-30 15:30"],  # by half an hour
    "America/St_Johns": ["2010-03-14 03:31", "2010-11-07 02:31"],  # at 00:01, back into the previous day
    "Europe/Berlin": ["2023-03-26 01:00", "2023-10-29 01:00", "2090-03-26 01:00"],
    "Africa/Casablanca": ["2010-05-02 00:00"],  # at midnight in UTC
    "Pacific/Apia": ["2011-12-30 10:00"],  # by a whole day
}


def create(fill):
    for alias in connections:
        with connections[alias].schema_editor() as editor:
            editor.create_model(Order)
        fill(alias)


def same(query, label):
    ours, expected = (list(query(Order.objects.using(alias).order_by("pk"))) for alias in ("default", "file"))
    assert expected, label
    assert_same(ours, expected, label)


def check_dates():
    rng = random.Random(1)
    steps = [timedelta(seconds=sign * seconds) for seconds in (0, 0.000001, 0.5, 1, 59, 900, 1800, 3600, 86399) for sign in (1, -1)]
    moments = [datetime.fromisoformat(change) + step for changes in CHANGES.values() for change in changes for step in steps]
    moments += [datetime(2, 1, 1) + timedelta(days=rng.uniform(0, days)) for days in (200_000, 3_600_000) for _ in range(40)]
    moments += [datetime(year, 12, 26, 23) + timedelta(days=days) for year in range(2020, 2027) for days in range(0, 12, 2)]
    rows = [(str(at), str(at.date()), str(at.time())) for at in moments]
    # Now() writes milliseconds, and other programs may add an offset or a T.
    rows += [(None,) * 3, ("2023-03-26 00:59:59.120", None, "00:59:59.120"), ("2023-03-26 01:00:00+00:00", None, None),
             ("2023-03-26T01:00:00", None, None), (None, "0000-00-00", None)]

    def fill(alias):
        with connections[alias].cursor() as cursor:
            cursor.execute("BEGIN")
            cursor.executemany("INSERT INTO shop_order (at, day, time, batch) VALUES (%s, %s, %s, 0)", rows)
            cursor.execute("COMMIT")

    create(fill)
    naive = [*(functions.Extract("day", part) for part in DATE_PARTS), *(functions.Trunc("day", unit) for unit in DATE_UNITS),
             *(kind("time", unit) for kind in (functions.Extract, functions.Trunc) for unit in TIME_UNITS)]
    same(lambda orders: orders.values_list("pk", *naive), "dates and times")
    zoned = [*(functions.Extract("at", part) for part in DATE_PARTS + TIME_UNITS),
             *(functions.Trunc("at", unit) for unit in DATE_UNITS + TIME_UNITS),
             *(functions.Trunc("at", unit, output_field=models.DateField()) for unit in DATE_UNITS),
             *(functions.Trunc("at", unit, output_field=TimeField()) for unit in TIME_UNITS),
             functions.TruncDate("at"), functions.TruncTime("at"), functions.ExtractHour(F("at") + timedelta(minutes=45))]
    for zone in *map(zoneinfo.ZoneInfo, CHANGES), fixed(timedelta(hours=-3, minutes=-30)):
        with timezone.override(zone):
            same(lambda orders: orders.values_list("pk", *zoned), zone)
            same(lambda orders: orders.filter(Q(at__date=date(2023, 3, 26)) | Q(at__time__lt="00:01:00.5") | Q(at__week_day=1) |
                                              Q(at__quarter=2, at__hour__gte=12)).values_list("pk"), zone)
            same(lambda orders: orders.values(month=functions.TruncMonth("at")).annotate(Count("pk")).order_by("month"), zone)

    for value in -1, 5, 1.5, "Jan 5 2023", "1/5/2023 9:00:00":
        for alias in connections:
            fetch(alias, "UPDATE shop_order SET at = %s, day = %s, time = '9:00 AM' WHERE id = 1", value, value)
        same(lambda orders: orders.filter(pk=1).values_list("at__year", "at__date", "day__month", "time__hour"), value)

    for text in "2023-1-05 10:00:00", "2023-01-5 10:00:00", "2023-01-05 9:00:00", "2023-01-05 10:00:5.25":
        for alias in connections:
            fetch(alias, "UPDATE shop_order SET at = %s, day = '2023-1-5', time = %s WHERE id = 1", text, "9:00" if " 9" in text else "9:00:00")
        for zone in "UTC", "Europe/Berlin":
            with timezone.override(zone):
                for lookup in *naive, *zoned:
                    query = Order.objects.filter(pk=1).values_list(lookup)
                    if (ours := outcome(list, query)) is not OperationalError:
                        # Another stored zone may call Django's function. Without one, a time is truncated without its date.
                        assert STORED_ZONE != "UTC" and ours == list(query.using("file")) != [(None,)], (text, zone, lookup)


def check_durations():
    class Span(models.Model):
        start, end = models.DateTimeField(null=True), models.DateTimeField(null=True)
        term = models.DurationField(null=True)
        day, time = models.DateField(null=True), models.TimeField(null=True)

        class Meta:
            app_label = "shop"

    moments = [None, "0001-01-01 00:00:00", "0001-01-03 00:00:00.000001", "1969-12-31 23:59:59.999999", "2023-03-26 00:59:59.120",
               "2023-10-29 01:00:00+00:00", "2024-02-29 23:59:59.500000", "9999-12-29 23:59:59", "9999-12-31 23:59:59.999999"]
    terms = [None, 0, 1, -1, 500000, -999999, 86400 * 10**6, -86400 * 10**6 - 1, 1.5]
    rows = [(start, end, term, end and end[:10], end and end[11:].partition("+")[0]) for start in moments for end in moments for term in terms]
    for alias in connections:
        with connections[alias].schema_editor() as editor:
            editor.create_model(Span)
            editor.connection.cursor().executemany('INSERT INTO shop_span (start, "end", term, day, time) VALUES (%s, %s, %s, %s, %s)', rows)

    def raw(alias, expression, condition):
        """The values before Django converts them, and whether the client had to compute any."""
        query = Span.objects.filter(condition).order_by("pk").values_list(expression).query
        sql, parameters = query.get_compiler(alias).as_sql()
        return outcome(fetch, alias, sql, *parameters), "django_" in sql

    inner, hour = ~Q(start__startswith="0001-01-01") & ~Q(start__startswith="9999-12-31"), timedelta(hours=1)
    fixed_moment = Value(datetime(2023, 3, 26, 1, 30, 0, 7, tzinfo=fixed.utc if settings.USE_TZ else None))
    in_sql = [F("start") + F("term"), F("term") + F("start"), F("start") - F("term"), F("start") - hour + F("term") - timedelta(microseconds=1),
              F("start") + (F("term") + hour), fixed_moment - F("term"), F("end") - F("start"), F("start") - fixed_moment,
              F("start") + hour - F("end"), F("day") - Value(date.min), F("time") - Value(datetime.max.time()),
              fixed_moment + (F("start") - fixed_moment)]
    of_dates = [F("day") + F("term"), F("day") - F("term"), hour + F("day"), F("day") - hour - hour,
                ExpressionWrapper(F("day") + timedelta(0), models.DateTimeField()) + hour]
    in_sql += of_dates
    in_client = [Subquery(Span.objects.filter(pk=OuterRef("pk")).values("start")) + hour]
    for expression in in_sql + in_client:
        condition = inner & ~Q(day__in=[date.min, date.max]) if expression in of_dates else inner
        (ours, calls_client), (expected, _) = (raw(alias, expression, condition) for alias in connections)
        assert isinstance(expected, list) and calls_client == (expression not in in_sql), expression
        assert_same(ours, expected, expression)
    for edge, sign in ("0001-01-01", -1), ("9999-12-31", 1):
        for step in -sign, 0, sign:
            shifted = F("start") + timedelta(microseconds=step)
            ours, expected = (raw(alias, shifted, Q(start__startswith=edge))[0] for alias in connections)
            assert (expected is DataError) == (step == sign)
            assert_same(ours, expected, (edge, step))
        there_and_back = F("start") + sign * hour - sign * hour
        assert [raw(alias, there_and_back, Q(start__startswith=edge))[0] for alias in connections] == [DataError] * 2
    for alias in connections:
        Span.objects.using(alias).filter(inner).update(end=F("start") - F("term"), term=F("end") - F("start"))
    assert_same(stored("default", "shop_span"), stored("file", "shop_span"), "update")
    with CaptureQueriesContext(connections["default"]) as queries:
        drawn = Span.objects.aggregate(low=Min(functions.Random()), high=Max(functions.Random()))
        shuffled = list(Span.objects.order_by("?").values_list("pk", flat=True))
    assert 0 <= drawn["low"] < 0.1 and 0.9 < drawn["high"] < 1 and shuffled != sorted(shuffled) == list(range(1, len(rows) + 1))
    assert not any("RAND(" in query["sql"] for query in queries)

    def store(text):
        for alias in connections:
            fetch(alias, "UPDATE shop_span SET start = %s, day = %s, term = -1 WHERE id = 1", text, text)

    nested = F("start")
    for _ in range(6):
        nested = functions.Coalesce(nested + hour, F("end"))
    # AlterField leaves dates in a DateTimeField, and timestamps in a DateField.
    for text in "2023-01-05", "2023-01-05 22:00:00.5", "2023-01-05T10:00:00":
        store(text)
        for expression in F("start") + 25 * hour, F("start") - hour + F("term"), F("day") + 3 * hour, F("day") - F("term"), nested:
            assert_same(*(raw(alias, expression, Q(pk=1))[0] for alias in connections), (text, expression))
    for text in "2023-01-05 10:00", "":
        store(text)
        for expression in F("start") + hour, F("start") - fixed_moment:
            assert [raw(alias, expression, Q(pk=1))[0] for alias in connections] == [OperationalError] * 2, (text, expression)
    spans = [Span(pk=pk, end=F("end") + pk * hour) for pk in range(2, 102)]
    for alias in connections:
        Span.objects.using(alias).update(end=fixed_moment)
        with connections[alias].execute_wrapper(lambda execute, sql, values, *rest: execute(sql, values, *rest) if len(values or ()) <= 300
                                                else sys.exit("bulk_update() has more parameters than Django allows for")):
            Span.objects.using(alias).bulk_update(spans, ["end"])
    assert_same(stored("default", "shop_span"), stored("file", "shop_span"), "bulk_update")


def check_extension():
    """The server has other functions named regexp, sha1, bitxor and cot."""
    class Person(models.Model):
        name = models.TextField()
        order = models.ForeignKey(Order, models.CASCADE, null=True)

        class Meta:
            app_label = "shop"

    def observe(alias):
        with connections[alias].schema_editor() as editor:
            editor.create_model(Person)
        people = Person.objects.using(alias).order_by("pk")
        people.bulk_create(Person(name=name) for name in ("ÄÖ", "x\ny", "x-y"))
        found = [list(people.filter(**{lookup: pattern}).values_list("pk")) for lookup in ("name__regex", "name__iregex")
                 for pattern in (r"^\w+$", "x.y", "äö", F("name"))]
        found += people.values_list(F("pk").bitxor(6), functions.Cot(Value(Decimal("0.5"))))
        people.update(name=functions.SHA1("name"))
        return [*found, *stored(alias, "shop_person"), sorted(connections[alias].ops.sql_flush(no_style(), ["shop_order"], allow_cascade=True))]

    create(lambda alias: None)
    assert_same(*map(observe, connections), "extension")

    def constrain():
        with connections["default"].schema_editor() as editor:
            editor.add_index(Person, models.Index(functions.SHA1("name"), name="hashed"))

    for refused in constrain, lambda: fetch("default", "SELECT SHA1('a')"):
        try:
            refused()
        except NotSupportedError as error:
            assert "an extension of the server defines sha1()" in str(error)
        else:
            raise AssertionError("the extension's function was used")
    assert fetch("default", "SELECT rqlited_sha1('a')") == fetch("file", "SELECT SHA1('a')")
    fetch("default", "CREATE INDEX hashed ON shop_person (sha1(name))")


def check_aggregates():
    rng = random.Random(1)
    rows = [{"batch": i % 4, "weight": rng.random() * 10 ** rng.randint(-5, 5), "price": Decimal(rng.randrange(10000)) / 100} for i in range(40)]
    create(lambda alias: Order.objects.using(alias).bulk_create(Order(**row) for row in rows))
    aggregates = [kind(field, sample=sample) for kind in (StdDev, Variance) for field in ("weight", "price", "pk") for sample in (False, True)]
    aggregates += [StdDev("weight", filter=Q(pk__gt=10)), StdDev("weight", filter=Q(pk__lt=0)), Variance("pk", filter=Q(pk__lt=0), default=7)]
    aggregates += [getattr(models, name)("pk") for name in ("BitAnd", "BitOr", "BitXor") if hasattr(models, name)]
    named = {f"a{i}": aggregate for i, aggregate in enumerate(aggregates)}
    same(lambda orders: [orders.aggregate(**named), orders[:9].aggregate(**named)], "whole table")
    same(lambda orders: orders.values("batch").annotate(**named).filter(a4__gt=1).order_by("a0"), "groups")
    # On a file, these aggregates fail in a window, so compare with groups.
    for field in "weight", "price":
        windows = Order.objects.annotate(spread=Window(StdDev(field), partition_by="batch")).values_list("batch", "spread")
        assert set(windows) == set(Order.objects.using("file").values_list("batch").annotate(StdDev(field)))


def check_schema():
    class Coupon(models.Model):
        day = models.DateField(db_default=functions.TruncDate(models.Value(datetime(2023, 5, 6, 23, tzinfo=fixed.utc)),
                                                              tzinfo=zoneinfo.ZoneInfo("Asia/Kolkata")))
        code = models.TextField(db_default=functions.Reverse(models.Value("abc")))
        month = models.GeneratedField(expression=functions.ExtractMonth("day"), output_field=models.IntegerField(), db_persist=True)

        class Meta:
            app_label = "shop"
            constraints = [models.CheckConstraint(condition=Q(day__quarter=2), name="spring")]

    def observe(alias):
        with connections[alias].schema_editor() as editor:
            editor.create_model(Coupon)
        coupons = Coupon.objects.using(alias)
        coupons.create()
        coupons.bulk_create([Coupon(), Coupon(code="given")])
        with connections[alias].cursor() as cursor:
            constraints = connections[alias].introspection.get_constraints(cursor, "shop_coupon")
        # Django lists a column once for each mention in a CHECK.
        return list(coupons.values()), {name: {**each, "columns": set(each["columns"])} for name, each in constraints.items()}

    ours, expected = map(observe, ("default", "file"))
    assert ours == expected, (ours, expected)


def measure_dates(rows, server_pid):
    """Print the CPU seconds of the client and the server, and those on a file, for timestamps that span three years."""
    def cpu():
        with open(f"/proc/{server_pid}/stat", encoding="ascii") as stat:
            return time.process_time() + sum(map(int, stat.read().split()[13:15])) / os.sysconf("SC_CLK_TCK")

    create(lambda alias: connections[alias].cursor().execute(
        f"""WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {rows}) INSERT INTO shop_order (at, batch)
            SELECT datetime(1640995200 + i * 94608000 / {rows}, 'unixepoch') || printf('.%06d', i % 999999 + 1), 0 FROM n"""))
    queries = {"__date": lambda orders: orders.filter(at__date=date(2023, 11, 20)).count(),
               "TruncMonth": lambda orders: list(orders.values(month=functions.TruncMonth("at")).annotate(Count("pk")).order_by("month"))}
    for zone in "UTC", "Australia/Adelaide":
        for name, query in queries.items():
            results, seconds = [], {}
            for alias in connections:
                with timezone.override(zone):
                    started = cpu()
                    results.append(query(Order.objects.using(alias)))
                    seconds[alias] = round(cpu() - started, 2)
            assert results[0] == results[1], (zone, name)
            print(zone, name, json.dumps(seconds))


CHECKS = {"dates": check_dates, "durations": check_durations, "extension": check_extension, "aggregates": check_aggregates,
          "schema": check_schema, "measure": measure_dates}
CHECKS[sys.argv[2]](*sys.argv[3:])
