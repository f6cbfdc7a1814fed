"""Statement forwarding with libSQL's vector SQL."""
from run_fixtures import app, costly_with_replica, each_route, launcher  # noqa: F401 (fixtures)

NEAREST = "SELECT doc.id FROM vector_top_k('doc_e', vector32('[1,0.1]'), 2) v JOIN doc ON doc.id = v.id"


@costly_with_replica
def test_a_program_uses_a_vector_index(each_route, app, node):
    node.execute("CREATE TABLE doc(id INTEGER PRIMARY KEY, e F32_BLOB(2))", "CREATE INDEX doc_e ON doc(libsql_vector_idx(e))")
    db = app.connect()
    db("INSERT INTO doc VALUES(1, vector32('[0,1]')), (2, '[1,0]')", "CREATE INDEX doc_l2 ON doc(libsql_vector_idx(e, 'metric=l2'))")
    assert db(NEAREST) == [(2,), (1,)]
    assert db("BEGIN", "SELECT * FROM doc", "INSERT INTO doc VALUES(3, vector('[1,1]'))", NEAREST) == [(2,), (3,)]
    assert db("COMMIT", "SELECT vector_extract(e), vector_distance_l2(e, '[1,4]') FROM doc WHERE id = 3") == [("[1,1]", 3)]
    assert "dimensions are different" in db("INSERT INTO doc VALUES(4, '[1]')")

    db.evaluate("db.create_collation('reverse', lambda a, b: (a < b) - (a > b))")
    assert db("SELECT id FROM doc ORDER BY CAST(id AS TEXT) COLLATE reverse") == [(3,), (2,), (1,)]
    assert "in a statement that runs locally" in db(NEAREST + " ORDER BY CAST(v.id AS TEXT) COLLATE reverse")

    db.evaluate("db.create_function('vector', -1, lambda *parts: sum(parts))")
    assert db("SELECT vector(id), vector(id, 1) FROM doc WHERE id = 2") == [(2, 3)]
