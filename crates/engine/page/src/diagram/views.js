// @ts-check
/* global RUN_NAMES, Run, Search, Table, alignInTime, byId, drawKey, insertBanner, lower, make, onlySign, seconds, showView */
/* exported Diagram */
"use strict";
// The space-time diagram of a run, beside that of its twin. Time goes down, and each node has a lane. This file owns
// what the reader chooses: the view, the filters, the search and a row.

/** @type {Record<string, (run: Run, failing: Run) => number[]>} The rows of each view, in ascending order. */
const VIEWS = {
  cause: (run, failing) => {
    // Both runs have sent a request from before the parting, so the other answer stands beside it.
    const told = new Set([...failing.cause.keys()].map((row) => failing.steps[row]));
    const beside = run === failing ? [] : [...run.only].filter((row) => row < run.shared && told.has(run.steps[row]));
    return [...new Set([...run.cause.keys(), ...beside])].sort((one, other) => one - other);
  },
  differences: (run) => [...run.only],
  events: (run) => run.all,
};

class Diagram {
  /**
   * @param {DiagramData} data
   * @param {{sentences: string[], at: number | null} | null} failure
   */
  constructor(data, failure) {
    this.runs = data.runs.map((run) => new Run(run, data));
    this.parting = data.parting;
    this.failure = failure;
    this.table = new Table(this.runs, data.parting?.without ?? "", failure?.sentences[0] ?? "");
    this.words = /** @type {HTMLInputElement} */ (byId("words"));
    this.onlyMatches = /** @type {HTMLInputElement} */ (byId("only-matches"));
    this.packets = /** @type {HTMLInputElement} */ (byId("packets"));
    this.view = "timeline";
    this.onlyLane = -1;
    this.search = this.find();
    /** @type {number | undefined} The time of the report's first step. */
    this.firstCause = this.runs[0].times[Math.min(...this.runs[0].cause.keys())];
    this.showControls();
    this.listenToControls();
    this.listenToRows();
    showView(this.view);
  }

  /** Opens the view that the address asks for, else the report. */
  start() {
    if (this.followLink()) return;
    if (this.has("cause")) this.open("cause");
    else if (this.parting) this.open("events");
  }

  /** Opens a view at the chosen row, or else where the runs part. @param {string} view */
  open(view) {
    this.view = view;
    showView(view);
    if (!VIEWS[view]) return;
    this.showRows();
    const { list, content, chosen } = this.table;
    list.scrollTo(0);
    const line = this.table.lineOf(chosen);
    const parting = content.lines.findIndex(({ banner }) => banner === "parting");
    if (line >= 0) list.reveal(line);
    // A few lines after the parting have to be visible too.
    else if (!list.isVisible(Math.min(parting + 8, list.length - 1))) list.scrollTo(Math.max(parting - 3, 0));
  }

  /** @param {string} view */
  has(view) {
    return this.runs.some((run) => VIEWS[view](run, this.runs[0]).length);
  }

  /**
   * Events of the world, such as faults, concern every lane.
   * @param {Run} run
   * @param {number} row
   */
  isWanted(run, row) {
    if (run.isPacket(row) && !this.packets.checked && !run.cause.has(row)) return false;
    const { lane, peer } = run.rows;
    if (this.onlyLane < 0 || lane[row] < 0) return true;
    return lane[row] === this.onlyLane || (run.isTraffic(row) && peer[row] === this.onlyLane);
  }

  find() {
    return new Search(this.words.value, this.runs, (run, row) => this.isWanted(run, row), this.view === "cause");
  }

  /** Unless the search hides rows, the lines stay, which keeps typing quick in a long run. */
  showMatches() {
    if (this.onlyMatches.checked) return this.refresh();
    this.search = this.find();
    this.describeChosen();
    this.table.show({ ...this.table.content, search: this.search });
  }

