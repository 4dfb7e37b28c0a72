// The endpoints of a service.
import { isIP } from "node:net";
import { checkString } from "./arguments.js";
import type { Binding, Projection } from "./binding.js";
import { SuperClusterError, type Report } from "./errors.js";
import { EntryProjection } from "./entry.js";
import { Handle } from "./handle.js";
import { deepFreeze, parseQuietly } from "./json.js";
import { asInteger, asList, asObject, asString, type Entry, type Selector } from "./protocol.js";
import type { Target } from "./target.js";

export interface Endpoint {
  readonly instance: string;
  readonly address: string;
  readonly port: number;
  /** `address:port`, with brackets around an IPv6 address. */
  readonly host: string;
  readonly weight: number;
  /** The fraction of the requests to its priority that the endpoint should receive. */
  readonly share: number;
  /** Endpoints with a higher number are used only if none with a lower one accepts a connection. */
  readonly priority: number;
  readonly health: string;
  readonly region: string;
  readonly zone: string;
}

export interface Service {
  readonly name: string;
  readonly protocol: string;
  /** True if no instance is healthy, and the endpoints are the last known ones. */
  readonly lastKnown: boolean;
  /** Sorted by priority. */
  readonly endpoints: readonly Endpoint[];
}

export interface ServiceOptions {
  /** The named port. Default: the default port. */
  port?: string;
  /** Selects only the instances with this tag. */
  tag?: string;
  /** The zone whose endpoints are listed first. It does not change their shares. */
  zone?: string;
}

export const SERVICE_OPTIONS = ["port", "tag", "zone"] as const;

/** The endpoints of a service, according to its failover plan. */
export class ServiceHandle extends Handle<Service> {
  #value: Service;

  /** @internal */
  constructor(binding: Binding<Service>) {
    super(binding);
    this.#value = binding.follow((value) => (this.#value = value));
  }

  get(): Service {
    return this.#value;
  }

  /** Chooses an endpoint with the lowest priority, in proportion to the shares. Undefined if there is none. */
  pick(): Endpoint | undefined {
    return choose(this.#value.endpoints);
  }
}

export function choose(endpoints: readonly Endpoint[]): Endpoint | undefined {
  const priority = endpoints[0]?.priority;
  let count = 0;
  let total = 0;
  for (let endpoint; (endpoint = endpoints[count]) && endpoint.priority === priority; count++) total += endpoint.share;
  let point = Math.random() * total;
  for (let i = 0; i < count; i++) if ((point -= (endpoints[i] as Endpoint).share) < 0) return endpoints[i];
  return endpoints[Math.floor(Math.random() * count)]; // every share is 0
}

export function noEndpoints(name: string): SuperClusterError {
  const hint = "check the names of the service and the port, and the health of its instances";
  return new SuperClusterError("unavailable", `the service "${name}" has no endpoints`, { hint });
}

export function serviceSelector(name: string, { port = "", tag = "", zone = "" }: ServiceOptions): Selector {
  const selector: Selector = { kind: "service", names: [checkString("the name of a service", name, 1, 512)] };
  for (const [key, value] of [
    ["port", port],
    ["tag", tag],
    ["zone", zone],
  ] as const) {
    if (checkString(key, value, 0, 63)) selector[key] = value;
  }
  return selector;
}

/** The entry of a service has no revision, and exists even without endpoints. */
export class ServiceProjection extends EntryProjection<Service> implements Projection<Service> {
  constructor(name: string, report: Report) {
    super(name, decodeService, undefined, report);
  }

  override start(target: Target): void {
    super.start(target);
    this.#describe(target);
  }

  override update(target: Target): boolean {
    const changed = super.update(target);
    this.#describe(target);
    return changed;
  }

  #describe(target: Target): void {
    this.revision = target.revision;
    this.exists = this.value.endpoints.length > 0;
  }
}

function decodeService(entry: Entry): Service {
  const fields = asObject(parseQuietly(entry.value));
  return deepFreeze({
    name: entry.name,
    protocol: asString(fields.protocol),
    lastKnown: fields.last_known === true,
    endpoints: asList(fields.endpoints)
      .map(decodeEndpoint)
      .sort((a, b) => a.priority - b.priority),
  });
}

function decodeEndpoint(value: unknown): Endpoint {
  const fields = asObject(value);
  const address = asString(fields.address);
  const port = asInteger(fields.port);
  if (address === "" || port < 1 || port > 65535) throw new RangeError("an endpoint has no valid address and port");
  return {
    instance: asString(fields.instance),
    address,
    port,
    host: isIP(address) === 6 ? `[${address}]:${port}` : `${address}:${port}`,
    weight: asInteger(fields.weight),
    share: Math.max(0, Number(fields.share) || 0),
    priority: asInteger(fields.priority),
    health: asString(fields.health),
    region: asString(fields.region),
    zone: asString(fields.zone),
  };
}
