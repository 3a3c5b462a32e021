"""client.py SERVERS [create-topic]: keeps each log of the workload `kafka` in one of a topic's partitions."""

import json
import sys
import time
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

TOPIC, PARTITIONS, PAGE = "logs", 3, 8
COMMON: dict[str, Any] = {
    "bootstrap.servers": sys.argv[1],
    "reconnect.backoff.max.ms": 500,
    "socket.timeout.ms": 2000,
    "socket.connection.setup.timeout.ms": 1000,
    "log_level": 3,
}
if sys.argv[2:]:
    first = Producer(COMMON)
    first.produce(TOPIC, b"0", b"no log")
    sys.exit(first.flush(50))

producer = Producer({**COMMON, "message.timeout.ms": 2000, "linger.ms": 0, "enable.idempotence": True})
consumer = Consumer(
    {
        **COMMON,
        "group.id": "none",
        "enable.auto.commit": False,
        "enable.partition.eof": True,
        "auto.offset.reset": "error",
        "fetch.wait.max.ms": 20,
    }
)


def send(key: str, value: int) -> dict[str, Any]:
    receipts: list[Message] = []
    producer.produce(TOPIC, str(value), key, int(key) % PARTITIONS, on_delivery=lambda _, it: receipts.append(it))
    producer.flush(3)
    if not receipts or receipts[0].error():
        raise TimeoutError(receipts[0].error() if receipts else "no receipt")
    return {"offset": receipts[0].offset()}


def read(key: str, offset: int, deadline: float) -> list[tuple[int | None, int]]:
    consumer.assign([TopicPartition(TOPIC, int(key) % PARTITIONS, offset)])
    found: list[tuple[int | None, int]] = []
    while len(found) < PAGE:
        record = consumer.poll(max(deadline - time.monotonic(), 0))
        if record is None:
            raise TimeoutError("no answer")
        if error := record.error():
            if error.code() == KafkaError._PARTITION_EOF:
                break
            raise KafkaException(error)
        if record.key() == key.encode():
            found.append((record.offset(), int(record.value() or b"")))
    return found


def answer(op: dict[str, Any]) -> dict[str, Any]:
    try:
        if op["f"] == "send":
            return {"type": "ok", "result": send(op["key"], op["msg"])}
        deadline = time.monotonic() + 3
        return {"type": "ok", "result": {"msgs": {key: read(key, at, deadline) for key, at in op["offsets"].items()}}}
    except (TimeoutError, KafkaException) as error:
        return {"type": "info", "error": str(error)}
    finally:
        consumer.unassign()


for line in sys.stdin:
    print(json.dumps(answer(json.loads(line))), flush=True)
