// Proxies that are gone or hang. Neither rejects anything, so their state looks harmless.
import type { Query } from "../../api/query.svelte";
import { session } from "../../api/session.svelte";
import type { Gateway, ListProxiesResponse } from "../../api/types";
import { count } from "../../components/format";
import { href } from "../../shell/router.svelte";
import { typeState } from "../proxies/proxy";
import { listed, type Finding } from "./findings";

/** The time in milliseconds for which a change may be pending. */
const patience = 9000;

/** Finds the gateways without a proxy. Those from other regions need not have one here. */
export function gatewayFindings(gateways: Gateway[] = [], list?: ListProxiesResponse): Finding[] {
  if (!list || list.next_page_token) return [];
  const names = gateways
    .filter(({ source }) => !source?.region || source.region === session.user?.region)
    .filter(
      ({ tenant, namespace, name }) =>
        !list.proxies.some((one) => one.gateway === name && one.tenant === tenant && one.namespace === namespace),
    )
    .map(({ name }) => name);
  if (!names.length) return [];
  const detail = `${count(names.length, "gateway has", "gateways have")} no proxy in this region: ${listed(names)}`;
  return [{ check: "gateways", result: "warning", detail, link: { text: "Open Proxies", href: href(["proxies"]) } }];
}

/** Follows the proxies that do not acknowledge a change. The API does not say since when one is pending. */
export function followSilent(proxies: Query<ListProxiesResponse>) {
  let since: Record<string, number | undefined> = {};
  let ids = $state.raw<string[]>([]);
  $effect(() => {
    const [now, earlier] = [performance.now(), since];
    since = {};
    ids = (proxies.data?.proxies ?? []).flatMap(({ id, connected, types }) => {
      const waits = types
        .filter((type) => typeState(type) === "pending")
        .map(({ type, version_acked }) => JSON.stringify([id, connected, type, version_acked]))
        .map((key) => now - (since[key] = earlier[key] ?? now));
      return waits.some((wait) => wait > patience) ? id : [];
    });
  });
  return {
    get findings(): Finding[] {
      const detail = `${count(ids.length, "proxy does", "proxies do")} not acknowledge a change: ${listed(ids)}`;
      const link = { text: "List these proxies", href: href(["proxies"], { state: "pending" }) };
      return ids.length ? [{ check: "proxies", result: "warning", detail, link }] : [];
    },
  };
}
