"""Celery and RQ as their manuals set them up. Usage: jobs.py Celery|RQ URL work|COUNT"""
import os
import sys

sys.dont_write_bytecode = True

from redis import Redis

HELD_JOB = 5
library, url, role = sys.argv[1:]


def record(number):
    Redis.from_url(url).rpush(f"done:{library}", number)
    if number == HELD_JOB:
        os.write(1, b"holding\n")
        os.read(0, 1)
    return number * 2


def with_celery(numbers):
    from celery import Celery

    app = Celery("jobs", broker=url, backend=url)
    task = app.task(record, name="record")
    if numbers is None:
        app.worker_main(["worker", "--pool=solo"])
    else:
        results = [task.delay(number) for number in numbers]
        print("queued", flush=True)
        sys.stdin.read()
        assert [result.get(timeout=90) for result in results] == [number * 2 for number in numbers]


def with_rq(numbers):
    from rq import Queue, Worker

    queue = Queue(connection=Redis.from_url(url))
    if numbers is None:
        Worker([queue], connection=queue.connection, job_monitoring_interval=600).work()
    else:
        for number in numbers:
            queue.enqueue("jobs.record", number, job_timeout=600)
        print("queued")


if __name__ == "__main__":
    run = with_celery if library == "Celery" else with_rq
    run(None if role == "work" else range(int(role)))
