// The adapter of Jest within one file. Jasmine runs its tests up to Jest 26, and Circus since 27.
"use strict";

const { SEPARATOR, arrangeTests } = require("./ordering.cjs");
const { intercept, tolerate } = require("./patching.cjs");
const { readOrder, removePreload, report } = require("./protocol.cjs");
const { skipAhead } = require("./random.cjs");

/**
 * @typedef {import("./protocol.cjs").Order} Order
 * @typedef {{global: typeof globalThis & {jasmine?: {getEnv(): Jasmine}}, handleTestEvent?: Function}} Environment
 * @typedef {{environment: Environment, runtime: object, path: string, begin: () => Order}} TestFile
 * @typedef {{topSuite(): JasmineItem, addReporter(reporter: object): void}} Jasmine
 * @typedef {{id: string, description: string, children?: JasmineItem[], disable?: () => void}} JasmineItem
 * @typedef {{id: string, status: string, failedExpectations: unknown[]}} JasmineResult
 *
 * @typedef {object} CircusItem
 * @property {"test" | "describeBlock"} [type] Before Jest 26 there is none, and tests are no `children`.
 * @property {string} name
 * @property {string} [mode]
 * @property {CircusItem} [parent]
 * @property {CircusItem[]} [children]
 * @property {unknown[]} errors
 */

/** @type {import("./ordering.cjs").Tree<CircusItem>} */
const CIRCUS_TREE = {
  nameOf: ({ parent, name }) => (parent?.parent ? CIRCUS_TREE.nameOf(parent) + SEPARATOR + name : name),
  childrenOf: (item) => item.children,
  reorder: (block, children) => (block.children = children),
  skip: (item) => (item.mode = "skip"),
};

/** @param {NodeJS.Module} loaded */
function adaptCircus(loaded) {
  beforeEachFile(loaded, ({ environment, path, begin }) => {
    if (!environment.handleTestEvent) environment.handleTestEvent = () => {};
    intercept(environment, "handleTestEvent", (handle, _, [event, state]) => {
      tolerate(() => {
        const root = state.rootDescribeBlock;
        if (event.name === "run_start" && root.type) arrangeTests(CIRCUS_TREE, root, begin(), () => path);
        else if (event.test) reportCircusEvent(event.name, event.test);
      });
      return handle();
    });
  });
}

/**
 * @param {string} event
 * @param {CircusItem} test
 */
function reportCircusEvent(event, test) {
  const name = CIRCUS_TREE.nameOf(test);
  if (event === "test_start" && test.mode !== "skip") report("start", name);
  else if (event === "test_skip" || event === "test_todo") report("skip", name);
  else if (event === "test_done") report(test.errors.length > 0 ? "fail" : "pass", name, errorOf(test.errors[0]));
}

/**
 * Circus pairs what was thrown with an error that has the stack of the test's declaration.
 * @param {unknown} entry
 */
function errorOf(entry) {
  if (!Array.isArray(entry)) return entry;
  const [thrown, declaration] = entry;
  return thrown?.stack ? thrown : { message: thrown?.message ?? thrown, stack: declaration?.stack };
}

/** @param {NodeJS.Module} loaded */
function adaptJasmine(loaded) {
  beforeEachFile(loaded, ({ environment, runtime, path, begin }) => {
    // Jasmine appears among the globals between two of these calls.
    intercept(runtime, "requireInternalModule", (load) => {
      const jasmine = tolerate(() => environment.global.jasmine?.getEnv());
      if (jasmine) {
        Reflect.deleteProperty(runtime, "requireInternalModule");
        intercept(jasmine, "execute", (execute) => {
          tolerate(() => controlJasmine(jasmine, begin(), path));
          return execute();
        });
      }
      return load();
    });
  });
}

/**
 * @param {Jasmine} jasmine
 * @param {Order} order
 * @param {string} path
 */
function controlJasmine(jasmine, order, path) {
  const names = Object.fromEntries(namesById(jasmine.topSuite(), []));
  /** @type {import("./ordering.cjs").Tree<JasmineItem>} */
  const tree = {
    nameOf: (item) => names[item.id],
    childrenOf: (item) => item.children,
    reorder: (suite, children) => (suite.children = children),
    skip: (item) => item.disable?.(),
  };
  arrangeTests(tree, jasmine.topSuite(), order, () => path);
  jasmine.addReporter({
    specStarted: (/** @type {JasmineResult} */ { id }) => report("start", names[id]),
    specDone(/** @type {JasmineResult} */ { id, status, failedExpectations }) {
      if (status === "passed") report("pass", names[id]);
      else report(status === "failed" ? "fail" : "skip", names[id], failedExpectations[0]);
    },
  });
}

/**
 * @param {JasmineItem} item
 * @param {string[]} titles
 * @returns {Generator<[string, string]>}
 */
function* namesById(item, titles) {
  yield [item.id, titles.join(SEPARATOR)];
  for (const child of item.children ?? []) yield* namesById(child, [...titles, child.description]);
}

/**
 * @param {NodeJS.Module} loaded It exports the function that loads and runs a file: Jest's `testRunner`.
 * @param {(file: TestFile) => void} prepare
 */
function beforeEachFile(loaded, prepare) {
  const [owner, name] = loaded.exports.default ? [loaded.exports, "default"] : [loaded, "exports"];
  intercept(owner, name, (run, _, [, , environment, runtime, path]) => {
    tolerate(() => {
      const isWarmUp = path.startsWith(__dirname);
      if (!isWarmUp) prepare(enterFile(environment, runtime, path));
    });
    return run();
  });
}

/**
 * Each file has its own variables and its own `Math.random`. The fork may come before or after its imports.
 * @param {Environment} environment
 * @param {object} runtime
 * @param {string} path
 * @returns {TestFile}
 */
function enterFile(environment, runtime, path) {
  removePreload(process.env);
  removePreload(environment.global.process.env);
  const { random } = environment.global.Math;
  skipAhead(random);
  return {
    environment,
    runtime,
    path,
    begin() {
      const order = readOrder();
      skipAhead(random);
      return order;
    },
  };
}

module.exports = { adaptCircus, adaptJasmine };
