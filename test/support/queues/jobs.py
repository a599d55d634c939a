"""Celery and RQ as their manuals set them up. Usage: jobs.py celery|rq URL work|FIRST LAST"""
import sys

sys.dont_write_bytecode = True

from redis import Redis

library, url, *rest = sys.argv[1:]


def record(number):
    Redis.from_url(url).rpush(f"done:{library}", number)
    return number * 2


def with_celery(numbers):
    from celery import Celery

    app = Celery("jobs", broker=url, backend=url)
    task = app.task(record, name="record")
    if numbers is None:
        app.worker_main(["worker", "--pool=solo"])
    else:
        results = [task.delay(number) for number in numbers]
        assert [result.get(timeout=90) for result in results] == [number * 2 for number in numbers]


def with_rq(numbers):
    from rq import Queue, Worker

    queue = Queue(connection=Redis.from_url(url))
    if numbers is None:
        Worker([queue], connection=queue.connection).work()
    else:
        for number in numbers:
            queue.enqueue("jobs.record", number)


if __name__ == "__main__":
    run = with_celery if library == "celery" else with_rq
    run(None if rest == ["work"] else range(int(rest[0]), int(rest[1]) + 1))
