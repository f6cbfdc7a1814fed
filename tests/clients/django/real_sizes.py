"""Runs common operations on a large table with constraints, on a cluster and on a file: real_sizes.py URL ROWS [SERVER_PID]

With the process ID of a single node, this is a benchmark: it also prints the CPU time of the client and that node.
"""
import gc
import sys
import time
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from functools import partial
from zoneinfo import ZoneInfo

from beside_file import assert_same, connections, outcome, stored
from django.db import IntegrityError, migrations, models, transaction
from django.db.migrations.state import ModelState, ProjectState
from django.db.models import Avg, Case, Count, Exists, F, Max, OuterRef, Q, StdDev, Subquery, Sum, Value, When, Window, functions

ROWS = int(sys.argv[2])
GUESTS, FIRST, BERLIN = ROWS // 10, datetime(2022, 1, 1, tzinfo=timezone.utc), ZoneInfo("Europe/Berlin")


class Guest(models.Model):
    id = models.AutoField(primary_key=True)
    name = models.CharField(max_length=40, unique=True)

    class Meta:
        app_label = "shop"


class Booking(models.Model):
    id = models.AutoField(primary_key=True)
    guest = models.ForeignKey(Guest, models.CASCADE)
    code = models.CharField(max_length=64, unique=True)
    start = models.DateTimeField(db_index=True)
    end = models.DateTimeField()
    term = models.DurationField(null=True)
    day = models.DateField()
    nights = models.PositiveIntegerField()
    price = models.DecimalField(max_digits=8, decimal_places=2)
    note = models.TextField(blank=True)
    extras = models.JSONField(default=dict)

    class Meta:
        app_label = "shop"
        constraints = [models.CheckConstraint(condition=Q(end__gt=F("start")), name="ends_later"),
                       models.UniqueConstraint(fields=["guest", "end"], name="one_at_a_time")]


def booking(i):
    start = FIRST + timedelta(days=1500) * i / ROWS + timedelta(microseconds=i % 3 * 250001)
    return Booking(guest_id=i % GUESTS + 1, code=f"B{i:07}", start=start, end=start + timedelta(hours=1 + i % 70), day=start.date(),
                   term=timedelta(hours=i % 50) if i % 9 else None, nights=i % 14, price=Decimal(i % 9000) / 4,
                   note=f"Zimmer {i % 977} für Gast {i}", extras={"floor": i % 12})


def keys(bookings):
    return list(bookings.order_by("pk").values_list("pk", flat=True))


