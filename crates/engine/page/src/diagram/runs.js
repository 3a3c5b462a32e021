// @ts-check
/* exported Run */
"use strict";
// The rows of a run, as `space_time_diagram/` writes them.

/**
 * @typedef {object} DiagramData
 * @property {string[]} lanes
 * @property {string[]} texts
 * @property {RunData[]} runs The run, and its twin if it has one. An index into them is a *side*.
 * @property {{without: string, is_cut: boolean} | null} parting
 *
 * @typedef {object} RunData
 * @property {Record<"after" | "step" | "lane" | "peer" | "mark" | "sender" | "text", number[]>} rows
 * @property {number} shared
 * @property {number[]} only
 * @property {[number, string][]} cause
 * @property {{row: number, lane: number, is_lost: boolean}[]} undelivered
 * @property {{kind: string, from: number, to: number, lanes: number[]}[]} periods
 *
 * @typedef {{from: number, to: number, sentIn?: number, arrivesIn?: number, isLost?: boolean}} Message
 * From one lane to another, with its rows if the page has them.
 */

const MARKS = [
  "step", "write", "sync", "start", "end", "fault", "stdout", "stderr",
  "request", "request-lost", "answered", "answered-with-error", "answer-lost",
  "packet-sent", "packet-lost", "packet-received", "bare",
];
const FIRST_TRAFFIC_MARK = MARKS.indexOf("request");
const FIRST_PACKET_MARK = MARKS.indexOf("packet-sent");
// eslint-disable-next-line no-control-regex -- Programs colour their output for a terminal.
const COLOR_CODES = /\u001b\[[\d;]*m/g;

class Run {
  /**
   * @param {RunData} data
   * @param {DiagramData} diagram
   */
  constructor({ rows, shared, only, cause, undelivered, periods }, { lanes, texts }) {
    this.rows = rows;
    this.shared = shared;
    this.periods = periods;
    this.names = lanes;
    this.texts = texts;
    this.all = rows.text.map((_, row) => row);
    this.only = new Set(only);
    this.times = runningSums(rows.after);
    this.steps = runningSums(rows.step);
    /** @type {Map<number, string[]>} The report's sentences. */
    this.cause = new Map();
    for (const [row, text] of cause) addTo(this.cause, row, text);
    /** @type {Map<number, Message[]>} The messages that a row sends or gets. */
    this.messages = new Map();
    for (const { row, lane, is_lost } of undelivered) {
      addTo(this.messages, row, { from: rows.lane[row], to: lane, sentIn: row, isLost: is_lost });
    }
    for (const row of this.all) {
      if (rows.peer[row] < 0 || this.isTraffic(row)) continue;
      const sentIn = rows.sender[row] ? row - rows.sender[row] : undefined;
      const message = { from: rows.peer[row], to: rows.lane[row], sentIn, arrivesIn: row };
      addTo(this.messages, row, message);
      if (sentIn !== undefined) addTo(this.messages, sentIn, message);
    }
  }

  /** @param {number} row */
  mark(row) {
    return MARKS[this.rows.mark[row]];
  }

  /** Whether the row is a request or a packet. @param {number} row */
  isTraffic(row) {
    return this.rows.mark[row] >= FIRST_TRAFFIC_MARK && this.mark(row) !== "bare";
  }

  /** @param {number} row */
  isPacket(row) {
    return this.rows.mark[row] >= FIRST_PACKET_MARK;
  }

  /** @param {number} row */
  isOutput(row) {
    return this.mark(row) === "stdout" || this.mark(row) === "stderr";
  }

  /** The row in words, which begin with the name of its node. @param {number} row */
  text(row) {
    const text = this.texts[this.rows.text[row]];
    const name = this.names[this.rows.lane[row]];
    if (name === undefined) return text;
    if (this.isOutput(row)) return `${name} ${text.replace(COLOR_CODES, "")}`;
    if (!this.isTraffic(row)) return text;
    const arrow = this.mark(row) === "packet-received" ? "←" : "→";
    return `${name} ${arrow} ${this.names[this.rows.peer[row]] ?? "?"}: ${text}`;
  }

  /** The lane of a row's node, or those that its fault strikes. @param {number} row */
  ownLanes(row) {
    if (this.rows.lane[row] >= 0) return [this.rows.lane[row]];
    if (this.mark(row) !== "fault") return [];
    return this.periods.findLast(({ kind, from }) => kind === "fault" && from === row)?.lanes ?? [];
  }

  /** The same, and the lanes that its arrows touch. @param {number} row */
  lanes(row) {
    const lanes = [...this.ownLanes(row)];
    if (this.rows.peer[row] >= 0) lanes.push(this.rows.peer[row]);
    for (const { to } of this.messages.get(row) ?? []) lanes.push(to);
    return lanes;
  }
}

/** @param {number[]} numbers */
function runningSums(numbers) {
  let sum = 0;
  return numbers.map((number) => (sum += number));
}

/**
 * @template T
 * @param {Map<number, T[]>} lists
 * @param {number} key
 * @param {T} value
 */
function addTo(lists, key, value) {
  if (!lists.get(key)?.push(value)) lists.set(key, [value]);
}
