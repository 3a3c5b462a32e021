#!/usr/bin/env node
// Runs the executable of the package quorate-linux-x64, and ends as that does.
//
// package.json names that package only in `peerDependenciesMeta`. npm would look any dependency up in the registry,
// even an optional peer, and there the name is not ours.
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { constants } from "node:os";

/**
 * A terminal sends ^C to both processes. quorate counts two signals in quick succession as one.
 * @type {NodeJS.Signals[]}
 */
const FORWARDED_SIGNALS = ["SIGHUP", "SIGINT", "SIGQUIT", "SIGTERM"];
const VERSION = "@VERSION@";
const INSTALL = `npm install --save-optional ./quorate-linux-x64-${VERSION}.tgz`;
const require = createRequire(import.meta.url);

/**
 * @param {string} problem
 * @param {string} remedy
 * @returns {never}
 */
function refuse(problem, remedy) {
  console.error(`error: ${problem}\nhelp:  ${remedy}`);
  process.exit(2);
}

/** @returns {string} */
function findExecutable() {
  if (process.platform !== "linux" || process.arch !== "x64") {
    refuse(
      `quorate needs Linux on x86-64, and this is ${process.platform} on ${process.arch}`,
      "run it in your CI, or on a remote or virtual x86-64 Linux machine",
    );
  }
  if (installedVersion() !== VERSION) {
    refuse(`the package with the executable of quorate ${VERSION} is missing`, `install its file: ${INSTALL}`);
  }
  return require.resolve("quorate-linux-x64/bin/quorate");
}

/** @returns {string | undefined} */
function installedVersion() {
  try {
    return JSON.parse(readFileSync(require.resolve("quorate-linux-x64/package.json"), "utf8")).version;
  } catch {
    return undefined;
  }
}

/** @param {NodeJS.Signals} signal */
function endBy(signal) {
  // This is the code of a shell, for the signals that Node ignores.
  process.exitCode = 128 + constants.signals[signal];
  process.removeAllListeners(signal);
  // SIGUSR1 would start Node's debugger.
  if (signal !== "SIGUSR1") process.kill(process.pid, signal);
}

for (const signal of FORWARDED_SIGNALS) {
  process.on(signal, () => child.kill(signal));
}
const child = spawn(findExecutable(), process.argv.slice(2), { stdio: "inherit" });
child.on("error", (error) => refuse(`cannot start quorate: ${error.message}`, `install it again: ${INSTALL}`));
child.on("exit", (code, signal) => (signal ? endBy(signal) : process.exit(code)));