def change_some(bookings):
    some = list(bookings.order_by("pk")[:ROWS // 20])
    for each in some:
        each.nights, each.note = each.nights + 1, each.note.upper()
    return bookings.bulk_update(some, ["nights", "note"], batch_size=250)


def save_in_a_loop(bookings):
    with transaction.atomic(bookings.db):
        for each in bookings.order_by("pk").iterator():
            if each.pk % 100 == 0:
                each.price += 1
                each.save()


def upsert(bookings):
    return len(bookings.bulk_create(map(booking, range(ROWS - ROWS // 10, ROWS + ROWS // 10)), update_conflicts=True,
                                    unique_fields=["code"], update_fields=["note"]))


states = {alias: ProjectState() for alias in connections}


def migrate(*operations):
    def apply(bookings):
        migration = migrations.Migration("step", "shop")
        migration.operations = operations
        with connections[bookings.db].schema_editor() as editor:
            states[bookings.db] = migration.apply(states[bookings.db], editor)
    return apply


def create_model(model):
    state = ModelState.from_model(model)
    return migrations.CreateModel(state.name, list(state.fields.items()), state.options)


def fill_digests(apps, editor):
    apps.get_model("shop", "Booking").objects.using(editor.connection.alias).update(digest=functions.MD5("code"))


SETUP = {
    "CreateModel": migrate(create_model(Guest), create_model(Booking)),
    "bulk_create() of guests": lambda b: len(Guest.objects.using(b.db).bulk_create(Guest(name=f"Gast {i}") for i in range(GUESTS))),
    "bulk_create()": lambda b: [each.pk for each in b.bulk_create(map(booking, range(ROWS)))],
}
READS = {
    "all()": lambda b: [(each.pk, each.end, each.price) for each in b.order_by("pk")],
    "values_list()": lambda b: list(b.order_by("pk").values_list("code", "nights")),
    "iterator()": lambda b: [each.code for each in b.order_by("-start").iterator()],
    "get() in a loop": lambda b: [b.get(pk=pk).code for pk in range(1, ROWS, 100)],
    "select_related()": lambda b: [each.guest.name for each in b.select_related("guest").filter(nights=3).order_by("pk")],
    "prefetch_related()": lambda b: [len(guest.booking_set.all()) for guest in
                                     Guest.objects.using(b.db).order_by("pk").prefetch_related("booking_set")[:GUESTS // 4]],
    "in_bulk()": lambda b: sorted(b.in_bulk(range(1, ROWS, 10))),
    "last page": lambda b: [each.pk for each in b.order_by("note")[ROWS - 50:]],
    "__icontains": lambda b: keys(b.filter(note__icontains="ZIMMER 97")),
    "__range": lambda b: keys(b.filter(start__range=(FIRST, FIRST + timedelta(days=300)))),
    "__regex": lambda b: keys(b.filter(note__regex=r"[36] f\w+ Gast \d*3$")),
    "JSON key": lambda b: keys(b.filter(extras__floor=7)),
    "__month": lambda b: keys(b.filter(start__month=3, start__week_day=2)),
    "TruncMonth in a zone": lambda b: list(b.values(month=functions.TruncMonth("start", tzinfo=BERLIN)).annotate(Sum("nights")).order_by("month")),
    "timestamp + duration": lambda b: keys(b.filter(end__gt=F("start") + F("term"))),
    "timestamp - timestamp": lambda b: b.aggregate(longest=Max(F("end") - F("start"))),
    "date + duration": lambda b: b.filter(day__lt=F("day") + F("term")).count(),
    "duration * number": lambda b: b.filter(term__lt=F("term") * 2).count(),
    'order_by("?")': lambda b: len(set(b.order_by("?").values_list("pk")[:10])),
    "aggregate()": lambda b: b.aggregate(Sum("price"), Avg("nights"), Count("guest", distinct=True)),
    "StdDev": lambda b: b.aggregate(StdDev("nights")),
    "annotate(Count)": lambda b: list(Guest.objects.using(b.db).annotate(n=Count("booking")).order_by("pk").values_list("n")),
    "Subquery": lambda b: list(Guest.objects.using(b.db).order_by("pk").values_list(
        Subquery(b.filter(guest=OuterRef("pk")).order_by("-end").values("code")[:1]), Exists(b.filter(guest=OuterRef("pk"), nights=0)))),
    "Window": lambda b: keys(b.annotate(rank=Window(functions.Rank(), partition_by="guest", order_by="-price")).filter(rank=1)),
    "distinct()": lambda b: list(b.order_by("day").values_list("day").distinct()),
}
WRITES = {
    "update() with F": lambda b: b.update(nights=F("nights") + 1),
    "update() with Case": lambda b: b.update(note=Case(When(nights__gt=7, then=functions.Concat("note", Value(" lang", models.TextField()))), default="note")),
    "update() with a duration": lambda b: b.update(end=F("end") + timedelta(minutes=30)),
    "update() with TruncDate in a zone": lambda b: b.update(day=functions.TruncDate("end", tzinfo=BERLIN)),
    "update() with TruncSecond in a zone": lambda b: b.update(end=functions.TruncSecond("end", tzinfo=BERLIN)),
    "bulk_update()": change_some,
    "bulk_create() with conflicts": upsert,
    "save() in a loop": save_in_a_loop,
    "get_or_create() in a loop": lambda b: [Guest.objects.using(b.db).get_or_create(name=f"Gast {i}")[1] for i in range(0, 2 * GUESTS, 20)],
    "update() with SHA256": lambda b: b.update(code=functions.SHA256("code")),
    "delete()": lambda b: b.filter(nights=5).delete(),
    "delete() with a cascade": lambda b: Guest.objects.using(b.db).filter(name__endswith="7").delete(),
}
VIOLATIONS = {
    "update() that violates a check": lambda b: b.update(end=F("end") - Case(When(day__gt=date(2026, 1, 1), then=timedelta(days=9)),
                                                                             default=timedelta(0))),
    "update() that violates uniqueness": lambda b: b.update(code=functions.Reverse(functions.Left("code", 2))),
}
MIGRATIONS = {
    "AddField with db_default": migrate(migrations.AddField("booking", "stars", models.IntegerField(db_default=7))),
    "AddField with default": migrate(migrations.AddField("booking", "digest", models.CharField(max_length=32, default=""))),
    "RunPython with MD5": migrate(migrations.RunPython(fill_digests)),
    "AddIndex": migrate(migrations.AddIndex("booking", models.Index(fields=["day", "nights"], name="by_day"))),
    "AlterField": migrate(migrations.AlterField("booking", "digest", models.CharField(max_length=40, unique=True))),
    "AddConstraint": migrate(migrations.AddConstraint("booking", models.CheckConstraint(condition=Q(price__gte=0), name="not_paid"))),
    "RenameField": migrate(migrations.RenameField("booking", "note", "remark")),
    "RemoveField": migrate(migrations.RemoveField("booking", "stars")),
}


def timed(server_pid, operation, alias):
    """Return the result, and the CPU seconds of this process and the server, whose background work gets time to end."""
    def cpu():
        return time.process_time() + (time.clock_gettime(~server_pid << 3 | 2) if alias == "default" else 0)

    gc.collect()
    started = cpu()
    result = operation(Booking.objects.using(alias))
    time.sleep(0.2 if alias == "default" else 0)
    return result, cpu() - started


def compare(label, operation):
    if len(sys.argv) > 3:
        (ours, seconds), (expected, file_seconds) = (timed(int(sys.argv[3]), operation, alias) for alias in ("default", "file"))
        print(f"{label:36} {seconds * 1000:7.0f} ms, file {file_seconds * 1000:6.0f} ms, ratio {seconds / file_seconds:5.1f}", flush=True)
    else:
        ours, expected = (operation(Booking.objects.using(alias)) for alias in ("default", "file"))
    assert_same(ours, expected, label)
    return expected


def compare_tables(label):
    for table in "shop_guest", "shop_booking":
        assert_same(stored("default", table), stored("file", table), label)


def main():
    for group in SETUP, READS, WRITES, VIOLATIONS, MIGRATIONS:
        for label, operation in group.items():
            result = compare(label, partial(outcome, operation) if group is VIOLATIONS else operation)
            assert result or group is not READS, label
            assert result is IntegrityError or group is not VIOLATIONS, label
            if group is not READS and len(sys.argv) == 3:
                compare_tables(label)


main()
