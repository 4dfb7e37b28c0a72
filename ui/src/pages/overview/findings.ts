// Doctor checks the servers, and tolerates a short silence. These problems come from the rest of the overview.
import type { Query } from "../../api/query.svelte";
import type { DoctorFinding, ServiceCounts } from "../../api/types";
import { count } from "../../components/format";
import { href, scope } from "../../shell/router.svelte";
import type { Topology } from "./topology";

export type Finding = Pick<DoctorFinding, "check" | "result" | "detail"> & {
  advice?: string;
  link?: { text: string; href: string };
};

const named = 3;

const unread = (check: string, { error }: Query<unknown>): Finding[] =>
  error ? [{ check, result: "warning", detail: `their state could not be read: ${error.message}` }] : [];

export function regionFindings(regions: Query<Topology>): Finding[] {
  const found = unread("regions", regions);
  const link = { text: "Open Federation", href: href(["federation"]) };
  for (const [state, result] of [
    ["cut", "failed"],
    ["silent", "warning"],
  ]) {
    const links = regions.data?.links.filter((one) => one.state === state) ?? [];
    if (!links.length) continue;
    const names = links.slice(0, named).map(({ from, to }) => `${from.name}–${to.name}`);
    const detail = `${count(links.length, "link is", "links are")} ${state}: ${names.join(", ")}`;
    found.push({ check: "regions", result, detail: detail + (links.length > named ? ", and others" : ""), link });
  }
  if (regions.data?.problems) {
    const detail = `${count(regions.data.problems, "state needs", "states need")} an operator`;
    found.push({ check: "federation", result: "warning", detail, link });
  }
  return found;
}

export function serviceFindings(services: Query<{ counts?: ServiceCounts }>): Finding[] {
  const found = unread("services", services);
  const critical = services.data?.counts?.critical;
  if (!critical) return found;
  const detail = `${count(critical, "service is", "services are")} critical in ${scope.tenant}/${scope.namespace}`;
  const link = { text: "List the critical services", href: href(["services"], { health: "critical" }) };
  return [...found, { check: "services", result: "failed", detail, link }];
}
