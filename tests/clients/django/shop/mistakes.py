"""Tests for which Django does not redirect the alias that they write to."""
import unittest

from django.test import TransactionTestCase

from shop.models import Order

Order.objects.count()  # connects before the tests start


class PlainTests(unittest.TestCase):
    def test_delete(self):
        Order.objects.all().delete()


class MirrorTests(TransactionTestCase):
    databases = frozenset({"replica"})

    def test_update(self):
        Order.objects.using("replica").update(id=8)
