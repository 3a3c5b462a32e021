"use strict";
// The page of `quorate crash`: its grid, and the way from there to a failure.
const assert = require("node:assert/strict");
const { spawnSync } = require("node:child_process");
const fs = require("node:fs");
const path = require("node:path");

const NAME = "<img src=x onerror=evil=1>\"&#?";

/**
 * @param {string} program
 * @param {string} folder
 * @param {(url: string) => Promise<import("playwright-core").Page>} open
 */
exports.followSweep = async (program, folder, open) => {
  fs.mkdirSync(folder);
  fs.writeFileSync(path.join(folder, NAME), "pears\napples\n");
  const sweep = spawnSync(program, ["crash", "--", "sort", "-o", NAME, NAME], { cwd: folder, encoding: "utf8" });
  assert.equal(sweep.status, 1, sweep.stderr);

  const page = await open("file://" + path.join(folder, "out/sweep.html"));
  assert.deepEqual(await page.locator("thead th").allTextContents(), ["point", "kill", "ctrl_c", "power_loss", "disk_full", "io_error"]);
  assert.equal(await page.locator("img").count(), 0, "no name of a file becomes markup");
  await page.setViewportSize({ width: 390, height: 800 });
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= window.innerWidth), "on a phone only the grid scrolls");
  await page.locator("tr", { hasText: `write ${NAME}` }).locator("a.failed").first().click();
  await page.waitForURL(/sort-\d+\/index\.html$/);
  assert.ok((await page.innerText("body")).includes(NAME), "a square leads to its failure");
};
