// @ts-check
/* exported showDiagram */
"use strict";
// The space-time diagram of a run. Time goes down, each node has a lane, and each event a row with its sentence.
// The view "cause" has the rows of the explanation, with all others squeezed between them; "events" has all rows,
// and makes elements only for those that can be seen.

/**
 * @typedef {object} Diagram What `space_time_diagram.rs` writes.
 * @property {{name: string, is_server: boolean}[]} lanes
 * @property {Record<"after" | "step" | "lane" | "mark" | "sender" | "text", number[]>} rows
 * @property {string[]} texts
 * @property {{row: number, lane: number, is_lost: boolean}[]} undelivered
 * @property {{from: number, to: number, lanes: number[]}[]} faults
 * @property {[number, string][]} cause
 *
 * @typedef {{name: string, roles: [number, string][]}} Member
 *
 * @typedef {object} Layout Where a view puts things.
 * @property {(row: number) => number} y The middle of a row, even of one that the view leaves out.
 * @property {number[]} dim The rows to draw faintly.
 * @property {number[]} strong The rows to draw in full.
 * @property {number} height
 */

/**
 * Shows one of the page's views, and marks its button.
 * @param {string} name
 */
function showView(name) {
  document.body.dataset.view = name;
  for (const button of document.querySelectorAll("#views button")) {
    button.setAttribute("aria-pressed", String(button.getAttribute("data-view") === name));
  }
}

/**
 * Sets up the views of a run.
 * @param {Diagram} diagram
 * @param {Member[]} members
 * @param {string | null} violation
 */
