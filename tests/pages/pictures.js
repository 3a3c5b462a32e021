"use strict";
// Makes the pictures in docs/images: node pictures.js PROGRAM WORK [GROUP…]
// WORK is a scratch folder with the files of the tutorial on fsync. `tests/pages/run pictures` prepares it.
const assert = require("node:assert/strict");
const { execFileSync, spawnSync } = require("node:child_process");
const fs = require("node:fs");
const path = require("node:path");
const { launch, isReady } = require("./browser.js");
const { compareFailovers } = require("./figures.js");
const { findDoubleCharge } = require("./shop.js");
const { provokeStaleRead, withServer } = require("./steer.js");

/** @typedef {import("playwright-core").Page} Page */

const IMAGES = path.join(__dirname, "../../docs/images");
// Little wider than the text of the README and of the book, so that the letters stay legible there.
const WIDTH = 1100;
const GROUPS = { concepts, tutorial, shop, sim, questions };

const program = path.resolve(process.argv[2]);
const work = path.resolve(process.argv[3]);

/** @param {string[]} chosen */
async function main(chosen) {
  const all = Object.keys(GROUPS);
  assert.ok(chosen.every((name) => all.includes(name)), `the groups are: ${all.join(", ")}`);
  const browser = await launch();
  const page = await browser.newPage({ deviceScaleFactor: 1.5 });
  for (const name of chosen.length > 0 ? chosen : all) await GROUPS[name](page);
  await browser.close();
}

function concepts() {
  for (const name of ["concepts", "store"]) {
    execFileSync("dot", ["-Tsvg", "-o", `${name}.svg`, `${name}.dot`], { cwd: IMAGES });
  }
}

/** @param {Page} page */
async function tutorial(page) {
  // The tutorial shows the output of Debian's Python.
  expectFailure(["run", "store.toml", "--from", "1", "--max-failures", "1"], { ...process.env, PATH: "/usr/bin:/bin" });
  const failure = fs.readdirSync(path.join(work, "out")).find((name) => name.startsWith("store-"));
  await shootCause(page, path.join(work, "out", failure), "failure.png");
}

/** @param {Page} page */
async function shop(page) {
  await shootCause(page, findDoubleCharge(program, path.join(work, "shop")), "two-runs.png");
}

/**
 * Planted bugs of the store.
 * @param {Page} page
 */
async function sim(page) {
  expectFailure(["sim", "power-loss", "--seed", "1", "--mistake", "stale-read", "--out", "sim"]);
  await load(page, path.join(work, "sim/power-loss+stale-read-1"), 600);
  await shoot(page, "stale-read.png");

  expectFailure(["sim", "crash-loop", "--seed", "1", "--mistake", "forgotten-vote", "--out", "sim"]);
  const failure = path.join(work, "sim/crash-loop+forgotten-vote-1");
  await load(page, failure, 560);
  await shoot(page, "a-failing-seed.png");

  // The run as it was found, with all its faults and clients.
  expectFailure(["replay", path.join(failure, "repro-full.toml"), "--out", "whole"]);
  await load(page, path.join(work, "whole"), 760);
  await page.click("#views >> text=Timeline");
  await shoot(page, "a-run.png");

  await withServer(program, work, ["--mistake", "stale-read"], async (url) => {
    await page.setViewportSize({ width: 1200, height: 900 });
    await page.goto(url);
    await isReady(page);
    await provokeStaleRead(page);
    await page.getByRole("button", { name: "to the violation" }).click();
    await shoot(page, "steer.png");
  });
}

/**
 * The answers of the guides to stories and measurements.
 * @param {Page} page
 */
async function questions(page) {
  const root = path.join(__dirname, "../..");
  const env = { ...process.env, QUORATE_OUT: path.join(work, "stories") };
  execFileSync("cargo", ["test", "--locked", "--test", "stories", "minority"], { cwd: root, env });
  await load(page, path.join(work, "stories/minority-1"), 560);
  // The new leader has committed its write, and the partition still lasts.
  while (!(await page.isVisible(".entry.committed:has-text('k1')"))) await page.keyboard.press("ArrowDown");
  await shoot(page, "story.png");

  await page.goto(compareFailovers(program, work, 10));
  await page.locator("h3:has-text('Outage') + svg, h3:has-text('Outage') + * svg").first().screenshot({ path: path.join(IMAGES, "failover.png") });
}

/**
 * @param {string[]} words
 * @param {NodeJS.ProcessEnv} env
 */
function expectFailure(words, env = process.env) {
  const { status, stdout, stderr } = spawnSync(program, words, { cwd: work, env, encoding: "utf8" });
  assert.equal(status, 1, `expected a failure of: quorate ${words.join(" ")}\n${stdout}${stderr}`);
}

/**
 * A failure's page as it opens, in a window that is just tall enough for its rows.
 * @param {Page} page
 * @param {string} folder
 * @param {string} name
 */
async function shootCause(page, folder, name) {
  const ample = 2000;
  await load(page, folder, ample);
  const scroller = await page.locator("#scroller").boundingBox();
  const lastRow = await page.locator("#rows li").last().boundingBox();
  const unused = scroller.y + scroller.height - (lastRow.y + lastRow.height);
  await load(page, folder, Math.ceil(ample - unused) + 12);
  await shoot(page, name);
}

/**
 * @param {Page} page
 * @param {string} folder
 * @param {number} height
 */
async function load(page, folder, height) {
  await page.setViewportSize({ width: WIDTH, height });
  await page.goto("file://" + path.join(folder, "index.html"));
  await isReady(page);
}

/**
 * @param {Page} page
 * @param {string} name
 */
async function shoot(page, name) {
  await page.waitForTimeout(500); // A canvas does not say when it has been drawn.
  await page.screenshot({ path: path.join(IMAGES, name) });
}

main(process.argv.slice(4));
