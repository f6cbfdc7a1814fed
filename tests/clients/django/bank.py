"""bank.py URL migrate N|-N applies or reverses a migration. bank.py URL work MODE makes transfers, and prints the outcome of each."""
import os
import random
import sys
import time

import django
from django.conf import settings
from django.db import OperationalError, connection, migrations, models, transaction
from django.db.migrations.state import ProjectState
from django.db.models.functions import TruncDate
from django.utils import timezone

import rqlited

url, command, argument = sys.argv[1:]
options = {"isolation_level" if argument == "READ COMMITTED" else "transaction_mode": argument} if command == "work" else {}
settings.configure(DATABASES={"default": {"ENGINE": "rqlited.django", "NAME": url, "OPTIONS": options}}, TIME_ZONE="UTC")
django.setup()
MIGRATIONS = [
    [migrations.CreateModel("Account", [("id", models.AutoField(primary_key=True)), ("balance", models.IntegerField())]),
     migrations.CreateModel("Transfer", [
         ("id", models.AutoField(primary_key=True)), ("name", models.TextField()), ("amount", models.IntegerField()),
         *((name, models.ForeignKey("bank.Account", models.PROTECT, related_name="+")) for name in ("source", "target")),
         ("at", models.DateTimeField(default=timezone.now))])],
    [migrations.AddField("Account", "plan", models.TextField(default="basic")),
     migrations.AddField("Transfer", "fee", models.IntegerField(db_default=0)),
     migrations.AddIndex("Transfer", models.Index(TruncDate("at"), name="by_day"))]]


def migration(number):
    made = migrations.Migration(str(number), "bank")
    made.operations = MIGRATIONS[number - 1]
    return made


def transfer(name):
    with transaction.atomic():
        source, target = (accounts.select_for_update().get(pk=pk) for pk in sorted(random.sample(range(1, 21), 2)))
        amount = random.randint(-50, 50)
        source.balance, target.balance = source.balance - amount, target.balance + amount
        source.save()
        target.save()
        transfers.create(name=name, source=source, target=target, amount=amount)


state = migration(1).mutate_state(ProjectState())
accounts, transfers = (state.apps.get_model("bank", name).objects for name in ("Account", "Transfer"))
if command == "migrate":
    number = abs(int(argument))
    with connection.schema_editor() as editor:
        (migration(number).apply if int(argument) > 0 else migration(number).unapply)(state if number > 1 else ProjectState(), editor)
while command == "work":
    name, outcome = os.urandom(8).hex(), "acknowledged"
    try:
        transfer(name)
    except OperationalError as error:
        outcome = "unknown" if isinstance(error.__cause__, rqlited.OutcomeUnknown) else "failed"
    print(name, outcome, flush=True)
    time.sleep(0.05)
