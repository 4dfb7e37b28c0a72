// Reads resources and their history as text.
import { api, ApiError, listAll, request, segment, type Options, type Params } from "../api/http";
import { policyKinds } from "../api/policies";
import type {
  Config,
  FormatResourcesResponse,
  GetResourceResponse,
  KindInfo,
  ListConfigHistoryResponse,
  ListResourceHistoryResponse,
  ListResourcesResponse,
  ListRolloutsResponse,
  Meta,
  Resource,
  Source,
} from "../api/types";
import { enumText } from "../components/format";
import { placeOf } from "./kinds";
import type { Copy } from "./stale.svelte";
import { fromBase64 } from "./text";
import { languages, type Content, type Stored, type Target, type Version } from "./types";

/** The fields that the messages of all kinds share. A record without a name is named by its prefix. */
interface Common {
  name?: string;
  prefix?: string;
  meta?: Meta;
  /** The source of an intention is its caller, so it has `origin` instead. */
  source?: Source | string;
  origin?: Source;
}

const commonOf = (kind: KindInfo, resource: Resource) => resource[kind.field as keyof Resource] as Common;

const sourceOf = ({ source, origin }: Common): Source | undefined => (typeof source === "object" ? source : origin);

export const pathOf = ({ kind, name }: Target): string => `${segment(kind)}/${segment(name)}`;

export function versionOf(kind: KindInfo, resource: Resource): Version {
  const { name, prefix, meta } = commonOf(kind, resource);
  const source = sourceOf(commonOf(kind, resource));
  const id = meta?.modify_revision ?? "";
  return {
    name: name ?? (prefix || "/"),
    id,
    revision: source?.revision ?? id,
    region: resource.secret?.status?.home || (source?.region ?? meta?.region ?? ""),
    author: resource.author,
    time: resource.time,
    message: resource.message,
  };
}

/** Converts an entry of ConfigService to the form that ResourceService returns. */
export const asResource = (config: Config): Resource => ({
  config,
  author: config.author,
  time: config.time,
  message: config.message,
});

const valueOf = (config: Config): Content => ({
  text: fromBase64(config.value),
  language: languages.find((language) => language === enumText(config.format, "FORMAT_")) ?? "text",
});

async function yamlOf(resource: Resource): Promise<Content> {
  const options = { body: { resources: [resource] }, repeatable: true };
  const { texts } = await request<FormatResourcesResponse>("POST", "/document-format", options);
  return { text: texts[0], language: "yaml" };
}

/** Returns the value of a config entry if it is text, and otherwise the resource as YAML. */
export async function contentOf(resource: Resource): Promise<Content> {
  try {
    if (resource.config) return valueOf(resource.config);
  } catch {
    // YAML can represent a binary value.
  }
  return yamlOf(resource);
}

function absentAs<T>(value: T): (error: unknown) => T {
  return (error) => {
    const { kind, field } = ApiError.from(error);
    if (kind === "not-found" && field !== "tenant" && field !== "namespace") return value;
    throw error;
  };
}

/**
 * Reads a resource as YAML, or with `asValue` the value of a config entry. The result is null if it
 * does not exist. `options` are further parameters of the request.
 */
export async function read(
  kind: KindInfo,
  target: Target,
  asValue: boolean,
  options: Params = {},
): Promise<Stored | null> {
  const params = { ...placeOf(target), ...options };
  const response = await api.get<GetResourceResponse>(`/resources/${pathOf(target)}`, params).catch(absentAs(null));
  const resource = response?.resource;
  if (!resource) return null;
  const content = asValue && resource.config ? valueOf(resource.config) : await yamlOf(resource);
  return { ...versionOf(kind, resource), ...content };
}

export const atHome = { "read.consistency": "CONSISTENCY_HOME" };

