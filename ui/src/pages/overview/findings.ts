// Doctor checks the servers, and tolerates a short silence. These problems come from the rest of the overview.
import type { Query } from "../../api/query.svelte";
import type { DoctorFinding } from "../../api/types";
import { count } from "../../components/format";
import { href } from "../../shell/router.svelte";
import type { Topology } from "./topology";

export type Finding = Pick<DoctorFinding, "check" | "result" | "detail"> & {
  advice?: string;
  link?: { text: string; href: string };
};

export const named = 3;

/** Joins the first few of some names. */
export const listed = (names: string[], total = names.length): string =>
  names.slice(0, named).join(", ") + (total > named ? ", and others" : "");

export const unread = (check: string, { error }: Query<unknown>): Finding[] =>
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
    const names = links.map(({ from, to }) => `${from.name}–${to.name}`);
    const detail = `${count(links.length, "link is", "links are")} ${state}: ${listed(names)}`;
    found.push({ check: "regions", result, detail, link });
  }
  if (regions.data?.problems) {
    const detail = `${count(regions.data.problems, "state needs", "states need")} an operator`;
    found.push({ check: "federation", result: "warning", detail, link });
  }
  return found;
}
