"use strict";
// The measurements on a campaign's page, and the way from a point to its run.
const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const path = require("node:path");

const SCENARIO = path.join(__dirname, "../../sim-scenarios/questions/failover.toml");

/**
 * Runs the first command of docs/guides/measure.md, and returns the address of its page.
 * @param {string} program
 * @param {string} folder
 * @param {number} runs
 */
function compareFailovers(program, folder, runs) {
  const quorate = (/** @type {string[]} */ ...words) => execFileSync(program, words, { cwd: folder, stdio: "ignore" });
  quorate("sim", SCENARIO, "--runs-per-scenario", String(runs), "--from", "1", "--out", "failover",
    "--vary", "cluster.members=3,5,7", "--vary", "cluster.election_timeout=100ms,300ms");
  quorate("view", "failover", "--out", "failover.html");
  return "file://" + path.join(folder, "failover.html");
}

/**
 * @param {string} program
 * @param {string} folder
 * @param {(url: string) => Promise<import("playwright-core").Page>} open
 */
async function followPoint(program, folder, open) {
  const page = await open(compareFailovers(program, folder, 2));
  assert.equal(await page.locator(".run:visible").count(), 0);
  await page.locator("svg a").last().click();
  const command = await page.innerText(".run:visible");
  assert.match(command, /quorate steer .*failover\.toml\+cluster\.members=7\+cluster\.election_timeout=300ms.* --seed [12]/, "a point leads to its run");
}

module.exports = { compareFailovers, followPoint };
