// The adapter of Mocha. It loads all files before the first test, or one at a time in a worker of `--parallel`.
"use strict";

const { SEPARATOR, arrangeTests, sortedBy } = require("./ordering.cjs");
const { intercept, tolerate } = require("./patching.cjs");
const { readOrder, removePreload, report } = require("./protocol.cjs");

/**
 * A suite, a test or a hook. Only a suite has the last four.
 * @typedef {object} Item
 * @property {"test" | "hook"} [type]
 * @property {string} [file]
 * @property {Item} parent
 * @property {{currentTest?: Item}} [ctx]
 * @property {() => string[]} titlePath
 * @property {() => number} currentRetry
 * @property {boolean} root
 * @property {Item[]} tests
 * @property {Item[]} suites
 * @property {() => boolean} bail
 */

/** Mocha 5 keeps these out of its options, but adds those of `mocha.opts` to its arguments. */
const FILE_ORDER_FLAGS = ["--sort", "-S", "--file"];

let hasDeclaredFileOrder = false;
let isRunning = false;

/** @type {import("./ordering.cjs").Tree<Item>} */
const TREE = {
  nameOf: (item) => item.titlePath().join(SEPARATOR),
  childrenOf: (item) => item.tests && [...item.tests, ...item.suites],
  reorder(suite, children) {
    // The suites of a file stay together.
    const files = (hasDeclaredFileOrder ? [...suite.tests, ...suite.suites] : children).map((item) => item.file);
    const grouped = sortedBy(children, (item) => files.indexOf(item.file));
    suite.tests = grouped.filter((item) => !item.tests);
    suite.suites = grouped.filter((item) => item.tests);
  },
  // Mocha passes over a suite without tests. A pending test would break `--forbid-pending`.
  skip(item) {
    item.parent.tests = item.parent.tests.filter((test) => test !== item);
  },
  // `xstep` is a global of mocha-steps.
  isSequence: (suite) => !suite.root && ((suite.bail() && !suite.parent.bail()) || "xstep" in globalThis),
};

/** @param {Function & {Runner: Function}} Mocha */
function adapt(Mocha) {
  for (const method of ["loadFiles", "loadFilesAsync"]) {
    intercept(Mocha.prototype, method, (load, { options }) => {
      const hasFlag = FILE_ORDER_FLAGS.some((flag) => process.argv.includes(flag));
      hasDeclaredFileOrder = Boolean(hasFlag || options?.sort || options?.file?.length);
      removePreload(process.env);
      return load();
    });
  }
  intercept(Mocha.Runner.prototype, "runSuite", (run, runner, [suite]) => {
    // A test may run a Mocha of its own.
    if (!isRunning) tolerate(() => begin(runner, suite));
    return run();
  });
  // Mocha 12 takes a rejection from Node, and emits it again even if nobody listens.
  intercept(process, "emit", (emit, _, [event, reason]) => {
    if (event === "unhandledRejection" && process.listenerCount(event) === 0) report("uncaught", "", reason);
    return emit();
  });
}

/**
 * @param {NodeJS.EventEmitter} runner
 * @param {Item} root
 */
function begin(runner, root) {
  isRunning = true;
  runner.prependListener("end", () => (isRunning = false));
  arrangeTests(TREE, root, readOrder(), (test) => test.file);
  runner.on("test", (test) => {
    // Mocha 5 has no event for a retry.
    if (tolerate(() => test.currentRetry() > 0)) reportItem("fail", test);
    reportItem("start", test);
  });
  runner.on("pass", (test) => reportItem("pass", test));
  runner.on("retry", (test, error) => reportItem("fail", test, error));
  runner.on("fail", (item, error) => reportItem("fail", item, error));
  runner.on("pending", (test) => reportItem("skip", test));
}

/**
 * @param {Parameters<typeof report>[0]} event
 * @param {Item} item
 * @param {unknown} [error]
 */
function reportItem(event, item, error) {
  const test = item.type === "test" ? item : item.ctx?.currentTest;
  if (test) tolerate(() => report(event, TREE.nameOf(test), error));
}

module.exports = { adapt };
