// Talks with quorate through its two files.
"use strict";

// Tests may replace these later.
const { closeSync, constants, openSync, readSync, writeSync } = require("fs");
const { parse, stringify } = JSON;
const readClock = process.hrtime.bigint;

const { tolerate } = require("./patching.cjs");
const { renewGenerators } = require("./random.cjs");

const ORDER_FILE = "/quorate/tests/order";
const EVENTS_FILE = "/quorate/tests/events";
const PRELOAD_OPTION = `--require=${__dirname}/preload.cjs`;
const CHUNK_BYTES = 65536;

/** @typedef {{shuffle: number | null, only: string[] | null}} Order */

/** @type {Order | undefined} */
let order;
let unwrittenEvents = "";

/**
 * Runs fork within the first call.
 * @returns {Order}
 */
function readOrder() {
  if (!order) {
    order = /** @type {Order} */ (parse(readText(ORDER_FILE)));
    tolerate(renewGenerators);
    process.on("exit", writeEvents);
  }
  return order;
}

/**
 * `readFileSync` would call functions of `fs` that a test may have replaced.
 * @param {string} path
 */
function readText(path) {
  const file = openSync(path, "r");
  const chunks = [];
  for (let length = CHUNK_BYTES; length > 0; ) {
    const chunk = Buffer.alloc(CHUNK_BYTES);
    length = readSync(file, chunk, 0, CHUNK_BYTES, null);
    chunks.push(chunk.subarray(0, length));
  }
  closeSync(file);
  return Buffer.concat(chunks).toString();
}

/**
 * @param {"start" | "pass" | "fail" | "skip" | "uncaught"} event
 * @param {string} test
 * @param {unknown} [error] Whatever was thrown.
 */
function report(event, test, error) {
  const text = error === undefined ? "" : (tolerate(() => describe(error)) ?? "");
  unwrittenEvents += `{"event":"${event}","test":${stringify(test)},"error":${stringify(text)},"at":${readClock()}}\n`;
  writeEvents();
}

/**
 * Names a test that does not run.
 * @param {string} test
 * @param {string | undefined} file
 */
function list(test, file) {
  unwrittenEvents += `${stringify({ event: "list", test, file })}\n`;
  writeEvents();
}

/**
 * A stack has the message that its error had at first, and matchers often set it later.
 * @param {any} error
 */
function describe(error) {
  if (typeof error?.stack !== "string") return String(error?.message ?? error);
  return error.stack.includes(error.message ?? "") ? error.stack : `${error.message}\n${error.stack}`;
}

/** While mock-fs is active the file cannot be opened, so the events wait. A kept descriptor could be one of its own. */
function writeEvents() {
  if (!unwrittenEvents) return;
  tolerate(() => {
    const file = openSync(EVENTS_FILE, constants.O_WRONLY | constants.O_APPEND);
    writeSync(file, unwrittenEvents);
    unwrittenEvents = "";
    closeSync(file);
  });
}

/**
 * Gives `NODE_OPTIONS` the user's value again, so that the Nodes that tests start get no adapter.
 * @param {NodeJS.ProcessEnv} environment
 */
function removePreload(environment) {
  const options = environment.NODE_OPTIONS?.split(" ").filter((option) => option !== PRELOAD_OPTION);
  if (options?.length) environment.NODE_OPTIONS = options.join(" ");
  else delete environment.NODE_OPTIONS;
}

module.exports = { list, readOrder, removePreload, report };
