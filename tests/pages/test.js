"use strict";
// node test.js PROGRAM: pages of several histories and runs, and a steered cluster, as somebody uses them.
const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");
const { launch, isReady } = require("./browser.js");
const { followPoint } = require("./figures.js");
const { findDoubleCharge } = require("./shop.js");
const { steer } = require("./steer.js");
const { followSweep } = require("./sweep.js");

const program = path.resolve(process.argv[2]);
const folder = fs.mkdtempSync(path.join(os.tmpdir(), "pages-"));
const quorate = (...words) => execFileSync(program, words, { cwd: folder, stdio: ["ignore", "pipe", "ignore"], encoding: "utf8" });
const file = (name) => path.join(folder, name);

// Names that would do something if they were taken for more than text.
const EVIL = "<script>window.evil = 1</script>\"'&\u202e\u0007";
const LONG_LINE = `${"word ".repeat(2000)}the end of a long line`;
const lines = [
  { format: "quorate-history", version: 1, model: "register", source: {} },
  { time: 10, client: 1, id: 1, type: "invoke", op: { f: "write", key: EVIL, value: EVIL } },
  { time: 20, client: 1, id: 1, type: "ok", result: {} },
  { time: 22, client: 1, id: 2, type: "invoke", op: { f: "write", key: EVIL, value: "<img src=x onerror=evil=1>" } },
  { time: 24, client: 1, id: 2, type: "ok", result: {} },
  { time: 25, type: "note", note: EVIL },
  { time: 30, client: 2, id: 3, type: "invoke", op: { f: "read", key: EVIL } },
  { time: 1_040, client: 2, id: 3, type: "ok", result: { value: EVIL } },
  { time: 1_050, client: 2, id: 4, type: "invoke", op: { f: "read", key: "other" } },
  { time: 1_060, client: 2, id: 4, type: "ok", result: { value: null } },
];

// A run of real processes: a write that is never synced, much routine, a loss of power, and a stale read.
function writeProcesses(name) {
  const events = [], history = [lines[0]];
  const step = (node, event, more = {}) => events.push({ time: events.length * 1e3, step: events.length, node, event, ...more });
  const send = (to, message) => {
    const from = events.at(-1), number = events.length;
    from.sent = [{ to, number, message }];
    step(to, "message", { from: from.node, number });
  };
  const ask = (id, op, result, disk = []) => {
    history.push({ time: events.length * 1e3, client: 0, id, type: "invoke", op });
    step(2, "operation", { id });
    send(0, EVIL);
    events.at(-1).disk = disk;
    history.push({ time: events.length * 1e3, client: 0, id, type: "ok", result });
    send(2, "+OK");
  };
  const idle = (rounds) => {
    for (let round = 0; round < rounds; round++) {
      step(0, "timer", { output: [{ stdout: `round ${round}` }] });
      send(1, "PING");
      send(0, "PONG");
    }
  };
  for (const node of [0, 1, 2]) step(node, "boot", { incarnation: 1, name: node === 1 ? EVIL : undefined });
  const write = { action: "write", path: "data/<b>log", offset: 0, bytes: 9 };
  ask(1, { f: "write", key: "x", value: 1 }, {}, [write]);
  idle(25_000);
  step(0, "power_loss", { disk: [{ ...write, fate: "lost" }] });
  step(0, "boot", { incarnation: 2, output: [{ stderr: `the log is empty ${EVIL}` }, { stdout: LONG_LINE }] });
  idle(25_000);
  ask(2, { f: "read", key: "x" }, { value: null });
  fs.mkdirSync(file(name));
  for (const [part, all] of [["trace", events], ["history", history]]) {
    fs.writeFileSync(file(`${name}/${part}.jsonl`), all.map((line) => JSON.stringify(line)).join("\n"));
  }
}

const box = (page, selector) => page.locator(selector).first().boundingBox();
const texts = (page, selector) => page.locator(selector).allTextContents();

