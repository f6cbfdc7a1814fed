"""Runs the jobs of a table until it is killed: sqlalchemy_queue.py URL"""
import sys
import time

import rqlited.sqlalchemy
from sqlalchemy import create_engine, exc, select
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column


class Base(DeclarativeBase):
    pass


class Job(Base):
    __tablename__ = "job"
    id: Mapped[int] = mapped_column(primary_key=True)
    runs: Mapped[int]


engine = create_engine(sys.argv[1])
while True:
    key = None
    try:
        with Session(engine) as session, session.begin():
            job = session.scalar(select(Job).where(Job.runs == 0).order_by(Job.id).limit(1).with_for_update(skip_locked=True))
            if job:
                print("run", key := job.id, flush=True)
                job.runs += 1
            time.sleep(0.02)
        if key:
            print("done", key, flush=True)
    except exc.OperationalError as error:
        if not isinstance(error.orig, rqlited.TransactionConflict | rqlited.OutcomeUnknown):
            raise
        print("aborted", key, error.orig, flush=True)
