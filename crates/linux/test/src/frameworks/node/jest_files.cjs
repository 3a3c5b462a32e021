// The adapter of Jest's main process. With several files, runs fork here, where their order can still change.
//
// Jest keeps its cache in `/tmp`, which is empty on the simulated machine. Showing it the user's would let
// each native run change a replay. So this makes up for what the cache saves.
"use strict";

const { readFileSync } = require("fs");
const { createRequire } = require("module");
const { cpus } = require("os");
const { relative } = require("path");
const vm = require("vm");

const { SEPARATOR, arrangeFiles } = require("./ordering.cjs");
const { intercept, tolerate } = require("./patching.cjs");
const { readOrder } = require("./protocol.cjs");

/**
 * @typedef {{path: string, context: Project}} TestFile
 * @typedef {{maxWorkers: number, rootDir: string, testSequencer: string, workerIdleMemoryLimit?: number}} GlobalConfig
 *
 * @typedef {object} Project
 * @property {ProjectConfig} config
 * @property {{getDependencies(path: string): string[] | null}} hasteFS
 * @property {{resolveModule(from: string, name: string): string}} resolver
 *
 * @typedef {object} ProjectConfig
 * @property {string[]} setupFiles
 * @property {string[]} setupFilesAfterEnv
 * @property {string[]} [extraGlobals]
 * @property {string} [snapshotResolver]
 * @property {string} testEnvironment
 * @property {string} testRunner
 */

/** Jest itself starts no workers for this many files, once its cache says that they are fast. */
const MAX_FILES_IN_BAND = 20;
/** That of most runs. The others keep their workers, so files still meet. */
const USUAL_PROCESSORS = 4;
const STOCK_MODULE = /\/node_modules\/jest-(circus|jasmine2|environment-(node|jsdom))\//;
const UNTRANSFORMED = /\/node_modules\/|\.(json|node)$/;
const FILE_WITHOUT_TESTS = `${__dirname}/patching.cjs`;
const COMMON_JS = {
  isInternalModule: false,
  supportsDynamicImport: false,
  supportsExportNamespaceFrom: false,
  supportsStaticESM: false,
  supportsTopLevelAwait: false,
};

let hasReplacedWorkers = false;

/** @param {NodeJS.Module} loaded */
function adaptRunner(loaded) {
  const Runner = loaded.exports.default ?? loaded.exports;
  intercept(Runner.prototype, "runTests", async (run, { _globalConfig: config }, args) => {
    const [files] = args;
    const options = args[args.length - 1];
    if (files?.length > 1) {
      if (tolerate(() => !options.serial && canRunInBand(files, config))) {
        options.serial = true;
        hasReplacedWorkers = true;
      }
      await transformSources(files, config, loaded).catch(() => {});
      if (options.serial) await runEmptyFile(Runner, config, args).catch(() => {});
      args[0] = tolerate(() => arrange(files, config)) ?? files;
    }
    return run();
  });
}

/**
 * Jest kills a worker in which a test has left a server or a timer. Without workers it would wait for ever.
 * @param {NodeJS.Module} loaded
 */
function adaptCore(loaded) {
  const core = { runCLI: loaded.exports.runCLI };
  intercept(core, "runCLI", async (run) => {
    const result = await run();
    return hasReplacedWorkers ? { ...result, globalConfig: { ...result.globalConfig, forceExit: true } } : result;
  });
  // The export is read-only.
  const properties = Object.getOwnPropertyDescriptors(loaded.exports);
  loaded.exports = Object.defineProperties({}, { ...properties, ...Object.getOwnPropertyDescriptors(core) });
}

/**
 * Older versions let `find` list all of `node_modules`, and then ignore it. Later ones set this option themselves.
 * @param {NodeJS.Module} loaded
 */
function adaptCrawler(loaded) {
  intercept(loaded, "exports", (crawl, _, args) => {
    args[0] = { ...args[0], forceNodeFilesystemAPI: true };
    return crawl();
  });
}

