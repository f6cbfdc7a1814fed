# SPDX-License-Identifier: MIT
"""TLS contexts. Loading certificates is slow, so connections share a context until one of its files changes."""
import os
import sqlite3
import ssl
from functools import lru_cache

from ._options import Options


def _version(path: str | None) -> tuple[int, ...] | None:
    try:
        status = os.stat(path or "")
    except OSError:
        return None
    return status.st_dev, status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns


@lru_cache(maxsize=16)
def _load(ca: str | None, cert: str | None, key: str | None, _versions: object) -> ssl.SSLContext:
    loaded = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    loaded.minimum_version = ssl.TLSVersion.TLSv1_2
    loaded.set_alpn_protocols(["h2"])
    path = ca
    try:
        if ca:
            loaded.load_verify_locations(ca)
        else:
            loaded.load_default_certs()
        if cert:
            path = f"{cert} or {key}"
            loaded.load_cert_chain(cert, key, password="")
    except OSError as error:
        raise sqlite3.OperationalError(f"cannot read TLS file: {error}: {path}") from None
    return loaded


def context(options: Options) -> ssl.SSLContext | None:
    if not options.uses_tls():
        return None
    authorities = (options.tls_ca,) if options.tls_ca else ssl.get_default_verify_paths()[:2]  # a file and a directory
    versions = tuple(map(_version, (*authorities, options.tls_cert, options.tls_key)))
    return _load(options.tls_ca, options.tls_cert, options.tls_key, versions)
