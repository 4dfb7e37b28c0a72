// Sends keys, locks and secrets to another member of the group that stores their namespace.
import type { Regions } from "./regions.js";

export const NAMESPACE_HEADER = "x-failover-namespace";
export const GROUP_HEADER = "x-failover-group";
const INTERVAL_MS = 1000;

// The answers to a survey, from the worst to the best.
const [USELESS, OTHER_WAITING, OWN_WAITING, OTHER_SERVING, OWN] = [0, 1, 2, 3, 4];

/** Resolves to what a server says about the group: "serving", "waiting", "", or undefined without an answer. */
type Ask = (index: number) => Promise<string | undefined>;

export function aboutKeys(path: string): boolean {
  return /^\/api\/v1\/(kv\/|lease|lock)/.test(path);
}

export function aboutSecrets(path: string): boolean {
  return path.startsWith("/api/v1/secrets/");
}

export class Detour {
  /** The server of another region that gets the calls. */
  server: number | undefined;
  /** Whether a server has said that a group stores the namespace. */
  survives = false;
  readonly #regions: Regions;
  readonly #count: number;
  readonly #ask: Ask;
  #due = 0;
  #surveying: Promise<void> | undefined;

  constructor(regions: Regions, count: number, ask: Ask) {
    this.#regions = regions;
    this.#count = count;
    this.#ask = ask;
  }

  /** Returns the server for an attempt, and checks in the background whether the own region is back. */
  choose(own: number): number {
    if (this.server !== undefined && performance.now() >= this.#due) void this.survey();
    return this.server ?? own;
  }

  /** Asks all servers, and chooses the best. Among equals, it prefers the one in use. It never rejects. */
  async survey(): Promise<void> {
    if (!this.#regions.maySpan()) return;
    await (this.#surveying ??= this.#survey().finally(() => (this.#surveying = undefined)));
  }

  async #survey(): Promise<void> {
    const [regions, used] = [this.#regions, this.server];
    const answer = async (index: number) => ({ index, state: await this.#ask(index) });
    const pending = new Map(Array.from({ length: this.#count }, (_, index) => [index, answer(index)] as const));
    let best = USELESS;
    let chosen: number | undefined;
    let survives = false;
    while (pending.size > 0 && best !== OWN) {
      const { index, state } = await Promise.race(pending.values());
      pending.delete(index);
      survives ||= Boolean(state);
      const rank = rankOf(state, regions.foreign(index));
      if (rank > best || (rank === best && index === used)) [best, chosen] = [rank, index];
      if (best === OTHER_SERVING && [...pending.keys()].every((i) => i !== used && regions.foreign(i))) break;
    }
    this.server = best === OTHER_WAITING || best === OTHER_SERVING ? chosen : undefined;
    this.survives = survives;
    this.#due = performance.now() + INTERVAL_MS;
  }
}

function rankOf(state: string | undefined, foreign: boolean): number {
  if (state === "waiting") return foreign ? OTHER_WAITING : OWN_WAITING;
  if (foreign) return state === "serving" ? OTHER_SERVING : USELESS;
  return state === undefined ? USELESS : OWN;
}
