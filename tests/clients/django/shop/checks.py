"""The project's own tests. They flush every database."""
from django.test import TransactionTestCase

from shop.models import Order


class OrderTests(TransactionTestCase):
    databases = "__all__"

    def test_database_starts_empty(self):
        Order.objects.create()
        self.assertEqual(Order.objects.count(), 1)
