// @ts-check
/* global Frames, Logs, Network, Player, byId, make */
/* exported Picture, showCaption */
"use strict";
// Puts the picture together: what contradicts what, the player, the cluster in one frame, and the way there.

/** @param {{title: string, sentences: string[], is_sound: boolean}} caption */
function showCaption({ title, sentences, is_sound: isSound }) {
  byId("title").textContent = title;
  byId("finding").hidden = !sentences.length;
  byId("finding").classList.toggle("sound", isSound);
  byId("headline").textContent = sentences[0] ?? "";
  byId("reasons").textContent = sentences.slice(1).join("\n");
}

class Picture {
  /** @param {HTMLElement} root */
  constructor(root) {
    this.player = new Player(() => this.draw());
    this.logs = new Logs();
    this.network = new Network();
    this.operations = make("ol", "operations");
    this.now = make("p", "now");
    this.cause = make("ol", "way");
    this.way = make("section", "", make("h2", "", "The way there, from the last step back"), this.cause);
    /** For what a page adds below the cluster. */
    this.below = make("div", "below", this.way);
    /** @type {() => void} */
    this.onDraw = () => {};
    this.logs.onScroll = (by) => {
      this.logs.back += by;
      this.draw();
    };
    this.inFlight = make("section", "", make("h2", "", "In flight"), this.network.messages);
    const network = make("div", "network", this.network.drawing, this.network.faults, this.inFlight);
    const cluster = make("div", "cluster", network, make("div", "", this.logs.element, Logs.key(), this.below));
    root.replaceChildren(this.operations, this.player.element, this.now, cluster);
    new ResizeObserver(() => requestAnimationFrame(() => this.draw())).observe(root);
  }

  /**
   * Opens on a frame: by default that of the violation, or else a run's first commit, or a model's last step.
   * @param {PictureData} data
   * @param {(frames: Frames) => number} [choose]
   */
  show(data, choose) {
    const frames = new Frames(data);
    const operations = data.violation?.operations ?? [];
    this.operations.replaceChildren(...operations.map((operation) => this.describe(operation, frames)));
    this.inFlight.hidden = !data.messages.length;
    this.way.hidden = !data.cause.length;
    this.cause.replaceChildren(...data.cause.toReversed().map(([frame, text]) => {
      const when = data.is_timed ? frames.seconds(frame) : String(frame);
      return make("li", "", this.link(frame, make("time", "", when), make("span", "", text)));
    }));
    const usual = data.is_timed ? frames.marks.commit[0] ?? 0 : frames.last;
    this.player.load(frames, choose?.(frames) ?? data.violation?.frame ?? usual);
    // The first drawing has made the row by which the second measures the room for entries.
    this.draw();
  }

  /**
   * @param {number} frame
   * @param {(Node | string)[]} children
   */
  link(frame, ...children) {
    const button = Object.assign(make("button", "", ...children), { onclick: () => this.player.go(frame) });
    button.dataset.frame = String(frame);
    return button;
  }

  /**
   * @param {Contradicting} operation
   * @param {Frames} frames
   */
  describe({ client, member, request, asked, answer, is_wrong: isWrong }, frames) {
    const [answered, text] = answer ?? [asked, "no answer"];
    const times = answer ? `${frames.seconds(asked)} to ${frames.seconds(answered)}` : frames.seconds(asked);
    const who = member === null ? client : `${client} asks ${frames.list([member])}`;
    const outcome = make("b", "", request, " → ", text, isWrong ? " ✗" : "");
    return make("li", isWrong ? "wrong" : "", this.link(answered, make("small", "", `${who}, ${times}`), outcome));
  }

  draw() {
    const { frames, frame, time } = this.player;
    if (!frames) return;
    const { violation, is_timed: isTimed, frames: { step } } = frames.data;
    const shown = violation?.frame === frame ? violation : null;
    const where = [isTimed ? frames.seconds(frame) : "", step[frame] === null ? "" : `step ${step[frame]}`].filter(Boolean);
    this.now.replaceChildren(make("time", "", where.join(" · ")), shown ? "✗ " : "", frames.text(frame));
    this.now.classList.toggle("wrong", Boolean(shown));
    this.now.title = frames.text(frame);
    this.logs.draw(frames, frame, shown);
    this.network.draw(frames, frame, time);
    for (const link of this.cause.querySelectorAll("button")) link.ariaCurrent = String(link.dataset.frame === String(frame));
    this.onDraw();
  }
}
