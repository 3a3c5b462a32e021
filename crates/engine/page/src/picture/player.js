// @ts-check
/* global make */
/* exported Player */
"use strict";
// The controls that move through the frames, and their keys.

/** Simulated time per real time. A message takes about a millisecond, and an election some hundred. */
const SPEEDS = { "speed 1/1000": 0.001, "speed 1/100": 0.01, "speed 1/10": 0.1, "real time": 1 };
/** Without time, a frame stays for this long. */
const MILLIS_PER_FRAME = 900;

class Player {
  /** @param {() => void} onMove */
  constructor(onMove) {
    this.onMove = onMove;
    /** @type {Frames | null} */
    this.frames = null;
    this.frame = 0;
    /** While it plays, this is between the times of two frames. */
    this.time = 0;
    /** 1 or -1 while it plays. */
    this.direction = 0;
    this.request = 0;
    this.slider = Object.assign(document.createElement("input"), { type: "range", ariaLabel: "Step" });
    this.slider.oninput = () => this.go(Number(this.slider.value));
    this.speed = Player.choice("Speed", Object.keys(SPEEDS), "speed 1/10");
    this.mark = Player.choice("What to jump to", ["change", "election", "commit", "fault"], "change");
    /** @type {Record<string, () => void>} */
    this.keys = {};
    this.playsBack = this.button("◀◀ play back", "b", () => this.play(-1));
    this.plays = this.button("play ▶▶", " ", () => this.play(1));
    this.toViolation = this.button("to the violation", "x", () => this.go(this.frames?.data.violation?.frame ?? this.frame));
    this.element = make("nav", "player",
      this.playsBack, this.button("◀ step", "ArrowLeft", () => this.go(this.frame - 1)),
      this.button("step ▶", "ArrowRight", () => this.go(this.frame + 1)), this.plays, this.speed, this.slider,
      this.button("previous", "ArrowUp", () => this.jump(-1)), this.button("next", "ArrowDown", () => this.jump(1)), this.mark,
      this.toViolation);
    Object.assign(this.keys, { Home: () => this.go(0), End: () => this.go(Infinity) });
    addEventListener("keydown", (event) => this.handleKey(event));
    /** @type {EventTarget | null} */
    this.pointedAt = null;
    addEventListener("pointerdown", ({ target }) => (this.pointedAt = target));
    addEventListener("keyup", ({ key }) => key === "Tab" && (this.pointedAt = null));
    // Firefox would press the focused button even so.
    addEventListener("keyup", (event) => event.key === " " && this.takes(event) && event.preventDefault());
  }

  /**
   * @param {string} label
   * @param {string[]} options
   * @param {string} chosen
   */
  static choice(label, options, chosen) {
    const select = Object.assign(document.createElement("select"), { ariaLabel: label, title: label });
    select.append(...options.map((option) => new Option(option, option, false, option === chosen)));
    return select;
  }

  /**
   * @param {string} text
   * @param {string} key
   * @param {() => void} action
   */
  button(text, key, action) {
    this.keys[key] = action;
    return Object.assign(make("button", "", text), { onclick: action, title: `Key: ${key.replace("Arrow", "").replace(" ", "Space")}` });
  }

  /**
   * @param {Frames} frames
   * @param {number} frame
   */
  load(frames, frame) {
    this.frames = frames;
    this.slider.max = String(frames.last);
    this.speed.hidden = !frames.data.is_timed;
    this.toViolation.hidden = !frames.data.violation;
    this.go(frame);
  }

  /** Pauses at a frame. @param {number} frame */
  go(frame) {
    if (!this.frames) return;
    this.setDirection(0);
    const within = Math.min(Math.max(frame, 0), this.frames.last);
    this.show(within, this.frames.times[within]);
  }

  /**
   * @param {number} frame
   * @param {number} time
   */
  show(frame, time) {
    this.frame = frame;
    this.time = time;
    this.slider.value = String(frame);
    this.onMove();
  }

  /** @param {1 | -1} by */
  jump(by) {
    const marks = this.frames?.marks[this.mark.value] ?? [];
    this.go((by > 0 ? marks.find((mark) => mark > this.frame) : marks.findLast((mark) => mark < this.frame)) ?? this.frame);
  }

  /** Plays in a direction, or pauses if it plays. @param {1 | -1} direction */
  play(direction) {
    const { frames } = this;
    if (!frames || this.direction) return this.go(this.frame);
    this.setDirection(direction);
    let before = performance.now();
    const advance = () => {
      const now = performance.now();
      const speed = SPEEDS[/** @type {keyof typeof SPEEDS} */ (this.speed.value)];
      const time = this.time + direction * (now - before) * (frames.data.is_timed ? speed * 1e6 : 1 / MILLIS_PER_FRAME);
      before = now;
      if (time < 0 || time > frames.times[frames.last]) return this.go(direction * Infinity);
      this.request = requestAnimationFrame(advance);
      this.show(frames.atTime(time), time);
    };
    this.request = requestAnimationFrame(advance);
  }

  /** @param {number} direction */
  setDirection(direction) {
    cancelAnimationFrame(this.request);
    this.direction = direction;
    this.plays.textContent = direction > 0 ? "pause" : "play ▶▶";
    this.playsBack.textContent = direction < 0 ? "pause" : "◀◀ play back";
  }

  /** @param {KeyboardEvent} event */
  handleKey(event) {
    if (!this.takes(event)) return;
    event.preventDefault();
    this.keys[event.key]();
  }

  /**
   * Whether a key is for the player. Enter presses a button. A list of choices keeps the keys up and down, unless it
   * was reached with the pointer.
   * @param {KeyboardEvent} event
   */
  takes({ target, key, ctrlKey, metaKey, altKey }) {
    const isChoosing = target instanceof HTMLSelectElement && target !== this.pointedAt && (key === "ArrowUp" || key === "ArrowDown");
    return document.body.dataset.view === "cluster" && key in this.keys && !isChoosing && !ctrlKey && !metaKey && !altKey;
  }
}
