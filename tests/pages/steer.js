"use strict";
// Steers a cluster with a planted mistake into a stale read, using only the page.
const assert = require("node:assert/strict");
const { spawn, spawnSync } = require("node:child_process");
const { once } = require("node:events");
const fs = require("node:fs");
const { isReady } = require("./browser.js");

/** @typedef {import("playwright-core").Page} Page */

const LONG_SCENARIO = `about = "Too long to show whole."
cluster = { members = 3, clients = 5 }
phases = { fault_time = "20s" }
workload = { keys = 4, think = "1ms..30ms" }
`;

/**
 * Starts `quorate steer`, and stops it after `use`.
 * @param {string} program
 * @param {string} folder
 * @param {string[]} words
 * @param {(url: string) => Promise<void>} use
 */
async function withServer(program, folder, words, use) {
  const server = spawn(program, ["steer", ...words], { cwd: folder, stdio: ["ignore", "pipe", "inherit"] });
  try {
    await use(String(await once(server.stdout, "data")).match(/http:\S+/)[0]);
  } finally {
    server.kill();
  }
}

/**
 * Presses a button, and waits until the run has been repeated.
 * @param {Page} page
 * @param {string} name
 */
async function press(page, name) {
  await page.getByRole("button", { name, exact: true }).first().click();
  await page.waitForSelector("body[aria-busy=false]");
}

/**
 * Writes a key, isolates a follower, writes the key again, and reads it from that follower.
 * @param {Page} page
 */
async function provokeStaleRead(page) {
  const choose = (/** @type {string} */ row) => page.locator(`.member[data-member]:has(${row}) .name`).first().click();
  const put = async () => {
    await choose(".role.leader");
    await press(page, "put");
    await page.locator(".done button:has-text('ok ')").first().click();
  };
  await put();
  // The followers hear of the commit.
  for (let changes = 0; changes < 6; changes++) await page.keyboard.press("ArrowDown");
  await choose(".role:text-is('follower')");
  await press(page, "isolate");
  await put();
  assert.equal(await page.textContent("#headline"), "no violation");
  await choose(".role:text-is('follower')");
  await press(page, "get");
}

/**
 * @param {string} program
 * @param {string} folder
 * @param {(url: string, viewport?: {width: number, height: number}) => Promise<Page>} open
 */
async function steer(program, folder, open) {
  await withServer(program, folder, ["--mistake", "stale-read"], async (url) => {
    const page = await open(url);
    await isReady(page);
    const placeOfControls = () => page.locator(".steering fieldset").boundingBox();
    const before = await placeOfControls();
    await provokeStaleRead(page);
    assert.deepEqual(await placeOfControls(), before, "a new verdict moves no control");
    assert.match(await page.textContent("#headline"), /^a read of k0 /);
    assert.match(await page.textContent(".operations .wrong"), /get k0 → k0 = v1 /, "it has read the first value");
    assert.equal(await page.locator(".network .cut").count(), 4, "the follower's links are drawn as cut");
    assert.ok(await page.locator("#reasons").evaluate((it) => it.scrollHeight <= it.clientHeight), "no reason is clipped");

    await press(page, "save");
    const repro = (await page.textContent(".steering code")).split(" ").at(-1);
    const replay = spawnSync(program, ["replay", repro], { cwd: folder, encoding: "utf8" });
    assert.equal(replay.status, 1, replay.stderr);
    assert.match(replay.stdout, /^trace +the same/m, "the command line repeats the run");

    const saved = await open(`file://${folder}/${repro.replace("repro.toml", "index.html")}`);
    await isReady(saved);
    assert.match(await saved.textContent(".now.wrong:visible"), /answers client \d+ with “k0 = v1 /, "its page opens on the wrong answer");
    const wrong = await saved.textContent(".now");
    await saved.keyboard.press("b");
    await saved.waitForFunction((text) => document.querySelector(".now").textContent !== text, wrong);
    await saved.keyboard.press("x");
    assert.equal(await saved.textContent(".now"), wrong, "it plays backwards, and finds the violation again");

    await page.keyboard.press(" ");
    assert.ok(await page.isVisible(".player >> text=pause"), "Space plays, and presses no button");
    await page.keyboard.press(" ");
    await page.keyboard.press("x");
    await press(page, "undo");
    assert.equal(await page.textContent("#headline"), "no violation");
    await page.click("text=Inside the member");
    await page.waitForSelector("text=/Keys: k0 = v1 /");
  });

  await withServer(program, folder, [], async (url) => {
    const page = await open(url);
    await isReady(page);
    await press(page, "drop");
    await page.getByLabel("Member", { exact: true }).selectOption("n0");
    await page.getByLabel("Other member").selectOption("n3");
    await press(page, "replace by other");
    await page.locator(".now").click();
    for (let jumps = 0; jumps < 200 && !(await page.isVisible(".flag:text-is('joint')")); jumps++) await page.keyboard.press("ArrowDown");
    assert.match(await page.textContent(".logs"), /old n0 n1 n2 → new n1 n2 n3/, "both halves of a joint configuration show");
  });

  await withServer(program, folder, [], async (url) => {
    const page = await open(url);
    await isReady(page);
    await damageEachLog(page);
    await clickQuickly(page);
    await keepTheStep(page);
  });
  await withServer(program, folder, ["crash-loop", "--seed", "1"], (url) => editInTwoTabs(open, url));
  await withServer(program, folder, ["crash-loop", "--seed", "1", "--mistake", "forgotten-vote"], async (url) => {
    const page = await open(url);
    await isReady(page);
    await page.keyboard.press("End");
    assert.ok(await page.getByRole("button", { name: "crash", exact: true }).isDisabled(), "nothing follows a violation");
  });
  fs.writeFileSync(`${folder}/long.toml`, LONG_SCENARIO);
  await withServer(program, folder, ["long.toml", "--seed", "1"], async (url) => moveTheWindow(await open(url)));
}

