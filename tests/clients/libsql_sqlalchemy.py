"""Programs for sqlalchemy-libsql, which has its own interpreter (libsql-python.txt): libsql_sqlalchemy.py items|rebuild URL"""
import sys

import pytest
import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations


def pause():
    """The test checks the database, and then sends a line."""
    print("paused", flush=True)
    input()


def items(engine):
    table = sa.Table("items", sa.MetaData(), sa.Column("id", sa.Integer, primary_key=True), sa.Column("name", sa.Text, unique=True),
                     sa.Column("big", sa.BigInteger), sa.Column("data", sa.LargeBinary))
    item = {"name": "kept", "big": 2**63 - 1, "data": b"\0\xff\xff\xfe"}
    # The driver lacks the DB-API's Binary, which LargeBinary needs, and binds integers beyond 32 bits as floats.
    insert = "INSERT INTO items VALUES (NULL, ?, ?, ?) RETURNING *", ("kept", str(item["big"]), item["data"])
    table.metadata.create_all(engine)
    assert [column["name"] for column in sa.inspect(engine).get_columns("items")] == ["id", *item]
    with engine.begin() as connection:
        assert connection.exec_driver_sql(*insert).all() == [(1, *item.values())]
        pause()
    with engine.connect() as connection:
        assert connection.execute(table.insert().values(name="rolled back")).inserted_primary_key == (2,)
        assert connection.execute(table.update().values(big=0)).rowcount == 2
        assert connection.scalars(table.delete().returning(table.c.data)).all() == [item["data"], None]
        connection.rollback()
        with pytest.raises(ValueError, match="UNIQUE constraint failed"):  # the driver's only exception class
            connection.exec_driver_sql(*insert).all()


def rebuild(engine):
    with engine.begin() as connection, Operations(MigrationContext.configure(connection)).batch_alter_table("users") as batch:
        batch.alter_column("name", nullable=False)
    pause()
    with engine.begin() as connection:
        connection.exec_driver_sql("DROP TABLE users")
        connection.exec_driver_sql("DROP TABLE posts")


if __name__ == "__main__":
    engine = sa.create_engine(sys.argv[2])
    {"items": items, "rebuild": rebuild}[sys.argv[1]](engine)
    engine.dispose()
