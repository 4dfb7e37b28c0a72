// Reads the changes of a service, and folds those that repeat.
import type { Where } from "../../api/access.svelte";
import { api, ApiError } from "../../api/http";
import { query, type Query } from "../../api/query.svelte";
import type { GetTimelineResponse, TimelineEvent } from "../../api/types";

/** The times are in RFC 3339, or durations before now. */
export interface Search extends Where {
  name: string;
  since: string;
  until?: string;
  /** The least number of requests to make, if there are that many events. */
  pages?: number;
}

/** Unlike in a response, the newest event is first. `clamped` has the ends of the period that lie beyond what is kept. */
export type Timeline = GetTimelineResponse & { pages: number; clamped: End[] };
type End = "since" | "until";

export const types = ["instance", "health", "region", "policy", "drain", "spill"];

const folded = ["health", "region", "spill"];
/** A run has at least this many events, at most this many milliseconds apart. */
const [shortestRun, longestPause] = [4, 300_000];
/** A search continues for this many further pages until it has this many rows. */
const [extraPages, enoughRows] = [4, 50];

/** Groups events, newest first, into rows. A row is one event, or a run of changes of something that flaps. */
export function fold(events: TimelineEvent[]): TimelineEvent[][] {
  const open = new Map<string, TimelineEvent[]>();
  const runs = events.map((event) => {
    if (!folded.includes(event.type)) return [event];
    const key = JSON.stringify([event.type, event.region, event.name]);
    let run = open.get(key);
    if (!run || Date.parse(run.at(-1)!.time!) - Date.parse(event.time!) > longestPause) open.set(key, (run = []));
    run.push(event);
    return run;
  });
  return runs.flatMap((run, i) => (run.length < shortestRun ? [[events[i]]] : run[0] === events[i] ? [run] : []));
}

/** The reason codes for a period that is too wide. One that lies entirely outside of what is kept remains an error. */
const beyond: Record<End, string> = { since: "before-retention", until: "in-future" };

async function read({ name, pages: least = 1, ...params }: Search): Promise<Timeline> {
  const get = () => api.get<GetTimelineResponse>(`/timeline/${encodeURIComponent(name)}`, { ...params, limit: 1000 });
  // Only the server knows its clock and its retention period. Without an end, it uses the limit of what is kept.
  const clamped: End[] = [];
  const first = (): Promise<GetTimelineResponse> =>
    get().catch((error: unknown) => {
      const { field, reason } = ApiError.from(error);
      if ((field !== "since" && field !== "until") || !params[field] || reason !== beyond[field]) throw error;
      params[field] = "";
      clamped.push(field);
      return first();
    });
  let page = await first();
  const all = { ...page, events: [...page.events].reverse(), pages: 1, clamped };
  while (page.truncated && all.pages < least + extraPages) {
    if (all.pages >= least && fold(all.events).length >= enoughRows) break;
    // The next page repeats the events at the boundary. If they fill a page, it must start before them.
    const boundary = page.since!;
    const stuck = page.events.at(-1)?.time === boundary;
    params.until = stuck ? new Date(Date.parse(boundary) - 1).toISOString() : boundary;
    page = await get();
    const newer = all.events.filter(({ time }) => stuck || time !== boundary);
    all.events = [...newer, ...[...page.events].reverse()];
    all.gaps = [...page.gaps, ...all.gaps];
    [all.since, all.truncated] = [page.since, page.truncated];
    all.pages++;
  }
  return all;
}

/** Keeps a timeline current, with one request per five seconds on average. A period that has ended is read once. */
export function followTimeline(search: () => Search): Query<Timeline> {
  let polls = 0;
  const timeline: Query<Timeline> = query(() => read(search()), {
    poll: 5000,
    pollIf: () =>
      (!search().until || !!timeline.data?.clamped.includes("until")) && ++polls % (timeline.data?.pages ?? 1) === 0,
    keep: true,
  });
  return timeline;
}

/** Formats a time in the browser's zone, with the date unless that is today. */
export function clock(text = ""): string {
  const time = new Date(text);
  return time.toDateString() === new Date().toDateString() ? time.toLocaleTimeString() : time.toLocaleString();
}
