// Keeps a copy of a service list in the browser, so that filtering needs no request.
import { onChange, type Change } from "../../api/changes.svelte";
import { api, ApiError, listAll, type Params } from "../../api/http";
import { session } from "../../api/session.svelte";
import type { ListServicesResponse, ServiceSummary } from "../../api/types";
import { nodeService } from "./catalog";
import { stateOf, type State } from "./health";

/** A longer list is not copied, and the server filters it instead. */
const maxRows = 25_000;
/** The names in one request, and the changed names beyond which the whole list is read. */
const namesPerRequest = 100;
const maxChanged = 1000;

export type Row = Pick<ServiceSummary, "name" | "namespace" | "protocol" | "instances" | "passing" | "draining"> & {
  state: State;
  consulNames: string;
  /** The regions whose instances determine the state. */
  homes: string[];
  regions: string;
  tags: string;
};

export const toRow = (s: ServiceSummary): Row => ({
  name: s.name,
  namespace: s.namespace,
  protocol: s.protocol,
  instances: s.instances,
  passing: s.passing,
  draining: s.draining,
  state: stateOf(s.health),
  consulNames: s.consul_names?.join(", ") ?? "",
  homes: s.regions,
  regions: [...s.regions, ...s.summary_regions.filter((region) => !s.regions.includes(region))].join(", "),
  tags: s.tags.join(", "),
});

/** Returns the service whose row a change affects, if any. */
export const serviceOf = ({ kind, name }: Change): string | undefined =>
  ["service", "instance", "summary"].includes(kind) ? name.split("/")[0] : undefined;

const order = (a: string, b: string): number => (a < b ? -1 : Number(a > b));
const compare = (a: Row, b: Row): number => order(a.namespace, b.namespace) || order(a.name, b.name);
const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

export class Mirror {
  /** All rows in order. It is undefined while they load, if they are too many, and if reading fails. */
  rows = $state.raw<Row[]>();

  #params = async (): Promise<Params> => ({});
  #stale = true;
  // eslint-disable-next-line svelte/prefer-svelte-reactivity -- nothing renders it
  #changed = new Set<string>();
  #busy = false;
  #stopped = false;
  #nextFullRead = 0;

  /** Loads the list and follows the changes that `covers` selects, until the result is called. */
  start(params: () => Promise<Params>, covers: (change: Change) => boolean): () => void {
    this.#params = params;
    const work = (): void => void this.#work();
    const unsubscribe = onChange((changes) => {
      for (const change of changes === "all" ? [] : changes) {
        const name = serviceOf(change);
        if (name && this.#changed.size <= maxChanged && covers(change)) this.#changed.add(name);
        // A node affects the health of any service that has an instance on it.
        this.#stale ||= name === nodeService && covers(change);
      }
      this.#stale ||= changes === "all";
      work();
    });
    document.addEventListener("visibilitychange", work);
    work();
    return () => {
      this.#stopped = true;
      unsubscribe();
      document.removeEventListener("visibilitychange", work);
    };
  }

  /** Runs one read at a time, so that an older response never replaces a newer one. */
  async #work(): Promise<void> {
    if (this.#busy) return;
    this.#busy = true;
    while ((this.#stale || this.#changed.size) && !this.#stopped && !document.hidden && !session.needsSignIn) {
      try {
        await (this.#stale || (this.rows && this.#changed.size > maxChanged) ? this.#readAll() : this.#readChanged());
      } catch (error) {
        const permanent = ["denied", "not-found", "invalid"].includes(ApiError.from(error).kind);
        if (permanent) this.rows = undefined;
        else this.#stale = true;
        await sleep(1000);
      }
    }
    this.#busy = false;
  }

  async #readAll(): Promise<void> {
    await sleep(this.#nextFullRead - performance.now());
    this.#nextFullRead = performance.now() + 500;
    this.#stale = false;
    this.#changed.clear();
    const { counts } = await api.get<ListServicesResponse>("/services", { ...(await this.#params()), page_size: 1 });
    this.rows = counts && counts.total <= maxRows ? await this.#read() : undefined;
  }

  async #readChanged(): Promise<void> {
    const rows = this.rows;
    if (!rows) return this.#changed.clear();
    const names = [...this.#changed].slice(0, namesPerRequest);
    for (const name of names) this.#changed.delete(name);
    const fresh = await this.#read(names);
    // eslint-disable-next-line svelte/prefer-svelte-reactivity -- never changed
    const replaced = new Set(names);
    this.rows = [...rows.filter(({ name }) => !replaced.has(name)), ...fresh].sort(compare);
  }

  /** Pages are small enough that parsing one does not delay typing. */
  async #read(names?: string[]): Promise<Row[]> {
    const params = { ...(await this.#params()), names, page_size: 2000 };
    return listAll("/services", params, (page: ListServicesResponse) => page.services.map(toRow));
  }
}