// The page of the shop's double charge.
async function compareRuns(page) {
  const [, order] = (await page.textContent("#finding")).match(/order (\d) was charged \d times/);
  assert.match((await texts(page, "#lanes h2")).join("\n"), /Failing run\n.*Passing run without “\w/, "it opens on both runs");
  const frame = await box(page, "#scroller");
  const parting = await box(page, ".parting");
  assert.ok(parting.y >= frame.y && parting.y < frame.y + frame.height, "where they part");

  await page.click("#views >> text=All differences");
  const request = `worker → payments: POST /charges {"order": ${order}}`;
  const extra = await texts(page, ".side-0.only");
  assert.ok(extra.some((text) => text.startsWith(`+${request} → 201`)), `the second charge is one row, with a sign: ${extra}`);
  assert.equal(await page.locator(".cell[data-row]:not(.only)").count(), 0, "and what both runs do is left out");
  assert.ok(await page.locator("#arrows .request + .answer").count(), "a request and its answer have an arrow each");

  await page.click("#views >> text=All events");
  const times = (await texts(page, "#rows li:not(.banner) time")).map(Number);
  assert.deepEqual(times, times.toSorted((one, other) => one - other), "both runs follow one clock");
  assert.equal(await page.locator(".packet-sent").count(), 0, "packets are hidden");
  await page.check("#packets");
  assert.ok(await page.locator(".packet-sent").count(), "unless one asks for them");
  await page.uncheck("#packets");
  await page.click("#lanes .side-0 >> text=payments");
  assert.doesNotMatch(await page.textContent("#rows"), /→ orders/, "a lane's name limits the view to its machine");
  await page.click("#all-lanes");

  for (const width of [800, 1280]) {
    await page.setViewportSize({ width, height: 800 });
    await page.evaluate(() => new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve))));
    assert.ok(await page.evaluate(() => document.getElementById("diagram").scrollWidth <= innerWidth), `both fit in ${width} px`);
  }
  const name = await box(page, "#lanes .side-0 .lane:text-is('payments')");
  const line = await box(page, ".side-0.output p:has-text('charged order')");
  assert.ok(Math.abs(line.x - (name.x + name.width / 2)) < 10, "a machine's output begins at its lane");
}

