// @ts-check
/* global LongList, byId, drawRun, laneColor, laneLabels, lower, make, placeLanes */
/* exported RUN_NAMES, Table, onlySign, seconds */
"use strict";
// Shows the lines of a view: the time, and for each run its lanes and the words of its row.

/**
 * @typedef {object} Content
 * @property {Line[]} lines
 * @property {number[]} lanes
 * @property {number} onlyLane The lane that the view is limited to, or -1.
 * @property {boolean} isReport Whether rows have the report's words.
 * @property {Search | null} search
 */

const RUN_NAMES = ["the failing run", "the passing run"];
// As in a diff from the passing run to the failing one.
const ONLY_SIGNS = ["+", "−"];
// The share of a run's width that its lanes should keep to.
const LANES_SHARE = 0.38;
// The middle of the first line of a row's text.
const MARK_OFFSET = 13;
// A longer text takes long to lay out. The footer has all of the chosen row.
const MAX_ROW_CHARS = 2000;
// These would turn round the words that follow a name or a quotation.
const DIRECTION_CONTROLS = /[\u202a-\u202e\u2066-\u2069]/g;

class Table {
  /**
   * @param {Run[]} runs
   * @param {string} without What the passing run lacks.
   * @param {string} headline
   */
  constructor(runs, without, headline) {
    this.runs = runs;
    this.without = without;
    // A request's row is where it was sent, and also has its outcome, which may come after the parting.
    const differsEarlier = runs.some(({ only, shared }) => [...only].some((row) => row < shared));
    this.banners = {
      parting: "The two runs diverge here" + (differsEarlier ? ", while a request from above still awaits its answer" : ""),
      failure: `✗ ${headline}`,
      cut: "✓ This run continues, and passes",
    };
    /** @type {Content} */
    this.content = { lines: [], lanes: [], onlyLane: -1, isReport: false, search: null };
    /** @type {Place | null} */
    this.chosen = null;
    this.lanes = placeLanes([], [], 0);
    const parts = { scroller: byId("scroller"), sheet: byId("sheet"), pane: byId("pane"), list: byId("rows") };
    this.list = new LongList(parts, (index) => this.makeLine(this.content.lines[index]), (items) => this.draw(items));
    byId("diagram").style.setProperty("--runs", String(runs.length));
  }

  show(content = this.content) {
    this.content = content;
    const room = (byId("diagram").clientWidth / this.runs.length) * LANES_SHARE;
    this.lanes = placeLanes(this.runs[0].names, content.lanes, room);
    byId("diagram").style.setProperty("--lanes", `${this.lanes.width}px`);
    byId("lanes").replaceChildren(make("span", "unit", "seconds"), ...this.runs.map((_, side) => this.makeHead(side)));
    this.list.reset(content.lines.length);
  }

  /** @param {number} side */
  makeHead(side) {
    const labels = laneLabels(this.runs[side].names, this.lanes, this.content.onlyLane);
    const head = make("div", `side-${side}`, labels);
    if (this.runs.length > 1) {
      const entry = `${side ? "without" : "with"} “${this.without}”`;
      const title = make("h2", "", make("b", "", side ? "✓ Passing run" : "✗ Failing run"), side ? ` ${entry}` : "");
      title.title = entry;
      head.prepend(title);
    }
    return head;
  }

  /** @param {Line} line */
  makeLine({ time, rows, isShared, banner }) {
    const clock = make("time", "", banner === "cut" ? "" : seconds(time));
    if (banner) return make("li", `banner ${banner}`, clock, make("p", "", this.banners[banner]));
    const isInBoth = isShared && rows[1] < 0 && !this.runs[0].only.has(rows[0]);
    if (isInBoth) return make("li", "shared", clock, this.makeCell(0, rows[0]));
    return make("li", "", clock, ...rows.map((row, side) => this.makeCell(side, row)));
  }

