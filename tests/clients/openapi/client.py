"""Runs SQL with parameters through the package that openapi-python-client generates, and prints the rows."""
import io
import json
import sys

from generated import Client
from generated.api.default import backup, boot, execute, load, query, query_one, request
from generated.models import NamedValues
from generated.types import File

client = Client(base_url=sys.argv[1], raise_on_unexpected_status=True)
written = execute.sync(client=client, transaction=True, body=["CREATE TABLE t(id, name)", ["INSERT INTO t VALUES(?, ?)", 1, "tea"]])
assert written.results[1].rows_affected == 1
named = NamedValues.from_dict({"id": 2, "name": None})
assert request.sync(client=client, body=[["INSERT INTO t VALUES(:id, :name)", named]]).results[0].last_insert_id == 2
copy = backup.sync_detailed(client=client).content
for restore in load, boot:
    execute.sync(client=client, body=["DELETE FROM t"])
    assert restore.sync_detailed(client=client, body=File(io.BytesIO(copy))).status_code == 200
    assert query_one.sync(client=client, q="SELECT count(*) FROM t").results[0].values == [[2]]
print(json.dumps(query.sync(client=client, body=[["SELECT * FROM t WHERE id >= ?", 1]]).results[0].values))
