// The adapter of Vitest. With several files runs fork in the main process, and with one in its worker.
"use strict";

const fs = require("fs");
const { relative } = require("path");
const { pathToFileURL } = require("url");
const vm = require("vm");

const { SEPARATOR, arrangeFiles, arrangeTests, sortedBy } = require("./ordering.cjs");
const { intercept, tolerate } = require("./patching.cjs");
const { readOrder, removePreload, report } = require("./protocol.cjs");
const { skipAhead } = require("./random.cjs");

/**
 * @typedef {{config: {root: string}}} Project
 * @typedef {{project?: Project, moduleId?: string} & [Project, string]} TestFile Vitest 1 has only the pair.
 * @typedef {{current?: Task}} WorkerState
 *
 * @typedef {object} Task A file, a suite or a test.
 * @property {string} name
 * @property {string} mode
 * @property {string} [filepath] Only a file has one.
 * @property {string} [projectName]
 * @property {boolean} [concurrent]
 * @property {boolean} [shuffle]
 * @property {Task[]} [tasks]
 * @property {{state: string, duration?: number, errors?: unknown[]}} [result]
 */

const { readFileSync } = fs;

const RESULTS_CACHE = /\/node_modules\/\.(vite\/)?vitest\/(\w+\/)?results\.json$/;
/** With colors, Vitest prints the name of a project between spaces instead of bars. */
const COLORED_PROJECT = /^ (.+?) {2}/;

/** @type {WeakSet<WorkerState>} */
const watchedStates = new WeakSet();
/** @type {WeakMap<Task, string>} */
const names = new WeakMap();
/** @type {Set<Task>} */
const runningTests = new Set();

/** @type {import("./ordering.cjs").Tree<Task>} */
const TREE = {
  nameOf: (task) => names.get(task) ?? task.name,
  childrenOf: (task) => task.tasks,
  reorder(suite, tasks) {
    // Concurrent tests overlap only with their neighbours, so a test between them keeps them apart.
    if (new Set(tasks.map((task) => Boolean(task.concurrent))).size === 1) suite.tasks = tasks;
  },
  skip: (task) => (task.mode = "skip"),
  isSequence: (suite) => suite.shuffle === false || mentionsSequential(suite),
};

/** @param {string} folder That of Vitest's package. */
function adaptMainProcess(folder) {
  // Vitest orders files by their last results. Each native run rewrites those, and would change a replay.
  intercept(fs, "existsSync", (exists, _, [path]) => !RESULTS_CACHE.test(String(path)) && exists());
  // Vitest imports the same modules, and starts Vite before it sorts any files.
  import(pathToFileURL(`${folder}/dist/node.js`).href)
    .then(({ BaseSequencer }) => {
      intercept(BaseSequencer.prototype, "sort", async (sort, sequencer) => {
        const files = await sort();
        const mayArrange = sequencer.constructor === BaseSequencer && files.length > 1;
        return (mayArrange && tolerate(() => arrange(files))) || files;
      });
    })
    .catch(() => {});
}

/** @param {TestFile[]} files */
function arrange(files) {
  const arranged = arrangeFiles(files, readOrder(), fileName, (file, test) => test.includes(fileName(file)));
  const projects = files.map(projectOf);
  return sortedBy(arranged, (file) => projects.indexOf(projectOf(file)));
}

/** @param {TestFile} file */
function projectOf(file) {
  return file.project ?? file[0];
}

/** @param {TestFile} file */
function fileName(file) {
  return relative(projectOf(file).config.root, file.moduleId ?? file[1]);
}

/** Vitest's own modules cannot be patched. But it evaluates each test file with `vm`, and has set its state by then. */
function adaptWorker() {
  const { runInContext } = vm;
  intercept(vm, "runInThisContext", (run) => {
    tolerate(() => watch(globalThis));
    return run();
  });
  intercept(vm, "runInContext", (run, _, [, context]) => {
    tolerate(() => "__vitest_worker__" in context && watch(runInContext("globalThis", context)));
    return run();
  });
}

/**
 * Vitest sets `current` whenever a file, a suite or a test begins or ends.
 * @param {{__vitest_worker__?: WorkerState, Math: Math}} globals
 */
function watch({ __vitest_worker__: state, Math: { random } }) {
  if (!state || watchedStates.has(state)) return;
  watchedStates.add(state);
  removePreload(process.env);
  let { current } = state;
  Object.defineProperty(state, "current", {
    configurable: true,
    enumerable: true,
    get: () => current,
    set(task) {
      current = task;
      tolerate(reportEndedTests);
      if (task) tolerate(() => enter(task, random));
    },
  });
}

/**
 * @param {Task} task
 * @param {() => number} random
 */
function enter(task, random) {
  if (!task.tasks) {
    runningTests.add(task);
    report("start", TREE.nameOf(task));
  } else if (task.filepath && task.tasks.length > 0 && !names.has(task)) {
    assignNames(task, task.projectName ? `|${task.projectName}| ${task.name}` : task.name);
    const { shuffle, only } = readOrder();
    skipAhead(random);
    const order = { shuffle, only: only && only.map((name) => name.replace(COLORED_PROJECT, "|$1| ")) };
    arrangeTests(TREE, task, order, () => task.filepath);
  }
}

/**
 * @param {Task} task
 * @param {string} name
 */
function assignNames(task, name) {
  names.set(task, name);
  // Such a test never becomes the current one.
  if (!task.tasks && (task.mode === "skip" || task.mode === "todo")) report("skip", name);
  for (const child of task.tasks ?? []) assignNames(child, name + SEPARATOR + child.name);
}

/**
 * Vitest does not keep the mark of `describe.sequential`, so all of such a file stays as it is.
 * @param {Task} task
 */
function mentionsSequential({ filepath }) {
  const mark = /\.sequential\b|\bsequential["']?\s*:\s*true/;
  return filepath !== undefined && mark.test(readFileSync(filepath, "utf8"));
}

function reportEndedTests() {
  for (const test of runningTests) {
    const state = test.result?.state;
    // Before it has a duration, it may still be retried.
    if (state === "skip" || test.result?.duration !== undefined) {
      runningTests.delete(test);
      // A test that passes keeps the errors of its earlier attempts.
      const error = test.result?.errors?.[0];
      if (state === "fail" || (state === "pass" && error)) report("fail", TREE.nameOf(test), error);
      if (state !== "fail") report(state === "pass" ? state : "skip", TREE.nameOf(test));
    }
  }
}

module.exports = { adaptMainProcess, adaptWorker };
