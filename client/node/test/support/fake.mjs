// A server that implements Subscribe from memory, and can misbehave on request.
import { text } from "node:stream/consumers";
import { serve } from "./fixtures.mjs";

const selects = (target, kind, name) =>
  target.kind === kind && (target.names ? target.names.includes(name) : name.startsWith(target.prefix ?? ""));

export async function fake(t, entries = {}, tls = undefined) {
  const server = new Fake();
  server.write(entries);
  return Object.assign(server, await serve(t, (request, response) => server.handle(request, response), tls));
}

export function refuse(response, status, kind, message = `refused with ${kind}`) {
  response.writeHead(status).end(JSON.stringify({ kind, message }));
  return true;
}

class Fake {
  records = { config: new Map(), flag: new Map(), service: new Map() };
  revision = 0;
  epoch = "e.1";
  ageMs = 0;
  requests = [];
  streams = new Set();
  /** Returns true if it has taken over the request. */
  intercept = () => false;
  /** Returns the error of a target, if it is rejected. */
  reject = () => undefined;

  /** Writes one revision. undefined deletes, and `{ $entry }` sets the fields of the entry directly. */
  write(values, kind = "config") {
    const revision = String(++this.revision);
    const entries = Object.entries(values).map(([name, value]) => {
      if (value === undefined) return (this.records[kind].delete(name), { name, revision, deleted: true });
      const entry = { name, revision, format: "json", ...(value?.$entry ?? { value: JSON.stringify(value) }) };
      return (this.records[kind].set(name, entry), entry);
    });
    for (const { targets, response } of this.streams) {
      const updates = targets
        .map((target, index) => ({
          target: index,
          revision,
          entries: entries.filter((e) => selects(target, kind, e.name)),
        }))
        .filter((update) => update.entries.length > 0 && !this.reject(targets[update.target]));
      response.write(this.#line(updates));
    }
  }

  send(line) {
    for (const { response } of this.streams)
      response.write(typeof line === "string" ? line : `${JSON.stringify(line)}\n`);
  }

  disconnect() {
    for (const { response } of this.streams) response.destroy();
    this.streams.clear();
  }

  async handle(request, response) {
    const body = JSON.parse((await text(request).catch(() => "")) || "{}");
    const call = { method: request.method, url: request.url, headers: request.headers, body };
    this.requests.push(call);
    if (this.intercept(call, response) || !body.targets || response.destroyed) return;
    const updates = body.targets.map((target, index) => {
      const error = this.reject(target);
      if (error) return { target: index, error };
      return { target: index, replace: true, revision: String(this.revision), entries: this.#select(target) };
    });
    if (body.once) return void response.end(this.#line(updates));
    const stream = { targets: body.targets, response };
    this.streams.add(stream);
    response.on("close", () => this.streams.delete(stream)).write(this.#line(updates));
  }

  #select({ kind, names, prefix = "" }) {
    const records = this.records[kind];
    if (kind === "service") return [records.get(names[0]) ?? { name: names[0], format: "json", value: "{}" }];
    if (names) return names.flatMap((name) => records.get(name) ?? []);
    return [...records.values()].filter(({ name }) => name.startsWith(prefix));
  }

  #line(updates) {
    return `${JSON.stringify({ updates, revision: String(this.revision), epoch: this.epoch, age_ms: String(this.ageMs) })}\n`;
  }
}
