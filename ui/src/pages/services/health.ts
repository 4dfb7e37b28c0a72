// The health of services, instances and checks.
import type { CheckStatus, Instance } from "../../api/types";

export const states = ["passing", "warning", "critical", "empty"] as const;
export type State = (typeof states)[number];

/** Converts a value of Health or ServiceHealth. A check without a status counts as critical. */
export const stateOf = (health = ""): State => states.find((s) => health.endsWith(s.toUpperCase())) ?? "critical";

export const labels: Record<State, string> = {
  passing: "Passing",
  warning: "Warning",
  critical: "Critical",
  empty: "No instances",
};

/** Summarizes instances by the same rule as the server. */
export function stateOfAll(instances: Instance[]): State {
  const all = (state: State): boolean => instances.every(({ health }) => stateOf(health) === state);
  if (!instances.length) return "empty";
  return all("passing") ? "passing" : all("critical") ? "critical" : "warning";
}

/** Formats an address. Catalog nodes and some instances from the Consul API have no port. */
export function hostPort({ address, port }: { address: string; port: number }): string {
  if (!port) return address;
  return address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`;
}

/** Returns the status of an instance's maintenance check, whose output is the reason. */
export function maintenanceOf({ checks, check_status }: Instance): CheckStatus | undefined {
  const check = checks.find(({ type }) => type === "CHECK_TYPE_MAINTENANCE");
  return check && check_status.find(({ check_id }) => check_id === check.id);
}
