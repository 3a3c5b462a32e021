// @ts-check
/* global make */
/* exported laneColor, laneLabels, placeLanes */
"use strict";
// Where the lanes of a run lie, and the names above them.

/**
 * @typedef {object} Lanes
 * @property {Map<number, number>} x The distance of each lane that is shown from the left of its run.
 * @property {number} width
 * @property {number} labelHeight
 * @property {boolean} isSlanted Whether the names are too wide to stand level side by side.
 */

// The font and the greatest width of `.lane` in the style sheet, and the number of its colours for lanes.
const LABEL_FONT = "600 12px system-ui, sans-serif";
const MAX_LABEL_WIDTH = 170;
const LANE_COLORS = 7;
// Slanted names touch each other if their lanes are closer.
const MIN_LANE_WIDTH = 20;
const LANE_WIDTH = 44;
const LANES_MARGIN = 6;

/**
 * @param {string[]} names
 * @param {number[]} shown
 * @param {number} room The width that the lanes should keep to.
 * @returns {Lanes}
 */
function placeLanes(names, shown, room) {
  const pen = /** @type {CanvasRenderingContext2D} */ (document.createElement("canvas").getContext("2d"));
  pen.font = LABEL_FONT;
  const labels = shown.map((lane) => Math.min(pen.measureText(names[lane]).width, MAX_LABEL_WIDTH));
  const level = labels.map((label) => Math.max(label + 10, LANE_WIDTH));
  const isSlanted = level.reduce((sum, width) => sum + width, 0) > room;
  const narrow = Math.max(Math.min((0.8 * room) / shown.length, LANE_WIDTH), MIN_LANE_WIDTH);
  const x = new Map();
  let left = LANES_MARGIN;
  shown.forEach((lane, at) => {
    const width = isSlanted ? narrow : level[at];
    x.set(lane, Math.round(left + width / 2));
    left += width;
  });
  const labelHeight = isSlanted ? Math.max(...labels) * Math.sin((40 * Math.PI) / 180) + 20 : 22;
  return { x, width: Math.round(left), labelHeight, isSlanted };
}

/**
 * A button for each lane.
 * @param {string[]} names
 * @param {Lanes} lanes
 * @param {number} pressed The lane that the view is limited to, or -1.
 */
function laneLabels(names, lanes, pressed) {
  const labels = make("div", lanes.isSlanted ? "labels slanted" : "labels");
  labels.style.height = `${lanes.labelHeight}px`;
  for (const [lane, x] of lanes.x) {
    const label = labels.appendChild(make("button", "lane", names[lane]));
    label.title = lane === pressed ? "Show all machines again" : `Show only ${names[lane]}`;
    label.ariaPressed = String(lane === pressed);
    label.dataset.lane = String(lane);
    label.style.left = `${x}px`;
    label.style.color = laneColor(lane);
  }
  return labels;
}

/** @param {number} lane */
function laneColor(lane) {
  return `var(--lane-${lane % LANE_COLORS})`;
}
