// Selects and orders tests. They stay in their blocks, so each keeps its hooks.
"use strict";

const { createHash } = require("crypto");

const { list } = require("./protocol.cjs");

/** @typedef {import("./protocol.cjs").Order} Order */

/**
 * How a framework keeps its tests and blocks.
 * @template Item
 * @typedef {object} Tree
 * @property {(item: Item) => string} nameOf The full name.
 * @property {(item: Item) => Item[] | undefined} childrenOf A test has none.
 * @property {(block: Item, children: Item[]) => void} reorder
 * @property {(item: Item) => void} skip
 * @property {(block: Item) => boolean} [isSequence] Whether the user has declared that its tests build on each other.
 */

/** The rank of what is not selected. */
const UNWANTED = Number.MAX_SAFE_INTEGER;
const SEPARATOR = " > ";

/**
 * @template Item
 * @param {Tree<Item>} tree
 * @param {Item} root
 * @param {Order} order
 * @param {(test: Item) => string | undefined} fileOf
 */
function arrangeTests(tree, root, { shuffle, only }, fileOf) {
  if (only?.length === 0) {
    for (const test of testsIn(tree, root)) list(tree.nameOf(test), fileOf(test));
  }
  if (only) {
    const positions = new Map(only.map((name, position) => [name, position]));
    arrangeBlock(tree, root, (item) => firstPosition(tree, item, positions));
  } else if (shuffle) {
    arrangeBlock(tree, root, (item) => shuffledRank(shuffle, tree.nameOf(item)));
  }
}

/**
 * @template Item
 * @param {Tree<Item>} tree
 * @param {Item} item
 * @returns {Item[]}
 */
function testsIn(tree, item) {
  return tree.childrenOf(item)?.flatMap((child) => testsIn(tree, child)) ?? [item];
}

/**
 * @template Item
 * @param {Tree<Item>} tree
 * @param {Item} block
 * @param {(item: Item) => number} rankOf
 */
function arrangeBlock(tree, block, rankOf) {
  const children = tree.childrenOf(block);
  if (!children || (tree.isSequence?.(block) && rankOf(block) !== UNWANTED)) return;
  tree.reorder(block, sortedBy(children, rankOf));
  for (const child of children) {
    if (rankOf(child) === UNWANTED) tree.skip(child);
    arrangeBlock(tree, child, rankOf);
  }
}

/**
 * @template Item
 * @param {Tree<Item>} tree
 * @param {Item} item
 * @param {Map<string, number>} positions
 * @returns {number}
 */
function firstPosition(tree, item, positions) {
  const children = tree.childrenOf(item);
  if (!children) return positions.get(tree.nameOf(item)) ?? UNWANTED;
  return children.reduce((first, child) => Math.min(first, firstPosition(tree, child, positions)), UNWANTED);
}

/**
 * Returns the files to run. None is left out unless each wanted test is found in one.
 * @template File
 * @param {File[]} files
 * @param {Order} order
 * @param {(file: File) => string} nameOf
 * @param {(file: File, test: string) => boolean} hasTest
 */
function arrangeFiles(files, { shuffle, only }, nameOf, hasTest) {
  if (!only?.length) return shuffle ? sortedBy(files, (file) => shuffledRank(shuffle, nameOf(file))) : files;
  const found = only.map((test) => files.filter((file) => hasTest(file, test)));
  const others = found.every((matches) => matches.length > 0) ? [] : files;
  return [...new Set([...found.flat(), ...others])];
}

/**
 * Tests of the same name get the same rank, and so keep their order. Their snapshots are numbered in it.
 * @param {number} seed
 * @param {string} name
 */
function shuffledRank(seed, name) {
  return createHash("sha256").update(`${seed} ${name}`).digest().readUInt32LE();
}

/**
 * @template Item
 * @param {Item[]} items
 * @param {(item: Item) => number} rankOf
 */
function sortedBy(items, rankOf) {
  const ranked = items.map((item) => ({ item, rank: rankOf(item) }));
  return ranked.sort((left, right) => left.rank - right.rank).map(({ item }) => item);
}

module.exports = { SEPARATOR, arrangeFiles, arrangeTests, sortedBy };
