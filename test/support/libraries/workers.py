"""Workers and producers with their libraries' default settings. Usage: workers.py arq|channels_redis|Celery|RQ URL work|produce

A producer queues a job for each number on stdin. A job prints its number, so that its record does not depend on the server.
Nothing here catches an error: what the library lets through ends the program.
"""
import asyncio
import os
import sys

sys.dont_write_bytecode = True

library, url, role = sys.argv[1:]
numbers = map(int, sys.stdin)


def record(number):
    # Celery replaces sys.stdout.
    os.write(1, b"done %d\n" % number)


async def produce(send):
    while (number := await asyncio.to_thread(next, numbers, None)) is not None:
        await send(number)


def with_arq():
    from arq import create_pool, func, run_worker
    from arq.connections import RedisSettings

    settings = RedisSettings.from_dsn(url)

    async def job(_context, number):
        record(number)

    async def queue():
        pool = await create_pool(settings)
        await produce(lambda number: pool.enqueue_job("record", number))

    if role == "work":
        run_worker({"functions": [func(job, name="record")], "redis_settings": settings})
    else:
        asyncio.run(queue())


def with_channels():
    from channels_redis.core import RedisChannelLayer

    layer = RedisChannelLayer(hosts=[url])

    async def work():
        while True:
            record((await layer.receive("jobs"))["number"])

    asyncio.run(work() if role == "work" else produce(lambda number: layer.send("jobs", {"type": "job", "number": number})))


def with_celery():
    from celery import Celery

    app = Celery("workers", broker=url, backend=url)
    task = app.task(record, name="record")
    if role == "work":
        app.worker_main(["worker"])
    else:
        for number in numbers:
            task.delay(number)


def with_rq():
    from redis import Redis
    from rq import Queue, Worker

    queue = Queue(connection=Redis.from_url(url))
    if role == "work":
        # Otherwise the process that is forked for each job would import this file again.
        sys.modules["workers"] = sys.modules[__name__]
        Worker([queue], connection=queue.connection).work()
    else:
        for number in numbers:
            queue.enqueue("workers.record", number)


if __name__ == "__main__":
    {"arq": with_arq, "channels_redis": with_channels, "Celery": with_celery, "RQ": with_rq}[library]()