  /**
   * @param {number} side
   * @param {number} row
   */
  makeCell(side, row) {
    const cell = make("div", `cell side-${side}`);
    if (row < 0) return cell;
    const run = this.runs[side];
    const told = this.content.isReport ? run.cause.get(row)?.join("\n") : undefined;
    const text = told ?? run.text(row);
    const words = make("p", "", ...styled(run, row, text.length > MAX_ROW_CHARS ? `${text.slice(0, MAX_ROW_CHARS)}…` : text));
    this.content.search?.highlight(words);
    if (run.only.has(row)) cell.append(onlySign(side));
    cell.append(words);
    cell.classList.add(run.mark(row));
    cell.classList.toggle("only", run.only.has(row));
    cell.classList.toggle("told", !this.content.isReport && run.cause.has(row));
    if (run.isOutput(row)) {
      cell.classList.add("output");
      cell.style.setProperty("--x", `${this.lanes.x.get(run.rows.lane[row]) ?? 0}px`);
      cell.style.setProperty("--lane", laneColor(run.rows.lane[row]));
    }
    Object.assign(cell.dataset, { side, row });
    return cell;
  }

  /** @param {Map<number, HTMLElement>} items */
  draw(items) {
    const shown = [...items].map(([index, item]) => ({ ...this.content.lines[index], top: item.offsetTop }));
    const bottom = byId("rows").offsetHeight;
    const groups = this.runs.map((run, side) => {
      const own = shown.filter(({ rows }) => rows[side] >= 0);
      const parted = shown.find(({ isShared }) => !isShared)?.top ?? bottom;
      const top = side ? parted : 0;
      const ended = shown.find(({ time, banner }) => !banner && time > (run.times.at(-1) ?? 0))?.top ?? bottom;
      return drawRun(run, {
        left: /** @type {HTMLElement} */ (byId("lanes").children[side + 1]).offsetLeft,
        top,
        bottom: Math.max(ended, top),
        firstRow: side ? run.shared : -1,
        x: this.lanes.x,
        y: new Map(own.map(({ rows, top }) => [rows[side], top + MARK_OFFSET])),
        yByTime: (row) => shown[lower(shown.length, (at) => shown[at].time >= run.times[row])]?.top ?? bottom,
      });
    });
    byId("arrows").replaceChildren(...groups);
    this.choose(this.chosen);
  }

  /** @param {Place | null} place */
  choose(place) {
    this.chosen = place;
    byId("rows").querySelector("[aria-current]")?.removeAttribute("aria-current");
    if (place) byId("rows").querySelector(`[data-side="${place.side}"][data-row="${place.row}"]`)?.setAttribute("aria-current", "true");
  }

  /** The line that has a place, or -1. @param {Place | null} place */
  lineOf(place) {
    return place ? this.content.lines.findIndex(({ rows }) => rows[place.side] === place.row) : -1;
  }
}

/**
 * A row's words. The names with which they begin have the colours of their lanes, and quotations have their own.
 * @param {Run} run
 * @param {number} row
 * @param {string} text
 */
function styled(run, row, text) {
  /** @type {(Node | string)[]} */
  const parts = [];
  let rest = text.replace(DIRECTION_CONTROLS, "\ufffd");
  /** @type {(before: string, lane: number) => void} */
  const takeName = (before, lane) => {
    if (lane < 0 || !rest.startsWith(before + run.names[lane])) return;
    const name = make("b", "", run.names[lane]);
    name.style.color = laneColor(lane);
    parts.push(before, name);
    rest = rest.slice(before.length + run.names[lane].length);
  };
  takeName("", run.rows.lane[row]);
  for (const arrow of [" → ", " ← "]) takeName(arrow, run.rows.peer[row]);
  return parts.concat(rest.split(/(“[^”]*”)/).map((part, at) => (at % 2 ? make("q", "", part) : part)));
}

/** @param {number} side */
function onlySign(side) {
  const sign = make("span", `sign side-${side}`, ONLY_SIGNS[side]);
  sign.role = "img";
  sign.title = `only in ${RUN_NAMES[side]}`;
  return sign;
}

/** @param {number} nanoseconds */
function seconds(nanoseconds) {
  return (Math.floor(nanoseconds / 1e3) / 1e6).toFixed(6);
}
