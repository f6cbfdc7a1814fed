# SPDX-License-Identifier: MIT
"""A Django database backend, which extends Django's SQLite backend. See docs/guides/django.md.

    DATABASES = {"default": {"ENGINE": "rqlited.django", "NAME": "rqlited://host1,host2,host3"}}
"""
