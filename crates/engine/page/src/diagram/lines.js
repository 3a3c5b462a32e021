// @ts-check
/* global lower */
/* exported alignInTime, insertBanner */
"use strict";
// Puts the rows of one or two runs into the lines of the diagram, in the order of time.

/**
 * @typedef {object} Line
 * @property {number} time
 * @property {number[]} rows The row of each side, or -1.
 * @property {boolean} [isShared] Whether it lies before the runs part.
 * @property {"parting" | "failure" | "cut"} [banner] Such a line has no rows.
 */

// Once the runs have parted, their network delays differ, so the same event comes a little earlier or later.
const SAME_TIME_NS = 1e6;

/**
 * @param {Run[]} runs
 * @param {number[][]} listed The rows to show of each run, in ascending order.
 * @returns {Line[]}
 */
function alignInTime(runs, listed) {
  if (runs.length === 1) return listed[0].map((row) => ({ time: runs[0].times[row], rows: [row] }));
  const before = listed.map((rows, side) => rows.filter((row) => row < runs[side].shared));
  const after = listed.map((rows, side) => rows.slice(before[side].length));
  const lines = merge(runs, before);
  for (const line of lines) line.isShared = true;
  const firstTimes = runs.map(({ times, shared }) => times[shared] ?? Infinity);
  lines.push({ time: Math.min(...firstTimes, runs[0].times.at(-1) ?? 0), rows: [], banner: "parting" });
  return lines.concat(merge(runs, after));
}

/**
 * Two rows share a line if one node has them at the same time, or has the same text at nearly the same.
 * @param {Run[]} runs
 * @param {number[][]} listed
 */
function merge([failing, passing], [lefts, rights]) {
  /** @type {Line[]} */
  const lines = [];
  let leftAt = 0;
  let rightAt = 0;
  while (leftAt < lefts.length || rightAt < rights.length) {
    const left = lefts[leftAt];
    const right = rights[rightAt];
    const leftTime = failing.times[left] ?? Infinity;
    const rightTime = passing.times[right] ?? Infinity;
    const tolerance = failing.rows.text[left] === passing.rows.text[right] ? SAME_TIME_NS : 0;
    const isPair = failing.rows.lane[left] === passing.rows.lane[right] && Math.abs(leftTime - rightTime) <= tolerance;
    const rows = [
      isPair || leftTime <= rightTime ? lefts[leftAt++] : -1,
      isPair || leftTime > rightTime ? rights[rightAt++] : -1,
    ];
    lines.push({ time: Math.min(leftTime, rightTime), rows });
  }
  return lines;
}

/**
 * Inserts a banner behind the lines of its time.
 * @param {Line[]} lines
 * @param {Line["banner"]} banner
 * @param {number} time
 */
function insertBanner(lines, banner, time) {
  lines.splice(lower(lines.length, (at) => lines[at].time > time), 0, { time, rows: [], banner });
}