/** @param {Page} page */
async function moveTheWindow(page) {
  await isReady(page);
  const step = async () => Number((await page.textContent(".now time")).split("step ")[1]);
  const slider = page.getByLabel("Step", { exact: true });
  const frames = Number(await slider.getAttribute("max"));
  await slider.fill(String(frames - 150));
  const far = await step();
  await page.waitForFunction((before) => Number(document.querySelector("input[type=range]").max) < before / 2, frames);
  await page.waitForSelector("body[aria-busy=false]");
  assert.ok(far > frames && Math.abs(await step() - far) < 10, "the picture stays where it is, beyond the first window");
  await press(page, "put");
  assert.match(await page.textContent(".done"), /put k0.*ok /);
  const before = await step();
  await page.keyboard.press("ArrowRight");
  assert.equal(await step(), before + 1, "and has each step there");
}

/** @param {Page} page */
async function damageEachLog(page) {
  for (const member of ["n0", "n1", "n2"]) {
    const step = await page.getByLabel("Step", { exact: true }).inputValue();
    await page.getByLabel("Member", { exact: true }).selectOption(member);
    await press(page, "damage log");
    const row = page.locator(`.member[data-member]:has(.name:text-is('${member}'))`);
    for (let jumps = 0; jumps < 200 && !(await row.locator(".flag:text-is('in doubt')").count()); jumps++) await page.keyboard.press("ArrowDown");
    assert.ok(await row.locator(".entry.doubted").first().isVisible(), `${member} finds the damage`);
    assert.doesNotMatch(await row.textContent(), /spare/);
    await press(page, "undo");
    await page.getByLabel("Step", { exact: true }).fill(step);
  }
}

/** @param {Page} page */
async function clickQuickly(page) {
  await page.evaluate(() => {
    const buttons = [...document.querySelectorAll("button")];
    for (const name of ["pause", "put", "save"]) buttons.find((button) => button.textContent === name).click();
  });
  await page.waitForSelector("body[aria-busy=false]");
  assert.equal(await page.locator(".done li").count(), 2, "no click is lost");
  assert.match(await page.textContent(".steering output"), /^saved/);
}

/** @param {Page} page */
async function keepTheStep(page) {
  const duration = page.getByLabel("Duration");
  await duration.click();
  await page.keyboard.press("Escape");
  const before = await page.textContent(".now");
  await page.keyboard.press("ArrowDown");
  const after = await page.textContent(".now");
  assert.notEqual(after, before, "after a choice, the arrow keys step");
  assert.equal(await duration.inputValue(), "1 s");
  await page.waitForTimeout(300);
  await page.reload();
  await isReady(page);
  assert.equal(await page.textContent(".now"), after, "a reload keeps the step");
}

/**
 * @param {(url: string) => Promise<Page>} open
 * @param {string} url
 */
async function editInTwoTabs(open, url) {
  const tabs = [await open(url), await open(url)];
  const planned = (/** @type {Page} */ page) => page.locator("details:has-text('Planned faults') li");
  for (const page of tabs) await isReady(page);
  for (const page of tabs) {
    await page.click("text=Planned faults");
    await planned(page).first().getByText("remove").click();
    await page.waitForSelector("body[aria-busy=false]");
  }
  assert.match(await tabs[1].textContent(".steering output"), /has changed/, "the second tab is refused");
  assert.deepEqual(await planned(tabs[1]).allTextContents(), await planned(tabs[0]).allTextContents(), "and catches up");
}

module.exports = { provokeStaleRead, steer, withServer };