  showRows() {
    this.search = this.find();
    const { runs, search, onlyLane, view } = this;
    const hidesOthers = this.onlyMatches.checked && search.pattern;
    const listed = runs.map((run, side) =>
      VIEWS[view](run, runs[0]).filter((row) => (hidesOthers ? search.rows[side].has(row) : this.isWanted(run, row))),
    );
    const involved = new Set(onlyLane < 0 ? [] : [onlyLane]);
    listed.forEach((rows, side) => {
      const run = runs[side];
      for (const row of rows) {
        // A shrunk run has many clients that do nothing but start. They get no lane.
        const onlyStarts = view === "events" && run.mark(row) === "start" && !run.messages.has(row);
        if (!onlyStarts) for (const lane of run.lanes(row)) involved.add(lane);
      }
    });
    const lines = alignInTime(runs, listed);
    if (this.failure) insertBanner(lines, "failure", this.failure.at ?? runs[0].times.at(-1) ?? 0);
    if (this.parting?.is_cut && view === "events") insertBanner(lines, "cut", runs[1].times.at(-1) ?? Infinity);
    const lanes = [...involved].sort((one, other) => one - other);
    byId("all-lanes").hidden = onlyLane < 0;
    byId("all-lanes").textContent = `only ${runs[0].names[onlyLane]} ×`;
    this.describeChosen();
    this.table.show({ lines, lanes, onlyLane, search, isReport: view === "cause" });
  }

  /** Applies the filters and the search, and stays at the same time. */
  refresh() {
    const { list, chosen } = this.table;
    const length = list.length;
    const time = this.table.content.lines[Math.floor(list.top())]?.time ?? 0;
    const wasVisible = list.isVisible(this.table.lineOf(chosen));
    this.showRows();
    const { lines } = this.table.content;
    if (lines.length !== length) list.scrollTo(lower(lines.length - 1, (at) => lines[at].time >= time));
    if (wasVisible && this.table.lineOf(chosen) >= 0) list.reveal(this.table.lineOf(chosen));
  }

  /** A row that the view lacks is shown among all events. @param {Place | null} place */
  choose(place) {
    this.table.choose(place);
    this.describeChosen();
    history.replaceState(null, "", location.pathname + location.search + (place ? this.linkTo(place) : ""));
    if (!place) return;
    const line = this.table.lineOf(place);
    if (line < 0) this.open("events");
    else this.table.list.reveal(line);
  }

  /** Shows a row among all events, without the filters. @param {Place | null} place */
  showInContext(place) {
    if (!place) return;
    this.onlyLane = -1;
    this.onlyMatches.checked = false;
    this.packets.checked ||= this.runs[place.side].isPacket(place.row);
    this.table.choose(place);
    this.open("events");
    this.choose(place);
  }

  /** @param {Place} place */
  linkTo({ side, row }) {
    const { rows, steps } = this.runs[side];
    return rows.lane[row] < 0 ? "" : `#${side ? "passing-" : ""}step-${steps[row]}`;
  }

