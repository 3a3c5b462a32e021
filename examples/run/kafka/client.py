"""client.py SERVERS [create-topic]: keeps each log of the workload `kafka` in one of a topic's partitions."""

import json
import sys
import time
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

TOPIC, PARTITIONS = "logs", 3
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


def poll(offsets: dict[str, int]) -> dict[str, Any]:
    """Reads each partition once. A pass for each key would take too long if there are many."""
    starts = {int(key) % PARTITIONS: offsets[key] for key in sorted(offsets, key=offsets.__getitem__, reverse=True)}
    consumer.assign([TopicPartition(TOPIC, partition, start) for partition, start in starts.items()])
    found: dict[str, list[tuple[int, int]]] = {key: [] for key in offsets}
    unread, deadline = set(starts), time.monotonic() + 3
    while unread:
        record = consumer.poll(max(deadline - time.monotonic(), 0))
        if record is None:
            raise TimeoutError("no answer")
        key, offset = (record.key() or b"").decode(), record.offset() or 0
        if error := record.error():
            if error.code() != KafkaError._PARTITION_EOF:
                raise KafkaException(error)
            unread -= {record.partition()}
        elif key in offsets and offset >= offsets[key]:
            found[key].append((offset, int(record.value() or b"")))
    return {"msgs": found}


def answer(op: dict[str, Any]) -> dict[str, Any]:
    try:
        return {"type": "ok", "result": send(op["key"], op["msg"]) if op["f"] == "send" else poll(op["offsets"])}
    except (TimeoutError, KafkaException) as error:
        return {"type": "info", "error": str(error)}
    finally:
        consumer.unassign()


for line in sys.stdin:
    print(json.dumps(answer(json.loads(line))), flush=True)
