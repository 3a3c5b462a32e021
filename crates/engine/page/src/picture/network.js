// @ts-check
/* global Frames, make, termColor */
/* exported Network */
"use strict";
// The members in a ring, with the links that are cut and the messages in flight.

/** The parser knows it, so a page that needs no network has no address in it. */
const SVG_NAMESPACE = document.createRange().createContextualFragment("<svg></svg>").children[0].namespaceURI;
const RING = { x: 125, y: 100, radius: 78, node: 17 };
/** All clients stand here, if the ring has an even number of members: its middle then lies on links. */
const CORNER = { x: 226, y: 188 };
/** The list names at most so many messages, and counts the others. */
const MAX_LISTED_MESSAGES = 7;

/**
 * @param {string} tag
 * @param {Record<string, string | number>} attributes
 * @param {(Node | string)[]} children
 */
function shape(tag, attributes, ...children) {
  const element = document.createElementNS(SVG_NAMESPACE, tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, String(value));
  element.append(...children);
  return element;
}

class Network {
  constructor() {
    this.drawing = shape("svg", { viewBox: "0 0 250 200", role: "img", "aria-label": "The links between the members" });
    this.faults = make("ul", "faults");
    this.messages = make("ul", "messages");
    /** @type {((message: InFlight) => void) | null} If it is set, each message has a button that calls it. */
    this.onDrop = null;
  }

  /**
   * @param {Frames} frames
   * @param {number} frame
   * @param {number} time The player may be between two frames.
   */
  draw(frames, frame, time) {
    const clients = frames.members.length % 2 ? { x: RING.x, y: RING.y } : CORNER;
    const place = (/** @type {number} */ node) => {
      const angle = (2 * Math.PI * node) / frames.members.length;
      const onRing = { x: RING.x + RING.radius * Math.sin(angle), y: RING.y - RING.radius * Math.cos(angle) };
      return node < frames.members.length ? onRing : clients;
    };
    /** Moves a shape to a share of the way, and turns it towards the receiver. */
    const along = (/** @type {{from: number, to: number}} */ link, /** @type {number} */ share) => {
      const [from, to] = [place(link.from), place(link.to)];
      const degrees = (Math.atan2(to.y - from.y, to.x - from.x) * 180) / Math.PI;
      return `translate(${from.x + (to.x - from.x) * share} ${from.y + (to.y - from.y) * share}) rotate(${degrees})`;
    };
    const cuts = Frames.during(frames.data.cuts, frame);
    const isCut = (/** @type {number} */ from, /** @type {number} */ to) => cuts.some((cut) => cut.from === from && cut.to === to);
    const shapes = [];
    for (const from of frames.members) {
      for (const to of frames.members.slice(0, from)) {
        const [{ x: x1, y: y1 }, { x: x2, y: y2 }] = [place(from), place(to)];
        shapes.push(shape("line", { x1, y1, x2, y2, class: isCut(from, to) || isCut(to, from) ? "cut" : "link" }));
      }
    }
    // The cross of a link that is cut in one direction stands before the member that hears nothing.
    for (const cut of cuts) {
      shapes.push(shape("path", { d: "M-4-4 4 4M-4 4 4-4", class: "cross", transform: along(cut, isCut(cut.to, cut.from) ? 0.5 : 0.7) }));
    }
    const messages = frames.messages(frame);
    for (const message of messages) {
      const sent = frames.times[message.begins];
      const takes = frames.times[Math.min(message.ends, frames.last)] - sent;
      const share = 0.3 + 0.4 * Math.min((time - sent) / Math.max(takes, 1), 1);
      shapes.push(shape("path", { d: "M-6 0 6 4-6 8Z", class: message.is_lost ? "message lost" : "message", transform: along(message, share) }));
    }
    frames.states(frame).forEach((state, member) => {
      const { x, y } = place(member);
      const look = state.is_down ? "down" : state.role;
      const circle = shape("circle", { r: RING.node, style: `--term: ${termColor(state.term)}` });
      const sign = shape("text", { y: -9, class: "sign" }, state.is_down ? "✕" : Frames.leads(state) ? "★" : "");
      const name = shape("text", { y: 3 }, frames.list([member]));
      shapes.push(shape("g", { class: `node ${look}`, transform: `translate(${x} ${y})`, "data-member": member }, circle, sign, name));
    });
    if (frames.data.names.length > frames.members.length) shapes.push(shape("text", { ...clients, class: "clients" }, "clients"));
    this.drawing.replaceChildren(...shapes);
    this.faults.replaceChildren(...Frames.during(frames.data.faults, frame).map((fault) => make("li", "", `⚡ ${fault.text}`)));
    this.list(frames, messages);
  }

  /**
   * @param {Frames} frames
   * @param {InFlight[]} messages
   */
  list(frames, messages) {
    const items = messages.slice(-MAX_LISTED_MESSAGES).map((message) => {
      const text = `${frames.list([message.from])} → ${frames.list([message.to])}: ${frames.data.texts[message.text]}`;
      const item = make("li", "", Object.assign(make("span", "", text), { title: text }));
      if (message.is_lost) item.append(make("i", "", "gets lost"));
      else if (this.onDrop) item.append(Object.assign(make("button", "", "drop"), { onclick: () => this.onDrop?.(message) }));
      return item;
    });
    if (messages.length > items.length) items.unshift(make("li", "faint", `${messages.length - items.length} earlier ones, and`));
    this.messages.replaceChildren(...(items.length ? items : [make("li", "faint", "none")]));
  }
}
