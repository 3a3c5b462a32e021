// Each Node of the command loads this first. It waits for a test framework, and gives that its adapter.
"use strict";

const { realpathSync } = require("fs");
const Module = require("module");

/** Older ones cannot parse the other files. */
const OLDEST_NODE = 14;
/** With one of these, this process belongs to a test of another framework, which may check its output. */
const VARIABLES_OF_OTHER_TESTS = ["NODE_TEST_CONTEXT", "PYTEST_CURRENT_TEST", "TAP_CHILD_ID"];

function install() {
  const { intercept, tolerate } = require("./patching.cjs");
  const vitest = /^(.*\/node_modules\/vitest)\/(vitest\.mjs|dist\/cli\.js)$/.exec(mainScript());
  if (vitest) {
    require("./vitest.cjs").adaptMainProcess(vitest[1]);
  } else if (process.env.VITEST) {
    require("./vitest.cjs").adaptWorker();
  } else {
    intercept(Module.prototype, "load", (load, /** @type {NodeJS.Module} */ loaded) => {
      const result = load();
      tolerate(() => adapt(loaded));
      return result;
    });
  }
}

/** @param {NodeJS.Module} loaded */
function adapt(loaded) {
  switch (loaded.filename.split("/node_modules/").pop()) {
    case "@jest/core/build/jest.js":
    case "@jest/core/build/index.js":
      return require("./jest_files.cjs").adaptCore(loaded);
    case "jest-haste-map/build/crawlers/node.js":
      return require("./jest_files.cjs").adaptCrawler(loaded);
    case "jest-runner/build/index.js":
      return require("./jest_files.cjs").adaptRunner(loaded);
    case "jest-circus/runner.js":
    case "jest-circus/build/runner.js":
      return require("./jest_tests.cjs").adaptCircus(loaded);
    case "jest-jasmine2/build/index.js":
      return require("./jest_tests.cjs").adaptJasmine(loaded);
    case "mocha/lib/mocha.js":
    case "mocha/lib/mocha.cjs":
      // A program that uses Mocha as a library may be testing a reporter.
      if (mainScript().includes("/node_modules/mocha/")) require("./mocha.cjs").adapt(loaded.exports);
  }
}

/** If a script has replaced `NODE_OPTIONS`, quorate passes an argument instead. Workers need the variable. */
function restoreVariable() {
  const option = `--require=${__filename}`;
  if (!process.execArgv.includes(option)) return;
  process.execArgv = process.execArgv.filter((argument) => argument !== option);
  process.env.NODE_OPTIONS = `${process.env.NODE_OPTIONS || ""} ${option}`;
}

/** It is empty if there is none, as with `node -e`. */
function mainScript() {
  try {
    return realpathSync.native(process.argv[1]);
  } catch {
    return "";
  }
}

restoreVariable();
const isWithinTest = VARIABLES_OF_OTHER_TESTS.some((name) => name in process.env);
if (parseInt(process.versions.node) >= OLDEST_NODE && !isWithinTest) install();
