// @ts-check
/* global byId, laneColor, lower, make */
/* exported drawKey, drawRun */
"use strict";
// Draws a run's lanes, marks and arrows as SVG. The style sheet has their colours.

/**
 * @typedef {[x: number, y: number]} Point
 *
 * @typedef {object} Frame Where a run is drawn.
 * @property {number} left
 * @property {number} top
 * @property {number} bottom
 * @property {number} firstRow Periods up to this row have begun before the runs parted.
 * @property {Map<number, number>} x Of each lane.
 * @property {Map<number, number>} y Of each row that has an element, in ascending order.
 * @property {(row: number) => number} yByTime For a row that has none.
 */

const SQUARE = "m-4 -4h8v8h-8z";
const DOT = "m-3.5 0a3.5 3.5 0 1 0 7 0a3.5 3.5 0 1 0 -7 0";
/** @type {Record<string, string>} Paths that begin at the middle of a mark. */
const SHAPES = {
  write: SQUARE,
  sync: SQUARE,
  start: "m-5 -4h10l-5 9z",
  end: "m-5 -5l10 10m0 -10l-10 10",
  fault: "m0 -6l6 6l-6 6l-6 -6z",
};

/**
 * @param {Run} run
 * @param {Frame} frame
 */
function drawRun(run, frame) {
  const group = svg("g", { transform: `translate(${frame.left})` });
  // The twin has a row before the parting for a request whose answer differs. That needs a piece of the lanes too.
  const early = [...frame.y.values()].filter((y) => y < frame.top);
  for (const [lane, x] of frame.x) {
    const pieces = early.map((y) => `M${x} ${y - 13}v26`).join("");
    group.append(path("lifeline", `${pieces}M${x} ${frame.top}V${frame.bottom}`, lane));
  }
  group.append(...drawPeriods(run, frame));
  const messages = new Set([...frame.y.keys()].flatMap((row) => run.messages.get(row) ?? []));
  for (const message of messages) group.append(drawMessage(message, frame));
  for (const [row, y] of frame.y) {
    const peer = frame.x.get(run.rows.peer[row]);
    for (const lane of run.ownLanes(row)) {
      const x = frame.x.get(lane);
      if (x === undefined) continue;
      if (run.isTraffic(row) && peer !== undefined) group.append(...drawTraffic(run.mark(row), x, peer, y));
      else group.append(drawMark(run.mark(row), [x, y], lane));
    }
  }
  return group;
}

/**
 * Where a row lies, even one that the view leaves out. Many rows can have one time, so it also has to stay between its
 * neighbours.
 * @param {number} row
 * @param {Frame} frame
 */
function yOf(row, frame) {
  const drawn = [...frame.y];
  const next = lower(drawn.length, (at) => drawn[at][0] >= row);
  const above = drawn[next - 1]?.[1] ?? frame.top;
  const below = drawn[next]?.[1] ?? frame.bottom;
  return frame.y.get(row) ?? Math.min(Math.max(frame.yByTime(row), above), below);
}

/**
 * @param {Run} run
 * @param {Frame} frame
 */
function drawPeriods(run, frame) {
  return run.periods.flatMap(({ kind, from, to, lanes }) => {
    const top = from <= frame.firstRow ? frame.top : yOf(from, frame);
    const bottom = yOf(to, frame);
    if (top >= bottom) return [];
    const struck = [...frame.x].filter(([lane]) => !lanes.length || lanes.includes(lane));
    return struck.map(([, x]) => path(`period ${kind}`, `M${x} ${top}V${bottom}`));
  });
}

/**
 * A message leads from row to row. If the page lacks one of them, the arrow stays within the other.
 * @param {Message} message
 * @param {Frame} frame
 */
function drawMessage({ from, to, sentIn = -1, arrivesIn = -1, isLost = false }, frame) {
  const slope = 9;
  const top = sentIn < 0 ? yOf(arrivesIn, frame) - slope : yOf(sentIn, frame);
  const bottom = arrivesIn < 0 ? top + slope : yOf(arrivesIn, frame);
  const kind = arrivesIn < 0 ? "in-flight" : "message";
  return drawArrow(kind, [frame.x.get(from) ?? 0, top], [frame.x.get(to) ?? 0, bottom], isLost);
}

