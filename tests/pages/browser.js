"use strict";
// The system's Chromium, which asks nobody for anything.
const { execFileSync } = require("node:child_process");
const { chromium } = require("playwright-core");

const QUIET = ["--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync"];

exports.launch = () => {
  const executablePath = execFileSync("sh", ["-c", "command -v chromium"], { encoding: "utf8" }).trim();
  return chromium.launch({ executablePath, args: QUIET });
};
exports.isReady = (page) => page.waitForSelector("html[data-ready]", { state: "attached" });