async function searchBothRuns(page) {
  await page.keyboard.press("/");
  await page.keyboard.type("→ ORDERS: post");
  const [, count] = (await page.textContent("#shown")).match(/^(\d+) found \(.*[1-9]\d* failing, [1-9]\d* passing\)$/);
  await page.keyboard.press("Enter");
  assert.match(await page.textContent("#shown"), /^1 of /);
  assert.equal((await texts(page, "[aria-current] mark")).join(""), "→ orders: POST", "the match is marked");
  await page.keyboard.press("Shift+Enter");
  assert.ok((await page.textContent("#shown")).startsWith(`${count} of ${count} `), "before the first comes the last");
  await page.click(".cell.side-1:has(mark)");
  const chosen = await page.textContent("#chosen");
  assert.match(page.url(), /#passing-step-\d+$/, "a step of the passing run has a link");
  await page.reload();
  await isReady(page);
  assert.equal(await page.textContent("#chosen"), chosen, "which leads to it");
  await page.keyboard.press("ArrowDown");
  assert.notEqual(await page.textContent("#chosen"), chosen, "the arrow keys choose a row");
}

(async () => {
  const browser = await launch();
  const complaints = [];
  const open = async (url, viewport = { width: 1440, height: 900 }) => {
    const page = await browser.newPage({ viewport });
    page.on("pageerror", (error) => complaints.push(String(error)));
    // The page itself says why an edit was refused.
    page.on("console", (message) => message.type() === "error" && !message.location().url.includes("/edit?") && complaints.push(message.text()));
    await page.goto(url);
    return page;
  };
  const view = async (what, name, size) => {
    quorate("view", what, "--out", file(name));
    const page = await open("file://" + file(name), size);
    await isReady(page);
    return page;
  };

  fs.writeFileSync(file("evil.jsonl"), lines.map((line) => JSON.stringify(line)).join("\n"));
  let page = await view("evil.jsonl", "evil.html", { width: 390, height: 800 });
  assert.equal(await page.evaluate(() => window.evil), undefined, "no text becomes markup");
  assert.match(await page.textContent("#headline"), /^A read of .* had been written/, "it says what is wrong");
  assert.ok((await page.locator("#forcing button").count()) >= 2, "with the operations that show it");
  await page.click("#forcing button.wrong");
  assert.match(await page.textContent("#detail"), /^#3 · client 2 · line 7/);
  assert.match(page.url(), /#op-3$/, "each operation has a link");
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "it fits on a phone");
  await page.goto("file://" + file("evil.html") + "#op-4");
  await page.reload();
  await isReady(page);
  assert.match(await page.textContent("#detail"), /^#4 /, "and the link leads there");

  const key = JSON.stringify("<img src=x onerror=evil=1>");
  const transactions = [`[:r ${key} []] [:append 2 1]`, `[:r 2 []] [:append ${key} 1]`, "[:append 3 1] [:r 4 [1]]", "[:append 4 1] [:r 3 [1]]"];
  const events = ["invoke", "ok"].flatMap((type) => transactions.map((value, at) => `{:process ${at} :type :${type} :f :txn :value [${value}]}`));
  fs.writeFileSync(file("cycles.edn"), events.join("\n"));
  page = await view("cycles.edn", "cycles.html", { width: 390, height: 800 });
  assert.deepEqual(await page.locator("#anomalies h2:visible").allTextContents(), ["G1c", "G2-item"], "it opens on the anomalies");
  assert.deepEqual(await page.locator(".cycle .edge b").allTextContents(), ["wr", "wr", "rw", "rw"], "each with its cycle");
  assert.equal(await page.locator("#anomalies img").count(), 0, "keys stay text");
  assert.ok(await page.evaluate(() => document.getElementById("anomalies").scrollWidth <= innerWidth), "they fit on a phone");
  await page.click(".transaction:has-text('T2')");
  assert.match(await page.textContent("#detail:visible"), /^#2 · client 1/, "a box leads to the time line");

  quorate("generate", "register", "--operations", "200000", "--clients", "30", "--out", "large.jsonl");
  page = await view("large.jsonl", "large.html");
  assert.match(await page.textContent("#headline"), /^Valid: /, "nothing is wrong");
  assert.ok(await page.isHidden("#here"), "and there is no place to go to");
  await page.fill("#query", "client 7");
  await page.press("#query", "Enter");
  assert.match(await page.textContent("#found"), /^1 of [\d,]+$/);
  assert.match(await page.textContent("#detail"), /client 7 /);
  await page.keyboard.press("Escape");
  for (const key of ["+", "+", "ArrowRight", "-", "0"]) await page.keyboard.press(key);

  writeProcesses("processes");
  page = await view("processes", "processes.html");
  const cause = await page.locator("#rows .cell").allTextContents();
  assert.ok(cause.length <= 15, "it opens on a few steps");
  assert.match(cause.join("\n"), /writes <b>log \(not synced before the power loss[^]*n0 loses power[^]*the log is empty/, "which tell the cause");
  for (const width of [390, 800, 1440]) {
    await page.setViewportSize({ width, height: 800 });
    await page.waitForFunction(() => document.getElementById("sheet").scrollWidth <= innerWidth);
  }
  await page.click("#rows .cell:has-text('loses power')");
  assert.match(page.url(), /#step-75006$/, "each step has a link");
  await page.reload();
  await isReady(page);
  assert.match(await page.textContent("#rows [aria-current]"), /n0 loses power/, "which leads to it among all events");
  assert.match(await page.textContent("#rows .stderr"), /the log is empty <script>/, "with the nodes' output beside it");
  assert.ok((await page.locator("#rows li").count()) < 60, "of 200,000 rows only the visible ones are made");
  await page.fill("#words", "round 24999");
  assert.match(await page.textContent("#shown"), /^2 found$/);
  await page.check("#only-matches");
  assert.equal(await page.locator("#rows .cell").count(), 2, "the search can hide the other rows");
  await page.fill("#words", "the end of a long line");
  await page.press("#words", "Enter");
  assert.ok((await page.textContent("#whole")).endsWith(LONG_LINE), "a long line can be read in full");
  await page.fill("#words", "");
  await page.locator("#scroller").evaluate((scroller) => scroller.scrollTo(0, scroller.scrollHeight));
  await page.waitForSelector("#rows li:has-text('for its “read x”')");
  assert.equal(await page.evaluate(() => window.evil), undefined, "no text of a trace becomes markup");

  const failure = findDoubleCharge(program, file("shop"));
  page = await open("file://" + path.join(failure, "index.html"));
  await isReady(page);
  const reported = await texts(page, "#rows .cell");
  await compareRuns(page);
  await searchBothRuns(page);
  page = await view(failure, "shop.html");
  assert.deepEqual(await texts(page, "#rows .cell"), reported, "`view` finds the twin in the failure's folder");
  fs.rmSync(path.join(failure, "passing"), { recursive: true });
  page = await view(failure, "alone.html");
  assert.ok((await page.isVisible(".failure")) && (await page.isHidden("text=All differences")), "and does without it");

  await followSweep(program, file("sweep"), open);
  await followPoint(program, folder, open);

  page = await view(path.join(__dirname, "../../histories/invalid/etcd-stale-read.jsonl"), "nanoseconds.html");
  assert.match(await page.textContent("#forcing .wrong"), /^✗ client 2/, "of two answers that contradict each other, the later is wrong");
  const drawing = () => page.evaluate(() => new Promise((resolve) => requestAnimationFrame(() => resolve(document.querySelector("canvas").toDataURL()))));
  const whole = await drawing();
  await page.keyboard.press("+");
  assert.notEqual(await drawing(), whole, "a history of 60 ns can be zoomed");

  quorate("replay", "crash-loop", "--seed", "1", "--out", "run");
  page = await open("file://" + file("run/index.html"));
  await isReady(page);
  assert.ok(await page.isVisible(".role.leader"), "a run of the store opens on its cluster");
  assert.equal(await page.textContent("#headline:visible"), "no violation");
  await page.click("#views >> text=Timeline");
  await page.mouse.move(700, (await page.locator("#canvas").boundingBox()).y + 34);
  assert.match(await page.textContent("#detail"), /^n0 · .* · term \d+ — log to/, "members have a lane");

  await steer(program, folder, open);
  await browser.close();
  assert.deepEqual(complaints, [], "the browser has nothing to complain about");
  fs.rmSync(folder, { recursive: true });
  console.log("pages: opened, searched, linked, read on a phone, explained, compared, steered");
})().catch((error) => {
  console.error(error);
  process.exit(1);
});
