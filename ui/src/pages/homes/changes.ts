// Reads, restores and discards superseded changes, as `federation superseded` does.
import type { Where } from "../../api/access.svelte";
import { api, ApiError, segment } from "../../api/http";
import type {
  DiscardSupersededResponse,
  KindInfo,
  ListSupersededResponse,
  Resource,
  Superseded,
} from "../../api/types";
import { cli, scopeFlags } from "../../components/cli";
import { listKinds } from "../../editor/kinds";
import { versionOf } from "../../editor/read";

export interface LostChange extends Superseded {
  kind: KindInfo;
  name: string;
  /** The revision of the current record, if there is one. */
  revision?: string;
}

/** Reads the first page of the changes whose names have a prefix. */
export async function readChanges(where: Where, prefix: string): Promise<{ rows: LostChange[]; total: number }> {
  const [kinds, { records, total }] = await Promise.all([
    listKinds(),
    api.get<ListSupersededResponse>("/federation/superseded", { ...where, prefix, deletions: true }),
  ]);
  const rows = records.flatMap((row) => {
    const subject = row.kept ?? row.current;
    const kind = kinds.find(({ field }) => subject?.[field as keyof Resource]);
    if (!subject || !kind) return [];
    const revision = row.current ? versionOf(kind, row.current).revision : undefined;
    return { ...row, kind, name: versionOf(kind, subject).name, revision };
  });
  return { rows, total: Number(total) };
}

export const command = (where: Where, name: string, ...flags: string[]): string =>
  cli("federation", "superseded", flags, scopeFlags(where), name.startsWith("-") && "--", name || undefined);

/** Applies a change, unless the record has changed since it was listed. */
export function restore(where: Where, { kind, name, region, kept, deleted, revision }: LostChange): Promise<unknown> {
  const message = `restore a superseded change of region ${region}`;
  if (deleted) {
    const params = { ...where, expect_revision: revision, "options.message": message };
    return api.delete(`/resources/${kind.name}/${segment(name)}`, params);
  }
  // The change replaces the whole record, and the server requires that the removal of a service's TLS is explicit.
  const service = kept?.service && { ...kept.service, remove: kept.service.tls ? undefined : ["tls"] };
  const resource = { [kind.field]: service ?? kept?.[kind.field as keyof Resource] };
  return api.put("/resources", { resource, expect_revision: revision, create_only: !revision, options: { message } });
}

export async function discard(where: Where, prefix: string): Promise<void> {
  const { discarded } = await api.delete<DiscardSupersededResponse>("/federation/superseded", { ...where, prefix });
  if (Number(discarded)) return;
  const hint = "discard them in the region that set them aside";
  throw new ApiError({ kind: "not-found", message: "this region has set aside none of these changes", hint });
}
