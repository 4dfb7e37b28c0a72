// Asks the server which actions the user may perform. The server still authorizes each request.
import { untrack } from "svelte";
import { scope } from "../shell/router.svelte";
import { onChange } from "./changes.svelte";
import { request } from "./http";
import { session } from "./session.svelte";
import type { BatchCheckAccessResponse, PartialAccess } from "./types";

interface Check {
  verb: string;
  kind: string;
  name: string;
  tenant: string;
  namespace: string;
}

export interface Where {
  tenant?: string;
  namespace?: string;
}

/** True or false for all names, or the names that are allowed. */
type Answer = boolean | PartialAccess;

/** These names are reserved for built-in roles. */
const rolesForAllNames = ["admin", "operator", "editor", "reader"];
const batchSize = 256;
const maxRemembered = 2048;

let answers = $state.raw<Record<string, Answer>>({});
let asked: Record<string, Check> = {};
let waiting: string[] = [];
let generation = 0;
let listable: Record<string, Promise<Answer[]> | undefined> = {};

async function send(checks: Check[]): Promise<Answer[]> {
  const options = { body: { checks }, repeatable: true };
  const { allowed, partial } = await request<BatchCheckAccessResponse>("POST", "/access-checks", options);
  return allowed.map((all, index) => partial.find(({ check }) => check === index) ?? all);
}

async function flush(): Promise<void> {
  const keys = waiting.splice(0, batchSize);
  if (!keys.length) return;
  if (waiting.length) void flush();
  const started = generation;
  try {
    const allowed = await send(keys.map((key) => asked[key]));
    if (started !== generation) return;
    answers = { ...answers, ...Object.fromEntries(keys.map((key, i) => [key, allowed[i]])) };
  } catch {
    // The actions stay hidden. The checks are repeated when the change stream reconnects.
  }
}

onChange((changes) => {
  if (changes !== "all" && !changes.some(({ kind }) => kind === "role" || kind === "binding")) return;
  generation++;
  listable = {};
  waiting = Object.keys(asked);
  if (waiting.length > maxRemembered) [asked, waiting, answers] = [{}, [], {}];
  void flush();
});

/** Reports whether the user may list a kind in the current namespace, or in one that a binding names. */
export function mayListSomewhere(kind: string): boolean | undefined {
  const bound = (session.user?.roles ?? []).flatMap(({ tenant, namespaces }) =>
    (namespaces.length ? namespaces : [scope.namespace]).map((namespace) => ({
      tenant: tenant && tenant !== "*" ? tenant : scope.tenant,
      namespace,
    })),
  );
  const results = [{}, ...bound].map((where) => maySome("list", kind, where));
  return results.includes(true) || (results.includes(undefined) ? undefined : false);
}

/**
 * Reports whether the user may use a verb, by default in the current tenant and namespace. The
 * result is reactive, and undefined until the server has responded.
 */
export function may(verb: string, kind: string, name = "", where: Where = {}): boolean | undefined {
  const answer = ask(verb, kind, name, where);
  return answer && answer === true;
}

/** Like `may`, for at least one name. */
export function maySome(verb: string, kind: string, where: Where = {}): boolean | undefined {
  const answer = ask(verb, kind, "", where);
  return answer && true;
}

/** Reports whether the user may list any mounts, login methods, roles or policies of the Vault or Consul API. */
export function mayListObjects(): boolean | undefined {
  const results = [maySome("use", "vault-path"), maySome("get", "consul-acl")];
  return results.includes(true) || (results.includes(undefined) ? undefined : false);
}

/** Returns the names that the user may list, if those are some but not all. The result is reactive. */
export function limitOf(kind: string, where: Where = {}): PartialAccess | undefined {
  const answer = ask("list", kind, "", where);
  return typeof answer === "object" ? answer : undefined;
}

/** Like `limitOf`, for a query. It waits for the server, and other checks do not repeat the query. */
export async function listableNames(kind: string, where: Where): Promise<PartialAccess | undefined> {
  // The session's roles can spare the first lists this request. After a change, they may be outdated.
  const roles = untrack(() => session.user?.roles);
  if (generation === 0 && roles?.length && roles.every(({ role }) => rolesForAllNames.includes(role))) return undefined;
  const check = { verb: "list", kind, name: "", tenant: where.tenant ?? "", namespace: where.namespace ?? "" };
  const key = JSON.stringify([untrack(() => session.epoch), check]);
  try {
    const [answer] = await (listable[key] ??= send([check]));
    return typeof answer === "object" ? answer : undefined;
  } catch (error) {
    listable[key] = undefined;
    throw error;
  }
}

function ask(verb: string, kind: string, name: string, where: Where): Answer | undefined {
  const check = { verb, kind, name, tenant: scope.tenant, namespace: scope.namespace, ...where };
  const key = JSON.stringify([session.epoch, check]);
  if (!asked[key]) {
    asked[key] = check;
    if (waiting.push(key) === 1) setTimeout(flush);
  }
  return answers[key];
}
