// Follows the names of changed records. Browsers allow six HTTP/1.1 connections to a host, so one
// tab holds the stream and passes its messages to the others.
import { api, open } from "./http";
import { failOver, follow, loadServers, origin } from "./servers.svelte";
import { session } from "./session.svelte";
import { readToken } from "./token";

export interface Change {
  kind: string;
  tenant: string;
  namespace: string;
  name: string;
  deleted: boolean;
}

/** Receives changes, or "all" if some may have been missed and everything must be read again. */
export type Listener = (changes: Change[] | "all") => void;

interface Message {
  state: "live" | "lost";
  server: string;
  changes: Change[] | "all";
}

/** The server sends a line every 2 s, so this much silence means that it is gone. */
const silence = 6000;

export const connection = $state<{ state: Message["state"] | "connecting" }>({ state: "connecting" });

let listeners: Listener[] = [];
const tabs = new BroadcastChannel("supercluster.changes");

/** Calls the listener until the returned function is called. */
export function onChange(listener: Listener): () => void {
  listeners = [...listeners, listener];
  return () => (listeners = listeners.filter((other) => other !== listener));
}

export function notify(changes: Change[] | "all"): void {
  if (changes.length) for (const listener of listeners) listener(changes);
}

function receive(message: Message): void {
  connection.state = message.state;
  if (message.state === "live") follow(message.server);
  if (message.changes === "all") void loadServers();
  notify(message.changes);
}

function publish(state: Message["state"], changes: Message["changes"]): void {
  const message = { state, server: origin(), changes };
  tabs.postMessage(message);
  receive(message);
}

async function* lines(response: Response): AsyncGenerator<string> {
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const parts = (rest + chunk.value).split("\n");
    rest = parts.pop() ?? "";
    yield* parts;
  }
}

/** Reads one stream until it ends, and reports whether it delivered anything. */
async function stream(): Promise<boolean> {
  const token = readToken();
  const stop = new AbortController();
  const watchdog = (): number =>
    window.setTimeout(() => {
      failOver(origin());
      stop.abort();
    }, silence);
  let timer = watchdog();
  let delivered = false;
  try {
    for await (const line of lines(await open("GET", "/changes", { signal: stop.signal }))) {
      const message = JSON.parse(line) as { changes?: Change[]; overflow?: boolean; error?: unknown };
      if (message.error || token !== readToken()) break;
      clearTimeout(timer);
      timer = watchdog();
      publish("live", !delivered || message.overflow ? "all" : (message.changes ?? []));
      delivered = true;
    }
  } catch {
    // The caller reconnects, whatever the cause.
  }
  clearTimeout(timer);
  stop.abort();
  return delivered;
}

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

async function hold(): Promise<never> {
  for (let failures = 0; ;) {
    if (!session.user || session.needsSignIn) {
      await sleep(100);
      continue;
    }
    if (await stream()) {
      failures = 0;
    } else {
      failures++;
      publish("lost", []);
      if (!session.needsSignIn) failOver(origin());
    }
    await sleep(Math.min(2000, 100 * 2 ** failures) * (0.5 + Math.random() / 2));
  }
}

export function startChanges(): void {
  tabs.onmessage = ({ data }: MessageEvent<Message>) => {
    // If the stream has ended because the token was revoked, this request shows the sign-in form.
    if (data.state === "lost" && connection.state !== "lost") api.get("/whoami").catch(() => {});
    receive(data);
  };
  // Locks exist only on HTTPS and loopback pages. Behind a plain HTTP proxy, each tab has a stream.
  void (navigator.locks ? navigator.locks.request("supercluster.changes", hold) : hold());
}
