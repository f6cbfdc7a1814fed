from django.db import models


class Order(models.Model):
    at = models.DateTimeField(null=True, db_index=True)
    day = models.DateField(null=True)
    time = models.TimeField(null=True)
    batch = models.IntegerField(default=0)
    weight = models.FloatField(null=True)
    price = models.DecimalField(max_digits=8, decimal_places=2, null=True)