/**
 * A packet, or a request with its answer below it.
 * @param {string} mark
 * @param {number} own
 * @param {number} peer
 * @param {number} y
 */
function drawTraffic(mark, own, peer, y) {
  const isLost = mark.endsWith("-lost");
  if (mark === "packet-received") return [drawArrow("packet", [peer, y], [own, y])];
  if (mark.startsWith("packet")) return [drawArrow("packet", [own, y], [peer, y], isLost)];
  if (mark.startsWith("request") || own === peer) return [drawArrow("request", [own, y], [peer, y], isLost)];
  const answer = mark === "answered" ? "answer" : "answer error";
  return [drawArrow("request", [own, y - 4], [peer, y - 4]), drawArrow(answer, [peer, y + 4], [own, y + 4], isLost)];
}

/**
 * What is lost ends in a cross, just before the lane that it does not reach.
 * @param {string} kind
 * @param {Point} from
 * @param {Point} to
 */
function drawArrow(kind, [x, y], [toX, toY], isLost = false) {
  const arrow = svg("g", { class: `arrow ${kind}${isLost ? " lost" : ""}` });
  if (x === toX) {
    arrow.append(path("shaft", `M${x} ${y - 4}h9Q${x + 20} ${(y + toY) / 2} ${x + 8} ${toY + 4}`));
    arrow.append(path("tip", `M${x + 1} ${toY + 4}l8 -4v8z`));
    return arrow;
  }
  const length = Math.hypot(toX - x, toY - y);
  const end = isLost ? length - 9 : length - (kind === "message" ? 4 : 1);
  arrow.setAttribute("transform", `translate(${x} ${y}) rotate(${(Math.atan2(toY - y, toX - x) * 180) / Math.PI})`);
  arrow.append(path("shaft", `M0 0H${end - 4}`));
  arrow.append(isLost ? path("cross", `M${end - 3.5} -3.5l7 7m0 -7l-7 7`) : path("tip", `M${end} 0l-9 -4v8z`));
  return arrow;
}

/**
 * @param {string} mark
 * @param {Point} point
 * @param {number} [lane]
 */
function drawMark(mark, [x, y], lane) {
  return path(`mark ${mark}`, `M${x} ${y}${SHAPES[mark] ?? DOT}`, lane);
}

/**
 * The key to the marks that these runs have.
 * @param {Run[]} runs
 */
function drawKey(runs) {
  const used = new Set(runs.flatMap((run) => run.periods.map(({ kind }) => kind)));
  for (const run of runs) {
    for (const row of run.all) used.add(run.mark(row));
    if (run.messages.size) used.add("message");
  }
  /** @type {[mark: string, meaning: string, shapes?: SVGElement[]][]} */
  const entries = [
    ["message", "message", [drawArrow("message", [0, 9], [30, 9])]],
    ["answered", "request and answer", drawTraffic("answered", 0, 28, 9)],
    ["answer-lost", "no answer", drawTraffic("answer-lost", 0, 28, 9)],
    ["request-lost", "never arrives", drawTraffic("request-lost", 0, 32, 9)],
    ["write", "writes"],
    ["sync", "syncs"],
    ["end", "goes down"],
    ["start", "starts"],
    ["fault", "fault"],
    ["leader", "leads", [path("period leader", "M22 1v16")]],
  ];
  return entries.filter(([mark]) => used.has(mark)).map(([mark, meaning, shapes]) => {
    const sample = svg("svg", { width: shapes ? "28" : "14", height: "18" });
    sample.append(...(shapes ?? [drawMark(mark, [7, 9])]));
    return make("span", "key", sample, meaning);
  });
}

/**
 * @param {string} className
 * @param {string} d
 * @param {number} [lane] Gives it its colour.
 */
function path(className, d, lane) {
  const element = svg("path", { class: className, d });
  if (lane !== undefined) element.style.color = laneColor(lane);
  return element;
}

/**
 * @param {string} tag
 * @param {Record<string, string>} attributes
 */
function svg(tag, attributes) {
  const element = /** @type {SVGElement} */ (document.createElementNS(byId("arrows").namespaceURI, tag));
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  return element;
}
