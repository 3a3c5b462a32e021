// @ts-check
/* global make */
/* exported showAnomalies */
"use strict";
// Anomalies of transactions. Each is a column of boxes with an arrow from one to the next, and one from the last back to
// the first if they form a cycle. The style sheet draws the arrows, so that they follow the text at any width.

/**
 * @typedef {{operation: number, name: string, place: string, parts: string[]}} Transaction
 * @typedef {{from: number, to: number, kind: string, sentence: string}} Edge
 * @typedef {{name: string, summary: string, transactions: Transaction[], edges: Edge[], premises: Edge[]}} Anomaly
 * What `transaction_anomalies.rs` writes.
 */

/**
 * Sets up the view of the anomalies, if there are any.
 * @param {Anomaly[]} anomalies
 * @param {(operation: number) => void} reveal Shows a transaction on the time line.
 */
function showAnomalies(anomalies, reveal) {
  if (!anomalies.length) return;
  document.querySelector("#anomalies")?.append(...anomalies.map(card));
  for (const shown of document.querySelectorAll("#views, #views [data-view=anomalies]")) shown.removeAttribute("hidden");

  /** @param {Anomaly} anomaly */
  function card({ name, summary, transactions, edges, premises }) {
    const graph = make("div", edges.length ? "graph cycle" : "graph");
    edges.forEach((edge, at) => {
      const from = transactions.filter(({ operation }) => operation === edge.from);
      graph.append(...from.map(box), arrow(edge, at + 1 === edges.length ? "back" : "down"));
    });
    const others = transactions.filter(({ operation }) => edges.every(({ from }) => from !== operation));
    const caption = edges.length && others.length + premises.length ? make("p", "caption", "The cycle also rests on:") : "";
    const support = [...others.map(box), ...premises.map((edge) => arrow(edge, "premise"))];
    return make("article", "", make("h2", "", name), make("p", "", summary), graph, caption, ...support);
  }

  /** @param {Transaction} transaction */
  function box({ operation, name, place, parts }) {
    const operations = make("span", "parts", ...parts.map((part) => make("code", "", part)));
    const button = make("button", "transaction", make("b", "", name), " ", make("small", "", place), operations);
    button.title = "Show it on the time line";
    button.onclick = () => reveal(operation);
    return button;
  }

  /**
   * @param {Edge} edge
   * @param {"down" | "back" | "premise"} way A premise is only a label and a sentence.
   */
  function arrow({ kind, sentence }, way) {
    const edge = make("div", `edge ${way}`, make("b", "", kind), make("span", "", sentence));
    edge.dataset.kind = kind;
    return edge;
  }
}
