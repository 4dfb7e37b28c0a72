// The changes to the versions of a secret that need no input.
import { api, segment } from "../../api/http";
import type { Secret } from "../../api/types";
import { act } from "../../components/action.svelte";
import { cli, scopeFlags } from "../../components/cli";

/** Returns a `secret` command. A name that starts with a dash must follow the flags. */
export function command(verb: string, secret: Place, flags: string[], operands: string[] = []): string {
  const [options, words] = [
    [...flags, ...scopeFlags(secret)],
    [secret.name, ...operands],
  ];
  return words.some((word) => word.startsWith("-"))
    ? cli("secret", verb, options, "--", words)
    : cli("secret", verb, words, options);
}

export type Place = Pick<Secret, "tenant" | "namespace" | "name">;

const post = (action: string, { tenant, namespace, name }: Place, body: object): Promise<unknown> =>
  api.post(`/secret-${action}/${segment(name)}`, { tenant, namespace, ...body });

export const rotate = (secret: Secret): Promise<boolean> =>
  act({
    title: `Rotate ${secret.name}?`,
    text: "A new version is generated. The current one stays valid for the overlap period.",
    confirm: "Rotate",
    command: () => command("rotate", secret, []),
    run: () => post("rotate", secret, {}),
    done: `Rotated ${secret.name}.`,
  });

export function rollBack(secret: Secret, version: string): Promise<boolean> {
  const current = secret.status?.version ?? "0";
  return act({
    title: `Roll back ${secret.name} to version ${version}?`,
    text: "Its value is written as a new version, which applications receive at once.",
    confirm: "Roll back",
    destructive: true,
    command: () => command("rollback", secret, ["--version", version, "--if-version", current]),
    run: () => post("rollback", secret, { version, expect_version: current }),
    done: `The value of version ${version} is current.`,
  });
}

export const remove = (secret: Secret, version: string): Promise<boolean> =>
  act({
    title: `Delete version ${version} of ${secret.name}?`,
    text: "It cannot be read until it is undeleted.",
    confirm: "Delete",
    destructive: true,
    command: () => command("delete", secret, ["--version", version]),
    run: () => post("delete", secret, { versions: [version] }),
    done: `Deleted version ${version}.`,
  });

export const undelete = (secret: Secret, version: string): Promise<boolean> =>
  act({
    title: `Undelete version ${version} of ${secret.name}?`,
    confirm: "Undelete",
    command: () => command("undelete", secret, ["--version", version]),
    run: () => post("undelete", secret, { versions: [version] }),
    done: `Version ${version} can be read again.`,
  });

export const destroy = (secret: Secret, version: string): Promise<boolean> =>
  act({
    title: `Destroy version ${version} of ${secret.name}?`,
    text: "This cannot be undone. Existing backups still contain the version.",
    confirm: "Destroy",
    destructive: true,
    retype: secret.name,
    command: () => command("destroy", secret, ["--version", version]),
    run: () => post("delete", secret, { versions: [version], destroy: true }),
    done: `Destroyed version ${version}.`,
  });

export function destroyAll(secret: Secret): Promise<boolean> {
  const { tenant, namespace, name, meta, source, status } = secret;
  const expect_revision = source?.revision ?? meta?.modify_revision;
  return act({
    title: `Destroy ${name} with all its versions?`,
    text: "This cannot be undone. Existing backups still contain the versions.",
    confirm: "Destroy",
    destructive: true,
    retype: name,
    command: () => command("destroy", secret, ["--if-version", status?.version ?? "0"]),
    run: () => api.delete(`/resources/secret/${segment(name)}`, { tenant, namespace, expect_revision, destroy: true }),
    done: `Destroyed ${name}.`,
  });
}
