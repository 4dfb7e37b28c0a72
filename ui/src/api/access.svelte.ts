// Asks the server which actions the user may perform. The server still authorizes each request.
import { scope } from "../shell/router.svelte";
import { onChange } from "./changes.svelte";
import { request } from "./http";
import { session } from "./session.svelte";

interface Check {
  verb: string;
  kind: string;
  name: string;
  tenant: string;
  namespace: string;
}

const batchSize = 256;
const maxRemembered = 2048;

let answers = $state.raw<Record<string, boolean>>({});
let asked: Record<string, Check> = {};
let waiting: string[] = [];
let generation = 0;

async function flush(): Promise<void> {
  const keys = waiting.splice(0, batchSize);
  if (!keys.length) return;
  if (waiting.length) void flush();
  const started = generation;
  try {
    const body = { checks: keys.map((key) => asked[key]) };
    const { allowed } = await request<{ allowed: boolean[] }>("POST", "/access-checks", { body, repeatable: true });
    if (started !== generation) return;
    answers = { ...answers, ...Object.fromEntries(keys.map((key, i) => [key, allowed[i]])) };
  } catch {
    // The actions stay hidden. The checks are repeated when the change stream reconnects.
  }
}

onChange((changes) => {
  if (changes !== "all" && !changes.some(({ kind }) => kind === "role" || kind === "binding")) return;
  generation++;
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
  const results = [{}, ...bound].map((where) => may("list", kind, "", where));
  return results.includes(true) || (results.includes(undefined) ? undefined : false);
}

/**
 * Reports whether the user may use a verb, by default in the current tenant and namespace. The
 * result is reactive, and undefined until the server has responded.
 */
export function may(
  verb: string,
  kind: string,
  name = "",
  where: { tenant?: string; namespace?: string } = {},
): boolean | undefined {
  const check = { verb, kind, name, tenant: scope.tenant, namespace: scope.namespace, ...where };
  const key = JSON.stringify([session.epoch, check]);
  if (!asked[key]) {
    asked[key] = check;
    if (waiting.push(key) === 1) setTimeout(flush);
  }
  return answers[key];
}
