// @ts-check
/* global lower */
/* exported Frames */
"use strict";
// Answers questions about one frame of a picture. mod.rs describes the data.

/**
 * @typedef {{begins: number, ends: number}} During
 * @typedef {{index: number, voters: number[], outgoing: number[], learners: number[]}} Group
 * @typedef {{since: number, is_down: boolean, role: string, term: number, vote: number | null, compacted: number,
 *   terms: [number, number][], durable: number, commit: number, unapplied: number, group: Group, doubt: number | null}} MemberState
 * @typedef {During & {from: number, to: number, number: number, text: number, is_lost: boolean}} InFlight
 * @typedef {{client: string, member: number | null, request: string, asked: number, answer: [number, string] | null,
 *   is_wrong: boolean}} Contradicting
 * @typedef {{frame: number, members: number[], entries: [number, number][], operations: Contradicting[]}} Violation
 * @typedef {{names: string[], is_timed: boolean, texts: string[], members: MemberState[][], messages: InFlight[],
 *   frames: {time: number[], step: (number | null)[], node: (number | null)[], text: number[], clock: number[]},
 *   faults: (During & {text: string, pauses: number | null})[], cuts: (During & {from: number, to: number})[],
 *   requests: Record<string, number>, violation: Violation | null, cause: [number, string][]}} PictureData
 */

/** The messages in flight are listed once for so many frames, so that a frame of a long run needs no long search. */
const FRAMES_PER_BLOCK = 256;

/** @type {MemberState} */
const NOT_STARTED = {
  since: 0, is_down: true, role: "follower", term: 0, vote: null, compacted: 0, terms: [], durable: 0, commit: 0, unapplied: 0,
  group: { index: 0, voters: [], outgoing: [], learners: [] }, doubt: null,
};

class Frames {
  /** @param {PictureData} data */
  constructor(data) {
    this.data = data;
    this.times = data.frames.time;
    this.last = this.times.length - 1;
    this.members = data.members.map((_, member) => member);
    /** @type {InFlight[][]} */
    this.blocks = Array.from({ length: Math.floor(this.last / FRAMES_PER_BLOCK) + 1 }, () => []);
    for (const message of data.messages) {
      const first = Math.floor(message.begins / FRAMES_PER_BLOCK);
      for (let block = first; block * FRAMES_PER_BLOCK < message.ends; block++) this.blocks[block].push(message);
    }
    /** @type {number[][]} The frames in which each member takes a step. */
    this.steps = this.members.map(() => []);
    data.frames.node.forEach((node, frame) => this.steps[node ?? -1]?.push(frame));
    /** @type {Record<string, number[]>} The frames that the player can jump to, by their kind. */
    this.marks = {
      change: this.changes(() => true),
      election: this.changes((now, before) => Frames.leads(now) && !(Frames.leads(before) && before.term === now.term)),
      commit: this.changes((now, before) => Frames.leads(now) && now.commit > before.commit),
      fault: data.faults.map((fault) => fault.begins),
    };
  }

  /** @param {MemberState} state */
  static leads(state) {
    return state.role === "leader" && !state.is_down;
  }

  /** @param {MemberState} state */
  static lastIndex(state) {
    return state.terms.at(-1)?.[1] ?? state.compacted;
  }

  /** @param {(now: MemberState, before: MemberState) => boolean} counts */
  changes(counts) {
    const all = this.data.members.flatMap((states) => states.filter((now, at) => counts(now, states[at - 1] ?? NOT_STARTED)));
    return all.map((state) => state.since).sort((one, other) => one - other);
  }

  /** @param {number} time */
  atTime(time) {
    return Math.max(lower(this.times.length, (frame) => this.times[frame] > time) - 1, 0);
  }

  /** @param {number} frame */
  states(frame) {
    return this.data.members.map((states) => states[lower(states.length, (at) => states[at].since > frame) - 1] ?? NOT_STARTED);
  }

  /** @param {number} frame */
  text(frame) {
    return this.data.texts[this.data.frames.text[frame]];
  }

  /** @param {number} frame */
  seconds(frame) {
    return `${(this.times[frame] / 1e9).toFixed(6)} s`;
  }

  /**
   * By how many microseconds a member's clock was ahead at its latest step.
   * @param {number} member
   * @param {number} frame
   */
  clock(member, frame) {
    const steps = this.steps[member];
    return this.data.frames.clock[steps[lower(steps.length, (at) => steps[at] > frame) - 1]] ?? 0;
  }

  /**
   * @template {During} T
   * @param {T[]} all
   * @param {number} frame
   */
  static during(all, frame) {
    return all.filter(({ begins, ends }) => begins <= frame && frame < ends);
  }

  /** @param {number} frame */
  messages(frame) {
    return Frames.during(this.blocks[Math.floor(frame / FRAMES_PER_BLOCK)], frame);
  }

  /**
   * @param {number} index
   * @param {number} term
   */
  request(index, term) {
    return this.data.texts[this.data.requests[`${index}/${term}`]] ?? "";
  }

  /** @param {number[]} nodes */
  list(nodes) {
    return nodes.map((node) => this.data.names[node] ?? `n${node}`).join(" ");
  }
}
