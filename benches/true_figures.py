#!/usr/bin/env python3
"""Compares the medians that `quorate sim` measures with those of a real cluster on this machine.

    benches/true_figures.py target/release/quorate

The real members are processes of `quorate serve` on loopback. Their peers' connections pass proxies that delay them.
Clients behave like those of the scenarios in sim-scenarios/questions. The machine should have no other load.
"""

import argparse
import asyncio
import json
import os
import random
import socket
import statistics
import subprocess
import tempfile
import time
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import dataclass
from functools import partial
from itertools import pairwise
from pathlib import Path
from typing import Any

QUESTIONS = Path(__file__).resolve().parent.parent / "sim-scenarios/questions"
HOST = "127.0.0.1"
PUT = {"key": "aw==", "value": "dg=="}
START_SECONDS = 30


@dataclass
class Member:
    process: subprocess.Popen[bytes]
    port: int


@dataclass
class Workload:
    """Clients that each put at a member of their choice. Times are in seconds."""

    clients: int
    think: tuple[float, float]
    timeout: float


def free_ports(count: int) -> list[int]:
    sockets = [socket.create_server((HOST, 0)) for _ in range(count)]
    ports = [each.getsockname()[1] for each in sockets]
    for each in sockets:
        each.close()
    return ports


async def carry(source: asyncio.StreamReader, sink: asyncio.StreamWriter, delay: float) -> None:
    loop = asyncio.get_running_loop()
    with suppress(OSError):
        while data := await source.read(1 << 16):
            loop.call_later(delay, lambda late: sink.is_closing() or sink.write(late), data)
    loop.call_later(delay, sink.close)


