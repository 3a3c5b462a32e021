// Registers in a file that a worker thread replaces for each write. It speaks enough of Redis' protocol.
import { once } from "node:events";
import { open, readFile, rename } from "node:fs/promises";
import { createServer } from "node:net";
import { createInterface } from "node:readline";
import { Worker, isMainThread, parentPort, workerData } from "node:worker_threads";

/** @param {string} directory @param {string} text */
async function save(directory, text) {
  const file = await open(`${directory}/new`, "w");
  await file.writeFile(text);
  await file.sync();
  await file.close();
  await rename(`${directory}/new`, `${directory}/registers`);
  const folder = await open(directory);
  await folder.sync();
  await folder.close();
}

/** @param {string} directory */
async function serve(directory) {
  /** @type {Record<string, string>} */
  const registers = JSON.parse(await readFile(`${directory}/registers`, "utf8").catch(() => "{}"));
  await save(directory, JSON.stringify(registers));
  const worker = new Worker(new URL(import.meta.url), { workerData: directory });
  /** @param {string} line */
  const answer = async (line) => {
    const [, key = "", value] = line.split(" ");
    if (value === undefined) return key in registers ? `$0\r\n${registers[key]}\r\n` : "$-1\r\n";
    registers[key] = value;
    worker.postMessage(JSON.stringify(registers));
    await once(worker, "message");
    return "+OK\r\n";
  };
  let last = Promise.resolve();
  createServer((socket) => {
    socket.on("error", () => socket.destroy());
    const lines = createInterface(socket).on("error", () => socket.destroy());
    lines.on("line", (line) => {
      // A line that the end of the connection has cut off is no request.
      if (!socket.readableEnded) last = last.then(async () => void socket.write(await answer(line)));
    });
  }).listen(6379);
}

if (isMainThread) await serve(process.argv[2] ?? ".");
else parentPort?.on("message", (text) => save(workerData, text).then(() => parentPort?.postMessage("")));
