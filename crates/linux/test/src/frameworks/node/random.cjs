// Gives each fork random numbers of its own.
//
// V8 and OpenSSL seed their generators before the fork, and offer no way to seed them again. So a fork
// makes draws from them that depend on the kernel's random bytes, which are new. That also reaches code
// that has kept a reference to `Math.random`, and leaves a test's own seeded generator alone.
"use strict";

const crypto = require("crypto");
const { closeSync, openSync, readSync } = require("fs");

const { intercept } = require("./patching.cjs");

const { generateKeyPairSync, randomBytes, randomFillSync, randomInt, randomUUID } = crypto;
const ownRandom = Math.random;

/** Far more than a campaign has forks of one start. Skipping as many takes about a millisecond. */
const MAX_SKIPPED_NUMBERS = 1 << 17;
const OPENSSL_DRAWS = 16;
const AES_BLOCK_BYTES = 16;
/** Node draws this many results ahead (lib/internal/crypto/random.js). */
const CACHED_UUIDS = 128;
const CACHED_INTEGERS = 1024;

function renewGenerators() {
  skipAhead(ownRandom);
  for (const byte of kernelBytes(OPENSSL_DRAWS)) {
    // OpenSSL's next state depends on how many blocks it is asked for. Keys have a generator of their own.
    randomBytes((byte + 1) * AES_BLOCK_BYTES);
    if (byte % 2) generateKeyPairSync("x25519");
    else generateKeyPairSync("x448");
  }
  for (let count = 0; count < CACHED_UUIDS; count++) randomUUID();
  for (let count = 0; count < CACHED_INTEGERS; count++) randomInt(2);
}

/** @param {() => number} random `Math.random` of a context, each of which has its own generator. */
function skipAhead(random) {
  if (Function.prototype.toString.call(random) !== "function random() { [native code] }") return;
  for (let left = kernelBytes(4).readUInt32LE() % MAX_SKIPPED_NUMBERS; left > 0; left--) random();
}

/** @param {number} count */
function kernelBytes(count) {
  const bytes = Buffer.alloc(count);
  const file = openSync("/dev/urandom", "r");
  readSync(file, bytes, 0, count, null);
  closeSync(file);
  return bytes;
}

/**
 * A call with a callback draws in a thread of the pool, whose generator is out of reach. So its buffer is filled again.
 * @param {() => unknown} proceed
 * @param {unknown} _
 * @param {any[]} args
 */
function refillBeforeCallback(proceed, _, args) {
  const [offset, size] = args.slice(1, -1);
  intercept(args, String(args.length - 1), (callback, _, [error, buffer]) => {
    if (!error) randomFillSync(buffer, offset, size);
    return callback();
  });
  return proceed();
}

intercept(crypto, "randomBytes", refillBeforeCallback);
intercept(crypto, "randomFill", refillBeforeCallback);

module.exports = { renewGenerators, skipAhead };