async def proxy(port: int, delay: float, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    try:
        answers, requests = await asyncio.open_connection(HOST, port)
        await asyncio.gather(carry(reader, requests, delay), carry(answers, writer, delay))
    except (OSError, asyncio.CancelledError):
        writer.close()


async def ask(member: Member, path: str, body: dict[str, str], timeout: float) -> dict[str, Any] | None:
    """The answer of the JSON gateway, if it comes in time and is no error."""

    async def exchange() -> dict[str, Any] | None:
        reader, writer = await asyncio.open_connection(HOST, member.port)
        try:
            text = json.dumps(body)
            writer.write(f"POST /v3/{path} HTTP/1.0\r\nHost: {HOST}\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode())
            head, _, answer = (await reader.read()).partition(b"\r\n\r\n")
            return json.loads(answer) if b" 200 " in head[:16] else None
        finally:
            writer.close()

    try:
        return await asyncio.wait_for(exchange(), timeout)
    except (OSError, asyncio.TimeoutError):
        return None


@asynccontextmanager
async def cluster(program: str, size: int, heartbeat: int, election: int, delay: int) -> AsyncIterator[list[Member]]:
    """Members that all serve. The times are in milliseconds."""
    ports = free_ports(3 * size)
    clients, peers, proxies = ports[:size], ports[size : 2 * size], ports[2 * size :]
    advertised = proxies if delay else peers
    founders = ",".join(f"n{at}=http://{HOST}:{port}" for at, port in enumerate(advertised))
    async with AsyncExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        members = []
        for at in range(size):
            server = await asyncio.start_server(partial(proxy, peers[at], delay / 1000), HOST, proxies[at])
            stack.callback(server.close)
            flags = {
                "name": f"n{at}",
                "data-dir": f"{folder}/n{at}",
                "initial-cluster": founders,
                "listen-client-urls": f"http://{HOST}:{clients[at]}",
                "listen-peer-urls": f"http://{HOST}:{peers[at]}",
                "initial-advertise-peer-urls": f"http://{HOST}:{advertised[at]}",
                "heartbeat-interval": heartbeat,
                "election-timeout": election,
            }
            words = [program, "serve", *(f"--{flag}={value}" for flag, value in flags.items())]
            process = stack.enter_context(subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
            stack.callback(process.kill)
            members.append(Member(process, clients[at]))
        deadline = time.monotonic() + START_SECONDS
        for member in members:
            while not await ask(member, "kv/put", PUT, 1):
                if time.monotonic() > deadline:
                    raise SystemExit(f"a member does not serve; to see why, run: {member.process.args!r}")
                await asyncio.sleep(0.05)
        yield members


async def put_for(seconds: float, members: list[Member], workload: Workload) -> list[tuple[float, float]]:
    """When each put that has succeeded was answered, and how long it took."""
    end = time.monotonic() + seconds
    served = []

    async def client() -> None:
        while time.monotonic() < end:
            await asyncio.sleep(random.uniform(*workload.think))
            began = time.monotonic()
            if await ask(random.choice(members), "kv/put", PUT, workload.timeout):
                served.append((time.monotonic(), time.monotonic() - began))

    await asyncio.gather(*(client() for _ in range(workload.clients)))
    return served


async def real_latency(program: str, delay: int) -> float:
    async with cluster(program, 3, 100, 500, delay) as members:
        served = await put_for(12, members, Workload(4, (0.02, 0.1), 2))
    return statistics.median(took for _, took in served)


async def real_outage(program: str, size: int, election: int) -> float:
    async with cluster(program, size, 20, election, 0) as members:
        statuses = [await ask(member, "maintenance/status", {}, 5) for member in members]
        leaders = [member for member, it in zip(members, statuses, strict=True) if it and it["leader"] == it["header"]["member_id"]]
        asyncio.get_running_loop().call_later(random.uniform(0.2, 0.3), leaders[0].process.kill)
        served = await put_for(0.5 + 3 * election / 1000, members, Workload(8, (0.01, 0.05), 0.02))
    if not served:
        raise SystemExit("no put was answered within the clients' timeout of 20 ms: use an idle machine, or a faster TMPDIR")
    answers = [answered for answered, _ in served] + [time.monotonic()]
    return max(later - earlier for earlier, later in pairwise(answers))


async def proxy_microseconds(delay: int) -> int:
    """The delay that a proxy really has, one way. Its timers are late."""

    async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(asyncio.CancelledError):
            while data := await reader.read(1):
                writer.write(data)

    near, far = free_ports(2)
    async with (
        await asyncio.start_server(echo, HOST, far),
        await asyncio.start_server(partial(proxy, far, delay / 1000), HOST, near),
    ):
        reader, writer = await asyncio.open_connection(HOST, near)
        times = []
        for _ in range(20):
            began = time.monotonic()
            writer.write(b".")
            await reader.read(1)
            times.append(time.monotonic() - began)
        writer.close()
    return round(statistics.median(times) / 2 * 1e6)


def sync_microseconds() -> int:
    """The median time of an append and its sync, on the disk that the real members use."""
    times = []
    with tempfile.TemporaryFile(buffering=0) as file:
        for _ in range(50):
            # A disk that has just been idle is slower than a busy one.
            time.sleep(0.015)
            began = time.monotonic()
            file.write(bytes(100))
            os.fdatasync(file.fileno())
            times.append(time.monotonic() - began)
    return round(statistics.median(times) * 1e6)


def simulated(program: str, variant: str, measure: str, runs: int) -> float:
    with tempfile.TemporaryDirectory() as out:
        words = ["sim", f"{QUESTIONS}/{variant}", "--from=1", f"--runs={runs}", "--format=json", f"--out={out}"]
        printed = subprocess.run([program, *words], check=True, capture_output=True, text=True).stdout
    [measured] = json.loads(printed.splitlines()[-1])["measurements"].values()
    return float(measured[measure]["median"]) / 1e9


def show(question: str, of_simulation: float, real: float) -> None:
    print(f"{question:40} {of_simulation * 1000:9.1f} {real * 1000:9.1f} {of_simulation / real:7.2f}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program")
    parser.add_argument("--failovers", type=int, default=15, help="real ones for each row")
    options = parser.parse_args()
    program = options.program
    disk = f"disk.sync={sync_microseconds()}us"
    print(f"The simulation gets this machine's {disk}.")
    print(f"{'median, in ms':40} {'simulated':>9} {'real':>9} {'ratio':>7}")
    for delay in [5, 15, 40]:
        measured = asyncio.run(proxy_microseconds(delay))
        of_simulation = simulated(program, f"latency.toml+{disk}+regions.delay={measured}us", "put", 5)
        show(f"put, {measured / 1000:.1f} ms between members", of_simulation, asyncio.run(real_latency(program, delay)))
    for size, election in [(3, 100), (3, 300), (5, 300)]:
        variant = f"failover.toml+{disk}+cluster.members={size}+cluster.election_timeout={election}ms"
        real = statistics.median(asyncio.run(real_outage(program, size, election)) for _ in range(options.failovers))
        show(f"outage, {size} members, timeout of {election} ms", simulated(program, variant, "outage", 30), real)


if __name__ == "__main__":
    main()