function showDiagram({ lanes, rows, texts, undelivered, faults, cause }, members, violation) {
  const MARKS = ["step", "write", "sync", "start", "end", "fault", "stdout", "stderr"];
  const ROW_HEIGHT = 22;
  // Browsers make no element higher than about twice this.
  const MAX_SHEET_HEIGHT = 8e6;
  // More of the events between two steps of the explanation would only make a grey area.
  const MAX_DIM_ROWS_IN_A_GAP = 6;

  /** @param {string} id */
  const $ = (id) => /** @type {HTMLElement} */ (document.getElementById(id));
  const [scroller, sheet, list] = [$("scroller"), $("sheet"), $("rows")];
  const canvas = /** @type {HTMLCanvasElement} */ ($("arrows"));
  const words = /** @type {HTMLInputElement} */ ($("words"));

  // ---- The data.
  const count = rows.text.length;
  const times = new Float64Array(count), steps = new Float64Array(count);
  /** @type {Map<number, number[]>} The rows in which the messages of a row arrive. */
  const arrivals = new Map();
  /** @type {Map<number, Diagram["undelivered"]>} */
  const unarrived = new Map();
  /** @type {{lane: number, from: number, to: number, color: string}[]} When a node is down, or leads. */
  const periods = [];
  /** @type {Map<number, (typeof periods)[number]>} */
  const down = new Map();
  /** @type {Set<number>} The lanes of nodes that do more than start. */
  const busy = new Set();
  for (let row = 0; row < count; row++) {
    const lane = rows.lane[row], mark = MARKS[rows.mark[row]];
    times[row] = (times[row - 1] ?? 0) + rows.after[row];
    steps[row] = (steps[row - 1] ?? 0) + rows.step[row];
    if (mark !== "start") busy.add(lane);
    if (rows.sender[row]) append(arrivals, row - rows.sender[row], row);
    if (mark === "end" && !down.has(lane)) {
      const period = { lane, from: row, to: count, color: "paper" };
      down.set(lane, period);
      periods.push(period);
    } else if (mark === "start") {
      Object.assign(down.get(lane) ?? {}, { to: row });
      down.delete(lane);
    }
  }
  for (const message of undelivered) append(unarrived, message.row, message);
  for (const { name, roles } of members) {
    const lane = lanes.findIndex((lane) => lane.name === name);
    /** @param {number} time */
    const rowAt = (time) => lower(count, (row) => times[row] >= time);
    roles.forEach(([time, role], at) => {
      if (role === "leader") periods.push({ lane, from: rowAt(time), to: rowAt(roles[at + 1]?.[0] ?? Infinity), color: "leader" });
    });
  }
  const explained = cause.map(([row]) => row);

  // ---- The state of the page.
  let view = "timeline", chosen = -1;
  let listed = Int32Array.from(times, (_, row) => row);
  /** @type {number[]} Each lane's distance from the left; NaN if the view leaves it out. */
  let xs = [];
  let width = 0, laneWidth = 0;

  /** @param {string} name */
  function open(name) {
    showView((view = name));
    scroller.scrollTop = 0;
    render();
    if (view === "events" && chosen >= 0) reveal(chosen);
  }

  function render() {
    if (view !== "cause" && view !== "events") return;
    const involved = new Set(explained.flatMap((row) => [row, ...partners(row)]).map((row) => rows.lane[row]));
    for (const row of explained) for (const { lane } of unarrived.get(row) ?? []) involved.add(lane);
    placeLanes(lanes.map(({ is_server }, lane) => is_server || (view === "events" ? busy : involved).has(lane)));
    draw(view === "cause" ? layOutCause() : layOutEvents());
    describeChosen();
  }

  /**
   * The other ends of a row's messages.
   * @param {number} row
   */
  function partners(row) {
    return [...(rows.sender[row] ? [row - rows.sender[row]] : []), ...(arrivals.get(row) ?? [])];
  }

  /** @param {boolean[]} isShown */
  function placeLanes(isShown) {
    const shown = isShown.filter(Boolean).length;
    laneWidth = Math.min(76, (scroller.clientWidth * 0.36) / Math.max(shown, 1));
    width = Math.ceil(laneWidth * shown + 12);
    let position = 0;
    xs = isShown.map((is) => (is ? 6 + laneWidth * (position++ + 0.5) : NaN));
    sheet.style.setProperty("--lanes", `${width + 4}px`);
    const names = lanes.flatMap(({ name }, lane) => (isShown[lane] ? [{ name, left: xs[lane] }] : []));
    $("lanes").classList.toggle("crowded", names.some(({ name }) => name.length * 6.5 > laneWidth));
    $("lanes").replaceChildren(...names.map(({ name, left }) => {
      const label = element("span", name);
      label.style.left = `${left}px`;
      return label;
    }));
  }

  // ---- The two layouts.
  /** @returns {Layout} */
  function layOutCause() {
    sheet.style.height = list.style.top = "";
    list.replaceChildren();
    const items = cause.map(([row, text], at) => {
      const left = row - (explained[at - 1] ?? -1) - 1;
      if (left > 0) list.append(item(row - 1, `${left.toLocaleString("en")} other event${left > 1 ? "s" : ""}`, "gap"));
      return list.appendChild(item(row, text, MARKS[rows.mark[row]]));
    });
    const bottom = list.offsetHeight + 4;
    if (violation) list.append(Object.assign(element("li", `✗ ${violation}`), { className: "violation" }));
    // The steps lie at their sentences, and the other ends of their messages are spread between them, so that
    // arrows slope. All other rows lie between those.
    const fixed = [[-1, 0], ...items.map((it, at) => [explained[at], it.offsetTop + 14]), [count, bottom]];
    const ends = [...new Set(explained.flatMap(partners))].sort((one, other) => one - other);
    const points = [fixed[0]], dim = [];
    for (let at = 1; at < fixed.length; at++) {
      const [[from, top], [to, low]] = [fixed[at - 1], fixed[at]];
      const between = ends.filter((row) => row > from && row < to);
      points.push(...between.map((row, position) => [row, top + ((low - top) * (position + 1)) / (between.length + 1)]), fixed[at]);
      const stride = Math.ceil((to - from) / MAX_DIM_ROWS_IN_A_GAP);
      for (let row = from + 1; row < to; row += stride) dim.push(row);
    }
    /** @param {number} row */
    const y = (row) => {
      const at = Math.min(Math.max(lower(points.length, (at) => points[at][0] >= row), 1), points.length - 1);
      const [[from, top], [to, low]] = [points[at - 1], points[at]];
      return top + ((low - top) * (row - from)) / (to - from);
    };
    canvas.style.top = "0";
    return { y, dim, strong: explained, height: bottom + 4 };
  }

  /** @returns {Layout} */
  function layOutEvents() {
    const height = Math.min(scroller.clientHeight, listed.length * ROW_HEIGHT);
    sheet.style.height = `${Math.min(listed.length * ROW_HEIGHT, MAX_SHEET_HEIGHT)}px`;
    const top = scroller.scrollTop * scale(), first = Math.floor(top / ROW_HEIGHT);
    const visible = [...listed.subarray(first, first + Math.ceil(height / ROW_HEIGHT) + 1)];
    const isStrong = (/** @type {number} */ row) => !explained.length || row === chosen || explained.includes(row);
    list.replaceChildren(...visible.map((row) => {
      const mark = MARKS[rows.mark[row]];
      return item(row, texts[rows.text[row]], isStrong(row) ? mark : `${mark} dim`);
    }));
    list.style.top = `${scroller.scrollTop - (top % ROW_HEIGHT)}px`;
    canvas.style.top = `${scroller.scrollTop}px`;
    /** @param {number} row */
    const y = (row) => {
      const position = positionOf(row);
      return (position + (listed[position] === row ? 0.5 : 0)) * ROW_HEIGHT - top;
    };
    return { y, dim: visible.filter((row) => !isStrong(row)), strong: visible.filter(isStrong), height };
  }

  /** How many pixels of rows a pixel of scrolling stands for. */
  function scale() {
    const all = listed.length * ROW_HEIGHT, seen = scroller.clientHeight;
    return all > MAX_SHEET_HEIGHT ? (all - seen) / (MAX_SHEET_HEIGHT - seen) : 1;
  }

  /** @param {number} row */
  function positionOf(row) {
    return lower(listed.length, (position) => listed[position] >= row);
  }

  /**
   * A row's element. The node's name is bold, and what it quotes has a colour of its own.
   * @param {number} row
   * @param {string} text
   * @param {string} className
   */
  function item(row, text, className) {
    const line = Object.assign(element("li", ""), { className }), sentence = element("span", "");
    const name = lanes[rows.lane[row]]?.name, hasName = name && text.startsWith(`${name} `);
    if (hasName) sentence.append(element("b", name));
    const parts = text.slice(hasName ? name.length : 0).split(/(“[^”]*”)/);
    sentence.append(...parts.map((part, at) => (at % 2 ? element("q", part) : part)));
    if (className !== "gap") line.append(element("time", seconds(row)));
    if (row === chosen && className !== "gap") line.setAttribute("aria-current", "true");
    line.append(sentence);
    line.dataset.row = String(row);
    return line;
  }

  /** @param {number} row */
  function seconds(row) {
    return `${(Math.floor(times[row] / 1e3) / 1e6).toFixed(6)} s`;
  }

  // ---- Drawing.
  /** @param {string} name */
  const color = (name) => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();

  /**
   * @param {HTMLCanvasElement} target
   * @param {number} wide
   * @param {number} high
   */
  function penFor(target, wide, high) {
    const ratio = window.devicePixelRatio || 1;
    [target.width, target.height] = [Math.ceil(wide * ratio), Math.ceil(high * ratio)];
    Object.assign(target.style, { width: `${wide}px`, height: `${high}px` });
    const pen = /** @type {CanvasRenderingContext2D} */ (target.getContext("2d"));
    pen.scale(ratio, ratio);
    return pen;
  }

  /** @param {Layout} layout */
  function draw({ y, dim, strong, height }) {
    const pen = penFor(canvas, width, height);
    /** @type {(lane: number, from: number, to: number, wide: number) => void} */
    const band = (lane, from, to, wide) => {
      const [top, low] = [Math.max(y(from), -4), Math.min(y(to), height + 4)];
      if (top <= height && low >= 0) pen.fillRect(xs[lane] - wide / 2, top, wide, Math.max(low - top, 2));
    };
    pen.fillStyle = color("failed");
    for (const left of xs) pen.fillRect(left - 0.5, 0, 1, height);
    for (const { lane, from, to, color: name } of periods) {
      pen.fillStyle = color(name);
      band(lane, from, to, 4);
    }
    [pen.fillStyle, pen.globalAlpha] = [color("fault"), 0.14];
    for (const fault of faults) {
      for (const lane of fault.lanes.length ? fault.lanes : xs.keys()) band(lane, fault.from, fault.to, laneWidth * 0.6);
    }
    for (const [some, alpha, thickness] of /** @type {const} */ ([[dim, view === "cause" ? 0.16 : 0.4, 1], [strong, 1, 1.5]])) {
      [pen.globalAlpha, pen.lineWidth] = [alpha, thickness];
      for (const row of some) drawMessages(pen, row, y, some === strong || view === "events");
      for (const row of some) {
        const struck = rows.lane[row] >= 0 ? [rows.lane[row]] : faults.find(({ from }) => from === row)?.lanes ?? [];
        for (const lane of struck) drawMark(pen, MARKS[rows.mark[row]], xs[lane], y(row));
      }
    }
  }

  /**
   * @param {CanvasRenderingContext2D} pen
   * @param {number} row
   * @param {Layout["y"]} y
   * @param {boolean} withSent Whether to draw the messages that the row sends, too.
   */
  function drawMessages(pen, row, y, withSent) {
    const point = (/** @type {number} */ at) => [xs[rows.lane[at]], y(at)];
    pen.strokeStyle = pen.fillStyle = color(pen.globalAlpha < 1 ? "faint" : "ok");
    if (rows.sender[row]) drawArrow(pen, point(row - rows.sender[row]), point(row));
    if (!withSent) return;
    for (const arrival of arrivals.get(row) ?? []) drawArrow(pen, point(row), point(arrival));
    for (const { lane, is_lost } of unarrived.get(row) ?? []) {
      const [left, top] = point(row), end = [left + (xs[lane] - left) * 0.7, top + 10];
      pen.strokeStyle = pen.fillStyle = color(is_lost ? "wrong" : "ok");
      pen.setLineDash([3, 3]);
      drawArrow(pen, [left, top], end, !is_lost);
      pen.setLineDash([]);
      if (is_lost) drawCross(pen, end[0], end[1], 3);
    }
  }

  /** @type {(pen: CanvasRenderingContext2D, from: number[], to: number[], hasHead?: boolean) => void} */
  function drawArrow(pen, [left, top], [right, low], hasHead = true) {
    const length = Math.hypot(right - left, low - top);
    if (!(length > 6)) return;
    const [dx, dy] = [(right - left) / length, (low - top) / length], [tipX, tipY] = [right - dx * 4, low - dy * 4];
    pen.beginPath();
    pen.moveTo(left, top);
    pen.lineTo(tipX, tipY);
    pen.stroke();
    if (hasHead) polygon(pen, [[tipX, tipY], [tipX - dx * 7 - dy * 3, tipY - dy * 7 + dx * 3], [tipX - dx * 7 + dy * 3, tipY - dy * 7 - dx * 3]]);
  }

  /** @type {(pen: CanvasRenderingContext2D, x: number, y: number, size: number) => void} */
  function drawCross(pen, x, y, size) {
    pen.beginPath();
    for (const side of [size, -size]) {
      pen.moveTo(x - size, y - side);
      pen.lineTo(x + size, y + side);
    }
    pen.stroke();
  }

  /** @type {(pen: CanvasRenderingContext2D, corners: number[][]) => void} */
  function polygon(pen, corners) {
    pen.beginPath();
    for (const [x, y] of corners) pen.lineTo(x, y);
    pen.fill();
  }

  /** @type {(pen: CanvasRenderingContext2D, mark: string, x: number, y: number) => void} */
  function drawMark(pen, mark, x, y) {
    pen.save();
    const ink = { write: "watch", sync: "watch", end: "wrong", fault: "wrong", stderr: "wrong", leader: "leader", message: "ok" }[mark];
    pen.strokeStyle = pen.fillStyle = color(ink ?? "ink");
    if (mark === "write" || mark === "sync") {
      if (mark === "write") pen.fillStyle = color("paper");
      pen.fillRect(x - 4, y - 4, 8, 8);
      pen.strokeRect(x - 4, y - 4, 8, 8);
    } else if (mark === "end") {
      pen.lineWidth = 2.5;
      drawCross(pen, x, y, 5);
    } else if (mark === "start") polygon(pen, [[x - 6, y - 4], [x + 6, y - 4], [x, y + 6]]);
    else if (mark === "fault") polygon(pen, [[x, y - 6], [x + 6, y], [x, y + 6], [x - 6, y]]);
    else if (mark === "stdout" || mark === "stderr") pen.fillRect(x - 4, y - 1, 8, 2);
    else if (mark === "leader") pen.fillRect(x - 2, y - 7, 4, 14);
    else if (mark === "message") drawArrow(pen, [x - 9, y], [x + 12, y]);
    else {
      pen.beginPath();
      pen.arc(x, y, 3.5, 0, 2 * Math.PI);
      pen.fill();
    }
    pen.restore();
  }

  /** The footer has the chosen row in full, and else the key to the marks. */
  function describeChosen() {
    if (view === "events" && chosen >= 0) {
      const step = rows.lane[chosen] >= 0 ? `step ${steps[chosen]} · ${lanes[rows.lane[chosen]].name} · ` : "";
      $("chosen").textContent = `${step}${seconds(chosen)} — ${texts[rows.text[chosen]]}`;
      return;
    }
    const key = [["step", "a step"], ["message", "message"], ["write", "writes"], ["sync", "syncs"], ["end", "goes down"], ["start", "starts"], ["fault", "fault"]];
    if (members.length) key.push(["leader", "leads"]);
    $("chosen").replaceChildren(...key.flatMap(([mark, meaning]) => {
      const entry = Object.assign(element("span", meaning), { className: "key" }), sample = document.createElement("canvas");
      drawMark(penFor(sample, 18, 14), mark, 9, 7);
      entry.prepend(sample);
      return [entry, " "];
    }), Object.assign(element("span", "Click a row to see it among all events."), { className: "key", hidden: view !== "cause" }));
  }

  // ---- Choosing and searching.
  /** @param {number} row */
  function choose(row) {
    chosen = row;
    if (rows.lane[row] >= 0) history.replaceState(null, "", `#step-${steps[row]}`);
    // A page that contains this one may show more about that time.
    if (parent !== window) parent.postMessage({ at: times[row] }, "*");
    if (view !== "events") {
      words.value = "";
      filter();
      open("events");
    }
    reveal(row);
  }

  /** @param {number} row */
  function reveal(row) {
    const top = positionOf(row) * ROW_HEIGHT, seen = scroller.scrollTop * scale();
    if (top < seen || top + ROW_HEIGHT > seen + scroller.clientHeight) scroller.scrollTop = (top - scroller.clientHeight / 2) / scale();
    render();
  }

  /** Lists the rows that have all words of the search, in their text or as their node's name. */
  function filter() {
    const wanted = words.value.toLowerCase().split(/\s+/).filter(Boolean), all = Int32Array.from(times, (_, row) => row);
    const tests = wanted.map((word) => ({
      inText: texts.map((text) => text.toLowerCase().includes(word)),
      inName: lanes.map(({ name }) => name.toLowerCase() === word),
    }));
    listed = all.filter((row) => tests.every(({ inText, inName }) => inText[rows.text[row]] || inName[rows.lane[row]]));
    $("shown").textContent = `${wanted.length ? `${listed.length.toLocaleString("en")} of ` : ""}${count.toLocaleString("en")}`;
  }

  /** Follows a link to a step, and says whether there was one. */
  function follow() {
    const step = Number(location.hash.match(/^#step-(\d+)$/)?.[1]);
    const row = steps.findIndex((number, row) => number === step && rows.lane[row] >= 0);
    if (row >= 0) choose(row);
    return row >= 0;
  }

  for (const button of $("views").querySelectorAll("button")) {
    if (button.dataset.view === "events" || (button.dataset.view === "cause" && cause.length)) button.hidden = false;
  }
  list.addEventListener("click", ({ target }) => {
    const row = target instanceof Element ? target.closest("li")?.dataset.row : undefined;
    if (row && !String(getSelection())) choose(Number(row));
  });
  scroller.addEventListener("scroll", () => view === "events" && render(), { passive: true });
  scroller.addEventListener("keydown", (event) => {
    const by = { ArrowUp: -1, ArrowDown: 1 }[event.key];
    if (!by || view !== "events") return;
    event.preventDefault();
    const row = listed[chosen < 0 ? 0 : positionOf(chosen) + by];
    if (row !== undefined) choose(row);
  });
  words.addEventListener("input", () => {
    filter();
    open("events");
  });
  $("filter").addEventListener("submit", (event) => event.preventDefault());
  addEventListener("hashchange", follow);
  new ResizeObserver(render).observe(scroller);
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", render);
  $("views").hidden = false;
  filter();
  open(view);
  return {
    open,
    /** Opens the view that the address asks for, else the explanation. A page around this one moves along the time line. */
    start: () => follow() || (cause.length && parent === window && open("cause")),
    firstCause: cause.length ? times[explained[0]] : null,
  };

  /**
   * @template T
   * @param {Map<number, T[]>} lists
   * @param {number} key
   * @param {T} value
   */
  function append(lists, key, value) {
    if (!lists.get(key)?.push(value)) lists.set(key, [value]);
  }

  /** @type {(name: string, text: string) => HTMLElement} */
  function element(name, text) {
    return Object.assign(document.createElement(name), { textContent: text });
  }
}

/**
 * The first number from which on `holds` is true; `end` if there is none. (A binary search.)
 * @param {number} end
 * @param {(number: number) => boolean} holds
 */
function lower(end, holds) {
  let from = 0;
  while (from < end) {
    const middle = (from + end) >> 1;
    if (holds(middle)) end = middle; else from = middle + 1;
  }
  return from;
}
