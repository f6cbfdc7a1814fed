import time

from django_tasks import task


@task
def job(number):
    print("done", number, flush=True)
    time.sleep(0.02)
