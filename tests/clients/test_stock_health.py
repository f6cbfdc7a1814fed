"""Identify reports the cluster's health only to users who may write or see the status."""
import json

import grpc
from conftest import basic, wait_until
from driver_fixtures import hosts
from rqlited import database_pb2 as pb


def test_a_reader_learns_only_the_time(node, tmp_path):
    grants = {"reader": ["query"], "writer": ["query", "execute"], "monitor": ["query", "status"], "*": ["ready"]}
    (tmp_path / "users").write_text(json.dumps([{"username": name, "password": "p", "perms": perms} for name, perms in grants.items()]))
    with grpc.insecure_channel(hosts(node.start("-auth", str(tmp_path / "users")))) as channel:
        def health(user):
            call = channel.unary_unary("/rqlite.v1.Database/Identify", response_deserializer=pb.IdentifyResponse.FromString)
            return call(b"", metadata=[("authorization", basic(user + ":p"))]).health

        for user in "writer", "monitor":
            wait_until(lambda user=user: health(user).voters == 1, "an assessment")
        assert [field.name for field, _ in health("reader").ListFields()] == ["time_unix_ms"]
