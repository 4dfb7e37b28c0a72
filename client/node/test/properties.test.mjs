// Seeded property tests of the parsers and data structures.
import assert from "node:assert/strict";
import { test } from "node:test";
import { deepFreeze, encodeJson, parseJson } from "../dist/json.js";
import { LineSplitter } from "../dist/lines.js";
import { MessageReader } from "../dist/protocol.js";
import { REMOVED, Snapshot } from "../dist/snapshot.js";
import { seeded } from "./support/random.mjs";

const PIECES = ["a", "é", "€", "😀", "\n", '"', "\\", "\u2028", "12345678901234567890", "1e999"];
const text = (random) => Array.from({ length: random(8) }, () => PIECES[random(PIECES.length)]).join("");

function value(random, depth = 0) {
  const items = () => Array.from({ length: random(4) }, () => value(random, depth + 1));
  return [
    () => text(random),
    () => (2n ** 53n + BigInt(random(1e9))) * (random(2) ? 1n : -1n),
    () => Number.MAX_SAFE_INTEGER - random(3),
    () => random(1e9) / 7e12,
    items,
    () => Object.fromEntries(items().map((item) => [random(4) ? text(random) : "__proto__", item])),
  ][random(depth < 3 ? 6 : 4)]();
}

test("messages do not depend on how the bytes are split", () => {
  for (let seed = 0; seed < 300; seed++) {
    const random = seeded(seed);
    const messages = Array.from({ length: 4 }, () => Array.from({ length: 1 + random(3) }, () => text(random)));
    const lines = messages.flatMap((parts) =>
      parts.map((value, i) => JSON.stringify({ updates: [{ entries: [{ value }] }], more: i < parts.length - 1 })),
    );
    const bytes = Buffer.from(`${lines.join(random(2) ? "\n" : "\r\n\n")}\n{"updates": [`);
    const reader = new MessageReader(1);
    const received = [];
    for (let at = 0; at < bytes.length;) received.push(...reader.push(bytes.subarray(at, (at += 1 + random(9)))));
    const values = received.map(({ updates }) => updates.get(0).map(({ entries }) => entries[0].value));
    assert.deepEqual(values, messages, `seed ${seed}`);
  }
});

test("a long line is copied once, and its length is limited", (t) => {
  const { mock } = t.mock.method(Buffer, "concat");
  const splitter = new LineSplitter(2 ** 20);
  const chunk = Buffer.alloc(64, "x");
  for (let i = 0; i < 2 ** 14; i++) assert.equal(splitter.push(chunk).next().done, true);
  assert.equal([...splitter.push(Buffer.from("\n"))][0].length, 2 ** 20);
  assert.equal(mock.callCount(), 1);
  assert.throws(() => [...splitter.push(Buffer.alloc(2 ** 20 + 1))], { kind: "too-large" });
});

test("large integers survive encoding and parsing, or are rejected", () => {
  for (let seed = 0; seed < 1000; seed++) {
    const want = value(seeded(seed));
    const encoded = encodeJson(want);
    assert.deepEqual(parseJson(encoded, "bigint"), want, `seed ${seed}`);
    let large = false;
    JSON.stringify(want, (_, item) => (typeof item === "bigint" ? (large = true) : item));
    if (large) assert.throws(() => parseJson(encoded, "reject"), RangeError, `seed ${seed}`);
    else assert.deepEqual(parseJson(encoded, "reject"), want, `seed ${seed}`);
  }
  assert.throws(() => parseJson("[1e999]", "reject"), RangeError);
});

test("freezing handles any depth", () => {
  let item = deepFreeze(parseJson("[".repeat(50_000) + "]".repeat(50_000), "reject"));
  while (item.length > 0) item = item[0];
  assert.ok(Object.isFrozen(item));
});

test("every snapshot keeps behaving like the Map of its revision", () => {
  for (let seed = 0; seed < 10; seed++) {
    const random = seeded(seed);
    const history = [[new Snapshot(), new Map()]];
    for (let step = 0; step < 100; step++) {
      const change = () => [String(random(60)), [REMOVED, undefined, step, step][random(4)]];
      const changes = new Map(Array.from({ length: 1 + random(3) }, change));
      const [snapshot, model] = history.at(-1);
      history.push([
        Snapshot.change(snapshot, changes),
        new Map([...new Map([...model, ...changes])].filter(([, v]) => v !== REMOVED)),
      ]);
    }
    const names = Array.from({ length: 60 }, (_, i) => String(i));
    const observe = (map) => [
      map.size,
      [...map.keys()].sort(),
      [...map.values()].sort(),
      names.map((n) => [map.has(n), map.get(n)].join()),
    ];
    for (const [snapshot, model] of history) assert.deepEqual(observe(snapshot), observe(model), `seed ${seed}`);
  }
});
