"""Checks READ COMMITTED beside a second client: row_locks.py URL"""
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext

import django
import rqlited
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.db import IntegrityError, OperationalError, connection, connections, models, transaction
from django.db.models import F

URL = sys.argv.pop()
DATABASE = {"ENGINE": "rqlited.django", "NAME": URL, "OPTIONS": {"isolation_level": "read committed"}}
settings.configure(DATABASES={"default": DATABASE, "impatient": DATABASE | {"NAME": URL + "?busy_timeout=1ms"},
                              "removed": DATABASE | {"OPTIONS": {"transaction_mode": "LOCKING"}}})
django.setup()


class Account(models.Model):
    id = models.IntegerField(primary_key=True)
    n = models.IntegerField(default=0)

    class Meta:
        app_label = "bank"


def add(key, alias="default"):
    Account.objects.using(alias).filter(pk=key).update(n=F("n") + 1)


class RowLocks(unittest.TestCase):
    def setUp(self):
        Account.objects.all().delete()
        Account.objects.bulk_create(Account(key) for key in (1, 2))
        self.other = rqlited.connect(URL, isolation_level="READ COMMITTED", timeout=0)
        self.addCleanup(self.other.close)

    def lock(self, key):
        self.other.execute("SELECT n FROM bank_account WHERE id = ? /* FOR UPDATE */", [key])

    def assert_stored(self, *values):
        self.assertEqual([n for n, in self.other.execute("SELECT n FROM bank_account ORDER BY id")], list(values))

    def test_writers_of_one_row_neither_fail_nor_lose_an_update(self):
        def work(kind):
            for _ in range(10):
                if kind == "alone":
                    add(1)
                elif kind == "many":
                    connection.cursor().executemany("UPDATE bank_account SET n = n + 1 WHERE id = %s", iter([[1], [2]]))
                else:
                    with transaction.atomic():
                        Account.objects.get(pk=1)
                        account = Account.objects.select_for_update(of=["self"], no_key=True).get(pk=1)
                        account.n += 1
                        account.save()
            connection.close()

        with ThreadPoolExecutor(4) as pool:
            list(pool.map(work, ["alone", "many", "block", "block"]))
        self.assert_stored(40, 10)

    def test_reads_before_the_first_write_cannot_conflict(self):
        with transaction.atomic(), transaction.atomic():
            self.assertEqual(Account.objects.get(pk=1).n, 0)
            with self.other:
                self.other.execute("UPDATE bank_account SET n = 5")
            add(1)
            self.assertEqual(Account.objects.get(pk=1).n, 6)
            self.assert_stored(5, 5)
        self.assert_stored(6, 5)

    def test_savepoints_undo_their_own_writes(self):
        with transaction.atomic():
            for _ in "first", "later":
                with self.assertRaises(IntegrityError), transaction.atomic():
                    with transaction.atomic():
                        add(1)
                    Account.objects.create(pk=1)
                add(2)
            self.assert_stored(0, 0)
        self.assert_stored(0, 2)

    def test_write_on_the_underlying_connection_joins_the_block(self):
        with transaction.atomic():
            Account.objects.count()
            connection.connection.execute("UPDATE bank_account SET n = 9")
            transaction.set_rollback(True)
        self.assert_stored(0, 0)

    def test_nowait_fails_only_its_statement(self):
        self.lock(1)
        with transaction.atomic():
            for _ in "first", "later":
                with self.assertRaisesRegex(OperationalError, "NOWAIT"):
                    Account.objects.select_for_update(nowait=True).get(pk=1)
                add(2)
        self.other.rollback()
        self.assert_stored(0, 2)

    def test_raw_query_outside_a_block_respects_row_locks(self):
        self.lock(1)
        with self.assertRaisesRegex(OperationalError, "NOWAIT"):
            connection.cursor().execute("SELECT id FROM bank_account FOR UPDATE NOWAIT")
        self.assertEqual(connection.cursor().execute("SELECT id FROM bank_account FOR UPDATE SKIP LOCKED").fetchall(), [(2,)])
        self.lock(2)

    def test_writes_outside_a_block_wait_for_row_locks(self):
        self.lock(1)
        with self.assertRaisesRegex(OperationalError, "database is locked"):
            add(1, "impatient")
        with self.assertRaisesRegex(OperationalError, "database is locked"):
            connections["impatient"].cursor().executemany("UPDATE bank_account SET n = 7 WHERE id = %s", [[2], [1]])
        add(2, "impatient")
        self.other.rollback()
        self.assert_stored(0, 1)

    def test_block_that_ignores_a_timeout_stores_nothing(self):
        self.lock(1)
        with self.assertRaises(OperationalError), transaction.atomic("impatient"):
            add(2, "impatient")
            with self.assertRaisesRegex(OperationalError, "database is locked"):
                Account.objects.using("impatient").select_for_update().get(pk=1)
            add(2, "impatient")
        self.other.rollback()
        self.assert_stored(0, 0)

    def test_skip_locked_also_where_a_library_sets_a_transaction_mode(self):
        self.lock(1)
        self.addCleanup(setattr, connection, "transaction_mode", connection.transaction_mode)
        connection.transaction_mode = "EXCLUSIVE"
        with transaction.atomic():
            self.assertEqual(Account.objects.select_for_update(skip_locked=True).first().pk, 2)

    def test_the_level_holds_with_autocommit_off(self):
        transaction.set_autocommit(False)
        self.addCleanup(transaction.set_autocommit, True)
        for block in nullcontext, transaction.atomic:
            with block():
                add(1)
                with self.other:
                    self.other.execute("UPDATE bank_account SET n = n + 1 WHERE id = 2")
                self.assertEqual(Account.objects.get(pk=2).n, 1 + (block is transaction.atomic))
            transaction.rollback()
        self.assert_stored(0, 2)

    def test_blocks_that_insert_and_then_list_do_not_deadlock(self):
        def work(key):
            with transaction.atomic():
                Account.objects.create(pk=key)
                all_inserted.wait()
                count = Account.objects.count()
            connection.close()
            return count

        all_inserted = threading.Barrier(4, timeout=60)
        with ThreadPoolExecutor(4) as pool:
            self.assertEqual(min(pool.map(work, range(3, 7))), 3)
        self.assertEqual(Account.objects.count(), 6)

    def test_the_removed_mode_names_its_replacement(self):
        with self.assertRaisesRegex(ImproperlyConfigured, '"isolation_level": "read committed"'):
            connections["removed"].cursor()


with connection.schema_editor() as editor:
    editor.create_model(Account)
unittest.main()