/** Reads the new version of the last rollout of a policy. The result is null if there is no rollout. */
export async function readCandidate(kind: KindInfo, target: Target, options: Options): Promise<Stored | null> {
  const params = { ...placeOf(target), kind: kind.name, name: target.name, ...options.params };
  const response = await request<ListRolloutsResponse>("GET", "/rollouts", { ...options, params }).catch(
    absentAs(null),
  );
  const { candidate, state, revision = "" } = response?.rollouts.at(0) ?? {};
  if (!candidate) return null;
  const pending = ["ROLLOUT_STATE_RUNNING", "ROLLOUT_STATE_WAITING"].includes(String(state));
  // A home that runs release 0.5.0 reports no revision.
  return {
    ...versionOf(kind, candidate),
    revision: revision.replace(/^0$/, ""),
    pending,
    ...(await yamlOf(candidate)),
  };
}

/** Reads the version that the next write replaces: the pending version of a policy, or else the stored one. */
export async function readLatest(
  kind: KindInfo,
  target: Target,
  asValue: boolean,
  session = "",
): Promise<Stored | null> {
  // The page works without the home, or the permission to list. The server then rejects a write over a pending version.
  const options = { params: atHome, signal: AbortSignal.timeout(3000) };
  const [stored, candidate] = await Promise.all([
    read(kind, target, asValue, { "read.session": session }),
    policyKinds.some((name) => name === kind.name) ? readCandidate(kind, target, options).catch(() => null) : null,
  ]);
  return candidate?.pending && candidate.revision ? { ...candidate, region: stored?.region ?? "" } : stored;
}

/** Reads where a resource was written, and the age of the local copy. Without `mayGet`, it uses a list. */
export async function readCopy(kind: KindInfo, target: Target, mayGet: boolean): Promise<Copy | undefined> {
  const first = { ...placeOf(target), prefix: target.name, page_size: 1 };
  const resource = mayGet
    ? (await api.get<GetResourceResponse>(`/resources/${pathOf(target)}`, placeOf(target))).resource
    : (await api.get<ListResourcesResponse>(`/resources/${kind.name}`, first)).resources.at(0);
  const { status, source } = resource?.secret ?? {};
  if (status?.home) return { region: status.home, age: source?.home_age };
  return resource && sourceOf(commonOf(kind, resource));
}

export interface PastVersion extends Version {
  deleted: boolean;
  /** The state of a version of a policy that has not been promoted, such as "pending". It is empty for others. */
  candidate: string;
  /** Reads the content once. It is empty for a deletion. */
  content(): Promise<Content>;
}

const configHistory = (target: Target, params: Params) =>
  listAll(
    `/config-history/${segment(target.name)}`,
    { ...placeOf(target), ...params },
    (page: ListConfigHistoryResponse) => page.versions,
  );

/** Reads a value from the history, which unlike a read at a revision works after a compaction. */
async function pastValue(target: Target, id: string, position: number): Promise<Content> {
  // The second attempt is for a version that newer writes have moved down the list.
  for (const limit of [position + 1, undefined]) {
    const found = (await configHistory(target, { limit })).find(({ config }) => config?.meta?.modify_revision === id);
    if (found?.config) return valueOf(found.config);
  }
  throw new ApiError({ kind: "not-found", message: "this version is no longer kept", hint: "select a newer version" });
}

/** Lists the kept versions, newest first. Config values can be large, so they are read on demand. */
export async function readHistory(kind: KindInfo, target: Target): Promise<PastVersion[]> {
  const listing =
    kind.name === "config"
      ? configHistory(target, { keys_only: true }).then((all) =>
          all.map(({ config, deleted }) => ({ resource: config && asResource(config), deleted, candidate: undefined })),
        )
      : listAll(
          `/resource-history/${pathOf(target)}`,
          placeOf(target),
          (page: ListResourceHistoryResponse) => page.versions,
        );
  return (await listing.catch(absentAs([]))).flatMap(({ resource, deleted, candidate }, position) => {
    if (!resource) return [];
    const version = versionOf(kind, resource);
    let loaded: Content | undefined = deleted ? { text: "", language: "text" } : undefined;
    const load = () => (resource.config ? pastValue(target, version.id, position) : yamlOf(resource));
    const state = candidate ? enumText(String(candidate), "CANDIDATE_STATE_") : "";
    return { ...version, deleted, candidate: state, content: async () => (loaded ??= await load()) };
  });
}
