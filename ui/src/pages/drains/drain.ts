// Describes drains and the rows of their reports.
import type { Drain, DrainedService } from "../../api/types";
import type { Tone } from "../../components/Badge.svelte";

export type Place = Pick<Drain, "region" | "zone"> & { author?: string };

export const placeOf = ({ region, zone }: Place): string => (zone ? `zone ${zone} of ${region}` : region);

export const typeOf = ({ undrain, ends }: Drain): string => (undrain ? "undrain" : ends ? "rehearsal" : "drain");

/** Reports whether a drain moves traffic, is about to, or waits for an operator. */
export const inForce = ({ percent, state, replaced }: Drain): boolean =>
  percent > 0 || (["draining", "paused"].includes(state) && !replaced);

export const stateTones: Record<string, Tone | undefined> = {
  draining: "info",
  undraining: "info",
  drained: "warning",
  paused: "bad",
  aborted: "bad",
};

const percent = (fraction: number): string => `${Math.round(100 * fraction)}%`;

/** Lists the regions that receive traffic before or after a change. */
export function sharesOf(row: DrainedService, when: "before" | "after", zone: string): string[] {
  const parts = row.shares.filter((share) => share[when] > 0).map((share) => `${share.region} ${percent(share[when])}`);
  return zone ? [...parts, `(zone ${zone}: ${percent(row[when])})`] : parts;
}

/** Says whether the other regions or zones have the capacity for the traffic. */
export function fitOf({ kept, utilization, shares }: DrainedService): { tone: Tone; text: string } {
  if (kept) return { tone: "warning", text: "cannot move" };
  // The API omits optional fields that are not set.
  if (utilization !== undefined) {
    return { tone: utilization > 1 ? "bad" : "good", text: `${percent(utilization)} of capacity` };
  }
  return { tone: "neutral", text: shares.some(({ capacity }) => capacity) ? "no load reported" : "no capacity set" };
}

export const urgency = (row: DrainedService): number => (row.errors_rose ? 2 : row.kept || row.utilization > 1 ? 1 : 0);
