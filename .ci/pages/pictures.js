"use strict";
// node pictures.js PROGRAM RUN FOLDER: the pictures of README.md and docs/internals/debugging-a-seed.md, of a failing seed's
// folder, and that of the shop's double charge beside its twin.
const { execFileSync, spawn } = require("node:child_process");
const path = require("node:path");
const { launch, isReady } = require("./browser.js");
const { findDoubleCharge } = require("./shop.js");

(async () => {
  const [program, run, folder] = process.argv.slice(2).map((name) => path.resolve(name));
  const browser = await launch();
  const page = await browser.newPage({ viewport: { width: 1200, height: 880 } });
  await page.goto("file://" + path.join(run, "index.html"));
  await isReady(page);
  await page.screenshot({ path: path.join(folder, "a-failing-seed.png") });
  // The same as it was found, with all its faults and clients.
  const whole = path.join(run, "whole");
  try {
    execFileSync(program, ["replay", path.join(run, "repro-full.toml"), "--out", whole], { stdio: "ignore" });
  } catch {
    // It fails: that is what it is there for.
  }
  await page.goto("file://" + path.join(whole, "index.html"));
  await isReady(page);
  await page.setViewportSize({ width: 1200, height: 760 });
  await page.click("#views >> text=Time line");
  await page.waitForTimeout(500);
  await page.screenshot({ path: path.join(folder, "a-run.png") });
  const server = spawn(program, ["view", run, "--serve"], { stdio: ["ignore", "pipe", "ignore"] });
  const said = await new Promise((resolve) => server.stdout.once("data", resolve));
  await page.setViewportSize({ width: 1200, height: 900 });
  await page.goto(String(said).match(/http:\S+/)[0]);
  await isReady(page.frames()[1]);
  await page.click("text=next fault");
  await page.waitForSelector("article");
  await page.waitForTimeout(500);
  await page.screenshot({ path: path.join(folder, "step-by-step.png") });
  server.kill();
  await page.setViewportSize({ width: 1280, height: 1000 });
  await page.goto("file://" + path.join(findDoubleCharge(program, path.join(run, "shop")), "index.html"));
  await isReady(page);
  await page.screenshot({ path: path.join(folder, "two-runs.png") });
  await browser.close();
})();
