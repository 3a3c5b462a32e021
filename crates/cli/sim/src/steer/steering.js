// @ts-check
/* global Picture, byId, make, showCaption */
"use strict";
// The controls that steer a run. session.rs describes what the server takes and answers.

/**
 * @typedef {{at: number, text: string, planned?: string, effect?: {at: number, text: string} | null}} Entry
 * @typedef {{caption: {title: string, sentences: string[], is_sound: boolean}, picture: PictureData, version: number,
 *   heal_at: number, failed_at: number | null, interventions: Entry[], faults: Entry[], can_undo: boolean,
 *   in_full?: [number, number]}} PageState
 */

/** In milliseconds. An election takes some hundred. */
const DURATIONS = { "10 ms": 10, "100 ms": 100, "500 ms": 500, "1 s": 1000, "3 s": 3000 };
/** A member corrects a single flipped bit by itself. */
const DAMAGED_BITS = 64;

/**
 * @param {string} path
 * @param {unknown} [body]
 */
async function ask(path, body) {
  const options = body === undefined ? {} : { method: "POST", body: JSON.stringify(body) };
  const answer = await fetch(path, options).catch(() => {
    throw new Error("quorate does not answer any more: start it again");
  });
  if (!answer.ok) throw new Error(await answer.text());
  return answer.json();
}

/**
 * @param {string} label
 * @param {string[]} options
 */
function choice(label, options) {
  const select = Object.assign(document.createElement("select"), { ariaLabel: label });
  select.append(...options.map((option) => new Option(option)));
  return select;
}

/**
 * @param {string} text
 * @param {() => unknown} onclick
 */
function button(text, onclick) {
  return Object.assign(document.createElement("button"), { textContent: text, onclick });
}

