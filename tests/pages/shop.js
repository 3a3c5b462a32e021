"use strict";
// A real failure of `quorate run`, with its twin.
const assert = require("node:assert/strict");
const { spawnSync } = require("node:child_process");
const fs = require("node:fs");
const path = require("node:path");

/**
 * Runs the shop until it charges an order twice, and returns the failure's folder.
 * @param {string} program
 * @param {string} out
 */
exports.findDoubleCharge = (program, out) => {
  const words = ["run", "shop.toml", "--from", "1", "--max-failures", "1", "--jobs", "1", "--out", out];
  const { status, stdout, stderr } = spawnSync(program, words, { cwd: path.join(__dirname, "shop"), encoding: "utf8" });
  assert.equal(status, 1, stdout + stderr);
  const folders = fs.readdirSync(out).map((name) => path.join(out, name));
  return folders.find((folder) => fs.existsSync(path.join(folder, "failure.json")));
};
