// The kinds of policy.
import type { Resource, Target } from "./types";

export type PolicyKind = {
  [K in keyof Resource]-?: Required<NonNullable<Resource[K]>> extends { target: Target } ? K : never;
}[keyof Resource];

// The type check fails if the API has a kind with a target that is missing here.
const all: Record<PolicyKind, true> = {
  access: true,
  failover: true,
  fault: true,
  limit: true,
  mesh: true,
  resilience: true,
  telemetry: true,
  transform: true,
  waf: true,
};

export const policyKinds = Object.keys(all) as PolicyKind[];
