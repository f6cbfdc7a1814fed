# SPDX-License-Identifier: MIT
"""manage.py dbshell, which starts the rqlite shell."""
from __future__ import annotations

from typing import Any, Sequence

from django.db.backends.base.client import BaseDatabaseClient

from ._settings import client_options


class DatabaseClient(BaseDatabaseClient):
    executable_name = "rqlite"

    @classmethod
    def settings_to_cmd_args_env(cls, settings_dict: dict[str, Any], parameters: Sequence[str]) -> tuple[list[str], dict[str, str]]:
        options = client_options(settings_dict, settings_dict["NAME"])
        first, *others = options.hosts
        flags = {
            "--alternatives": ",".join(others),
            "--user": options.user and f"{options.user}:{options.password}",
            "--ca-cert": options.tls_ca,
            "--client-cert": options.tls_cert,
            "--client-key": options.tls_key,
        }
        arguments = [str(word) for flag, value in flags.items() if value for word in (flag, value)]
        scheme = "https" if options.tls or options.tls_ca or options.tls_cert or options.tls_server_name else "http"
        return [cls.executable_name, *arguments, f"{scheme}://{first}", *parameters], {}
