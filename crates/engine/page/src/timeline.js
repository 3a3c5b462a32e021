/* global Diagram, Picture, lower, showAnomalies, showView, unpack */
"use strict";
(async () => {
  const $ = (id) => document.getElementById(id);
  const pageData = await unpack($("data").textContent.trim());
  const { operations, texts, finding, members } = pageData;
  const count = operations.id.length;

  // ---- The data, in typed columns: each key stroke searches up to a million operations.
  const begun = new Float64Array(count), ended = new Float64Array(count);
  let first = Infinity, last = 0, now = 0;
  for (let i = 0; i < count; i++) {
    if (i) for (const column of [operations.id, operations.line]) column[i] += column[i - 1];
    now += operations.after[i];
    begun[i] = now;
    ended[i] = operations.took[i] < 0 ? Infinity : now + operations.took[i];
    first = Math.min(first, now);
    last = Math.max(last, now, ended[i] < Infinity ? ended[i] : 0);
  }
  for (const span of [...pageData.faults, ...pageData.notes]) {
    first = Math.min(first, span.from);
    last = Math.max(last, span.from);
  }
  last = Math.max(last, pageData.until, finding?.at ?? 0);
  for (const { roles } of members) first = Math.min(first, roles[0][0]);
  if (!(last > first)) [first, last] = [first < Infinity ? first : 0, (first < Infinity ? first : 0) + 1];
  const positionOfId = new Map();
  if (count < 2e5) operations.id.forEach((id, i) => positionOfId.set(id, i));
  const positionOf = (id) => (positionOfId.size ? positionOfId.get(id) : operations.id.indexOf(id));

  // ---- Lanes, from top to bottom. Overlapping spans get rows of their own.
  const BAR = 18, MEMBER = 34;
  const lanes = [];
  for (const member of members) lanes.push({ kind: "member", name: member.name, member, height: MEMBER });
  stack("fault", pageData.faults);
  stack("lease", pageData.leases);
  const clients = new Map();
  for (let i = 0; i < count; i++) {
    const client = operations.client[i];
    if (!clients.has(client)) clients.set(client, []);
    const rows = clients.get(client);
    let row = rows.find((row) => row.until <= begun[i]);
    if (!row) rows.push((row = { positions: [], until: 0 }));
    row.positions.push(i);
    row.until = ended[i];
  }
  for (const [client, rows] of [...clients].sort(([one], [other]) => one - other)) {
    rows.forEach((row, at) => lanes.push({
      kind: "client", name: at ? "" : nameOf(client), positions: Uint32Array.from(row.positions), height: BAR,
    }));
  }
  let height = 0;
  for (const lane of lanes) {
    lane.top = height;
    height += lane.height + (lane.kind === "client" ? 0 : 2);
  }

  function stack(kind, spans) {
    const rows = [];
    for (const span of [...spans].sort((one, other) => one.from - other.from)) {
      let row = rows.find((row) => row.until <= span.from);
      if (!row) rows.push((row = { spans: [], until: 0 }));
      row.spans.push(span);
      row.until = span.to ?? span.from + (last - first) / 200;
    }
    rows.forEach((row, at) => lanes.push({ kind, name: at ? "" : kind + "s", spans: row.spans, height: 16 }));
  }

  // The upper 32 bits distinguish the elements that a client took in one operation.
  function nameOf(client) { return String(pageData.client_names?.[client] ?? "client " + (client % 2 ** 32)); }

  // ---- The view.
  const canvas = $("canvas"), pen = canvas.getContext("2d");
  const AXIS = 22;
  let view = { from: first, to: last, top: 0 };
  let wide = 0, high = 0, gutter = 0, colors = {}, waits = false;
  let chosen = -1, matches = [], matchAt = -1, isDim = Boolean(finding && finding.operations.length);
  const forcing = new Set(finding ? finding.operations : []);
  if (finding && finding.wrong != null) forcing.add(finding.wrong);

  /// A text colour that can be read on this background.
  function inkOn(color) {
    const [red, green, blue] = [1, 3, 5].map((at) => (parseInt(color.slice(at, at + 2), 16) / 255) ** 2.2);
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue > 0.24 ? "#000000" : "#ffffff";
  }

  const x = (time) => gutter + ((time - view.from) / (view.to - view.from)) * (wide - gutter);
  const time = (at) => view.from + ((at - gutter) / (wide - gutter)) * (view.to - view.from);

  function show(from, to) {
    const minSpan = 2, whole = Math.max((last - first) * 1.06, minSpan);
    const span = Math.min(Math.max(to - from, minSpan), whole);
    const middle = Math.min(Math.max((from + to) / 2, first), last);
    view.from = middle - span / 2;
    view.to = middle + span / 2;
    redraw();
  }
  function zoom(factor, at = (gutter + wide) / 2) {
    const fixed = time(at);
    show(fixed - (fixed - view.from) * factor, fixed + (view.to - fixed) * factor);
  }
  const move = (part) => show(view.from + (view.to - view.from) * part, view.to + (view.to - view.from) * part);
  function scroll(by) {
    view.top = Math.min(Math.max(view.top + by, 0), Math.max(height - high + AXIS + 8, 0));
    redraw();
  }
  const redraw = () => { if (!waits) { waits = true; requestAnimationFrame(draw); } };

  function measure() {
    const scale = window.devicePixelRatio || 1, box = canvas.getBoundingClientRect();
    [wide, high] = [box.width, box.height];
    if (!wide) return;
    canvas.width = Math.round(wide * scale);
    canvas.height = Math.round(high * scale);
    pen.setTransform(scale, 0, 0, scale, 0, 0);
    gutter = Math.min(84, wide * 0.2);
    const style = getComputedStyle(document.documentElement);
    for (const name of ["paper", "ink", "faint", "line", "band", "ok", "failed", "unknown", "watch", "wrong",
      "forcing", "fault", "leader", "follower", "candidate", "down"]) {
      colors[name] = style.getPropertyValue("--" + name).trim();
    }
    scroll(0);
  }

  // ---- Drawing: only what is visible.
  const OUTCOMES = ["ok", "failed", "unknown", "watch"];
  function draw() {
    waits = false;
    pen.fillStyle = colors.paper;
    pen.fillRect(0, 0, wide, high);
    pen.font = "11px system-ui, sans-serif";
    pen.textBaseline = "middle";
    pen.save();
    pen.beginPath();
    pen.rect(0, AXIS, wide, high - AXIS);
    pen.clip();
    for (const fault of pageData.faults) {
      if (fault.to == null || fault.from > view.to || fault.to < view.from) continue;
      pen.globalAlpha = 0.07;
      pen.fillStyle = colors.fault;
      pen.fillRect(x(fault.from), AXIS, x(fault.to) - x(fault.from), high);
      pen.globalAlpha = 1;
    }
    pen.fillStyle = colors.paper;
    pen.fillRect(0, AXIS, gutter - 2, high);
    for (const lane of lanes) {
      const top = AXIS + 4 + lane.top - view.top;
      if (top + lane.height < AXIS || top > high) continue;
      if (lane.kind === "member") drawMember(lane, top);
      else if (lane.kind === "client") drawClient(lane, top);
      else drawSpans(lane, top);
      pen.fillStyle = colors.faint;
      pen.fillText(lane.name, 6, top + Math.min(lane.height, BAR) / 2, gutter - 8);
    }
    if (finding) {
      const until = finding.valid_until ?? finding.at;
      if (until != null && until >= view.from && until <= view.to) {
        pen.fillStyle = colors.wrong;
        pen.fillRect(x(until) - 1, AXIS, 2, high);
        const words = finding.valid_until != null ? "valid until here" : "here", width = pen.measureText(words).width;
        pen.fillText(words, x(until) + (x(until) + width + 8 > wide ? -width - 6 : 5), high - 9);
      }
    }
    pen.restore();
    drawAxis();
  }

  function drawClient({ positions }, top) {
    let at = behind(positions, view.from);
    while (at < positions.length && begun[positions[at]] <= view.to) {
      const left = drawBar(positions[at], top);
      // Operations within one pixel are drawn once.
      at = left < 1 ? Math.max(at + 1, behind(positions, time(x(begun[positions[at]]) + 1))) : at + 1;
    }
    const marked = [...forcing, chosen].concat(matches.length <= 5000 ? matches : []);
    for (const position of marked) {
      if (position >= 0 && rowOf(position) === positions) drawBar(position, top, true);
    }
  }

  /// Draws an operation's bar, and returns its width.
  function drawBar(position, top, isMarked = false) {
    const from = Math.max(x(begun[position]), gutter), to = Math.min(x(Math.min(ended[position], last)), wide);
    const width = to - from;
    pen.globalAlpha = isDim && !isMarked ? 0.28 : 1;
    const color = colors[!forcing.has(position) ? OUTCOMES[operations.outcome[position]] : position === finding.wrong ? "wrong" : "forcing"];
    pen.fillStyle = color;
    pen.fillRect(from, top + 2, Math.max(width - 0.5, 1.5), BAR - 5);
    if (operations.outcome[position] === 2 && width > 6) {
      // An open end: it may take effect at any later time.
      pen.fillStyle = colors.paper;
      for (let y = top + 3; y < top + BAR - 4; y += 4) pen.fillRect(to - 3, y, 3, 2);
    }
    if (width > 34 && pen.globalAlpha === 1) {
      pen.fillStyle = inkOn(color);
      label((position === finding?.wrong ? "✗ " : "") + texts[operations.text[position]], from + 4, top + BAR / 2 - 0.5, width - 8);
    }
    pen.globalAlpha = 1;
    if (position === chosen || (matches.length && position === matches[matchAt])) {
      pen.strokeStyle = colors.ink;
      pen.lineWidth = 2;
      pen.strokeRect(from - 1, top + 1, Math.max(width, 3) + 1.5, BAR - 3);
    } else if (isMarked && !forcing.has(position)) {
      pen.strokeStyle = colors.ink;
      pen.lineWidth = 1;
      pen.strokeRect(from - 0.5, top + 1.5, Math.max(width, 3) + 0.5, BAR - 4);
    }
    return width;
  }

  /// Draws as many whole words of a label as fit into `maxWidth`.
  function label(text, left, middle, maxWidth) {
    // No letter is narrower than two pixels, and a text may have thousands.
    const words = text.slice(0, maxWidth / 2).split(" ");
    const first = (count) => (count === words.length && text.length <= maxWidth / 2 ? text : words.slice(0, count).join(" ") + "…");
    const count = lower(words.length + 1, (count) => pen.measureText(first(count)).width > maxWidth) - 1;
    if (count > 0) pen.fillText(first(count), left, middle);
  }

  function drawMember({ member }, top) {
    const roles = (isDown) => eachSpan(member.roles, (from, to, role) => {
      if ((role === "down") !== isDown) return;
      pen.fillStyle = colors[role] || colors.candidate;
      pen.fillRect(from, top + 2, Math.max(to - from, 1), 14);
      // The name of a term stands at the left.
      const word = { leader: "leads", down: "down", candidate: "stands" }[role], width = pen.measureText(word).width + 4;
      pen.fillStyle = isDown ? "#ffffff" : "#000000";
      if (word && to - from > width + (isDown ? 4 : 50)) pen.fillText(word, to - width, top + 9);
    });
    roles(false);
    eachSpan(member.terms, (from, to, term) => {
      pen.fillStyle = "#000000";
      if (to - from > 24) label(`term\u00a0${term}`, from + 4, top + 9, to - from - 6);
      pen.fillRect(from, top + 2, 1, 14);
    });
    roles(true);
    // How much of the common log the member has applied.
    const maxIndex = Math.max(1, ...members.map(({ logs }) => (logs.length ? logs[logs.length - 1][1][0] : 0)));
    pen.strokeStyle = colors.faint;
    pen.lineWidth = 1;
    pen.beginPath();
    let height = top + MEMBER - 2;
    eachSpan(member.logs, (from, to, log) => {
      pen.moveTo(from, height);
      height = top + MEMBER - 2 - (log[3] / maxIndex) * 13;
      pen.lineTo(from, height);
      pen.lineTo(to, height);
    });
    pen.stroke();
  }

  /// Calls `see` for each visible interval between two changes, with its state.
  function eachSpan(points, see) {
    let at = Math.max(lower(points.length, (i) => points[i][0] > view.from) - 1, 0);
    for (; at < points.length && points[at][0] <= view.to; at++) {
      const to = at + 1 < points.length ? points[at + 1][0] : last;
      see(Math.max(x(points[at][0]), gutter), Math.min(x(to), wide), points[at][1]);
    }
  }

  function drawSpans({ kind, spans }, top) {
    for (const [at, span] of spans.entries()) {
      const from = x(span.from), to = x(span.to ?? span.from);
      if (from > wide || to < gutter) continue;
      pen.fillStyle = colors[kind === "fault" ? "fault" : "watch"];
      pen.globalAlpha = 0.75;
      pen.fillRect(Math.max(from, gutter), top + 2, Math.max(Math.min(to, wide) - Math.max(from, gutter), 2), 11);
      pen.globalAlpha = 1;
      pen.fillStyle = span.to == null ? colors.ink : "#000000";
      const free = spans[at + 1] ? x(spans[at + 1].from) - from : wide - from;
      const maxWidth = (span.to == null ? Math.min(free, 130) : to - Math.max(from, gutter)) - 6;
      // A lease's id is a long number that says nothing at a glance, so only the hint has it.
      const text = kind === "lease" ? `lease of ${nameOf(span.client)}` : span.text;
      if (maxWidth > 26) label(text, Math.max(from, gutter) + 4, top + 8, maxWidth);
    }
  }

  function drawAxis() {
    pen.fillStyle = colors.band;
    pen.fillRect(0, 0, wide, AXIS);
    pen.fillStyle = colors.faint;
    const rough = ((view.to - view.from) / Math.max((wide - gutter) / 90, 1));
    const power = 10 ** Math.floor(Math.log10(rough));
    const step = Math.max([1, 2, 5, 10].map((times) => times * power).find((step) => step >= rough), 1);
    for (let at = Math.ceil(view.from / step) * step; at <= view.to; at += step) {
      if (x(at) < gutter - 1) continue;
      pen.fillText(inWords(at, step), x(at) + 3, AXIS / 2);
      pen.fillRect(x(at), AXIS - 6, 1, 6);
    }
    pen.fillRect(0, AXIS - 1, wide, 1);
  }

  // ---- Looking things up.
  const behind = (positions, time) => lower(positions.length, (at) => ended[positions[at]] >= time);
  const rows = lanes.filter(({ kind }) => kind === "client");
  const rowsOf = new Map();
  for (const { positions } of rows) {
    const client = operations.client[positions[0]];
    if (!rowsOf.has(client)) rowsOf.set(client, []);
    rowsOf.get(client).push(positions);
  }
  function rowOf(position) {
    return rowsOf.get(operations.client[position]).find((positions) => {
      const at = lower(positions.length, (at) => positions[at] >= position);
      return positions[at] === position;
    });
  }

  function inWords(nanos, step = 1) {
    if (!pageData.is_timed) return "event " + Math.round(nanos);
    if (!nanos) return "0";
    const [unit, name] = [[6e10, "min"], [1e9, "s"], [1e6, "ms"], [1e3, "µs"], [1, "ns"]]
      .find(([unit]) => Math.abs(nanos) >= unit && (unit < 6e10 || step >= 1e9)) || [1, "ns"];
    const digits = Math.max(0, Math.ceil(Math.log10(unit / Math.max(step, 1)) - 1e-9));
    return (nanos / unit).toFixed(Math.min(digits, 9)) + " " + name;
  }

  function describe(position) {
    const parts = ["#" + operations.id[position], nameOf(operations.client[position])];
    if (operations.line[position]) parts.push("line " + operations.line[position]);
    const took = operations.took[position];
    const fine = Math.max((view.to - view.from) / 1e4, 1);
    parts.push(pageData.is_timed
      ? "at " + inWords(begun[position], fine) + (took < 0 ? ", no answer" : ", took " + inWords(took, took / 100))
      : "");
    return parts.filter(Boolean).join(" · ") + " — " + texts[operations.text[position]];
  }

  function choose(position, isShown = false) {
    chosen = position;
    $("detail").textContent = position < 0 ? help : describe(position);
    history.replaceState(null, "", position < 0 ? location.pathname + location.search : "#op-" + operations.id[position]);
    if (position >= 0 && isShown) reveal([position]);
    redraw();
  }

  /// Moves the view to these operations, with a margin around them.
  function reveal(positions, isNear = false) {
    const from = Math.min(...positions.map((position) => begun[position]));
    const to = Math.max(...positions.map((position) => (ended[position] < Infinity ? ended[position] : begun[position])));
    const around = Math.max((to - from) * 0.35, (last - first) * 1e-5, pageData.is_timed ? 500 : 1);
    const isSeen = !isNear && from >= view.from && to <= view.to && to - from > (view.to - view.from) / 200;
    if (!isSeen) show(from - around, to + around);
    const row = rowOf(positions[positions.length - 1]), lane = lanes.find(({ positions }) => positions === row);
    if (lane.top < view.top || lane.top > view.top + high - AXIS - 2 * BAR) {
      view.top = 0;
      scroll(lane.top - high / 2);
    }
  }

  function at(event) {
    const box = canvas.getBoundingClientRect(), [left, top] = [event.clientX - box.left, event.clientY - box.top];
    const y = top - AXIS - 4 + view.top;
    return { left, lane: top < AXIS ? null : lanes.find((lane) => y >= lane.top && y < lane.top + lane.height) };
  }
  function pick({ left, lane }) {
    if (!lane || lane.kind !== "client") return -1;
    const near = time(left + 3) - time(left);
    const found = lane.positions[behind(lane.positions, time(left) - near)];
    return found != null && begun[found] <= time(left) + near ? found : -1;
  }
  function hint({ left, lane }) {
    if (!lane || left < gutter) return null;
    const when = time(left);
    if (lane.spans) {
      const near = time(left + 4) - time(left);
      const span = lane.spans.find((span) => span.from - near <= when && (span.to ?? span.from) + near >= when);
      return span ? span.text + ", from " + inWords(span.from, 1e3) + (span.to == null ? "" : " to " + inWords(span.to, 1e3)) : null;
    }
    if (lane.kind !== "member") return null;
    const value = (points) => (points[lower(points.length, (i) => points[i][0] > when) - 1] || [])[1];
    const { roles, terms, logs } = lane.member, log = value(logs);
    if (!value(roles)) return lane.name + " has not begun";
    return [lane.name, value(roles), "term " + value(terms)].join(" · ") +
      (log ? ` — log to ${log[0]}, ${log[1]} on its disk as far as it knows, ${log[2]} committed, ${log[3]} applied` : "");
  }

  // ---- Search: "client 3", "revision 12", "#412", or any part of the text.
  function search(query) {
    const [, client] = query.match(/^client (\d+)$/i) || [], [, revision] = query.match(/^r(?:evision )?(\d+)$/i) || [];
    const [, id] = query.match(/^#(?:op-)?(\d+)$/) || [];
    matches = [];
    matchAt = -1;
    if (id) {
      const position = positionOf(Number(id));
      if (position != null && position >= 0) matches = [position];
    } else if (query) {
      const word = query.toLowerCase(), fits = texts.map((text) => text.toLowerCase().includes(word));
      for (let i = 0; i < count; i++) {
        const is = client ? operations.client[i] % 2 ** 32 === Number(client)
          : revision ? operations.revision[i] === Number(revision)
          : fits[operations.text[i]] || pageData.client_names?.[operations.client[i]] === word;
        if (is) matches.push(i);
      }
    }
    $("found").textContent = query ? matches.length.toLocaleString("en") + " found" : "";
    redraw();
  }
  function next(by) {
    if (!matches.length) return;
    matchAt = (matchAt + by + matches.length) % matches.length;
    $("found").textContent = `${matchAt + 1} of ${matches.length.toLocaleString("en")}`;
    choose(matches[matchAt], true);
  }

  // ---- Mouse, touch and keyboard.
  const pointers = new Map();
  let moved = 0;
  canvas.addEventListener("pointerdown", (event) => {
    canvas.setPointerCapture(event.pointerId);
    pointers.set(event.pointerId, event);
    moved = 0;
  });
  canvas.addEventListener("pointermove", (event) => {
    const before = pointers.get(event.pointerId);
    if (!before) {
      const position = pick(at(event)), text = position >= 0 ? describe(position) : hint(at(event));
      $("detail").textContent = text || (chosen >= 0 ? describe(chosen) : help);
      return;
    }
    const others = [...pointers.values()].filter((other) => other.pointerId !== event.pointerId);
    if (others.length) {
      const [other] = others, apart = (one) => Math.max(Math.abs(one.clientX - other.clientX), 12);
      zoom(apart(before) / apart(event), (event.clientX + other.clientX) / 2 - canvas.getBoundingClientRect().left);
    } else {
      const by = ((before.clientX - event.clientX) / (wide - gutter)) * (view.to - view.from);
      show(view.from + by, view.to + by);
      scroll(before.clientY - event.clientY);
    }
    moved += Math.abs(event.clientX - before.clientX) + Math.abs(event.clientY - before.clientY);
    pointers.set(event.pointerId, event);
  });
  for (const kind of ["pointerup", "pointercancel"]) {
    canvas.addEventListener(kind, (event) => {
      pointers.delete(event.pointerId);
      if (kind !== "pointerup" || moved >= 6) return;
      choose(pick(at(event)));
      // Touch screens have no hover, so a tap shows a member's state.
      const text = chosen < 0 && hint(at(event));
      if (text) $("detail").textContent = text;
    });
  }
  canvas.addEventListener("wheel", (event) => {
    event.preventDefault();
    if (event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY)) {
      move(((event.deltaX || event.deltaY) / (wide - gutter)));
    } else if (event.ctrlKey || event.metaKey || height <= high - AXIS) {
      zoom(Math.exp(event.deltaY / 300), event.clientX - canvas.getBoundingClientRect().left);
    } else {
      scroll(event.deltaY);
    }
  }, { passive: false });
  canvas.addEventListener("dblclick", (event) => zoom(0.25, event.clientX - canvas.getBoundingClientRect().left));

  const diagram = pageData.diagram && new Diagram(pageData.diagram, finding?.is_sound ? null : finding);
  const open = diagram ? (view) => diagram.open(view) : showView;
  for (const button of $("views").children) button.onclick = () => open(button.dataset.view);
  if (pageData.picture) {
    $("views").querySelector("[data-view=cluster]").hidden = false;
    new Picture($("cluster")).show(pageData.picture);
  }
  showAnomalies(pageData.anomalies, (id) => { open("timeline"); measure(); choose(positionOf(id), true); });
  // Shows as much time before the violation as its explanation takes.
  const near = diagram?.firstCause ?? null;
  const goWrong = () => {
    if (!finding) return;
    if (forcing.size) return reveal([...forcing], true);
    if (finding.at == null) return;
    const span = Math.max(near == null ? (last - first) * 0.8 : finding.at - near, (last - first) * 1e-3, 1000);
    show(finding.at - span * 1.1, finding.at + span * 0.2);
  };
  const toggleDim = () => { isDim = !isDim; $("dim").setAttribute("aria-pressed", isDim); redraw(); };
  const step = (by) => {
    if (chosen < 0) return;
    const positions = rowOf(chosen), position = positions[lower(positions.length, (at) => positions[at] >= chosen) + by];
    if (position != null) choose(position, true);
  };
  const keys = {
    ArrowLeft: () => move(-0.1), ArrowRight: () => move(0.1), ArrowUp: () => scroll(-BAR * 2), ArrowDown: () => scroll(BAR * 2),
    PageUp: () => scroll(-high / 2), PageDown: () => scroll(high / 2), Home: () => move(-0.9), End: () => move(0.9),
    "+": () => zoom(0.5), "=": () => zoom(0.5), "-": () => zoom(2), 0: () => show(first, last), x: goWrong, d: toggleDim,
    n: () => next(1), N: () => next(-1), ",": () => step(-1), ".": () => step(1), "/": () => $("query").focus(),
    Escape: () => { $("query").value = ""; $("query").blur(); search(""); choose(-1); },
  };
  document.addEventListener("keydown", (event) => {
    const isTyping = event.target === $("query"), act = keys[event.key];
    if (document.body.dataset.view !== "timeline") return;
    if (!act || event.ctrlKey || event.metaKey || event.altKey || (isTyping && event.key !== "Escape")) return;
    if (event.target.tagName === "BUTTON" && event.key.length > 1) return;
    event.preventDefault();
    act();
  });
  $("in").onclick = keys["+"];
  $("out").onclick = keys["-"];
  $("all").onclick = keys[0];
  $("here").onclick = goWrong;
  $("dim").onclick = toggleDim;
  $("query").addEventListener("input", (event) => search(event.target.value.trim()));
  $("search").addEventListener("submit", (event) => { event.preventDefault(); next(1); });

  // ---- The texts beside the drawing.
  const help = matchMedia("(pointer: coarse)").matches
    ? "Drag to move, pinch to zoom, tap an operation."
    : "Drag or scroll to move. Zoom with Ctrl and the wheel, or with the keys + and −. Click an operation; the keys “,” and “.” go to its neighbours, “/” searches.";
  $("title").textContent = pageData.title;
  const legend = count ? [["ok", "answered"], ["failed", "failed"], ["unknown", "no answer"]] : [];
  if (operations.outcome.includes(3)) legend.push(["watch", "watch, lease"]);
  if (finding?.wrong != null) legend.push(["wrong", "wrong answer"]);
  if (forcing.size) legend.push(["forcing", "what shows it"]);
  if (members.length) legend.push(["leader", "leads"], ["follower", "follows"], ["candidate", "stands for election"], ["down", "is down"], ["faint", "the line below a member: entries applied"]);
  for (const [color, meaning] of legend) {
    const mark = document.createElement("i");
    mark.style.background = `var(--${color})`;
    const entry = document.createElement("span");
    entry.append(mark, meaning);
    $("legend").append(entry, " ");
  }
  if (finding) {
    $("finding").hidden = false;
    $("finding").classList.toggle("sound", finding.is_sound);
    $("headline").textContent = finding.sentences[0] || "";
    // A failed run has lines, such as the last ones of a node; a history has sentences.
    // The lines are folded, to leave the room to the diagram.
    const reasons = finding.sentences.slice(1);
    const details = finding.at == null ? [] : reasons.splice(1);
    $("reasons").textContent = reasons.join(" ");
    $("more").hidden = !details.length;
    $("more").lastElementChild.textContent = details.join("\n");
    for (const position of [...forcing].sort((one, other) => one - other).slice(0, 12)) {
      const item = document.createElement("li"), button = document.createElement("button");
      button.type = "button";
      button.className = position === finding.wrong ? "wrong" : "";
      button.textContent = (position === finding.wrong ? "✗ " : "") + `${nameOf(operations.client[position])}: ${texts[operations.text[position]]}`;
      button.onclick = () => choose(position, true);
      item.append(button);
      $("forcing").append(item);
    }
    $("here").hidden = finding.is_sound || !(forcing.size || finding.at != null);
    $("dim").hidden = !forcing.size;
  }
  new ResizeObserver(measure).observe(canvas);
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", measure);
  measure();
  const follow = () => {
    const [, id] = location.hash.match(/^#op-(\d+)$/) || [], position = id ? positionOf(Number(id)) : -1;
    if (position >= 0) open("timeline");
    if (position >= 0) choose(position, true);
    return position >= 0;
  };
  window.addEventListener("hashchange", follow);
  $("detail").textContent = help;
  if (!follow()) {
    goWrong();
    if (pageData.anomalies.length) open("anomalies");
    // A link leads to a step of the diagram.
    if (pageData.picture && !location.hash) open("cluster");
    else diagram?.start();
  }
  document.documentElement.dataset.ready = "";
})();
