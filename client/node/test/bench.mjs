// Compares a read of a handle with a read of a property, and prints one JSON line.
import { Client } from "supercluster";
import { fake } from "./support/fake.mjs";

const OBJECTS = 64;
const READS = 10_000_000;
const ROUNDS = 15;

// Each iteration reads another object and adds its value to a result that is checked, so the
// compiler can neither remove a read nor move it out of the loop.
function readHandles(handles, reads) {
  let sum = 0;
  for (let i = 0; i < reads; i++) sum = (sum + handles[i & 63].get().max) | 0;
  return sum;
}

function readProperties(objects, reads) {
  let sum = 0;
  for (let i = 0; i < reads; i++) sum = (sum + objects[i & 63].value.max) | 0;
  return sum;
}

function readFlags(flags, reads) {
  let sum = 0;
  for (let i = 0; i < reads; i++) sum += flags.boolean(i & 1 ? "on" : "off", false) ? 63 : 0;
  return sum;
}

function measure(loop, subject, reads) {
  const start = performance.now();
  const sum = loop(subject, reads);
  const ns = ((performance.now() - start) * 1e6) / reads;
  if (sum !== (reads * 63) / 2) throw new Error(`${loop.name} returned the wrong sum`);
  return ns;
}

let stop;
const names = Array.from({ length: OBJECTS }, (_, i) => `bench/${i}`);
const server = await fake(
  { after: (cleanup) => (stop = cleanup) },
  Object.fromEntries(names.map((name) => [name, { max: 0 }])),
);
const flag = (name) => ({ name, variants: { on: true, off: false }, default_variant: name });
server.write({ on: flag("on"), off: flag("off") }, "flag");
const client = new Client(server.url);
const handles = await Promise.all(names.map((name) => client.watch(name)));
const flags = await client.flags();

// As in an application, the values have changed, and other kinds of handles are in use.
const changed = new Promise((resolve) => handles[OBJECTS - 1].onChange(resolve));
server.write(Object.fromEntries(names.map((name, max) => [name, { max }])));
await changed;
const others = [flags, await client.watchPrefix(""), await client.watchLayers({}), await client.watchService("web")];
for (const handle of others) handle.get();
const objects = handles.map((handle) => ({ value: handle.get() }));

const best = { handle_ns: Infinity, native_ns: Infinity, flag_ns: Infinity };
for (let round = 0; round < ROUNDS; round++) {
  best.handle_ns = Math.min(best.handle_ns, measure(readHandles, handles, READS));
  best.native_ns = Math.min(best.native_ns, measure(readProperties, objects, READS));
  best.flag_ns = Math.min(best.flag_ns, measure(readFlags, flags, READS / 10));
}
await client.close();
await stop();
const notes = `Node.js ${process.versions.node}; handle.get().max and object.value.max over ${OBJECTS} objects, including the loop; best of ${ROUNDS}`;
console.log(
  JSON.stringify({ ...best, notes }, (_, value) => (typeof value === "number" ? Number(value.toFixed(2)) : value)),
);
