// Changes a framework's functions in ways that cannot break it.
"use strict";

const { apply } = Reflect;

/**
 * Routes the calls of a method through `handler`, if there is such a method. It keeps its name and properties.
 * @param {any} owner
 * @param {string} name
 * @param {(proceed: () => any, receiver: any, args: any) => unknown} handler It may change `args`.
 */
function intercept(owner, name, handler) {
  if (typeof owner?.[name] !== "function") return;
  owner[name] = new Proxy(owner[name], {
    apply: (method, receiver, args) => handler(() => apply(method, receiver, args), receiver, args),
  });
}

/**
 * Runs a step that an unknown version or a test's mocks may break. The tests then go on without it.
 * @template T
 * @param {() => T} step
 * @returns {T | undefined}
 */
function tolerate(step) {
  try {
    return step();
  } catch {
    return undefined;
  }
}

module.exports = { intercept, tolerate };
