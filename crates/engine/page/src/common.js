// @ts-check
/* exported byId, counted, lower, make, showView, unpack */
"use strict";
// What all scripts of the page use.

/** @param {string} id */
function byId(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}

/**
 * Strings among the children stay text.
 * @param {string} tag
 * @param {string} className
 * @param {(Node | string)[]} children
 */
function make(tag, className, ...children) {
  const element = Object.assign(document.createElement(tag), { className });
  element.append(...children);
  return element;
}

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

/** @param {number} number */
function counted(number) {
  return number.toLocaleString("en");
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

/**
 * Reads the data that template.rs has packed.
 * @param {string} text
 */
async function unpack(text) {
  let packed;
  try {
    packed = await (await fetch("data:application/octet-stream;base64," + text)).blob();
  } catch {
    packed = new Blob([Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0))]);
  }
  return new Response(packed.stream().pipeThrough(new DecompressionStream("gzip"))).json();
}
