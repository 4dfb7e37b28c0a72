// The driver of the scenario suite in client/scenario: one JSON command per line on standard input,
// and one JSON response or event per line on standard output.
import { createInterface } from "node:readline";
import { Client } from "supercluster";

let client;
const handles = new Map();
const print = (line) => process.stdout.write(`${JSON.stringify(line)}\n`);
const describe = (error) => ({ kind: error.kind ?? "internal", message: error.message });
const identity = (value) => value;

function integer(value) {
  if (!Number.isInteger(value)) throw new TypeError("expected an integer");
  return value;
}

function summarize(map) {
  let sum = 0;
  for (const value of map.values()) if (Number.isInteger(value)) sum += value;
  return { count: map.size, sum };
}

function preferred({ endpoints }) {
  return endpoints
    .filter(({ priority }) => priority === endpoints[0].priority)
    .map(({ host }) => host)
    .sort();
}

function revealed(secret) {
  if (!secret) return null;
  const fields = Object.fromEntries(secret.names.map((name) => [name, secret.bytes(name).toString("base64")]));
  return { version: secret.version, fields };
}

function follow(name, handle, show = identity) {
  handles.set(name, { handle, show });
  handle.onChange((value) => print({ event: "change", handle: name, value: show(value) }));
  return show(handle.get());
}

const held = new Map();
const leadersValue = (leader) => leader?.value.toString() ?? "none";
const changed = (handle, value) => print({ event: "change", handle, value });
const bytes = (text) => Buffer.from(text, "base64");
const conditions = ({ lock, token, revision }) => ({ fence: lock && { lock, token }, expectRevision: revision });

/** Waits for a lock in the background, and prints the token or the kind of the error as an event. */
function contend({ handle, ttl_ms, timeout_ms }, start) {
  const cancel = new AbortController();
  handles.set(handle, { handle: { close: () => cancel.abort() } });
  const acquired = (lock) => {
    held.set(handle, lock);
    changed(handle, lock.token);
    lock.signal.addEventListener("abort", () => lock.error.kind === "lost" && changed(handle, "lost"));
  };
  const options = { signal: cancel.signal, ttlMs: ttl_ms, timeoutMs: timeout_ms };
  start(options).then(acquired, (error) => changed(handle, error.kind));
}

const operations = {
  connect({ servers, tenant, namespace, token_file, ca_file, cache_file }) {
    client = new Client(servers, {
      tenant: tenant || undefined,
      namespace: namespace || undefined,
      tokenFile: token_file || undefined,
      tls: ca_file ? { caFile: ca_file } : undefined,
      cacheFile: cache_file || undefined,
      onError: (error) => print({ event: "error", ...describe(error) }),
    });
  },
  async watch({ handle, name, default: fallback, type }) {
    return follow(handle, await client.watch(name, { default: fallback, decode: type === "int" ? integer : identity }));
  },
  async prefix({ handle, prefix, summary }) {
    return follow(handle, await client.watchPrefix(prefix), summary ? summarize : Object.fromEntries);
  },
  async layers({ handle, defaults, shared, service, region }) {
    const names = { shared: shared || undefined, service: service || undefined, region: region || undefined };
    return follow(handle, await client.watchLayers({ defaults: defaults ?? undefined, ...names }));
  },
  origin: ({ handle, path }) => handles.get(handle).handle.origin(...path),
  service: async ({ handle, name }) => follow(handle, await client.watchService(name), preferred),
  secret: async ({ handle, name, optional }) => follow(handle, await client.watchSecret(name, { optional }), revealed),
  reveal: async ({ name, version, previous }) => revealed(await client.getSecret(name, { version, previous })),
  get({ handle: name }) {
    const { handle, show } = handles.get(name);
    const { revision, ageMs, connected, exists, fromCache, error } = handle.status();
    const status = { revision, age_ms: Math.round(ageMs), connected, exists, from_cache: fromCache };
    return { value: show(handle.get()), ...status, error: error?.kind ?? null };
  },
  overrides: async () => (await client.flags()).overrides(),
  async flag({ name, context, fallback }) {
    const { value, variant = "", reason } = (await client.flags()).details(name, fallback, context);
    return { value, variant, reason };
  },
  put: ({ name, value }) => client.put(name, value),
  async register({ handle, service, instance, address, port, ttl_ms }) {
    handles.set(handle, { handle: await client.register({ service, id: instance, address, port, ttlMs: ttl_ms }) });
  },
  async grant({ handle, ttl_ms }) {
    held.set(handle, await client.grant(ttl_ms));
    return String(held.get(handle).id);
  },
  acquire: (c) => contend(c, (options) => client.acquire(c.name, { ...options, permits: c.permits })),
  campaign: (c) => contend(c, (options) => client.campaign(c.name, c.value, options)),
  async try_acquire({ handle, name, permits }) {
    held.set(handle, await client.tryAcquire(name, { permits }));
    return held.get(handle)?.token ?? 0;
  },
  held: ({ handle }) => !held.get(handle).error,
  release: ({ handle }) => held.get(handle)[Symbol.asyncDispose](),
  proclaim: ({ handle, value }) => held.get(handle).proclaim(value),
  leader: async ({ name }) => leadersValue(await client.leader(name)),
  observe({ handle, name }) {
    void (async () => {
      for await (const leader of client.observe(name)) changed(handle, leadersValue(leader));
    })();
  },
  key_put: (c) => client.putKey(bytes(c.key), bytes(c.data), { ...conditions(c), lease: c.lease && BigInt(c.lease) }),
  key_delete: (c) => client.deleteKey(bytes(c.key), conditions(c)),
  async key_get({ key }) {
    const { value, revision, lease } = await client.getKey(bytes(key));
    return { data: value.toString("base64"), revision, lease: String(lease) };
  },
  async key_list({ key }) {
    const keys = [];
    for await (const kv of client.listKeys(bytes(key))) keys.push(kv.key.toString("base64"));
    return keys;
  },
  fenced_put: (c) => client.put(c.name, c.value, conditions(c)),
  fenced_delete: (c) => client.delete(c.name, conditions(c)),
  close: ({ handle }) => handles.get(handle).handle.close(),
};

for await (const line of createInterface({ input: process.stdin })) {
  if (line.trim() === "") continue;
  const command = JSON.parse(line);
  try {
    print({ id: command.id, result: (await operations[command.op](command)) ?? null });
  } catch (error) {
    print({ id: command.id, error: describe(error) });
  }
}
await client?.close();