class Steering {
  /** @param {PageState} pageState */
  constructor(pageState) {
    this.pageState = pageState;
    this.picture = new Picture(byId("cluster"));
    const names = pageState.picture.names.slice(0, pageState.picture.members.length);
    this.member = choice("Member", names);
    this.other = choice("Other member", names);
    this.other.selectedIndex = Math.min(1, names.length - 1);
    this.duration = choice("Duration", Object.keys(DURATIONS));
    this.duration.value = "1 s";
    this.key = choice("Key", ["k0", "k1", "k2", "k3"]);
    this.actions = document.createElement("fieldset");
    this.status = make("output", "");
    this.undo = button("undo", () => this.edit("undo"));
    /** Each click waits for the earlier ones. */
    this.clicks = Promise.resolve();
    this.waiting = 0;
    this.done = make("ol", "way done");
    this.planned = make("ol", "");
    this.whatIf = make("details", "", make("summary", "", "Planned faults"), this.planned);
    this.inside = make("div", "");
    this.details = Object.assign(document.createElement("details"), { ontoggle: () => this.inspect() });
    this.details.append(make("summary", "", "Inside the member"), this.inside);
    this.inspection = 0;
    this.bookmark = 0;
    this.loading = 0;
    /** @type {HTMLButtonElement[]} */
    this.needOther = [];
    this.addActions();
    const link = Object.assign(make("a", "", "all events and the timeline"), { href: "page", target: "_blank" });
    const tools = make("p", "choices", this.undo, button("save", () => this.save()), link, this.status);
    this.picture.below.prepend(make("section", "steering", this.actions, tools, byId("reasons"), this.done, this.whatIf, this.details));
    this.picture.network.onDrop = ({ from, to, number }) => this.add((at) => [{ drop: { at_ns: at, from, to, number } }]);
    this.picture.onDraw = () => this.follow();
    for (const select of [this.member, this.other]) select.onchange = () => this.follow();
    byId("cluster").addEventListener("click", ({ target }) => {
      const member = target instanceof Element ? target.closest("[data-member]")?.getAttribute("data-member") : null;
      if (member) this.member.selectedIndex = Number(member);
      if (member) this.follow();
    });
    this.show(pageState);
    const [, frame] = location.hash.match(/^#frame-(\d+)$/) ?? [];
    if (frame) this.picture.player.go(Number(frame));
  }

  addActions() {
    const node = () => this.member.selectedIndex;
    const nanos = () => DURATIONS[/** @type {keyof typeof DURATIONS} */ (this.duration.value)] * 1e6;
    const fault = (/** @type {string} */ text, /** @type {() => object[]} */ faults) =>
      button(text, () => this.add((at) => faults().map((fields) => ({ fault: { at_ns: at, ...fields } }))));
    const line = (/** @type {string} */ text, /** @type {string} */ kind, /** @type {() => string} */ words) =>
      button(text, () => this.add((at) => [{ [kind]: `${at / 1e3}us ${words()}` }]));
    const ofTwo = (/** @type {HTMLButtonElement} */ control) => (this.needOther.push(control), control);
    const crash = () => ({ kind: "crash", node: node(), down_for_ns: nanos() });
    const partition = (/** @type {number[]} */ others) => [{ kind: "partition", groups: [[node()], others], for_ns: nanos() }];
    const jump = (/** @type {number} */ sign) => [{ kind: "clock_jump", node: node(), by_ns: sign * nanos() }];
    /** @type {[string, (Node | string)[]][]} */
    const rows = [
      ["Steer", [this.member, "at this step; faults last, and clocks jump by", this.duration, "and the other is", this.other]],
      ["Faults", [
        fault("crash", () => [crash()]),
        fault("power off", () => [{ kind: "power_loss", nodes: [node()], down_for_ns: nanos() }]),
        fault("pause", () => [{ kind: "pause", node: node(), for_ns: nanos() }]),
        fault("isolate", () => partition(this.pageState.picture.members.map((_, member) => member).filter((member) => member !== node()))),
        ofTwo(fault("cut link to other", () => partition([this.other.selectedIndex]))),
        fault("clock ahead", () => jump(1)),
        fault("clock back", () => jump(-1)),
        // A member finds the damage when it starts.
        fault("damage log", () => [crash(), { kind: "bit_rot", node: node(), files: "log", bits: DAMAGED_BITS }]),
      ]],
      ["Requests", [
        this.key,
        line("put", "request", () => `${this.member.value} put ${this.key.value} v${this.pageState.interventions.filter(({ text }) => text.includes(": put ")).length + 1}`),
        line("get", "request", () => `${this.member.value} get ${this.key.value}`),
      ]],
      ["Membership", [
        line("make voter", "change", () => `add-voter ${this.member.value}`),
        line("make learner", "change", () => `add-learner ${this.member.value}`),
        line("remove", "change", () => `remove ${this.member.value}`),
        ofTwo(line("replace by other", "change", () => `change +${this.other.value} -${this.member.value}`)),
        line("make leader", "change", () => `transfer ${this.member.value}`),
      ]],
    ];
    this.actions.append(...rows.flatMap(([label, controls]) => [make("span", "", label), make("div", "choices", ...controls)]));
  }

  /** The time of an intervention: the next whole microsecond, so that the present step stays. */
  now() {
    return (Math.floor(this.picture.player.time / 1e3) + 1) * 1e3;
  }

  /** @param {(at: number) => object[]} interventions */
  add(interventions) {
    return this.edit({ add: interventions(this.now()) }, this.now());
  }

  /**
   * @param {unknown} edit
   * @param {number} time The picture goes on from here.
   * @param {number} [version] The edit is only for this version of the run; by default for the latest that the page shows.
   */
  edit(edit, time = this.picture.player.time, version = undefined) {
    return this.inTurn(async () => {
      const edited = ask(`edit?version=${version ?? this.pageState.version}&time=${Math.floor(time)}`, edit);
      // After a refusal the page shows the run as it is, which another tab may have changed.
      this.show(await edited.catch(() => ask("picture")), time);
      await edited;
    });
  }

  save() {
    return this.inTurn(async () => {
      const { command } = await ask("save", {});
      this.say(false, "saved; to repeat it: ", make("code", "", command));
    });
  }

  /** @param {() => Promise<void>} work */
  inTurn(work) {
    this.waiting++;
    document.body.ariaBusy = "true";
    this.clicks = this.clicks.then(async () => {
      this.say(false, "runs …");
      await work().catch((error) => this.say(true, error.message));
      document.body.ariaBusy = String(--this.waiting > 0);
    });
  }

  /**
   * @param {boolean} isWrong
   * @param {(Node | string)[]} words
   */
  say(isWrong, ...words) {
    this.status.classList.toggle("wrong", isWrong);
    this.status.replaceChildren(...words);
  }

  /**
   * @param {PageState} pageState
   * @param {number} [time]
   */
  show(pageState, time) {
    this.pageState = pageState;
    showCaption(pageState.caption);
    this.say(false);
    this.undo.disabled = !pageState.can_undo;
    this.whatIf.hidden = !pageState.faults.length;
    this.picture.show(pageState.picture, time === undefined ? undefined : (frames) => frames.atTime(time));
    const frames = /** @type {Frames} */ (this.picture.player.frames);
    const link = (/** @type {{at: number, text: string}} */ { at, text }) =>
      this.picture.link(frames.atTime(at), make("time", "", `${(at / 1e9).toFixed(6)} s`), make("span", "", text));
    this.done.replaceChildren(...pageState.interventions.toReversed().map(({ effect, ...own }) =>
      make("li", "", link(own), ...(effect ? ["→", link(effect)] : []))));
    this.planned.replaceChildren(...pageState.faults.map(({ planned }, number) => make("li", "",
      button("remove", () => this.edit({ remove_fault: number }, undefined, pageState.version)),
      button("move here", () => this.edit({ move_fault: [number, this.now()] }, this.now(), pageState.version)), planned ?? "")));
  }

  /** Follows the picture to another frame, or the reader to another member. */
  follow() {
    const wasOver = this.actions.disabled;
    const end = this.reasonToGoBack();
    this.actions.disabled = end !== null;
    if (end) this.say(false, `${end} Go back to steer it.`);
    else if (wasOver) this.say(false);
    // A browser allows only some changes of its address in a second.
    clearTimeout(this.bookmark);
    this.bookmark = setTimeout(() => history.replaceState(null, "", `#frame-${this.picture.player.frame}`), 100);
    for (const control of this.needOther) control.disabled = this.member.value === this.other.value;
    for (const drop of this.picture.network.messages.querySelectorAll("button")) drop.disabled = this.actions.disabled;
    for (const row of document.querySelectorAll(".member[data-member]")) {
      row.classList.toggle("chosen", row.getAttribute("data-member") === String(this.member.selectedIndex));
    }
    this.inspect();
    this.loadSteps();
  }

  /** Of a long run the page has only a window in full. It asks for another when the picture comes to rest outside. */
  loadSteps() {
    clearTimeout(this.loading);
    const { player } = this.picture;
    const isOutside = () => {
      const [from, to] = this.pageState.in_full ?? [0, Infinity];
      return !player.direction && (player.time < from || player.time >= to);
    };
    if (!isOutside()) return;
    this.loading = setTimeout(() => this.inTurn(async () => {
      const pageState = isOutside() ? await ask(`picture?time=${Math.floor(player.time)}`) : this.pageState;
      const isAtViolation = player.frame === this.pageState.picture.violation?.frame;
      this.show(pageState, isAtViolation ? undefined : player.time);
    }), 150);
  }

  reasonToGoBack() {
    const { heal_at: healAt, failed_at: failedAt } = this.pageState;
    if (failedAt !== null && this.now() > failedAt) return "The run ends here, with its violation.";
    return this.now() >= healAt ? `From ${healAt / 1e9} s on, the cluster has to recover.` : null;
  }

  /** The server has to repeat the run for this, so it waits until the picture has come to rest. */
  inspect() {
    clearTimeout(this.inspection);
    if (!this.details.open) return;
    this.inspection = setTimeout(async () => {
      const { frames, frame } = this.picture.player;
      const step = frames?.data.frames.step.findLast((step, at) => at <= frame && step !== null) ?? 0;
      const lines = await ask(`state?step=${step}&by=0`).then(({ members }) => describe(members[this.member.selectedIndex]), (error) => [error.message]);
      this.inside.replaceChildren(...lines.map((line) => make("p", "", line)));
    }, 150);
  }
}

/**
 * @param {{name: string, files: {file: string, bytes: number, unsynced: number}[], running: null | {
 *   state: {revision: number, applied: number}, waiting: number, watches: number,
 *   followers: {member: string, matched: number, how: string}[], keys: string | {key: string, value: string, revision: number}[],
 *   leases: {lease: number, seconds: number, keys: number}[]}}} member
 */
function describe({ name, running, files }) {
  const list = (/** @type {string} */ label, /** @type {string[]} */ items) => (items.length ? [`${label}: ${items.join(" · ")}`] : []);
  const disk = list("Disk", files.map(({ file, bytes, unsynced }) => `${file.split("/").at(-1)}, ${bytes} bytes${unsynced ? ", not all synced" : ""}`));
  if (!running) return [`${name} is down.`, ...disk];
  const { state, waiting, watches, followers, keys, leases } = running;
  return [
    `${name} has applied entry ${state.applied}, and is at revision ${state.revision}. Requests that wait: ${waiting}. Watches: ${watches}.`,
    ...list("Keys", typeof keys === "string" ? [keys] : keys.map(({ key, value, revision }) => `${key} = ${value} (revision ${revision})`)),
    ...list("Leases", leases.map(({ lease, seconds, keys }) => `${lease} for ${seconds} s, with ${keys} keys`)),
    ...list("Followers", followers.map(({ member, matched, how }) => `${member} has entry ${matched}, and ${how}`)),
    ...disk,
  ];
}

ask("picture").then((pageState) => {
  new Steering(pageState);
  document.documentElement.dataset.ready = "";
}, (error) => showCaption({ title: "", sentences: [error.message], is_sound: false }));
