// Turns the filters in the URL into requests for the audit log, and describes its entries.
import { api, type Params } from "../../api/http";
import type { AuditEntry, AuditWarning, ListAuditEntriesResponse } from "../../api/types";
import type { Tone } from "../../components/Badge.svelte";
import { cli } from "../../components/cli";
import { route, scope } from "../../shell/router.svelte";
import { auditScopes, wholeRegion, type AuditScope } from "./permissions";

export const filterNames = ["actor", "verb", "kind", "name", "outcome", "within", "time", "since", "until", "call"];

const hoursAgo = (hours: number): string => new Date(Date.now() - hours * 3_600_000).toISOString();

/** Returns the start of a day in the user's time zone, as an offset from today plus milliseconds. */
function midnight(days: number, ms = 0): string {
  const now = new Date();
  return new Date(new Date(now.getFullYear(), now.getMonth(), now.getDate() + days).getTime() + ms).toISOString();
}

export const periods: { id: string; title: string; range: () => { since?: string; until?: string } }[] = [
  { id: "", title: "Any time", range: () => ({}) },
  { id: "1h", title: "Last hour", range: () => ({ since: hoursAgo(1) }) },
  { id: "today", title: "Today", range: () => ({ since: midnight(0) }) },
  { id: "yesterday", title: "Yesterday", range: () => ({ since: midnight(-1), until: midnight(0, -1) }) },
  { id: "7d", title: "Last 7 days", range: () => ({ since: hoursAgo(7 * 24) }) },
  { id: "30d", title: "Last 30 days", range: () => ({ since: hoursAgo(30 * 24) }) },
  { id: "custom", title: "Between…", range: () => ({ since: route.param("since"), until: route.param("until") }) },
];

export const selectedPeriod = (): string => (route.has("since") || route.has("until") ? "custom" : route.param("time"));

export function selectedScope(): AuditScope {
  const allowed = auditScopes();
  return allowed.find((id) => id === route.param("within")) ?? allowed[0];
}

function scopeParams(within: AuditScope): { tenant: string; namespace: string } {
  return {
    tenant: within === "region" ? wholeRegion : scope.tenant,
    namespace: within === "namespace" ? scope.namespace : "",
  };
}

function filters(within: AuditScope) {
  const { param } = route;
  return {
    ...scopeParams(within),
    ...periods.find(({ id }) => id === selectedPeriod())?.range(),
    actor: param("actor"),
    verb: param("verb"),
    kind: param("kind"),
    name: param("name"),
    request_id: param("call"),
    denied: param("outcome") === "denied",
  };
}

/** Returns the command that lists the same entries, if there is one. */
export function listCommand(within: AuditScope): string | undefined {
  const { tenant, request_id, denied, ...rest } = filters(within);
  if (route.param("outcome") && !denied) return undefined;
  const flags = Object.entries({ tenant: tenant === wholeRegion ? "" : tenant, ...rest, call: request_id });
  return cli(
    "audit",
    "list",
    flags.flatMap(([name, value]) => (value ? [`--${name}`, value] : [])),
    denied && "--denied",
  );
}

export type Outcome = "succeeded" | "failed" | "denied";

export const tones: Record<Outcome, Tone> = { succeeded: "good", failed: "warning", denied: "bad" };

export function outcomeOf({ decision, outcome }: AuditEntry): Outcome {
  if (decision === "denied") return "denied";
  return ["", "ok", "started"].includes(outcome) ? "succeeded" : "failed";
}

export interface AuditPage {
  entries: AuditEntry[];
  warnings: AuditWarning[];
  /** The token of the next, older page. */
  next: string;
  /** The token that lists the entries that were recorded after this page was read. */
  follow: string;
}

const pageSize = 50;
const maxRequests = 10;
const list = (params: Params) => api.get<ListAuditEntriesResponse>("/audit", params);

/**
 * Reads one page, newest first. It can take several requests, because the server limits how long
 * it searches, and does not tell failed calls from successful ones.
 */
async function readPage(params: Params, outcome: string, token: string): Promise<AuditPage> {
  const page: AuditPage = { entries: [], warnings: [], next: token, follow: "" };
  for (let requests = 0; requests < maxRequests; requests++) {
    const response = await list({ ...params, newest_first: true, page_size: pageSize, page_token: page.next });
    page.entries.push(...response.entries.filter((entry) => !outcome || outcomeOf(entry) === outcome));
    page.warnings = response.warnings;
    page.next = response.next_page_token;
    page.follow ||= response.follow_token;
    if (!page.next || page.entries.length >= pageSize) break;
  }
  return page;
}

/** Returns a function that reads the page in the URL, and searches again only if the log has new matches. */
export function pageReader(): (within: AuditScope) => Promise<AuditPage> {
  let last: { key: string; page: AuditPage } | undefined;
  return async (within) => {
    const [params, outcome, token] = [filters(within), route.param("outcome"), route.param("page")];
    const key = JSON.stringify([filterNames.map(route.param), params.tenant, token]);
    if (last?.key === key && !last.page.warnings.length) {
      const { page } = last;
      if (token) return page;
      const news = await list({ ...params, page_size: 1, page_token: page.follow });
      if (!news.entries.length && !news.warnings.length && news.follow_token) {
        page.follow = news.follow_token;
        return page;
      }
    }
    const page = await readPage(params, outcome, token);
    last = { key, page };
    return page;
  };
}

/** Identifies an entry. The times of one node's entries are all different. */
export const entryId = ({ node, time }: AuditEntry): string => `${node}@${time}`;

/** Reads the entry with an ID. The result is null if the log does not have it. */
export async function readEntry(id: string, within: AuditScope): Promise<AuditEntry | null> {
  const [node, time] = id.split("@");
  if (!time) return null;
  // The node is not a filter, because a request fails if it names a former member.
  const { entries } = await list({ ...scopeParams(within), since: time, until: time });
  return entries.find((entry) => entry.node === node) ?? null;
}

const clock = new Intl.DateTimeFormat("en", { dateStyle: "medium", timeStyle: "medium", hourCycle: "h23" });

/** Formats a timestamp in the user's time zone. */
export const localTime = (time = ""): string => (time ? clock.format(new Date(time)) : "");