/**
 * @param {TestFile[]} files
 * @param {GlobalConfig} config
 */
function canRunInBand(files, config) {
  const hasFlag = process.argv.some((word) => /^(-w|--max-?workers)/i.test(word));
  const hasDefaultWorkers = !hasFlag && config.maxWorkers === USUAL_PROCESSORS - 1 && !config.workerIdleMemoryLimit;
  return hasDefaultWorkers && cpus().length === USUAL_PROCESSORS && files.length <= MAX_FILES_IN_BAND;
}

/**
 * @param {TestFile[]} files
 * @param {GlobalConfig} config
 */
function arrange(files, config) {
  // A test's name does not say where it is, but most titles stand in their file as they are.
  const sources = new Map(files.map((file) => [file, readFileSync(file.path, "utf8")]));
  const order = readOrder();
  if (!config.testSequencer.includes("/@jest/test-sequencer/")) return files;
  return arrangeFiles(
    files,
    order,
    (file) => relative(config.rootDir, file.path),
    (file, test) => test.split(SEPARATOR).every((title) => sources.get(file)?.includes(title)),
  );
}

/**
 * Jest loads most of itself, and jsdom, for its first file. This has it do so before the fork, in a runner
 * that reports to nobody and runs none of the project's code.
 * @param {new (config: object, context: object) => {runTests(...args: unknown[]): Promise<void>}} Runner
 * @param {GlobalConfig} globalConfig
 * @param {[TestFile[], ...unknown[]]} args Those of `runTests`, which has callbacks up to Jest 27.
 */
async function runEmptyFile(Runner, globalConfig, [[{ context }], ...rest]) {
  const { snapshotResolver, testEnvironment, testRunner } = context.config;
  if (snapshotResolver || !STOCK_MODULE.test(testEnvironment) || !STOCK_MODULE.test(testRunner)) return;
  const config = { ...context.config, setupFiles: [], setupFilesAfterEnv: [], snapshotSerializers: [], transform: [] };
  const file = { path: FILE_WITHOUT_TESTS, context: { ...context, config } };
  const withoutCallbacks = rest.map((argument) => (typeof argument === "function" ? async () => {} : argument));
  await new Runner({ ...globalConfig, collectCoverage: false }, {}).runTests([file], ...withoutCallbacks);
}

/**
 * Fills the cache with the project's sources, so that no fork has to compile them.
 * @param {TestFile[]} files
 * @param {GlobalConfig} globalConfig
 * @param {NodeJS.Module} runner
 */
async function transformSources(files, globalConfig, runner) {
  // With `--experimental-vm-modules`, a transform depends on how its file is imported.
  if (vm.SourceTextModule) return;
  const runtime = createRequire(runner.filename).resolve("jest-runtime");
  const { createScriptTransformer, ScriptTransformer } = createRequire(runtime)("@jest/transform");
  for (const project of new Set(files.map((file) => file.context))) {
    const { config } = project;
    const transformer = (await createScriptTransformer?.(config)) ?? new ScriptTransformer(config);
    const options = { ...globalConfig, ...COMMON_JS, extraGlobals: config.extraGlobals ?? [] };
    const tests = files.filter((file) => file.context === project).map((file) => file.path);
    for (const path of withImports([...config.setupFiles, ...config.setupFilesAfterEnv, ...tests], project)) {
      tolerate(() => transformer.transform(path, options));
    }
  }
}

/**
 * @param {string[]} paths
 * @param {Project} project
 */
function withImports(paths, { hasteFS, resolver }) {
  const found = new Set(paths);
  for (const path of found) {
    for (const name of hasteFS.getDependencies(path) ?? []) {
      const imported = tolerate(() => resolver.resolveModule(path, name));
      if (imported?.startsWith("/") && !UNTRANSFORMED.test(imported)) found.add(imported);
    }
  }
  return found;
}

module.exports = { adaptCore, adaptCrawler, adaptRunner };
