import type { Proxy, ProxyType } from "../../api/types";
import type { Tone } from "../../components/Badge.svelte";
import { href } from "../../shell/router.svelte";

export type State = "rejected" | "held back" | "pending" | "acknowledged" | "not sent";

/** The tone of each state, from the worst state to the best. */
export const tones: Record<State, Tone> = {
  rejected: "bad",
  "held back": "warning",
  pending: "info",
  acknowledged: "good",
  "not sent": "neutral",
};

export const states = Object.keys(tones) as State[];

export function typeState(type: ProxyType): State {
  if (type.nack) return "rejected";
  if (type.held_back.length) return "held back";
  if (type.pending) return "pending";
  return type.version_acked ? "acknowledged" : "not sent";
}

export const proxyState = ({ types }: Proxy): State =>
  states.find((state) => types.some((type) => typeState(type) === state)) ?? "not sent";

export const software = ({ client, version, user_agent }: Proxy): string =>
  client === "envoy" && version ? `Envoy ${version}` : user_agent || client;

/** A client chooses its ID freely, and some IDs do not survive as a segment of a URL path. */
export const fitsPath = (id: string): boolean => !/^\.+$|\//.test(id);

export function proxyHref(id: string, where: { tenant?: string; namespace?: string } = {}): string {
  return fitsPath(id) ? href(["proxies", id], where) : href(["proxies"], { ...where, id });
}
