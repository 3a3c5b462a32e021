// @ts-check
/* global Frames, make */
/* exported Logs, termColor */
"use strict";
// The table of members against log indexes.

/** Widths in pixels. A wide cell has room for its request, and a narrow one only for its term. */
const CELL = { narrow: 30, wide: 104, withRequest: 64 };
/** picture.css has a colour for so many terms. */
const TERM_COLORS = 6;
/** @type {Record<string, string>} */
const ROLES = { leader: "★ leader", candidate: "candidate", "pre-candidate": "asks for pre-votes", follower: "follower" };

/** @param {number} term */
function termColor(term) {
  return `var(--term-${term % TERM_COLORS})`;
}

class Logs {
  constructor() {
    this.element = make("div", "logs");
    /** By how many entries the reader has moved the window back. */
    this.back = 0;
    /** @type {(by: number) => void} */
    this.onScroll = () => {};
    this.element.onclick = ({ target }) => {
      const by = target instanceof HTMLElement ? target.dataset.by : undefined;
      if (by) this.onScroll(Number(by));
    };
  }

  /**
   * @param {Frames} frames
   * @param {number} frame
   * @param {Violation | null} violation If this frame shows it.
   */
  draw(frames, frame, violation) {
    const states = frames.states(frame);
    const room = this.element.querySelector(".entries")?.clientWidth || this.element.clientWidth / 2;
    const indexes = this.indexes(states, violation, room);
    const width = Math.min(room / indexes.length, CELL.wide);
    const isBlamed = (/** @type {number} */ index) => violation?.entries.some(([first, last]) => first <= index && index <= last);
    const row = (/** @type {HTMLElement} */ head, /** @type {(index: number) => HTMLElement} */ cell) => {
      const cells = indexes.map((index) => {
        const element = cell(index);
        element.classList.toggle("blamed", Boolean(isBlamed(index)));
        return element;
      });
      return make("div", "member", head, make("div", "entries", ...cells));
    };
    const rows = states.map((state, member) => {
      const element = row(this.describe(frames, frame, member, states), (index) => this.entry(frames, state, index));
      element.dataset.member = String(member);
      element.classList.toggle("down", state.is_down);
      element.classList.toggle("spare", !state.group.voters.length && !state.terms.length && state.doubt === null);
      element.classList.toggle("acts", frames.data.frames.node[frame] === member);
      element.classList.toggle("blamed", Boolean(violation?.members.includes(member)));
      return element;
    });
    this.element.style.setProperty("--cell", `${Math.floor(width)}px`);
    this.element.classList.toggle("narrow", width < CELL.withRequest);
    this.element.replaceChildren(row(this.scrollers(indexes), (index) => make("span", "index", String(index))), ...rows);
  }

  /**
   * The indexes to show: the end of the logs, and as much before it as the members differ in.
   * @param {MemberState[]} states
   * @param {Violation | null} violation
   * @param {number} room
   */
  indexes(states, violation, room) {
    const most = Math.max(Math.floor(room / CELL.narrow), 1);
    const least = Math.max(Math.floor(room / CELL.wide), 1);
    const blamed = violation?.entries.map(([, last]) => last) ?? [];
    const agreed = states.filter((state) => Frames.lastIndex(state) > 0).map((state) => Math.min(state.commit - state.unapplied, state.durable));
    // One more cell shows where a member in doubt may have had entries.
    let last = Math.max(1, ...states.map((state) => Frames.lastIndex(state) + Number(state.doubt !== null)));
    const first = Math.min(last, ...agreed, ...blamed);
    const count = Math.min(Math.max(last - first + 2, least), most);
    if (blamed.length) last = Math.min(last, Math.min(...blamed) + count - 2);
    this.back = Math.max(Math.min(this.back, last - count), 0);
    const start = Math.max(last - this.back - count + 1, 1);
    return Array.from({ length: count }, (_, at) => start + at);
  }

  /** @param {number[]} indexes */
  scrollers(indexes) {
    const button = (/** @type {string} */ text, /** @type {number} */ by, /** @type {boolean} */ isPossible) => {
      const element = make("button", "", text);
      element.dataset.by = String(by * Math.ceil(indexes.length / 2));
      element.hidden = !isPossible;
      return element;
    };
    return make("div", "who scrollers", button("older", 1, indexes[0] > 1), button("newer", -1, this.back > 0), "log index");
  }

