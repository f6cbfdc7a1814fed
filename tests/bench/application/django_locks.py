"""One client of ../row_locks.py. Usage: django_locks.py DRIVER URL [ISOLATION_LEVEL].

It reads jobs from standard input and prints a report for each, as main.py does. The tables are those of ../compare/bank.py.
"""
import json
import sys
from random import randint
from time import perf_counter
from typing import Any
from urllib.parse import urlsplit

import django
from django.conf import settings
from django.db import OperationalError, models, transaction

address = urlsplit(sys.argv[2])
database: dict[str, Any] = {"ENGINE": "rqlited.django", "NAME": sys.argv[2], "OPTIONS": {"isolation_level": sys.argv[-1]}}
if sys.argv[1] != "rqlited":
    database = {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "HOST": address.hostname, "PORT": address.port,
                "USER": address.username, "PASSWORD": address.password, "OPTIONS": {"sslmode": "disable"}}
settings.configure(DATABASES={"default": database})
django.setup()


class Account(models.Model):
    balance = models.BigIntegerField()

    class Meta:
        app_label, db_table = "bank", "accounts"


class Entry(models.Model):
    account = models.ForeignKey(Account, models.CASCADE, db_column="account")
    delta = models.IntegerField()

    class Meta:
        app_label, db_table = "bank", "history"


@transaction.atomic
def deposit(key: int) -> None:
    account = Account.objects.select_for_update().get(pk=key)
    account.balance += 1
    account.save()
    Entry.objects.create(account=account, delta=1)


def run(accounts: int, seconds: float) -> dict[str, Any]:
    latencies: list[int] = []
    failed, start = 0, perf_counter()
    while (before := perf_counter()) - start < seconds or not (latencies or failed):
        try:
            deposit(randint(1, accounts))
            latencies.append(int((perf_counter() - before) * 1e6))
        except OperationalError:
            failed += 1
    return {"latencies_us": latencies, "failed": failed, "seconds": before - start}


for job in map(json.loads, sys.stdin):
    print(json.dumps(run(*job["ranges"].values(), job["seconds"])), flush=True)
