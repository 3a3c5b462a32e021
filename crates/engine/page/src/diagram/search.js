// @ts-check
/* global alignInTime, counted, make */
/* exported Search */
"use strict";
// Finds a text in all rows of both runs, whichever of them the view shows.

/** @typedef {{side: number, row: number}} Place */

class Search {
  /**
   * @param {string} query
   * @param {Run[]} runs
   * @param {(run: Run, row: number) => boolean} isWanted Whether the reader's filters leave the row.
   * @param {boolean} isReport Whether the view has the report's words, so that these count too.
   */
  constructor(query, runs, isWanted, isReport) {
    const pattern = query.trim() ? new RegExp(query.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"), "gi") : null;
    const has = (/** @type {string} */ text) => pattern !== null && text.search(pattern) >= 0;
    /** @type {(run: Run, row: number) => boolean | undefined} */
    const matches = (run, row) => has(run.text(row)) || (isReport && run.cause.get(row)?.some(has));
    const found = runs.map((run) => (pattern ? run.all.filter((row) => isWanted(run, row) && matches(run, row)) : []));
    this.runs = runs;
    this.pattern = pattern;
    this.rows = found.map((rows) => new Set(rows));
    /** @type {Place[]} In the order of time. */
    this.places = [];
    for (const { rows } of alignInTime(runs, found)) {
      rows.forEach((row, side) => row >= 0 && this.places.push({ side, row }));
    }
  }

  /** @param {Place | null} place */
  indexOf(place) {
    return this.places.findIndex(({ side, row }) => side === place?.side && row === place.row);
  }

  /**
   * The match after or before a place. After the last comes the first.
   * @param {Place | null} place
   * @param {1 | -1} by
   */
  next(place, by) {
    const at = this.indexOf(place);
    if (at >= 0) return this.places.at((at + by) % this.places.length);
    const time = (/** @type {Place} */ { side, row }) => this.runs[side].times[row];
    const later = place ? Math.max(this.places.findIndex((match) => time(match) >= time(place)), 0) : 0;
    return this.places.at(by > 0 ? later : later - 1);
  }

  /** @param {Place | null} chosen */
  summary(chosen) {
    if (!this.pattern) return "";
    if (!this.places.length) return "not found";
    const at = this.indexOf(chosen);
    const total = at < 0 ? `${counted(this.places.length)} found` : `${counted(at + 1)} of ${counted(this.places.length)}`;
    if (this.runs.length === 1) return total;
    const [failing] = this.runs;
    const shared = [...this.rows[0]].filter((row) => row < failing.shared && !failing.only.has(row)).length;
    const parts = [`${counted(this.rows[0].size - shared)} failing`, `${counted(this.rows[1].size)} passing`];
    if (shared) parts.unshift(`${counted(shared)} before they diverge`);
    return `${total} (${parts.join(", ")})`;
  }

  /**
   * Marks the matches in an element's text, also those that go across its children.
   * @param {HTMLElement} element
   */
  highlight(element) {
    if (!this.pattern) return;
    const whole = element.textContent ?? "";
    const matches = [...whole.matchAll(this.pattern)].reverse();
    const walker = document.createTreeWalker(element, NodeFilter.SHOW_TEXT);
    const nodes = [];
    while (walker.nextNode()) nodes.push(/** @type {Text} */ (walker.currentNode));
    let start = whole.length;
    for (const node of nodes.reverse()) {
      start -= node.length;
      for (const match of matches) {
        const from = Math.max(match.index - start, 0);
        const to = Math.min(match.index + match[0].length - start, node.length);
        if (from >= to) continue;
        node.after(make("mark", "", node.data.slice(from, to)), node.data.slice(to));
        node.data = node.data.slice(0, from);
      }
    }
  }
}