  /** Follows a link to a step, and says whether there was one. */
  followLink() {
    const [, passing, step] = location.hash.match(/^#(passing-)?step-(\d+)$/) ?? [];
    const side = passing ? 1 : 0;
    const run = this.runs[side];
    if (!step || !run) return false;
    const rows = run.all.filter((row) => run.steps[row] === Number(step) && run.rows.lane[row] >= 0);
    if (rows.length) this.showInContext({ side, row: rows.find((row) => !run.isPacket(row)) ?? rows[0] });
    return rows.length > 0;
  }

  /** The footer has the chosen row in full. */
  describeChosen() {
    const { chosen } = this.table;
    byId("shown").textContent = this.search.summary(chosen);
    byId("matches").hidden = !this.search.pattern;
    byId("chosen").hidden = !chosen;
    if (!chosen) return;
    const { side, row } = chosen;
    const run = this.runs[side];
    const facts = [`${seconds(run.times[row])} s`];
    if (run.rows.lane[row] >= 0) facts.push(`step ${run.steps[row]}`);
    if (run.isOutput(row)) facts.push(run.mark(row));
    if (run.only.has(row)) facts.push(`only in ${RUN_NAMES[side]}`);
    else if (this.parting) facts.push(row < run.shared ? "in both runs" : `in ${RUN_NAMES[side]}`);
    byId("facts").textContent = facts.join(" · ");
    byId("whole").textContent = run.text(row);
    this.search.highlight(byId("whole"));
    byId("whole").querySelector("mark")?.scrollIntoView({ block: "nearest" });
  }

  /** @param {1 | -1} by */
  chooseMatch(by) {
    const match = this.search.next(this.table.chosen, by);
    if (match) this.choose(match);
  }

  /** Goes to the next or the previous row, from left to right and then down. @param {1 | -1} by */
  chooseNeighbour(by) {
    const { chosen, list, content } = this.table;
    const sides = this.runs.length;
    const line = this.table.lineOf(chosen);
    const first = chosen && line >= 0 ? line * sides + chosen.side + by : Math.ceil(list.top()) * sides;
    for (let cell = first; cell >= 0 && cell < list.length * sides; cell += by) {
      const side = cell % sides;
      const row = content.lines[Math.floor(cell / sides)].rows[side];
      if (row >= 0) return this.choose({ side, row });
    }
  }

  showControls() {
    byId("views").hidden = false;
    for (const view of Object.keys(VIEWS)) {
      byId("views").querySelector(`[data-view=${view}]`)?.toggleAttribute("hidden", !this.has(view));
    }
    byId("with-packets").hidden = !this.runs.some((run) => run.all.some((row) => run.isPacket(row)));
    const signs = this.parting ? RUN_NAMES.map((name, side) => make("span", "key", onlySign(side), `only in ${name}`)) : [];
    byId("key").prepend(...signs, ...drawKey(this.runs));
    byId("told").hidden = !this.has("cause");
    if (this.parting) this.words.placeholder = "Search both runs ( / )";
  }

  listenToControls() {
    this.words.oninput = () => this.showMatches();
    for (const filter of [this.packets, this.onlyMatches]) {
      filter.onchange = () => {
        if (filter.checked && this.view !== "events") this.open("events");
        this.refresh();
      };
    }
    byId("lanes").onclick = ({ target }) => {
      const lane = target instanceof HTMLElement ? target.dataset.lane : undefined;
      if (lane) this.limitTo(Number(lane) === this.onlyLane ? -1 : Number(lane));
    };
    byId("all-lanes").onclick = () => this.limitTo(-1);
    byId("previous").onclick = () => this.chooseMatch(-1);
    byId("next").onclick = () => this.chooseMatch(1);
    byId("context").onclick = () => this.showInContext(this.table.chosen);
    byId("close").onclick = () => this.choose(null);
    addEventListener("keydown", (event) => this.handleKey(event));
    addEventListener("hashchange", () => this.followLink());
  }

  listenToRows() {
    byId("rows").onclick = ({ target }) => {
      const cell = target instanceof Element ? target.closest("[data-row]") : null;
      if (cell instanceof HTMLElement) this.choose({ side: Number(cell.dataset.side), row: Number(cell.dataset.row) });
    };
    new ResizeObserver(() => VIEWS[this.view] && this.table.show()).observe(byId("stage"));
  }

  /** @param {number} lane */
  limitTo(lane) {
    this.onlyLane = lane;
    this.refresh();
  }

  /** @param {KeyboardEvent} event */
  handleKey(event) {
    if (!VIEWS[this.view] || event.ctrlKey || event.metaKey || event.altKey) return;
    if (event.key === "Enter" && event.target instanceof HTMLButtonElement) return;
    const clear = () => {
      this.words.value = "";
      this.refresh();
      this.choose(null);
      byId("scroller").focus();
    };
    /** @type {Record<string, () => void>} */
    const whileTyping = { Enter: () => this.chooseMatch(event.shiftKey ? -1 : 1), Escape: clear };
    /** @type {Record<string, () => void>} */
    const otherwise = {
      "/": () => this.words.focus(),
      n: () => this.chooseMatch(1),
      N: () => this.chooseMatch(-1),
      ArrowDown: () => this.chooseNeighbour(1),
      ArrowUp: () => this.chooseNeighbour(-1),
      Enter: () => this.showInContext(this.table.chosen),
      Escape: clear,
    };
    const action = (event.target === this.words ? whileTyping : otherwise)[event.key];
    if (!action) return;
    event.preventDefault();
    action();
  }
}
