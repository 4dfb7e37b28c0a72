// The permissions, links and commands for a key, and the changes that need no input.
import { may } from "../../api/access.svelte";
import { api } from "../../api/http";
import type { KeyValue, Lease } from "../../api/types";
import { act } from "../../components/action.svelte";
import { cli, scopeFlags } from "../../components/cli";
import { count } from "../../components/format";
import { href, scope } from "../../shell/router.svelte";
import { fromBase64, label, leaseHex, toHex, toLine, type Bytes } from "./bytes";

/** An access check takes a short line of text. For other keys, it asks about the start that is one. */
export function mayUse(verb: string, key: Bytes, { prefix = false } = {}): boolean | undefined {
  const line = key.length <= 500 ? toLine(key) : undefined;
  if (line !== undefined) return may(verb, "kv", prefix ? `${line}*` : line);
  return may(verb, "kv", `${/^[ -~]*/.exec(String.fromCharCode(...key.subarray(0, 500)))?.[0]}*`);
}

export const keyHref = (key: Bytes): string => href(["keys"], { key: toHex(key) });
export const leaseHref = (id: string): string => href(["keys"], { tab: "leases", lease: id });

/** Returns a `kv` command. Operands that start with a dash must follow the flags. */
export function command(verb: string, operands: string[], flags: string[]): string {
  const options = [...flags, ...scopeFlags()];
  return operands.some((word) => word.startsWith("-"))
    ? cli("kv", verb, options, "--", operands)
    : cli("kv", verb, operands, options);
}

/** The condition that nobody has changed a key since a revision, which is 0 for a new key. */
export const unchanged = (key: string, revision: string): object[] => [
  { range: { key }, target: "TARGET_MODIFY_REVISION", number: revision },
];

export function remove({ key, modify_revision }: KeyValue): Promise<boolean> {
  const [name, place] = [fromBase64(key), { ...scope }];
  const line = toLine(name);
  const flags = [...(line === undefined ? ["--hex"] : []), "--if-revision", modify_revision];
  return act({
    title: `Delete the key ${label(name)}?`,
    confirm: "Delete",
    destructive: true,
    command: () => command("delete", [line ?? toHex(name)], flags),
    run: () =>
      api.post("/kv/delete", { ...place, delete: { range: { key } }, compare: unchanged(key, modify_revision) }),
    done: "The key was deleted.",
  });
}

export function revoke({ id, key_count, keep_keys }: Lease): Promise<boolean> {
  const [hex, place] = [leaseHex(id), { ...scope }];
  const effect = keep_keys ? "detaches" : "deletes";
  return act({
    title: `Revoke the lease ${hex}?`,
    text: `This ${effect} its ${count(key_count, "key")}. A program that holds a lock with it loses the lock.`,
    confirm: "Revoke",
    destructive: true,
    command: () => cli("lease", "revoke", hex.startsWith("-") ? [...scopeFlags(), "--", hex] : [hex, ...scopeFlags()]),
    run: () => api.delete(`/leases/${id}`, place),
    done: "The lease was revoked.",
  });
}