  /**
   * @param {Frames} frames
   * @param {number} frame
   * @param {number} member
   * @param {MemberState[]} states
   */
  describe(frames, frame, member, states) {
    const { role, term, vote, group, doubt, commit, unapplied, is_down: isDown } = states[member];
    const isPaused = Frames.during(frames.data.faults, frame).some((fault) => fault.pauses === member);
    const isLearner = group.learners.includes(member) && !group.outgoing.includes(member);
    const isOutside = !isLearner && ![...group.voters, ...group.outgoing].includes(member);
    // A member in doubt may have lost its group with its log.
    const outside = group.voters.length ? "no member" : doubt === null ? "spare" : ROLES[role];
    const standing = role !== "follower" ? ROLES[role] : isLearner ? "learner" : isOutside ? outside : ROLES[role];
    const facts = [`term ${term}`];
    if (term > 0) facts.push(vote === null ? "no vote" : `voted for ${frames.list([vote])}`);
    const first = [make("b", "name", frames.list([member])), make("span", `role ${isDown ? "" : role}`, isDown ? "✕ down" : standing)];
    if (isPaused && !isDown) first.push(make("span", "flag", "paused"));
    if (doubt !== null) first.push(make("span", "flag", "in doubt"));
    const more = [];
    if (group.outgoing.length) more.push(make("span", "flag", "joint"), ` old ${frames.list(group.outgoing)} → new ${frames.list(group.voters)}`);
    else if (group.voters.length) more.push(`voters ${frames.list(group.voters)}`);
    if (group.learners.length) more.push(` · learners ${frames.list(group.learners)}`);
    if (group.voters.length) more.push(` · commit ${commit}`);
    if (unapplied) more.push(" ", make("span", "flag", `applied ${commit - unapplied}`));
    const clock = frames.clock(member, frame) / 1e3;
    const reading = make(Math.abs(clock) < 1 ? "span" : "b", "", ` · clock ${clock < 0 ? "−" : "+"}${Math.abs(clock).toFixed(0)} ms`);
    return make("div", "who", make("p", "", ...first, facts.join(" · "), frames.data.is_timed && !isDown ? reading : ""), make("p", "group", ...more));
  }

  /**
   * @param {Frames} frames
   * @param {MemberState} state
   * @param {number} index
   */
  entry(frames, state, index) {
    const titled = (/** @type {HTMLElement} */ element, /** @type {string} */ title) => Object.assign(element, { title });
    if (index <= state.compacted) return titled(make("span", "entry compacted"), `entry ${index} is in the snapshot`);
    const [term] = state.terms.find(([, last]) => index <= last) ?? [];
    if (term === undefined) {
      const isDoubted = state.doubt !== null && index <= state.doubt;
      return isDoubted ? titled(make("span", "entry doubted", "?"), `it may have lost entry ${index}`) : make("span", "entry none");
    }
    const isChange = index === state.group.index;
    const request = frames.request(index, term);
    const cell = make("span", "entry", make("b", "", `${isChange ? "◆" : ""}${term}`), make("small", "", request));
    cell.style.setProperty("--term", termColor(term));
    cell.classList.toggle("committed", index <= state.commit);
    cell.classList.toggle("unapplied", index > state.commit - state.unapplied);
    cell.classList.toggle("unsynced", index > state.durable);
    const facts = [index <= state.commit ? "committed" : "not committed", index <= state.durable ? "on disk" : "not on disk"];
    return titled(cell, [`entry ${index} of term ${term}`, ...facts, request].filter(Boolean).join(", "));
  }

  static key() {
    const sample = (/** @type {string} */ look, /** @type {string} */ text, /** @type {string} */ meaning) => {
      const cell = make("span", `entry ${look}`, text);
      cell.style.setProperty("--term", termColor(2));
      return make("span", "", cell, meaning);
    };
    return make("p", "logs-key",
      sample("committed", "2", "applied; the number is its term"), sample("committed unapplied", "2", "committed, not applied"),
      sample("", "2", "on disk, not committed"), sample("unsynced", "2", "not on disk"),
      sample("compacted", "", "in the snapshot"), sample("doubted", "?", "may be lost"), sample("", "◆", "its configuration"));
  }
}
