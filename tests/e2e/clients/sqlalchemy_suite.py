"""What SQLAlchemy's own tests may ask of a node behind clients/python; see test_clients.py."""
from sqlalchemy.testing import exclusions
from test.requirements import DefaultRequirements


class Requirements(DefaultRequirements):
    """The dialect is called sqlite, for which the tests of these would be skipped."""
    savepoints = property(lambda self: exclusions.open())
    independent_connections = property(lambda self: exclusions.open())

    def _sqlite_file_db(self, config):
        """It would ask a method that only pysqlite's dialect has."""
        return False
